// The space-time diagram: one line per participant, time from left to right, and an arrow for each message.
import { CLIENTS, STORE } from '../data';
import type { Fact, Party } from '../data';
import { Axis } from '../model/axis';
import { logicalClockOf } from '../model/logical_clocks';
import type { Flight, Moment } from '../model/moments';
import type { Show } from '../model/show';
import { drawsTimeouts } from '../model/timeouts';
import { isReplica, nameOf, numberOf } from '../model/words';
import { classes, h, svg } from './dom';
import { describe, looksOf } from './flights';
import { icon } from './icons';
import { stampMarks } from './logical_clocks';

const [TOP, BOTTOM, LEFT, RIGHT, NAMES] = [34, 30, 14, 30, 58];
/** The fraction of an arrow that is drawn for a lost message, or in the sender's view, which cannot see the arrival. */
const CUT_SHORT = 0.55;
/** With more heartbeats than this, all are drawn faintly, so that they do not hide the other messages. */
const DENSE = 120;
const lowWindow = matchMedia('(max-height: 820px) and (min-width: 961px)');
const LETTER_WIDTH = 6.6;

const PHASES: Record<string, string> = {
  ask: 'request',
  wish: 'request',
  again: 'retry',
  offer: 'propose',
  vote: 'prepare',
  sure: 'commit',
  answer: 'reply',
  grant: 'reply',
  value: 'reply',
  read: 'read',
  doubt: 'suspect',
  dismiss: 'view change',
  lead: 'new view',
  show: 'blocks',
  copy: 'copy',
  heartbeat: 'heartbeats',
};
const MARKS: Partial<Record<Fact['what'], string>> = {
  crash: 'crash',
  pause: 'freeze',
  restart: 'wake',
  lies: 'lie',
  proof: 'proof',
  timeout: 'clock',
};
/** The injected faults that a participant cannot observe, even when they happen to the participant itself. */
const UNNOTICED = new Set<Fact['what']>(['pause', 'wake', 'lies']);

/** A part of the diagram. It appears when the playback position reaches `at`. */
interface Item {
  at: number;
  element: SVGElement;
  /** Extends the item to the cursor. Returns true once the item has its full length. */
  grow?: (x: number, at: number) => boolean;
}

const isVisible = (moment: Moment, eyes: Party | null): boolean => {
  if (moment.type === 'fact') return eyes === null || (moment.fact.who === eyes && !UNNOTICED.has(moment.fact.what));
  if (moment.type === 'breach') return eyes === null;
  const { from, to, r } = moment.flight;
  return eyes === null || (moment.type === 'send' ? from === eyes : to === eyes && r !== null);
};

/** The layout and the drawn items of one show's diagram, as participant `eyes` sees it (in full if null). */
class Sheet {
  readonly lanes: Party[];
  readonly axis: Axis;
  readonly height: number;
  readonly items: Item[];
  private readonly spacing: number;
  /** Space for timestamps above the first line and below the last. */
  private readonly margin: number;
  private readonly round: number;
  private readonly moments: Moment[];

  constructor(
    private readonly show: Show,
    private readonly eyes: Party | null,
    width: number,
  ) {
    const world = show.worldAt(0);
    const servers = show.lesson?.stage === 'store' ? [STORE] : [...world.replicas.keys()];
    this.lanes = [...(show.run.callers > 0 ? [CLIENTS] : []), ...world.people.keys(), ...servers];
    const stamped = logicalClockOf(show.lesson) !== undefined;
    this.margin = stamped ? 28 : 0;
    this.spacing = stamped
      ? Math.min(lowWindow.matches ? 62 : 80, width / 6)
      : Math.max(lowWindow.matches ? 17 : 20, Math.min(36, (lowWindow.matches ? 100 : 140) / (this.lanes.length - 1)));
    this.height = TOP + 2 * this.margin + this.spacing * (this.lanes.length - 1) + BOTTOM;
    this.moments = show.moments.filter((moment) => moment.at >= 0 && isVisible(moment, eyes));
    const delays = show.flights.flatMap(({ t, r }) => (r === null ? [] : [r - t])).sort((a, b) => a - b);
    this.round = delays[delays.length >> 1] || show.run.delay || 1;
    const times = this.moments.flatMap((moment) => {
      if (moment.type === 'fact') return this.markOf(moment.fact) || moment.fact.what === 'told' ? [moment.t] : [];
      return moment.type === 'breach' ? [moment.t] : [moment.flight.t, this.endOf(moment.flight)];
    });
    // Lessons on timeouts or logical clocks need a linear axis, so that durations are drawn to scale.
    const round = drawsTimeouts(show.lesson) || stamped ? null : this.round;
    this.axis = new Axis(times, round, width - NAMES - LEFT - RIGHT);
    this.items = [...this.scale(), ...this.heartbeats(), ...this.phases(), ...this.events(), ...stampMarks(show, this)];
    this.items.sort((a, b) => a.at - b.at);
  }

