// The stage is the main drawing area: the participants' cards, their connections, and the messages in flight.
import { CLIENTS, STORE } from '../data';
import type { Party } from '../data';
import { homeOf } from '../model/readings';
import type { Show } from '../model/show';
import { linkInWords } from '../model/trouble';
import type { World } from '../model/world';
import { isReplica, nameOf, numberOf, voterOf } from '../model/words';
import { clientsCard, personCard, replicaCard } from './cards';
import type { Card } from './cards';
import { byId, classes, h, svg } from './dom';
import { Air, pill } from './flights';
import type { Geometry } from './flights';
import { layoutOf } from './layout';
import type { Layout, Point } from './layout';
import { partitionWall } from './partition';
import { storeCard } from './store';

/** The user's selection: participant `who`, or the connection between `who` and `to`. */
export type Choice = { who: Party; to?: Party };

/** Returns the replica to which a client sends its requests. */
const contactOf = ({ run, leader }: World, client: Party): Party =>
  run.model === 'none' && client !== CLIENTS ? homeOf(run, client) : leader;

export class Stage implements Geometry {
  width = 0;
  private readonly root = byId('stage');
  private readonly air = new Air(byId('air'));
  private readonly cards = new Map<Party, HTMLElement>();
  private ticks: ((t: number) => void)[] = [];
  private layout: Layout | undefined;
  private show: Show | undefined;
  private state = '';
  private eyes: Party | null = null;

  /** If `touchable` is true, the user can select connections as well as cards. */
  constructor(
    private readonly choose: (choice: Choice) => void,
    private readonly touchable: boolean,
  ) {}

  /** Makes the next draw() compute the layout again. Call it when the stage's size has changed. */
  forget(): void {
    this.layout = undefined;
  }

  draw(show: Show, at: number, eyes: Party | null, chosen: Choice | null): void {
    const world = show.worldAt(at);
    if (show !== this.show || !this.layout) this.arrange(show, world);
    if (eyes !== this.eyes) this.air.clear();
    this.eyes = eyes;
    const state = JSON.stringify([world.applied, eyes, chosen]);
    const changed = state !== this.state;
    if (changed) {
      this.state = state;
      this.drawCards(show, world, chosen);
      this.drawGround(world, chosen);
    }
    const t = show.timeAt(at);
    for (const tick of this.ticks) tick(t);
    this.air.draw(show, world, at, eyes, this, changed);
  }

  centre(id: Party): Point | undefined {
    return this.layout?.places.get(id);
  }

  border(id: Party, [x, y]: Point): Point {
    const [cx, cy] = this.centre(id) ?? [x, y];
    const card = this.cards.get(id);
    const share = Math.min(
      1,
      ((card?.offsetWidth ?? 0) / 2 + 4) / Math.abs(x - cx),
      ((card?.offsetHeight ?? 0) / 2 + 12) / Math.abs(y - cy),
    );
    return [cx + (x - cx) * share, cy + (y - cy) * share];
  }

  slot(id: Party, block: string, voter: number): Point | undefined {
    const box = this.cards
      .get(id)
      ?.querySelector(`[data-block="${CSS.escape(block)}"] [data-voter="${String(voter)}"]`)
      ?.getBoundingClientRect();
    const stage = this.root.getBoundingClientRect();
    return box?.width ? [box.x + box.width / 2 - stage.x, box.y + box.height / 2 - stage.y] : undefined;
  }

  private arrange(show: Show, world: World): void {
    const people = [...(show.run.callers > 0 ? [CLIENTS] : []), ...world.people.keys()];
    const replicas = show.lesson?.stage === 'store' ? [] : [...world.replicas.keys()];
    this.width = this.root.clientWidth;
    const needs = {
      ring: show.lesson?.show.length === 0 && show.run.facts.some((fact) => fact.what === 'split'),
      pairs: show.lesson?.stage === 'clocks' || show.lesson?.show.includes('bits') === true,
    };
    const { height, ring } = layoutOf(replicas, people, this.width, 0, needs);
    const least = replicas.length > 4 ? (ring ? 600 : 330) : replicas.length > 2 ? 400 : 500;
    this.root.style.minHeight = `${String(height ?? least)}px`;
    this.layout = layoutOf(replicas, people, this.width, this.root.clientHeight, needs);
    this.root.className = classes(this.layout.size, height !== null && 'rows', show.run.n > 4 && 'many');
    const ids = [...people, ...(replicas.length > 0 ? replicas : [STORE])];
    if (ids.join() !== [...this.cards.keys()].join()) {
      this.cards.clear();
      for (const id of ids)
        this.cards.set(
          id,
          id === STORE
            ? h('div', { 'data-id': id })
            : h('button', {
                'data-id': id,
                click: () => {
                  this.choose({ who: id });
                },
              }),
        );
      byId('cast').replaceChildren(...this.cards.values());
    }
    for (const [id, [x, y]] of this.layout.places)
      Object.assign(this.cards.get(id)?.style ?? {}, { left: `${String(x)}px`, top: `${String(y)}px` });
    this.show = show;
    this.state = '';
    this.air.clear();
  }

