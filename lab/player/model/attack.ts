// Plays the story of an attack step by step. Each step animates its own messages, and no others.
import type { Party, Story } from '../data';
import type { Moment } from './moments';
import { pace } from './pace';
import type { Beat } from './pace';
import { literal } from './words';

/** How long a step stays after its last message has arrived, so that its effect can be seen. */
const AFTER_A_STEP = 1200;

const stepOf = (moment: Moment): number | undefined => ('flight' in moment ? moment.flight.step : undefined);
/** A message without delay arrives after all simultaneous sends, so that the copies of a broadcast leave together. */
const rank = (moment: Moment): number => Number(moment.type === 'arrive' && moment.flight.t === moment.t);

/**
 * Returns the moments that have happened by the end of step `number`: its messages, all facts up to its time, and their
 * causal past. The steps overlap in the run, so a cut at one time would show parts of later steps.
 */
function pastOf(moments: readonly Moment[], story: Story, number: number): Set<Moment> {
  const until = story.steps[number - 1]?.until ?? 0;
  const next = story.steps.find((step) => step.t > until)?.t ?? Infinity;
  const past = new Set<Moment>();
  const parties = new Set<Party>();
  const arrived = new Set<unknown>();
  for (const moment of [...moments].reverse()) {
    if (moment.type === 'breach') continue;
    const isOwn = stepOf(moment) === number && moment.t < next;
    if (moment.type === 'fact') {
      if (moment.t > until && !parties.has(moment.fact.who)) continue;
      parties.add(moment.fact.who);
    } else if (moment.type === 'send') {
      if (!isOwn && !parties.has(moment.flight.from) && !arrived.has(moment.flight)) continue;
      parties.add(moment.flight.from);
    } else if (moment.flight.r === null) {
      if (!isOwn) continue;
    } else {
      if (!isOwn && !parties.has(moment.flight.to)) continue;
      parties.add(moment.flight.to);
      arrived.add(moment.flight);
    }
    past.add(moment);
  }
  return past;
}

/**
 * Sorts `moments` by step, which keeps their causal order, and assigns the playback positions. Beat 0 is the opening,
 * and beat N is step N. Returns the beats and the total length.
 */
export function paceStory(moments: Moment[], story: Story): [Beat[], number] {
  const sentences = [story.opening, ...story.steps.map(({ text }, i) => `${String(i + 1)}. ${text}`)];
  const beats: Beat[] = sentences.map((text) => ({ index: 0, say: literal(text), start: 0 }));
  if (story.steps.length === 0) return [beats, pace(moments, 0, beats, false)];
  const animated: Moment[] = [];
  for (const [number, beat] of beats.entries()) {
    const own = moments.filter((moment) => stepOf(moment) === number).sort((a, b) => a.t - b.t || rank(a) - rank(b));
    const t = own[0]?.t ?? 0;
    beat.index = animated.length;
    animated.push({ t, at: -1, delay: AFTER_A_STEP, type: 'fact', fact: { t, who: 0, what: 'skip' } }, ...own);
  }
  const length = pace(animated, 0, beats, false) + AFTER_A_STEP;
  let rest = moments.splice(0);
  for (const [number, beat] of beats.entries()) {
    const past = pastOf(rest, story, number);
    let at = beat.start;
    beat.index = moments.length;
    for (const moment of rest.filter((each) => past.has(each))) {
      moment.at = at = Math.max(at, (stepOf(moment) ?? Infinity) <= number ? moment.at : 0);
      moments.push(moment);
    }
    rest = rest.filter((moment) => !past.has(moment));
  }
  for (const moment of rest) moments.push(Object.assign(moment, { at: length }));
  return [beats, length];
}
