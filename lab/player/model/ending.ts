// How a run ends, and why.
import type { Breach, Run } from '../data';
import type { World } from './world';
import { capital, counted, listed, nameOf, quoted, replicas } from './words';

export interface Ending {
  kind: 'safe' | 'broken' | 'open';
  head: string;
  say: string;
  /** A few words to compare futures by. */
  result: string;
}

function beyondTheModel(run: Run): string {
  if (run.traitors.length <= run.bears) return '';
  return run.model === 'crash'
    ? ' This cluster was built for crashes: it believes what it is told.'
    : ` ${String(run.n)} replicas bear ${counted(run.bears, 'traitor')}, not ${String(run.traitors.length)}: that takes ${String(3 * run.traitors.length + 1)}.`;
}

function whyBroken(world: World, breach: Breach): string {
  const { run } = world;
  if (breach.property === 'agreement') {
    const { counts, twice } = world.cause();
    const who = capital(replicas(counts.length > 1 ? counts.map((count) => count.replica.id) : breach.replicas));
    return `${who} are honest, followed every rule, and **wrote different things**${twice.length > 0 ? `, because ${replicas(twice)} voted twice` : ''}.`;
  }
  const { deed } = breach;
  if (!deed)
    return breach.property === 'once'
      ? 'A change was made **more often, or less often, than it was saved.**'
      : 'At the end **something that was saved is gone.**';
  const name = nameOf(run, deed.who);
  const value = deed.value === null ? 'nothing' : quoted(deed.value);
  if (breach.property === 'durable') return `${name} was told “saved”, and **${value} was never written.**`;
  if (deed.op === 'get') return `${name} read ${value}, and **that was not what had been saved.**`;
  if (deed.op !== 'cas') return `${name} got **an answer that no order of events explains.**`;
  const old = deed.expect === null ? 'nothing' : quoted(deed.expect);
  return deed.applied
    ? `${name} changed ${old} to ${value}, but **it was not ${old} any more.**`
    : `${name} was told that the value is not ${old}, and **that was not true.**`;
}

/** `world`: after the last moment. */
export function endingOf(world: World): Ending {
  const { run, breach } = world;
  if (breach)
    return {
      kind: 'broken',
      head: 'Promise broken',
      say: whyBroken(world, breach) + beyondTheModel(run),
      result: 'promise broken',
    };
  const reasons = run.reasons.map((reason) => ` ${capital(reason.replaceAll('*', '*\u2060'))}.`).join('');
  if (run.outcome === 'inconclusive')
    return { kind: 'open', head: 'This run proves nothing', say: reasons.trim(), result: 'not known' };
  const left = [...world.people].filter(
    ([, person]) => person.waits || ['unknown', 'failed'].includes(person.told?.outcome ?? ''),
  );
  const safe = 'No two honest replicas wrote different things, and nobody believed a false answer.';
  if (left.length > 0) {
    const who = listed(left.map(([id]) => nameOf(run, id)));
    return {
      kind: 'safe',
      head: 'Safe, but silent',
      say: `${who} got no answer. **Silence is allowed; a false answer is not.** ${safe}`,
      result: 'no answer',
    };
  }
  const result = world.value !== '' && run.callers === 0 ? world.value : 'safe';
  return {
    kind: 'safe',
    head: 'Safe',
    say: safe + (run.outcome === 'violated' ? ` **But it is not what was expected.**${reasons}` : ''),
    result,
  };
}
