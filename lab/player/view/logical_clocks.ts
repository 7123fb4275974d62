// Logical clocks: timestamps on the space-time diagram, and a table of what each clock can tell.
import type { Party } from '../data';
import { CLOCKS, compare, examplePairs, logicalClockOf, stampedEvents, stampOf } from '../model/logical_clocks';
import type { Clock, Pair, StampedEvent } from '../model/logical_clocks';
import type { Show } from '../model/show';
import { duration } from '../model/words';
import { classes, h, svg } from './dom';
import type { Child } from './dom';
import { icon } from './icons';

const TITLES: Record<Clock, string> = { wall: 'Wall clock', lamport: 'Lamport', vector: 'Vector', hybrid: 'Hybrid' };

/** How far a timestamp may extend beyond the last event, in pixels. */
const OVERHANG = 28;

const cache = new WeakMap<Show, StampedEvent[]>();

export function eventsOf(show: Show): StampedEvent[] {
  const events = cache.get(show) ?? stampedEvents(show.worldAt(0), show.flights);
  cache.set(show, events);
  return events;
}

/** Returns a lettered mark with its timestamp for each event, or nothing if the lesson draws no logical clock. */
export function stampMarks(
  show: Show,
  place: { x: (t: number) => number; y: (id: Party) => number },
): { at: number; element: SVGElement }[] {
  const clock = logicalClockOf(show.lesson);
  if (!clock) return [];
  const events = eventsOf(show);
  const examples = Object.values(examplePairs(events)).flat();
  const right = place.x(Infinity) + OVERHANG;
  const scale = right > 500 ? 1.25 : 0.9;
  return events.map((event) => {
    const text = stampOf(event, clock);
    const [x, half] = [place.x(event.t), 3.7 * text.length + 4];
    // Keeps the timestamp inside the diagram.
    const shift = Math.max(0, half - x / scale) - Math.max(0, half - (right - x) / scale);
    // Alternates sides along a line, so that the timestamps of neighbouring events do not collide.
    const below = events.filter((other) => other.who === event.who).indexOf(event) % 2 === 1;
    const y = below ? 23 : -23;
    const element = svg(
      'g',
      {
        class: classes('event stamped', examples.includes(event) && 'example'),
        transform: `translate(${x.toFixed(1)} ${String(place.y(event.who))}) scale(${String(scale)})`,
        'data-event': event.name,
      },
      svg('circle', { r: 11 }),
      svg('text', { class: 'letter' }, event.name),
      svg('rect', { x: shift - half, y: y - 10, width: 2 * half, height: 20, rx: 5 }),
      svg('text', { class: 'stamp', x: shift, y }, text),
    );
    return { at: event.at, element };
  });
}

function cell(right: boolean, verdict: string, ...evidence: string[]): HTMLElement {
  return h(
    'td',
    { class: right ? 'yes' : 'no' },
    h('b', {}, icon(right ? 'good' : 'broken', 13), verdict),
    h(
      'span',
      {},
      evidence.map((text) => [h('i', {}, text), ' ']),
    ),
  );
}

function comparison([a, b]: Pair, clock: Clock): string[] {
  const order = compare(a, b, clock);
  return [stampOf(a, clock), `${order === null ? '∥' : '<=>'.charAt(order + 1)} ${stampOf(b, clock)}`];
}

function causeCell(pair: Pair, clock: Clock): HTMLElement {
  const right = compare(...pair, clock) === -1;
  return cell(right, right ? 'in order' : 'reversed', ...comparison(pair, clock));
}

function concurrencyCell(pair: Pair, clock: Clock): HTMLElement {
  const right = compare(...pair, clock) === null;
  return cell(right, right ? 'concurrent' : 'cannot tell', ...comparison(pair, clock));
}

function timeCell(event: StampedEvent, clock: Clock): HTMLElement {
  if (clock !== 'wall' && clock !== 'hybrid') return cell(false, 'cannot tell', 'only counts');
  const time = clock === 'wall' ? event.wall : event.hybrid[0];
  return cell(true, 'roughly', `${String(time)} ms,`, `${duration(time - Math.round(event.t)).replace('-', '')} off`);
}

/** Compares the clocks in CLOCKS up to the lesson's. A column is empty until its events are among the first `count`. */
export function clockTable(show: Show, count: number): Child {
  const events = eventsOf(show);
  const { causal, concurrent } = examplePairs(events);
  const clocks = CLOCKS.slice(0, CLOCKS.indexOf(logicalClockOf(show.lesson) ?? 'wall') + 1);
  const column = (pair: Pair | undefined, title: (a: string, b: string) => string, fill: typeof causeCell) =>
    pair && events.indexOf(pair[1]) < count
      ? { title: title(pair[0].name, pair[1].name), cell: (clock: Clock) => fill(pair, clock) }
      : { title: '', cell: () => h('td') };
  const columns = [
    column(causal, (a, b) => `${a} caused ${b}`, causeCell),
    column(concurrent, (a, b) => `${a} and ${b} are concurrent`, concurrencyCell),
    column(
      causal,
      (_, b) => `When was ${b}?`,
      ([, effect], clock) => timeCell(effect, clock),
    ),
  ];
  return [
    h('h3', {}, 'What each clock can tell'),
    h(
      'table',
      {},
      h(
        'tr',
        {},
        h('td'),
        columns.map(({ title }) => (title ? h('th', { scope: 'col' }, title) : h('td'))),
      ),
      clocks.map((clock) =>
        h(
          'tr',
          { 'data-clock': clock },
          h('th', { scope: 'row' }, TITLES[clock]),
          columns.map((each) => each.cell(clock)),
        ),
      ),
    ),
  ];
}