  x(t: number): number {
    return LEFT + this.axis.xOf(t);
  }

  y(id: Party): number {
    return TOP + this.margin + this.spacing * this.lanes.indexOf(id);
  }

  private isCutShort({ r, from }: Pick<Flight, 'r' | 'from'>): boolean {
    return r === null || from === this.eyes;
  }

  private endOf(flight: Pick<Flight, 't' | 'r' | 'from'>): number {
    return this.isCutShort(flight) ? flight.t + CUT_SHORT * this.round : (flight.r ?? flight.t);
  }

  private scale(): Item[] {
    const y = this.height - 6;
    let free = -Infinity;
    const labels = this.axis.knots.flatMap(({ t }) => {
      const x = this.x(t);
      if (x < free) return [];
      free = x + 66;
      const element = svg(
        'g',
        { class: 'tick' },
        svg('line', { x1: x, x2: x, y1: TOP - 8, y2: y - 12 }),
        svg('text', { x: Math.max(x, 22), y }, `${(t / 1000).toFixed(this.round < 5 ? 3 : 2)} s`),
      );
      return [{ at: this.show.placeOf(t), element }];
    });
    const breaks = this.axis.breaks.map(({ from, to }) => ({
      at: this.show.placeOf(to.t),
      element: svg(
        'rect',
        { class: 'idle', x: LEFT + (from.x + to.x) / 2 - 6, width: 12, y: TOP - 8, height: y - TOP - 4 },
        svg('title', {}, `${(to.t - from.t).toFixed(0)} ms, not drawn to scale`),
      ),
    }));
    return [...labels, ...breaks];
  }

  /** Names each round of messages above the lines, where there is space. */
  private phases(): Item[] {
    let [free, last] = [-Infinity, ''];
    return this.moments.flatMap((moment) => {
      if (moment.type === 'fact' || moment.type === 'breach' || (this.eyes === null && moment.type === 'arrive'))
        return [];
      const { plain } = moment.flight;
      const name = plain === 'vote' && this.show.run.model === 'crash' ? 'vote' : PHASES[plain];
      if (name === undefined || name === last) return [];
      const half = (name.length * LETTER_WIDTH) / 2;
      const x = Math.max(half, (this.x(moment.flight.t) + this.x(this.endOf(moment.flight))) / 2);
      if (x - half < free) return [];
      [free, last] = [x + half + 2, name];
      return [{ at: moment.at, element: svg('text', { class: 'phase', x, y: 14 }, name) }];
    });
  }

  /** Returns arrows for the heartbeats that are not animated on the stage. events() draws the animated ones. */
  private heartbeats(): Item[] {
    const { show, eyes } = this;
    const [first, last] = [this.axis.knots[0]?.t ?? 0, this.axis.knots[this.axis.knots.length - 1]?.t ?? 0];
    const animated = show.flights.filter(({ plain }) => plain === 'heartbeat');
    const drawn = show.run.heartbeats.filter((each) => each.t >= first && this.endOf(each) <= last);
    const style = classes('heartbeat', drawn.length > DENSE && 'dense');
    return drawn.flatMap((heartbeat) => {
      const { t, r, from, to } = heartbeat;
      const seen = eyes === null || from === eyes || (to === eyes && r !== null);
      if (!seen || animated.some((flight) => flight.t === t && flight.to === to)) return [];
      return [this.arrow(heartbeat, style, -0.25, undefined, 'Heartbeat')];
    });
  }

