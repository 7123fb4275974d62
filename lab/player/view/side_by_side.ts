// Draws the variants of a lesson as small sequence diagrams, side by side. Time runs downwards.
import type { Lab } from '../lab';
import type { Arrow, ClusterEvent, Column, SideBySide } from '../model/side_by_side';
import { brief, capital, duration } from '../model/words';
import { byId, classes, h, refresh, svg } from './dom';
import type { Child } from './dom';
import { icon } from './icons';

/** The positions of the two lifelines in percent. Lost or unseen messages end at the fraction MIDWAY between them. */
const CLIENT_X = 14;
const CLUSTER_X = 76;
const MIDWAY = 0.6;

const EVENTS = {
  crash: ['crash', 'crashes'],
  pause: ['freeze', 'hangs'],
  primary: ['leader', 'new primary'],
} as const;

const percent = (share: number): string => `${share.toFixed(2)}%`;

/** One frame of all diagrams. If `clientOnly` is set, it shows only what the client can observe. */
class Frame {
  constructor(
    private readonly show: SideBySide,
    private readonly now: number,
    private readonly clientOnly: boolean,
  ) {}

  private y(t: number): number {
    return (100 * (t - this.show.begin)) / (this.show.end - this.show.begin);
  }

  private line(style: string, x1: number, t1: number, x2: number, t2: number): SVGElement {
    const ends = { x1: percent(x1), y1: percent(this.y(t1)), x2: percent(x2), y2: percent(this.y(t2)) };
    return svg('line', { class: style, ...ends });
  }

  private label(style: string, x: number, t: number, ...content: Child[]): HTMLElement {
    return h('span', { class: style, style: `left:${percent(x)};top:${percent(this.y(t))}` }, content);
  }

  /** Returns the arrow's line and its labels. */
  private arrow({ kind, sent, arrives }: Arrow): [Child, Child] {
    const { now, clientOnly } = this;
    const isReply = kind === 'reply';
    const usual = Math.max(1, this.show.run.delay);
    if (sent >= now || (clientOnly && isReply && (arrives ?? Infinity) > now)) return [null, null];
    // The client cannot know how long a message was in transit, or whether it arrived.
    const start = clientOnly && isReply ? (arrives ?? sent) - usual : sent;
    const takes = clientOnly || arrives === null ? usual : arrives - sent;
    const reach = arrives === null || (clientOnly && !isReply) ? MIDWAY : 1;
    const share = Math.min(reach, (now - start) / takes);
    const [from, to] = isReply ? [CLUSTER_X, CLIENT_X] : [CLIENT_X, CLUSTER_X];
    const [x, t] = [from + (to - from) * share, start + takes * share];
    const isLost = arrives === null && !clientOnly && share === reach;
    return [
      this.line(classes('arrow', kind, !isLost && 'headed'), from, start, x, t),
      [this.label(`name ${kind}`, from, start, kind), isLost && this.label('lost-mark', x, t, icon('broken', 18))],
    ];
  }

  private event({ t, kind, value }: ClusterEvent): HTMLElement {
    if (kind === 'write') return this.label('event write', CLUSTER_X, t, brief(value));
    const [mark, text] = EVENTS[kind];
    return this.label(`event ${kind}`, CLUSTER_X, t, icon(mark, 14), h('span', { class: 'word' }, text));
  }

  private writesOf(column: Column): ClusterEvent[] {
    return column.events.filter((event) => event.kind === 'write' && event.t <= this.now);
  }

