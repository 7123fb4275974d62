// Animates the messages in flight. A vote flies to its slot on the receiver's card, and a lost message stops halfway.
import type { Party, Run } from '../data';
import type { Flight } from '../model/moments';
import { isFalseAnswer } from '../model/narrator';
import type { Show } from '../model/show';
import type { World } from '../model/world';
import { brief, nameOf, voterOf } from '../model/words';
import { classes, svg } from './dom';
import type { Point } from './layout';

export interface Geometry {
  centre(id: Party): Point | undefined;
  /** Returns the point at which a line from the centre of `id`'s card to `towards` leaves the card. */
  border(id: Party, towards: Point): Point;
  slot(id: Party, block: string, voter: number): Point | undefined;
  width: number;
}

const WORDS: Record<string, string> = {
  relay: 'forward',
  read: 'read',
  fetch: 'fetch',
  dismiss: 'view change',
  doubt: 'suspect',
  agree: 'agree',
  lead: 'new view',
  forgot: 'recover',
  remind: 'recovery reply',
  state: 'snapshot',
  other: '…',
};

/** Returns a message's label and its CSS classes. A false reply is marked as a lie only if `truth` is set. */
export function looksOf(world: World, flight: Flight, truth: boolean): [string, string] {
  const entry = world.entries.get(flight.block);
  const value = brief(entry?.label ?? flight.says, 12);
  const shape = entry?.shape ?? world.entries.shapeOf(flight.says) ?? '';
  if (flight.refused) return ['junk', 'bad'];
  if (truth && isFalseAnswer(world, flight))
    return [flight.plain === 'value' ? `${value || 'a value'} (a lie)` : 'a lie', 'bad'];
  switch (flight.plain) {
    case 'ask':
      return [`${value}?`, ''];
    case 'again':
      return [`${value || 'well'}??`, ''];
    case 'offer':
    case 'copy':
      return [`“${value}”`, `${shape || 'a'} solid`];
    case 'vote':
    case 'sure':
      return [String(voterOf(flight.from)), classes('ballot', shape || 'a', flight.plain === 'sure' && 'solid')];
    case 'show':
      return [value ? `block ${value}` : 'no blocks', shape];
    case 'answer':
      return [['', 'ok'].includes(flight.says) ? 'saved' : flight.says.replaceAll('_', ' '), 'good'];
    case 'value':
      return [value || 'a value', 'good'];
    case 'heartbeat':
      return ['♥', 'heartbeat'];
    case 'wish':
      return [flight.says, 'strong'];
    case 'grant':
      return [flight.says, 'good'];
    case 'refusal':
      return [`no: ${flight.says === 'fenced' ? 'the token is too old' : flight.says}`, 'bad'];
    default:
      return [WORDS[flight.plain] ?? '…', flight.plain === 'lead' ? 'strong' : ''];
  }
}

export function describe(run: Run, flight: Flight, truth: boolean): string {
  const fate = flight.r === null ? 'lost' : `arrives at ${flight.r.toFixed(3)} ms`;
  return (
    `${flight.kind} from ${nameOf(run, flight.from)} to ${nameOf(run, flight.to)}: view ${String(flight.view)}, ` +
    `height ${String(flight.height)}${flight.block ? `, ${flight.block}` : ''}; sent at ${flight.t.toFixed(3)} ms${truth ? `, ${fate}` : ''}`
  );
}

export function pill(text: string, style: string): SVGGElement {
  const isBallot = style.includes('ballot');
  const [width, height] = isBallot ? [20, 20] : [7.2 * Array.from(text).length + 16, 24];
  const round = / b\b/.test(` ${style}`) && !style.includes('bad') ? 4 : / c\b/.test(` ${style}`) ? 0 : height / 2;
  return svg(
    'g',
    { class: `message ${style}`, 'data-half': width / 2 },
    svg('rect', { x: -width / 2, y: -height / 2, width, height, rx: round }),
    svg('text', {}, text),
  );
}

interface Drawn {
  wire: SVGLineElement;
  body: SVGGElement;
  from: Point;
  to: Point;
  half: number;
}

const still = matchMedia('(prefers-reduced-motion: reduce)');
const LOST_AT = 0.55;

