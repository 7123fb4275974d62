// Maps the time of the run to playback time that a viewer can follow. Each sentence appears first. Its messages then
// move in causal order, each for about the same time, regardless of its real latency.
import type { Flight, Moment } from './moments';

const FLIGHT = 1150;
const BETWEEN_ARRIVALS = 70;
const BETWEEN_SENDERS = 90;
const BETWEEN_OWN_MESSAGES = 420;
const AFTER_A_ROUND = 260;
const REST = 900;

export interface Beat {
  /** The index of the moment at which this sentence of the narration appears. */
  index: number;
  say: string;
  /** The name of the icon that marks this sentence above the time bar. */
  mark?: string | undefined;
  start: number;
}

const wordsIn = (beat: Beat): number => beat.say.split(/\s+/).length;
/** How long a sentence is shown before its messages start to move (`toBegin`), and at least in total (`toRead`). */
const toBegin = (beat: Beat): number => Math.min(3600, 700 + 120 * wordsIn(beat));
export const toRead = (beat: Beat): number => 900 + 290 * wordsIn(beat);

/** Assigns playback positions to the moments from `first` on, their flights and the beats. Returns the total length. */
export function pace(moments: Moment[], first: number, beats: Beat[], eager: boolean): number {
  const beatAt = new Map(beats.map((beat) => [beat.index, beat]));
  const lastSent = new Map<number, Flight>();
  let now = 0;
  let read = 0;
  let held = 0;
  let before: Moment | undefined;
  for (const [index, moment] of moments.entries()) {
    if (index < first) continue;
    const beat = beatAt.get(index);
    if (index > first) now += moment.delay ?? 0;
    if (beat) {
      now = beat.start = Math.max(now + (index > first ? AFTER_A_ROUND : 0), read);
      read = now + toRead(beat);
      held = now + (eager && index === first ? 200 : toBegin(beat));
    }
    if (moment.type === 'send') {
      const own = lastSent.get(moment.flight.from);
      const together = own?.t === moment.t && own.kind === moment.flight.kind;
      if (!together) {
        const silence = before && moment.t - before.t > 100 ? 600 : 0;
        now += silence + (before?.type === 'arrive' ? AFTER_A_ROUND : BETWEEN_SENDERS);
        now = Math.max(now, (own?.leaves ?? -Infinity) + BETWEEN_OWN_MESSAGES);
      }
      now = moment.flight.leaves = Math.max(now, held);
      lastSent.set(moment.flight.from, moment.flight);
    } else if (moment.type === 'arrive' && moment.flight.leaves >= 0) {
      now = moment.flight.lands = Math.max(
        now + (before?.type === 'arrive' ? BETWEEN_ARRIVALS : 0),
        moment.flight.leaves + FLIGHT,
      );
    } else if (moment.type === 'fact' && !beat) {
      now += 0.01;
    }
    moment.at = now;
    if (moment.type !== 'fact') before = moment;
  }
  return Math.max(now + REST, moments[moments.length - 1]?.type === 'breach' ? 0 : read);
}