  plot(column: Column): Child {
    const { show, now, clientOnly } = this;
    const arrows = column.arrows.map((arrow) => this.arrow(arrow));
    const [write] = this.writesOf(column);
    const waitsUntil = Math.min(now, column.answered);
    return [
      clientOnly && h('div', { class: 'unknown' }, '?'),
      svg(
        'svg',
        { 'aria-hidden': 'true' },
        this.line('life', CLIENT_X, show.begin, CLIENT_X, show.end),
        !clientOnly && this.line('life', CLUSTER_X, show.begin, CLUSTER_X, show.end),
        column.asked < now && this.line('waits', CLIENT_X, column.asked, CLIENT_X, waitsUntil),
        !clientOnly && write && this.line('holds', CLUSTER_X, write.t, CLUSTER_X, now),
        now < show.end && this.line('now', 0, now, 100, now),
        arrows.map(([line]) => line),
      ),
      arrows.map(([, labels]) => labels),
      !clientOnly &&
        column.events.filter((event) => event.t >= show.begin && event.t <= now).map((event) => this.event(event)),
      column.answered <= now && this.label('event answered', CLIENT_X, column.answered, icon('good', 14)),
    ];
  }

  status(column: Column): Child {
    const writes = this.writesOf(column).length;
    const answered = column.answered <= this.now;
    const stored = ['not saved', answered ? 'saved once' : 'saved'][writes] ?? `saved ${String(writes)} times`;
    const waited = duration(Math.max(0, Math.min(this.now, column.answered) - column.asked));
    return [
      h(
        'b',
        { class: classes('stored', !this.clientOnly && writes > 0 && 'yes') },
        this.clientOnly ? 'saved?' : stored,
      ),
      h(
        'span',
        { class: 'waited' },
        h('span', {}, answered ? 'reply after' : 'no reply for'),
        ' ',
        h('span', {}, waited),
      ),
    ];
  }

  axis(): Child {
    const { begin, end } = this.show;
    const step = 100 * Math.ceil((end - begin) / 800);
    const first = Math.ceil(begin / step);
    const ticks = Array.from({ length: Math.floor(end / step) - first + 1 }, (_, i) => (first + i) * step);
    return ticks.map((t) => this.label('tick', 0, t, `${(t / 1000).toFixed(1)} s`));
  }
}

function arrowheads(): SVGElement {
  const head = (kind: string): SVGElement =>
    svg(
      'marker',
      { id: `head-${kind}`, class: kind, viewBox: '0 0 8 8', refX: 7, refY: 4, markerWidth: 4.5, orient: 'auto' },
      svg('path', { d: 'M0 0l8 4-8 4z' }),
    );
  return svg('svg', { class: 'heads', 'aria-hidden': 'true' }, head('request'), head('reply'));
}

export function drawSideBySide(lab: Lab, show: SideBySide, at: number): void {
  const root = byId('columns');
  const passage = show.passageAt(at);
  const clientOnly = passage?.clientOnly ?? false;
  // While the question is open, show everything that the client has observed by the end of the passage.
  const now = lab.asking && passage?.clientOnly ? passage.to : show.timeAt(at);
  const frame = new Frame(show, now, clientOnly);
  const column = ({ name }: Column, i: number): HTMLElement =>
    h(
      'div',
      { class: 'column' },
      clientOnly || lab.asking
        ? h('div', { class: 'title' }, `Run ${String(i + 1)}`)
        : h(
            'button',
            {
              class: 'title',
              name: `run-${String(i + 1)}`,
              title: 'Watch this run message by message',
              click: () => {
                void lab.open(lab.chapter, i, false);
              },
            },
            capital(name),
          ),
      h('div', { class: 'parties' }, h('span', {}, show.run.people[0]), h('span', {}, 'Cluster')),
      h('div', { class: 'plot' }),
      h('div', { class: 'status' }),
    );
  refresh(root, [lab.chapter, clientOnly, lab.asking], () => [
    arrowheads(),
    h('div', { class: 'axis' }, h('div', {}, frame.axis())),
    show.columns.map(column),
  ]);
  for (const [i, element] of root.querySelectorAll('.column').entries()) {
    const [data, plot, status] = [show.columns[i], element.querySelector('.plot'), element.querySelector('.status')];
    if (!data || !plot || !status) continue;
    refresh(plot, now, () => frame.plot(data));
    refresh(status, now, () => frame.status(data));
  }
}
