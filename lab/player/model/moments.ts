// Turns a run into one ordered list of moments: message sends, message arrivals, facts and the first violation.
import { CLIENTS, FIRST_CLIENT, STORE, TICK_MS } from '../data';
import type { Breach, Fact, FactOf, Lesson, Message, Party, Run } from '../data';
import { isReplica } from './words';

const KINDS: Record<string, string> = {
  SUBMIT: 'ask',
  RELAY: 'relay',
  PROPOSE: 'offer',
  VOTE: 'vote',
  REPLY: 'answer',
  REFUSAL: 'refusal',
  READ: 'read',
  READ_REPLY: 'value',
  FETCH: 'fetch',
  BLOCKS: 'show',
  'PRE-VOTE': 'doubt',
  'PRE-VOTE-GRANT': 'agree',
  'VIEW-CHANGE': 'dismiss',
  'NEW-VIEW': 'lead',
  HEARTBEAT: 'heartbeat',
  COPY: 'copy',
  RECOVER: 'forgot',
  'RECOVER-ACK': 'remind',
  'STATE-REQUEST': 'fetch',
  'STATE-CHUNK': 'state',
};

/** A message as it is animated: it is on the screen from playback position `leaves` until `lands`. */
export interface Flight extends Message {
  /** The player's name for the message type: a value of KINDS, or a special case such as "sure" (commit vote). */
  plain: string;
  leaves: number;
  lands: number;
}

export type Moment = {
  /** `t` is the time in the run. `at` is the playback position, or -1 if the moment precedes the start of playback. */
  t: number;
  at: number;
  /** Extra playback time to insert before this moment. */
  delay?: number;
} & ({ type: 'send' | 'arrive'; flight: Flight } | { type: 'fact'; fact: Fact } | { type: 'breach'; breach: Breach });

const QUIET = new Set<string>(['wrote', 'reached', 'entered', 'state', 'patience', 'batch', 'clock', 'misses', 'lock']);
export const isQuiet = (fact: Fact): boolean => QUIET.has(fact.what);

const ANIMATED_ROUNDS = 2;

/** Returns the heartbeats to animate: two rounds before the first fault, and one after a network or clock fault. */
function animatedHeartbeats(run: Run): Message[] {
  const fault = run.facts.find((fact) => ['crash', 'pause', 'link', 'skew'].includes(fact.what));
  const at = fault?.t ?? Infinity;
  const before = run.heartbeats.filter(({ t, r }) => (r ?? t) < at).slice(-ANIMATED_ROUNDS * (run.n - 1));
  const continues = fault?.what === 'link' || fault?.what === 'skew';
  const after = continues ? run.heartbeats.filter(({ t }) => t >= at).slice(0, run.n - 1) : [];
  return [...before, ...after].map((each) => ({ ...each, kind: 'HEARTBEAT', view: 0, height: 0, block: '', says: '' }));
}

function flightsOf(run: Run): Flight[] {
  const party = (id: Party): Party => (id >= FIRST_CLIENT && id < FIRST_CLIENT + run.callers ? CLIENTS : id);
  const asked = new Map<string, number>();
  const errands = run.facts.filter((fact) => fact.what === 'asks');
  // Without the second round, replicas still send commit votes, but no commit waits for them.
  const skipsRound = run.without === 'second-round';
  const messages = run.messages.filter((message) => !skipsRound || message.sure?.height !== message.height);
  return [...messages, ...animatedHeartbeats(run)].map((sent) => {
    // The crash fault model has only one round of votes, so hide commit votes, as when the second round is off.
    const message = run.model === 'crash' || skipsRound ? { ...sent, sure: undefined } : sent;
    let plain = KINDS[message.kind] ?? 'other';
    if (plain === 'vote' && message.sure?.height === message.height) plain = 'sure';
    if ((plain === 'ask' || plain === 'read') && party(message.from) !== CLIENTS) {
      const since = errands.filter((fact) => fact.who === message.from && fact.t <= message.t).pop()?.t ?? 0;
      // A real run knows only when each replica read a request, so times at different replicas cannot show a retry.
      const route = run.simulated ? String(message.from) : `${String(message.from)}>${String(message.to)}`;
      const first = asked.get(route) ?? -1;
      if (first < since) asked.set(route, message.t);
      else if (message.t > first + 5 && !['lease', 'lock'].includes(message.says)) plain = 'again';
    }
    return { ...message, from: party(message.from), to: party(message.to), plain, leaves: -1, lands: -1 };
  });
}

export const usesTokens = (run: Run): boolean => run.facts.some((fact) => fact.what === 'asks' && fact.token > 0);

