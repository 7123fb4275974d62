// Plays all variants of a lesson on one clock. Each run is reduced to the messages between the first named client and
// the cluster, and to the events in the cluster that explain them.
import type { Lesson, Party, Run } from '../data';
import type { Ending } from './ending';
import type { Flight } from './moments';
import { toRead } from './pace';
import type { Beat } from './pace';
import { Show } from './show';
import { isPerson } from './words';

/** One arrow stands for all copies of a request or reply that pass between the client and the replicas at one time. */
export interface Arrow {
  kind: 'request' | 'retry' | 'reply';
  sent: number;
  /** The first arrival, or null if every copy is lost. */
  arrives: number | null;
}

export interface ClusterEvent {
  t: number;
  kind: 'crash' | 'pause' | 'primary' | 'write';
  /** The value of a write. */
  value: string;
}

export interface Column {
  name: string;
  arrows: Arrow[];
  events: ClusterEvent[];
  /** When the client sent its request, and when it had the result. */
  asked: number;
  answered: number;
}

/** While one sentence is shown, the runs advance from `from` to `to`. */
interface Passage extends Beat {
  from: number;
  to: number;
  /** How long the runs take to advance, in playback time. */
  moves: number;
  clientOnly: boolean;
}

/** Messages that are sent within this many milliseconds of each other count as copies of one message. */
const TOGETHER_MS = 5;
const BEFORE_MOVING = 1200;
const AFTER_MOVING = 1200;

function arrowsOf(run: Run, client: Party): Arrow[] {
  const arrows: Arrow[] = [];
  for (const message of run.messages) {
    const isRequest = message.from === client && message.kind === 'SUBMIT';
    if (!isRequest && !(message.to === client && message.kind === 'REPLY')) continue;
    const copy = arrows.find((each) => (each.kind !== 'reply') === isRequest && message.t - each.sent < TOGETHER_MS);
    const kind = isRequest ? (arrows.length === 0 ? 'request' : 'retry') : 'reply';
    if (copy) copy.arrives ??= message.r;
    else arrows.push({ kind, sent: message.t, arrives: message.r });
  }
  return arrows;
}

/** Every replica reports a write or a new view. Only the first report becomes an event. */
function eventsOf(run: Run): ClusterEvent[] {
  const events = new Map<string, ClusterEvent>();
  const add = (key: string, event: ClusterEvent): void => {
    if (!events.has(key)) events.set(key, event);
  };
  for (const fact of run.facts) {
    const { t } = fact;
    if (fact.what === 'crash' || fact.what === 'pause') add(`fault ${String(t)}`, { t, kind: fact.what, value: '' });
    if (fact.what === 'entered' && fact.view > 0) add(`view ${String(fact.view)}`, { t, kind: 'primary', value: '' });
    if (fact.what === 'wrote' && fact.value !== undefined)
      add(`height ${String(fact.height)}`, { t, kind: 'write', value: fact.value });
  }
  return [...events.values()];
}

function columnOf(name: string, run: Run): Column {
  const request = run.facts.find((fact) => fact.what === 'asks' && isPerson(fact.who));
  const result = run.facts.find(
    (fact) => fact.what === 'told' && fact.who === request?.who && fact.outcome === 'saved',
  );
  return {
    name,
    arrows: request ? arrowsOf(run, request.who) : [],
    events: eventsOf(run),
    asked: request?.t ?? Infinity,
    answered: result?.t ?? Infinity,
  };
}

/** Parses lines of the form "until SECONDS [CLIENT] [#ICON]: sentence". A change of viewpoint replays from `begin`. */
function passagesOf(lines: readonly string[], begin: number): Passage[] {
  const passages: Passage[] = [];
  for (const line of lines) {
    const [, seconds, client, mark, say] = /^until (\d+(?:\.\d+)?)( \w+)?(?: #(\w+))?: (.*)$/s.exec(line) ?? [];
    if (say === undefined) continue;
    const last = passages[passages.length - 1];
    const clientOnly = client !== undefined;
    const from = last?.clientOnly === clientOnly ? last.to : begin;
    const to = Math.max(from, Number(seconds) * 1000);
    const moves = Math.min(6000, 15 * (to - from));
    passages.push({ index: 0, say, mark, start: last ? endOf(last) : 0, from, to, moves, clientOnly });
  }
  return passages;
}

const endOf = (passage: Passage): number =>
  passage.start + Math.max(toRead(passage), BEFORE_MOVING + passage.moves + AFTER_MOVING);

export class SideBySide extends Show {
  override readonly beats: Passage[];
  override readonly flights: Flight[] = [];
  override readonly length: number;
  override readonly ending: Ending;
  override readonly scripted = true;
  readonly columns: Column[];
  /** The part of the runs that is drawn, in ms. */
  readonly begin: number;
  readonly end: number;

  constructor(runs: readonly [Run, ...Run[]], names: readonly string[], lesson: Lesson) {
    super(runs[0], lesson, true);
    this.columns = runs.map((run, i) => columnOf(names[i] ?? '', run));
    this.begin = lesson.from;
    const narrated = passagesOf(lesson.say, this.begin);
    const last = lesson.until || Math.max(...runs.map((run) => run.messages[run.messages.length - 1]?.t ?? 0)) + 100;
    this.beats =
      narrated.length > 0
        ? narrated
        : passagesOf([`until ${(last / 1000).toFixed(3)}: All variants play on the same clock.`], this.begin);
    this.end = Math.max(this.begin + 1, ...this.beats.map((passage) => passage.to));
    this.length = Math.max(...this.beats.map(endOf));
    const first = new Show(runs[0], lesson, true).ending;
    const endings = [first, ...runs.slice(1).map((run) => new Show(run, lesson, true).ending)];
    const worst = endings.find((each) => each.kind === 'broken') ?? endings.find((each) => each.kind !== 'safe');
    const ending = worst ?? first;
    this.ending = { ...ending, say: lesson.end || ending.say };
  }

  passageAt(at: number): Passage | undefined {
    return this.beats.filter((passage) => passage.start <= Math.max(0, at)).pop();
  }

  override timeAt(at: number): number {
    const passage = this.passageAt(at);
    if (!passage) return this.begin;
    const share = Math.max(0, Math.min(1, (at - passage.start - BEFORE_MOVING) / (passage.moves || 1)));
    return passage.from + (passage.to - passage.from) * share;
  }
}