  private events(): Item[] {
    return this.moments.flatMap((moment) => {
      if (moment.type === 'fact') return this.ofFact(moment.fact, moment.at);
      if (moment.type === 'breach' || (this.eyes === null && moment.type === 'arrive')) return [];
      const { flight } = moment;
      if (flight.leaves < 0) return [];
      const world = this.show.worldAt(moment.at);
      const [text, style] = looksOf(world, flight, this.eyes === null);
      const title = `${text}: ${describe(world.run, flight, this.eyes === null)}`;
      return [this.arrow(flight, style, moment.at, flight.lands, title)];
    });
  }

  private arrow(
    message: Pick<Flight, 't' | 'r' | 'from' | 'to'>,
    style: string,
    at: number,
    lands: number | undefined,
    title: string,
  ): Item {
    const [x1, y1, x2] = [this.x(message.t), this.y(message.from), this.x(this.endOf(message))];
    const y2 = y1 + (this.y(message.to) - y1) * (this.isCutShort(message) ? CUT_SHORT : 1);
    const isLost = message.r === null && this.eyes === null;
    const line = svg('line', { x1, y1, x2: x1, y2: y1 });
    const tip = svg('path', { class: 'tip', d: isLost ? 'M-3-3l6 6m0-6l-6 6' : 'M0 0l-7 2.500v-5z' });
    const angle = isLost ? 0 : (Math.atan2(y2 - y1, x2 - x1) * 180) / Math.PI;
    const element = svg(
      'g',
      { class: classes('arrow', style, isLost && 'lost'), 'data-from': message.from, 'data-to': message.to },
      line,
      tip,
      svg('title', {}, title),
    );
    const grow = (cursor: number, now: number): boolean => {
      const done = lands === undefined ? cursor >= x2 : now >= lands;
      const share = done ? 1 : Math.max(0, Math.min(1, (cursor - x1) / (x2 - x1 || 1)));
      const [x, y] = [x1 + (x2 - x1) * share, y1 + (y2 - y1) * share];
      line.setAttribute('x2', x.toFixed(1));
      line.setAttribute('y2', y.toFixed(1));
      tip.setAttribute('transform', `translate(${x.toFixed(1)} ${y.toFixed(1)}) rotate(${angle.toFixed(0)})`);
      element.classList.toggle('unsent', share === 0);
      element.classList.toggle('flying', share < 1);
      return done;
    };
    return { at, element, grow };
  }

  private markOf(fact: Fact): SVGElement | null {
    if (!this.lanes.includes(fact.who)) return null;
    if (fact.what === 'wrote') {
      const shape = this.show.entries.get(fact.block ?? '')?.shape ?? 'a';
      return svg('path', { class: `commit ${shape}`, d: 'M0-7l7 7-7 7-7-7z' }, svg('title', {}, 'Commits an entry'));
    }
    const name = fact.what === 'entered' && fact.leader === fact.who ? 'leader' : MARKS[fact.what];
    if (name === undefined || (fact.what === 'lies' && fact.plain === undefined)) return null;
    return svg(
      'g',
      { class: `mark ${name}` },
      svg('circle', { r: 9 }),
      svg('g', { transform: 'translate(-7 -7)' }, icon(name, 14)),
    );
  }

  private ofFact(fact: Fact, at: number): Item[] {
    const [x, y] = [this.x(fact.t), this.y(fact.who)];
    const mark = this.markOf(fact);
    const items: Item[] = [];
    const style = { crash: 'down', pause: 'paused', asks: 'waiting' }[fact.what as string];
    if (style !== undefined && this.lanes.includes(fact.who)) {
      const closing = { down: 'restart', paused: 'wake', waiting: 'told' }[style];
      const end = this.show.moments.find(
        (each) => each.type === 'fact' && each.fact.what === closing && each.fact.who === fact.who && each.t > fact.t,
      );
      const line = svg('line', { class: `span ${style}`, x1: x, x2: x, y1: y, y2: y });
      const limit = this.x(end?.t ?? Infinity);
      const grow = (cursor: number): boolean => {
        line.setAttribute('x2', Math.max(x, Math.min(limit, cursor)).toFixed(1));
        return cursor >= limit;
      };
      items.push({ at, element: line, grow });
    }
    if (mark)
      items.push({
        at,
        element: svg('g', { class: 'event', transform: `translate(${String(x)} ${String(y)})` }, mark),
      });
    return items;
  }
}

