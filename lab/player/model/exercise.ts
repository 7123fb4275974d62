// Decides whether a student's schedule solves an exercise (docs/experiments/exercises.md).
import type { Breach, Exercise, Rule, Run } from '../data';
import { counted, nameOf, quoted } from './words';

/** What each rule requires, and what happens while it is off. */
export const RULES: Record<Rule, { on: string; off: string }> = {
  quorum: { on: 'any two quorums overlap', off: 'half of the replicas are a quorum' },
  availability: { on: 'a quorum can spare some replicas', off: 'a quorum is all replicas' },
  'second-round': { on: 'a commit takes two rounds of votes', off: 'one round of votes commits' },
  sync: { on: 'replicas sync before they vote', off: 'replicas never sync their disks' },
  deduplication: { on: 'retries are deduplicated', off: 'every retry is executed' },
  fencing: { on: 'writes carry a fencing token', off: 'writes carry no fencing token' },
};

const PROPERTIES: Record<Breach['property'], string> = {
  agreement: 'agreement',
  linearizable: 'linearizability',
  durable: 'durability',
  once: 'exactly-once',
  checked: 'safety',
  live: 'liveness',
};

/**
 * After a run, the lab clears all faults, restarts all replicas and reads every key. The player does not show that, so
 * a violation that appears only then becomes `latent`, and the student can continue the run.
 */
export function withLatentBreach(run: Run): Run {
  return run.breach && run.breach.t >= run.end ? { ...run, breach: null, latent: run.breach } : run;
}

/** Returns the checker's verdict in a few words. */
export function verdictOf(run: Run): { kind: 'safe' | 'broken' | 'open'; text: string } {
  const breach = run.breach ?? run.latent;
  if (breach) return { kind: 'broken', text: `${PROPERTIES[breach.property]} violated` };
  return run.outcome === 'inconclusive' ? { kind: 'open', text: 'inconclusive' } : { kind: 'safe', text: 'safe' };
}

/** Returns the condition of the exercise's goal that a schedule does not meet, or null if it meets all of them. */
function unmetCondition({ violates, traitorsMax, writesNeedLock }: Exercise, off: Run, on: Run): string | null {
  if (off.traitors.length > traitorsMax) {
    const limit = traitorsMax === 0 ? 'none' : `at most ${String(traitorsMax)}`;
    return `You used ${counted(off.traitors.length, 'Byzantine replica')}, but **the goal allows ${limit}.**`;
  }
  // Only the run with the rule on is sure to have fencing tokens. The first write sets the initial value.
  const writes = on.facts.filter((fact) => fact.what === 'asks').filter(({ verb }) => verb === 'put');
  const unlocked = writesNeedLock && writes.slice(1).find(({ token }) => token === 0);
  if (unlocked)
    return `${nameOf(on, unlocked.who)}’s write of ${quoted(unlocked.value)} bypasses the lock. **Every write must carry the token of a lock that its client has taken.**`;
  if (violates !== '' && off.breach && off.breach.property !== violates)
    return `Your schedule violates ${PROPERTIES[off.breach.property]}, but **the goal is to violate ${PROPERTIES[violates]}.**`;
  return null;
}

/**
 * Returns why a schedule is not a solution, or null if it is one. `off` is its run with the rule off, which violates
 * safety. `on` is its run with the rule on, which must be conclusive.
 */
export function objectionTo(exercise: Exercise, off: Run, on: Run): string | null {
  const { traitors, bears } = on;
  if (traitors.length > bears) {
    const limit = bears === 0 ? 'only crashes' : `at most ${String(bears)}`;
    return `You used ${counted(traitors.length, 'Byzantine replica')}, but this cluster tolerates ${limit}. **It promises nothing in that case, even with the rule on.**`;
  }
  const unmet = unmetCondition(exercise, off, on);
  if (unmet !== null || verdictOf(on).kind !== 'broken') return unmet;
  return '**Your schedule also breaks the store with the rule on.** The missing rule is therefore not the cause.';
}