  private cardOf(show: Show, world: World, id: Party): Card {
    const [replica, person] = [world.replicas.get(id), world.people.get(id)];
    if (replica) return replicaCard(show, world, replica, this.eyes);
    if (person) return personCard(show, world, id, person, this.eyes);
    return id === STORE ? storeCard(show, world) : clientsCard(world, this.eyes);
  }

  private drawCards(show: Show, world: World, chosen: Choice | null): void {
    this.ticks = [];
    for (const [id, element] of this.cards) {
      const card = this.cardOf(show, world, id);
      const unseen = this.eyes !== null && this.eyes !== id;
      const name = isReplica(id)
        ? [h('span', { class: 'word' }, 'Replica '), numberOf(id)]
        : id === CLIENTS
          ? 'Clients'
          : nameOf(world.run, id);
      const fresh = h('div', {}, unseen ? h('div', { class: 'top' }, h('span', {}, name)) : card.content);
      element.className = classes(
        'card',
        unseen ? `${card.classes.replace(/ (?!large)\S+/g, '')} unseen` : card.classes,
        chosen?.who === id && chosen.to === undefined && 'chosen',
      );
      if (card.tick !== undefined && !unseen && fresh.querySelector('.timer, .face, .lease, p'))
        this.ticks.push(card.tick);
      else if (element.firstChild?.isEqualNode(fresh)) continue;
      element.replaceChildren(fresh);
    }
  }

  private line(from: Party, to: Party, style: string, click?: () => void): SVGElement | null {
    const [a, b] = [this.centre(from), this.centre(to)];
    return a && b
      ? svg('line', {
          class: style,
          x1: a[0],
          y1: a[1],
          x2: b[0],
          y2: b[1],
          click,
          'data-line': `${String(from)}-${String(to)}`,
        })
      : null;
  }

  /** Places a label at the fraction `share` of the visible line between two cards. Returns null if it is too short. */
  private label(from: Party, to: Party, share: number, text: string, style: string): SVGElement | null {
    const [start, end] = [this.centre(from), this.centre(to)];
    if (!start || !end) return null;
    const [a, b] = [this.border(from, end), this.border(to, start)];
    const label = pill(text, style);
    label.setAttribute(
      'transform',
      `translate(${String(a[0] + (b[0] - a[0]) * share)} ${String(a[1] + (b[1] - a[1]) * share)})`,
    );
    return Math.hypot(b[0] - a[0], b[1] - a[1]) > 20 ? label : null;
  }

  private drawGround(world: World, chosen: Choice | null): void {
    const ring = this.layout?.ring;
    const ids = [...this.cards.keys()];
    const lines: (SVGElement | null)[] = [];
    const labels: (SVGElement | null)[] = [];
    const pairs = ids.flatMap((a, i) =>
      ids
        .slice(i + 1)
        .filter(isReplica)
        .map((b) => [a, b] as const),
    );
    const spoiled = pairs.filter(([a, b]) => world.link(a, b) ?? world.link(b, a));
    for (const [a, b] of this.eyes === null && this.layout?.size !== 'dots' ? pairs : []) {
      const [there, back] = [world.link(a, b), world.link(b, a)];
      const link = there ?? back;
      if (link) {
        lines.push(this.line(a, b, link.cut ? 'link cut' : 'link bad'));
        const end = (id: Party): string => (isReplica(id) ? numberOf(id) : nameOf(world.run, id));
        // A client with the same fault on all its connections gets one label, because several would overlap.
        const isSameToAll =
          !isReplica(a) &&
          ids
            .filter(isReplica)
            .every((id) => world.link(a, id)?.fault === there?.fault && world.link(id, a)?.fault === back?.fault);
        const peer = isSameToAll ? 'all' : end(b);
        const way = there && back ? '' : there ? `${end(a)}→${peer} ` : `${peer}→${end(a)} `;
        if (isSameToAll ? b === 0 : spoiled.length <= 4)
          labels.push(this.label(a, b, 0.4, way + linkInWords(link), 'sign'));
      }
      if (this.touchable && (isReplica(a) ? voterOf(a) !== voterOf(b) : b === contactOf(world, a) || link)) {
        const isChosen = chosen?.who === a && chosen.to === b;
        lines.push(
          this.line(a, b, 'way'),
          this.line(a, b, classes('touch', isChosen && 'chosen'), () => {
            this.choose({ who: a, to: b });
          }),
        );
      }
    }
    // After an agreement violation, draw its cause: which entry each double voter endorsed to which replica.
    const { counts, twice } = world.cause();
    for (const { replica, entry } of this.eyes === null ? counts : []) {
      for (const voter of twice) {
        lines.push(this.line(voter, replica.id, `cause ${entry.shape}`));
        labels.push(this.label(voter, replica.id, 0.22, entry.label, `${entry.shape} solid`));
      }
    }
    // Draw the ellipse only if the connection lines, which already outline the ring, are not drawn.
    const around =
      ring && !(this.touchable && this.eyes === null)
        ? svg('ellipse', { class: 'ring', cx: ring.centre[0], cy: ring.centre[1], rx: ring.rx, ry: ring.ry })
        : null;
    const wall = this.eyes === null && partitionWall(world, (id) => this.centre(id));
    byId('ground').replaceChildren(svg('g', {}, around, lines, wall, labels));
  }
}
