// Computes Lamport, vector and hybrid logical timestamps for the messages that a show draws.
import type { Lesson, Party, Run } from '../data';
import type { Flight } from './moments';
import type { World } from './world';

export const CLOCKS = ['wall', 'lamport', 'vector', 'hybrid'] as const;
export type Clock = (typeof CLOCKS)[number];

/** One step of a participant: it receives messages, sends messages, or does both in that order. */
export interface StampedEvent {
  /** The event's letter. Letters are assigned in the order of true time. */
  name: string;
  who: Party;
  /** The true time in the run, and the playback position. */
  t: number;
  at: number;
  /** The participant's own wall clock, in whole milliseconds. */
  wall: number;
  lamport: number;
  /** One counter per participant: the clients first, then the replicas. */
  vector: number[];
  hybrid: [time: number, counter: number];
}

interface Step {
  who: Party;
  t: number;
  at: number;
  received: Flight[];
  sent: Flight[];
}

/** A participant's messages belong to one step if they are at most this many milliseconds apart. */
const STEP_MS = 1;
const NAMES = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ';

/** Returns the logical clock that a lesson draws, if any. */
export const logicalClockOf = (lesson: Lesson | null): Clock | undefined =>
  CLOCKS.find((clock) => lesson?.show.includes(clock));

function stepsOf(flights: readonly Flight[]): Step[] {
  const actions = flights.flatMap((flight) => [
    { who: flight.from, t: flight.t, at: flight.leaves, flight, sends: true },
    ...(flight.r === null ? [] : [{ who: flight.to, t: flight.r, at: flight.lands, flight, sends: false }]),
  ]);
  actions.sort((a, b) => a.t - b.t || Number(a.sends) - Number(b.sends));
  const steps: Step[] = [];
  const latest = new Map<Party, Step>();
  const sentIn = new Map<Flight, Step>();
  for (const { who, t, at, flight, sends } of actions) {
    let step = latest.get(who);
    // A receive joins the open step only if that step has sent nothing yet and began after the sender's step.
    const joins = (open: Step): boolean =>
      sends || (open.sent.length === 0 && (sentIn.get(flight)?.t ?? Infinity) < open.t);
    if (!step || t - step.t > STEP_MS || !joins(step)) {
      step = { who, t, at, received: [], sent: [] };
      steps.push(step);
      latest.set(who, step);
    }
    (sends ? step.sent : step.received).push(flight);
    if (sends) sentIn.set(flight, step);
  }
  return steps;
}

function wallClock(run: Run, who: Party, t: number): number {
  let ahead = 0;
  for (const fact of run.facts.filter((each) => each.who === who && each.t <= t)) {
    if (fact.what === 'clock') ahead = fact.ahead;
    else if (fact.what === 'skew') ahead = fact.ms ?? 0;
  }
  return Math.round(t + ahead);
}

/** Returns the first 26 events of a show, each with the timestamps of all clocks. */
export function stampedEvents(world: World, flights: readonly Flight[]): StampedEvent[] {
  const parties = [...world.people.keys(), ...world.replicas.keys()];
  const steps = stepsOf(flights).filter((step) => parties.includes(step.who));
  const latest = new Map<Party, StampedEvent>();
  const carried = new Map<Flight, StampedEvent>();
  return steps.slice(0, NAMES.length).map(({ who, t, at, received, sent }, index) => {
    const causes = [latest.get(who), ...received.map((flight) => carried.get(flight))].flatMap((each) => each ?? []);
    const largest = (least: number, part: (cause: StampedEvent) => number): number =>
      Math.max(least, ...causes.map(part));
    const wall = wallClock(world.run, who, t);
    const time = largest(wall, (cause) => cause.hybrid[0]);
    const event: StampedEvent = {
      name: NAMES.charAt(index),
      who,
      t,
      at,
      wall,
      lamport: largest(0, (cause) => cause.lamport) + 1,
      vector: parties.map((party, i) => largest(0, (cause) => cause.vector[i] ?? 0) + Number(party === who)),
      hybrid: [time, largest(-1, (cause) => (cause.hybrid[0] === time ? cause.hybrid[1] : -1)) + 1],
    };
    latest.set(who, event);
    for (const flight of sent) carried.set(flight, event);
    return event;
  });
}

export function stampOf(event: StampedEvent, clock: Clock): string {
  if (clock === 'vector') return `[${event.vector.join(',')}]`;
  return clock === 'hybrid' ? `(${event.hybrid.join(', ')})` : String(event[clock]);
}

/** Returns -1, 0 or 1 as `a`'s timestamp is less than, equal to or greater than `b`'s, or null if incomparable. */
export function compare(a: StampedEvent, b: StampedEvent, clock: Clock): number | null {
  if (clock === 'hybrid') return Math.sign(a.hybrid[0] - b.hybrid[0] || a.hybrid[1] - b.hybrid[1]);
  if (clock !== 'vector') return Math.sign(a[clock] - b[clock]);
  const differences = a.vector.map((count, i) => count - (b.vector[i] ?? 0));
  const [less, greater] = [differences.some((each) => each < 0), differences.some((each) => each > 0)];
  return less && greater ? null : Number(greater) - Number(less);
}

export type Pair = [earlier: StampedEvent, later: StampedEvent];

/**
 * Picks the two pairs that test the clocks hardest: the cause and effect whose wall clock readings are most out of
 * order, and the concurrent events whose Lamport timestamps are most out of order.
 */
export function examplePairs(events: readonly StampedEvent[]): { causal?: Pair; concurrent?: Pair } {
  const pairs = events.flatMap((earlier, i) => events.slice(i + 1).map((later): Pair => [earlier, later]));
  const worst = (order: number | null, clock: 'wall' | 'lamport'): Pair | undefined =>
    pairs
      .filter(([a, b]) => compare(a, b, 'vector') === order)
      .sort(([a, b], [c, d]) => b[clock] - a[clock] - (d[clock] - c[clock]))[0];
  return { causal: worst(-1, 'wall'), concurrent: worst(null, 'lamport') };
}
