// Matches a lesson's scripted sentences to a run. Each sentence has a cue that names the moment at which it appears,
// such as "vote", "vote backup", "ask ben", "wrote 3" or "lost".
import type { Run } from '../data';
import type { Moment } from './moments';
import type { Beat } from './pace';
import { isReplica, nameOf, numberOf } from './words';

function matches(run: Run, moment: Moment, what: string, who: string | undefined): boolean {
  if (moment.type === 'breach' || moment.type === 'arrive') return what === 'broken' && moment.type === 'breach';
  const party = moment.type === 'fact' ? moment.fact.who : moment.flight.from;
  const names = [isReplica(party) ? numberOf(party) : nameOf(run, party).toLowerCase()];
  if (moment.type === 'send' && party !== moment.flight.view % run.n) names.push('backup');
  if (who !== undefined && !names.includes(who)) return false;
  return moment.type === 'fact'
    ? moment.fact.what === what
    : what === moment.flight.plain || (what === 'lost' && moment.flight.r === null);
}

/**
 * Parses lines of the form "CUE [WHO] [#MARK]: sentence". Returns null if a cue never occurs, which means that the
 * script does not describe this run.
 */
export function beatsByCues(
  run: Run,
  moments: readonly Moment[],
  first: number,
  lines: readonly string[],
): Beat[] | null {
  const beats: Beat[] = [];
  for (const line of lines) {
    const colon = line.indexOf(': ');
    const words = line.slice(0, colon).split(' ');
    const [what = '', who] = words.filter((word) => !word.startsWith('#'));
    const from = (beats[beats.length - 1]?.index ?? first - 1) + 1;
    const isCued = (moment: Moment): boolean => matches(run, moment, what, who);
    const index = what === 'start' ? first : moments.findIndex((moment, i) => i >= from && isCued(moment));
    if (index < 0) return null;
    beats.push({
      index,
      say: line.slice(colon + 2),
      mark: words.find((word) => word.startsWith('#'))?.slice(1),
      start: 0,
    });
  }
  return beats;
}
