// A Show is a run prepared for playback: its moments with their playback positions, its narration and its verdict.
import type { Lesson, Run } from '../data';
import { paceStory } from './attack';
import { beatsByCues } from './cues';
import { endingOf } from './ending';
import type { Ending } from './ending';
import { Entries } from './entries';
import { logicalClockOf } from './logical_clocks';
import { isQuiet, momentsOf } from './moments';
import type { Flight, Moment } from './moments';
import { beatsByRule } from './narrator';
import { pace } from './pace';
import type { Beat } from './pace';
import { Timeouts } from './timeouts';
import { literal } from './words';
import { World } from './world';

/** Returns how many of the sorted `items` have a time at or before `limit`. */
function countUpTo<T>(items: readonly T[], timeOf: (item: T) => number, limit: number): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (timeOf(items[middle] as T) <= limit) low = middle + 1;
    else high = middle;
  }
  return low;
}

const isReading = (moment: Moment | undefined): boolean =>
  moment?.type === 'fact' && (moment.fact.what === 'clock' || moment.fact.what === 'patience');

export class Show {
  readonly entries: Entries;
  readonly timeouts: Timeouts;
  readonly moments: Moment[];
  readonly flights: Flight[];
  readonly beats: Beat[];
  readonly length: number;
  readonly ending: Ending;
  /** True if the narration is the lesson's script, and false if it is generated (narrator.ts). */
  readonly scripted: boolean;
  /** For each moment, the latest time of the run that playback has reached by then. Unlike `t`, it never decreases. */
  private readonly reached: number[] = [];
  private world: World;

  /** If `changed` is true, the run differs from the lesson's, so the lesson supplies the layout but not the script. */
  constructor(
    readonly run: Run,
    readonly lesson: Lesson | null,
    changed: boolean,
  ) {
    this.entries = new Entries(run);
    this.timeouts = new Timeouts(run);
    this.moments = momentsOf(
      run,
      changed && lesson ? { ...lesson, hide: [] } : lesson,
      (!changed && lesson?.until) || Infinity,
      this.timeouts.fired,
    );
    // The simulator reports clock readings until the run ends. Playback ends at the last event that can be seen, so
    // that the viewer's next action follows that event.
    if (changed || lesson?.stage !== 'clocks')
      while (isReading(this.moments[this.moments.length - 1])) this.moments.pop();
    const begins = (moment: Moment): boolean =>
      moment.t >= (lesson?.from ?? 0) &&
      (moment.type === 'fact'
        ? !isQuiet(moment.fact)
        : run.callers > 0 || moment.type === 'breach' || moment.flight.plain === 'heartbeat');
    const found = this.moments.findIndex(begins);
    const first = found < 0 ? this.moments.length : found;
    const own = !changed && lesson?.say.length ? beatsByCues(run, this.moments, first, lesson.say) : null;
    this.scripted = own !== null;
    if (run.story) [this.beats, this.length] = paceStory(this.moments, run.story);
    else {
      this.beats = own ?? beatsByRule(new World(run, this.entries), this.moments, first);
      this.length = pace(this.moments, first, this.beats, !lesson?.ask);
    }
    this.flights = this.moments.flatMap((moment) =>
      moment.type === 'send' && moment.flight.leaves >= 0 ? [moment.flight] : [],
    );
    // Give a landing time to messages that are still in flight at the end, or they would freeze on the screen.
    for (const flight of this.flights) if (flight.lands < 0) flight.lands = Math.min(flight.leaves + 1150, this.length);
    for (const moment of this.moments)
      this.reached.push(Math.max(moment.t, this.reached[this.reached.length - 1] ?? 0));
    this.world = new World(run, this.entries);
    const ending = endingOf(this.worldAt(this.length), lesson?.show.includes('costs') ?? false);
    const head = ['safe', 'stalled'].includes(ending.kind) && lesson?.ask ? `${ending.head}. Why?` : ending.head;
    this.ending =
      own && lesson?.end ? { ...ending, head, say: lesson.end, result: lesson.result || ending.result } : ending;
    if (run.story) this.ending = { ...ending, say: literal(run.story.end) };
    // A lesson on logical clocks stops while requests are still open, and is not about the run's outcome.
    if (own && logicalClockOf(lesson)) this.ending = { ...this.ending, kind: 'safe', head: 'What this clock can tell' };
  }

  /** Returns the state at playback position `at`. Do not keep the result: later calls may modify the same object. */
  worldAt(at: number): World {
    const count = countUpTo(this.moments, (moment) => moment.at, at);
    if (count < this.world.applied) this.world = new World(this.run, this.entries);
    for (const moment of this.moments.slice(this.world.applied, count)) this.world.apply(moment);
    return this.world;
  }

  beatAt(at: number): Beat | undefined {
    return this.beats[countUpTo(this.beats, (beat) => beat.start, at) - 1];
  }

  /** Converts a playback position to a time of the run, in ms. */
  timeAt(at: number): number {
    const count = countUpTo(this.moments, (moment) => moment.at, at);
    const [before, after] = [this.moments[count - 1], this.moments[count]];
    const from = this.reached[count - 1] ?? 0;
    if (!before || !after || before.at < 0) return from;
    return from + ((this.reached[count] ?? from) - from) * ((at - before.at) / (after.at - before.at));
  }

  /** Converts a time of the run to a playback position. */
  placeOf(t: number): number {
    const next = this.moments[countUpTo(this.reached, (reached) => reached, t - 0.0005)];
    return next ? Math.max(0, next.at) : this.length;
  }
}
