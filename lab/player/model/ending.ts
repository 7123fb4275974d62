// Builds the verdict that is shown at the end of a run, and its explanation.
import type { Breach, Run } from '../data';
import { costsOf, isLongWait } from './timeouts';
import type { World } from './world';
import { capital, counted, duration, listed, nameOf, quoted, replicas } from './words';

export interface Ending {
  /** `stalled`: safety held, but a client got no reply, or got it late. `lucky`: it held beyond the fault limit. */
  kind: 'safe' | 'stalled' | 'lucky' | 'broken' | 'open';
  head: string;
  say: string;
  /** A short form of the verdict, for the lists that compare runs. */
  result: string;
}

function beyondTheModel(run: Run): string {
  if (run.traitors.length <= run.bears) return '';
  return run.model === 'crash'
    ? ' This cluster tolerates only crashes, so it trusts every message.'
    : ` ${String(run.n)} replicas can tolerate ${counted(run.bears, 'Byzantine replica')}. Tolerating ${String(run.traitors.length)} takes 3f + 1 = ${String(3 * run.traitors.length + 1)} replicas.`;
}

/** Returns a warning if the run has more Byzantine replicas than the cluster tolerates, or else ''. */
function luckOf(run: Run): string {
  const beyond = beyondTheModel(run);
  return beyond && ` **The fault limit is exceeded, so this run was lucky.**${beyond}`;
}

/** Describes the latest state of a run that has not finished. */
export function presentOf(world: World): string {
  const { run } = world;
  const dead = [...world.replicas.values()].filter((replica) => replica.dead).map(({ id }) => id);
  const waiting = [...world.people].filter(([, person]) => person.waits && !person.frozen);
  const left = run.n - dead.length;
  const sentences = [
    dead.length === 0 ? 'No replica is down.' : `${capital(replicas(dead))} ${dead.length > 1 ? 'are' : 'is'} down.`,
    left < run.need &&
      `That leaves ${String(left)} of ${String(run.n)} and a quorum is ${String(run.need)}, so **no write can commit.**`,
    beyondTheModel(run) && `**The fault limit is exceeded.**${beyondTheModel(run)}`,
    waiting.length > 0 &&
      `${listed(waiting.map(([id]) => nameOf(run, id)))} ${waiting.length > 1 ? 'are' : 'is'} waiting for a reply.`,
  ];
  return sentences.filter(Boolean).join(' ');
}

function whyBroken(world: World, breach: Breach): string {
  const { run } = world;
  if (breach.property === 'agreement') {
    const { counts, twice } = world.cause();
    const who = capital(replicas(counts.length > 1 ? counts.map((count) => count.replica.id) : breach.replicas));
    return `${who} are honest${run.without ? '' : ' and followed every rule'}, yet they **committed different entries**${twice.length > 0 ? `, because ${replicas(twice)} voted twice` : ''}.`;
  }
  const { deed } = breach;
  if (!deed)
    return breach.property === 'once'
      ? 'A write was applied **more often, or less often, than it was acknowledged.**'
      : 'At the end of the run, **a value that had been saved is gone.**';
  if (breach.property === 'once') return 'A client made one request, but **the store executed it twice.**';
  const name = nameOf(run, deed.who);
  const value = deed.value === null ? 'nothing' : quoted(deed.value);
  if (breach.property === 'durable') return `${name} was told “saved”, but **${value} was never written.**`;
  if (deed.op === 'get') return `${name} read ${value}, but **that was not the latest saved value.**`;
  if (deed.op !== 'cas')
    return `${name} got **a reply that is not linearizable:** no order of the requests explains it.`;
  const old = deed.expect === null ? 'nothing' : quoted(deed.expect);
  return deed.applied
    ? `${name} changed ${old} to ${value}, but **the value was no longer ${old}.**`
    : `${name} was told that the value was not ${old}, but **that was not true.**`;
}

/** `world` is the state after the last moment. If `timed` is true, a long client wait makes the run `stalled`. */
export function endingOf(world: World, timed: boolean): Ending {
  const { run, breach } = world;
  if (breach)
    return {
      kind: 'broken',
      head: breach.property === 'live' ? 'Liveness violated' : 'Safety violated',
      say: whyBroken(world, breach) + beyondTheModel(run),
      result: breach.property === 'live' ? 'liveness violated' : 'safety violated',
    };
  if (run.latent)
    return {
      kind: 'open',
      head: 'Almost',
      say: 'When the lab clears your faults and restarts the replicas after this run, the checker finds a violation. **Continue the run until the violation shows.**',
      result: 'not visible yet',
    };
  const reasons = run.reasons.map((reason) => ` ${capital(reason.replaceAll('*', '*\u2060'))}.`).join('');
  // An unfinished run has reasons only if it was interrupted. Otherwise it was still going when it was captured.
  if (run.unfinished && reasons === '')
    return {
      kind: 'open',
      head: 'No violation so far',
      say: `This recording ends after ${duration(run.end)}, while the run was still going, so **the final checks were not made.** ${presentOf(world)}${luckOf(run)}`,
      result: 'no violation so far',
    };
  if (run.outcome === 'inconclusive')
    return { kind: 'open', head: 'This run is inconclusive', say: reasons.trim(), result: 'inconclusive' };
  const left = [...world.people].filter(
    ([, person]) => person.waits || ['unknown', 'failed'].includes(person.told?.outcome ?? ''),
  );
  const luck = luckOf(run);
  const safe = `No two honest replicas committed different entries, and no client accepted a false reply.${luck}`;
  if (left.length > 0) {
    const who = listed(left.map(([id]) => nameOf(run, id)));
    return {
      kind: 'stalled',
      head: 'Safe, but not live',
      say: `${who} got no reply. ${luck ? '' : '**A fault may cost liveness, but never safety.** '}${safe}`,
      result: 'no reply',
    };
  }
  const costs = costsOf(world, run.end);
  if (timed && isLongWait(costs)) {
    const wait = duration(costs.wait?.ms ?? 0);
    return { kind: 'stalled', head: 'Safe, but slow', say: `A client waited **${wait}.** ${safe}`, result: wait };
  }
  const say = safe + (run.outcome === 'violated' ? ` **But the scenario expected a different result.**${reasons}` : '');
  if (luck) return { kind: 'lucky', head: 'Safe only by luck', say, result: 'safe by luck' };
  return { kind: 'safe', head: 'Safe', say, result: world.value !== '' && run.callers === 0 ? world.value : 'safe' };
}