export class Air {
  private readonly drawn = new Map<Flight, Drawn>();
  private readonly wires = svg('g');
  private readonly bodies = svg('g');

  constructor(root: Element) {
    root.append(this.wires, this.bodies);
  }

  /** Removes all drawn messages. Call it when the layout of the cards or the point of view has changed. */
  clear(): void {
    this.drawn.clear();
    this.wires.replaceChildren();
    this.bodies.replaceChildren();
  }

  /** If `rearranged` is true, the cards' content has changed, so the routes of all messages are computed again. */
  draw(show: Show, world: World, at: number, eyes: Party | null, geometry: Geometry, rearranged: boolean): void {
    const isSeen = (flight: Flight): boolean =>
      eyes === null || flight.from === eyes || (flight.to === eyes && flight.r !== null);
    const flying = new Set(show.flights.filter((flight) => flight.leaves <= at && at < flight.lands && isSeen(flight)));
    for (const [flight, { wire, body }] of this.drawn) {
      if (flying.has(flight)) continue;
      wire.remove();
      body.remove();
      this.drawn.delete(flight);
    }
    // Do all DOM measurements before any DOM change, to avoid repeated layouts.
    const routes = [...flying]
      .filter((flight) => rearranged || !this.drawn.has(flight))
      .map((flight) => [flight, routeOf(flight, geometry)] as const);
    for (const [flight, route] of routes) {
      const drawn = route && (this.drawn.get(flight) ?? this.add(world, flight, eyes === null));
      if (!drawn) continue;
      [drawn.from, drawn.to] = route;
      for (const [name, value] of Object.entries({
        x1: route[0][0],
        y1: route[0][1],
        x2: route[1][0],
        y2: route[1][1],
      }))
        drawn.wire.setAttribute(name, value.toFixed(1));
    }
    for (const [flight, drawn] of this.drawn) {
      const passed = (at - flight.leaves) / (flight.lands - flight.leaves);
      // Show a loss only in the global view, because the sender cannot see that its message is lost.
      const isLost = flight.r === null && eyes === null;
      const eased = still.matches ? 0.62 : passed * passed * (3 - 2 * passed);
      const share = isLost ? Math.min(eased, LOST_AT) : eased;
      const x = Math.max(
        drawn.half,
        Math.min(geometry.width - drawn.half, drawn.from[0] + (drawn.to[0] - drawn.from[0]) * share),
      );
      drawn.body.setAttribute(
        'transform',
        `translate(${x.toFixed(1)} ${(drawn.from[1] + (drawn.to[1] - drawn.from[1]) * share).toFixed(1)})`,
      );
      drawn.body.classList.toggle('lost', isLost && eased >= LOST_AT);
    }
  }

  private add(world: World, flight: Flight, truth: boolean): Drawn {
    const [text, style] = looksOf(world, flight, truth);
    const body = pill(text, style);
    body.append(
      svg('path', { class: 'cross', d: 'M-11-11l22 22m0-22l-22 22' }),
      svg('title', {}, describe(world.run, flight, truth)),
    );
    const drawn: Drawn = {
      wire: svg('line', { class: `wire ${style}` }),
      body,
      from: [0, 0],
      to: [0, 0],
      half: Number(body.dataset.half),
    };
    this.wires.append(drawn.wire);
    this.bodies.append(body);
    this.drawn.set(flight, drawn);
    return drawn;
  }
}

function routeOf(flight: Flight, geometry: Geometry): [Point, Point] | null {
  const [start, end] = [geometry.centre(flight.from), geometry.centre(flight.to)];
  if (!start || !end) return null;
  const slot = flight.kind === 'VOTE' ? geometry.slot(flight.to, flight.block, voterOf(flight.from)) : undefined;
  if (slot) return [geometry.border(flight.from, slot), slot];
  // Shift the route to its right, so that messages in opposite directions do not overlap.
  const [from, to] = [geometry.border(flight.from, end), geometry.border(flight.to, start)];
  const far = Math.hypot(end[0] - start[0], end[1] - start[1]) || 1;
  const aside = ([x, y]: Point): Point => [x + (13 * (start[1] - end[1])) / far, y + (13 * (end[0] - start[0])) / far];
  return [aside(from), aside(to)];
}