export class Diagram {
  private readonly lines = svg('g');
  private readonly marks = svg('g');
  private readonly cursor = svg('line', { class: 'cursor', y1: TOP - 12 });
  private readonly paper = h('div', { class: 'paper', tabindex: 0, role: 'img', 'aria-label': 'Space-time diagram' });
  private drawn: { show: Show; eyes: Party | null; width: number; sheet: Sheet } | undefined;
  private growing: Item[] = [];
  private count = 0;
  private at = NaN;

  constructor(private readonly root: HTMLElement) {}

  draw(show: Show, at: number, eyes: Party | null, width: number): void {
    if (this.drawn?.show !== show || this.drawn.eyes !== eyes || this.drawn.width !== width) {
      this.drawn = { show, eyes, width, sheet: new Sheet(show, eyes, width) };
      this.lay(show, this.drawn.sheet, eyes, width);
      this.at = NaN;
    }
    if (at === this.at) return;
    if (!(at > this.at)) this.clear();
    this.at = at;
    const { sheet } = this.drawn;
    for (let item = sheet.items[this.count]; item && item.at <= at; item = sheet.items[++this.count]) {
      (item.element.classList.contains('event') ? this.marks : this.lines).append(item.element);
      if (item.grow) this.growing.push(item);
    }
    const x = sheet.x(at >= show.length ? Infinity : show.timeAt(at));
    this.growing = this.growing.filter((item) => item.grow?.(x, at) === false);
    this.cursor.setAttribute('transform', `translate(${x.toFixed(1)} 0)`);
    if (sheet.x(Infinity) + RIGHT > width - NAMES + 1) this.paper.scrollLeft = x + 2 * RIGHT - (width - NAMES);
  }

  private clear(): void {
    this.lines.replaceChildren();
    this.marks.replaceChildren();
    this.growing = [];
    this.count = 0;
  }

  private lay(show: Show, sheet: Sheet, eyes: Party | null, available: number): void {
    const width = Math.floor(Math.max(available - NAMES, sheet.x(Infinity) + RIGHT));
    const { height, lanes } = sheet;
    const label = (id: Party): string =>
      isReplica(id) ? `R${numberOf(id)}` : id === CLIENTS ? 'Clients' : id === STORE ? 'Store' : nameOf(show.run, id);
    const style = (id: Party): string => classes('lane', eyes !== null && eyes !== id && 'other');
    this.cursor.setAttribute('y2', String(height - 18));
    this.paper.replaceChildren(
      svg(
        'svg',
        { width, height },
        lanes.map((id) => svg('line', { class: style(id), x1: 0, x2: width, y1: sheet.y(id), y2: sheet.y(id) })),
        this.lines,
        this.cursor,
        this.marks,
      ),
    );
    const key = (mark: string, text: string): HTMLElement => h('span', {}, h('i', { class: mark }), text);
    this.root.replaceChildren(
      h(
        'h3',
        {},
        'Space-time diagram',
        h(
          'span',
          { class: 'key' },
          drawsTimeouts(show.lesson) && [key('pulse', 'heartbeat'), h('span', {}, icon('clock', 13), 'timeout')],
          !logicalClockOf(show.lesson) && key('diamond', 'commit'),
          sheet.axis.breaks.length > 0 && key('gap', 'time skipped'),
        ),
      ),
      h(
        'div',
        { class: 'sheet' },
        svg(
          'svg',
          { width: NAMES, height, 'aria-hidden': 'true' },
          lanes.map((id) => svg('text', { class: style(id), x: NAMES - 6, y: sheet.y(id) }, label(id))),
        ),
        this.paper,
      ),
    );
  }
}