function wishInWords(errand: FactOf<'asks'>): string {
  if (errand.verb === 'put')
    return `${errand.key} = ${errand.value}${errand.token ? ` · token ${String(errand.token)}` : ''}`;
  return errand.verb === 'get' ? `${errand.key}?` : errand.verb === 'lock' ? 'lock, please' : 'unlock';
}

/** For lessons that draw all replicas as one store: keeps only each request's first message and its final reply. */
function flightsToStore(run: Run, flights: Flight[]): Flight[] {
  const tokens = usesTokens(run);
  return run.facts.flatMap((fact): Flight[] => {
    if (fact.what === 'asks' && fact.verb !== 'sleep') {
      const first = flights.find((each) => each.from === fact.who && each.t >= fact.t);
      return first ? [{ ...first, to: STORE, plain: 'wish', says: wishInWords(fact) }] : [];
    }
    if (fact.what !== 'told') return [];
    const last = flights.filter((each) => each.to === fact.who && each.r !== null && each.r <= fact.t).pop();
    const says = {
      read: fact.value,
      saved: 'saved',
      unlocked: 'thanks',
      refused: fact.value,
      locked: tokens ? `yours · token ${String(fact.token)}` : 'yours',
    }[fact.outcome];
    const plain = fact.outcome === 'refused' ? 'refusal' : 'grant';
    return last && says !== undefined ? [{ ...last, from: STORE, plain, says }] : [];
  });
}

function factsOf(run: Run): Fact[] {
  const wakes = run.facts.flatMap((fact): Fact[] => {
    if (fact.what !== 'pause' || fact.t + fact.ms >= run.end) return [];
    const during = run.facts.filter(
      (other) => other.who === fact.who && other.t > fact.t && other.t < fact.t + fact.ms,
    );
    const ends = during.some(
      (other) => other.what === 'crash' || (other.what === 'pause' && other.t + other.ms > fact.t + fact.ms),
    );
    return ends ? [] : [{ t: fact.t + fact.ms, what: 'wake', who: fact.who }];
  });
  return [...wakes, ...run.facts];
}

/** Makes idle time last on the screen, so that the viewer can watch the timers count down. */
function slowDownSilences(moments: readonly Moment[]): void {
  // A silence lasts from one message to the next message or timeout. The facts in between share its time evenly.
  let start = 0;
  for (const [index, moment] of moments.entries()) {
    const fires = moment.type === 'fact' && moment.fact.what === 'timeout';
    if (moment.type === 'fact' && !fires) continue;
    const stretch = moments.slice(start, index + 1);
    const silence = moment.t - (stretch[0]?.t ?? moment.t);
    start = index;
    if (silence <= 3 * TICK_MS) continue;
    const rate = ((fires ? 1000 : 300) * Math.log1p(silence / TICK_MS)) / silence;
    for (const [i, each] of stretch.slice(1).entries()) each.delay = rate * Math.max(0, each.t - (stretch[i]?.t ?? 0));
  }
}

export function momentsOf(run: Run, lesson: Lesson | null, until: number, firedTimeouts: readonly Fact[]): Moment[] {
  const all = flightsOf(run);
  const flights = (lesson?.stage === 'store' ? flightsToStore(run, all) : all).filter(
    (flight) => !lesson?.hide.includes(flight.plain) && (flight.r === null || flight.r < run.end),
  );
  const times = all.flatMap((each) =>
    each.r !== null && isReplica(each.from) && isReplica(each.to) ? [each.r - each.t] : [],
  );
  const usual = run.delay || (times.sort((a, b) => a - b)[times.length >> 1] ?? 0.2);
  const ordered: [number, number, Moment][] = [...factsOf(run), ...firedTimeouts].map((fact) => [
    fact.t,
    1,
    { t: fact.t, at: -1, type: 'fact', fact },
  ]);
  for (const flight of flights) {
    const t = flight.r ?? flight.t + usual;
    // Sort arrivals slightly early, so that a whole round lands before its replies leave. Causal order is preserved.
    const early = Math.min(2, 0.4 * (t - flight.t));
    ordered.push([flight.t, 2, { t: flight.t, at: -1, type: 'send', flight }]);
    ordered.push([t - early, early > 0 ? 0 : 2, { t, at: -1, type: 'arrive', flight }]);
  }
  if (run.breach) ordered.push([run.breach.t, 1.5, { t: run.breach.t, at: -1, type: 'breach', breach: run.breach }]);
  const moments = ordered
    .sort((a, b) => a[0] - b[0] || a[1] - b[1])
    .map(([, , moment]) => moment)
    .filter((moment) => ('flight' in moment ? moment.flight.t : moment.t) <= until);
  if (run.heartbeats.length > 0 || lesson?.stage === 'store') slowDownSilences(moments);
  // Playback stops at the first safety violation.
  const breach = moments.findIndex((moment) => moment.type === 'breach');
  return breach < 0 ? moments : moments.slice(0, breach + 1);
}
