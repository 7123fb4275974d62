// Decides whether a student's schedule solves an exercise (docs/experiments/exercises.md).
import type { Breach, Rule, Run } from '../data';
import { counted } from './words';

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

/**
 * Returns why a schedule is not a solution, or null if it is one. `off` is its run with the rule off, which violates
 * safety. `on` is its run with the rule on, which must be conclusive.
 */
export function objectionTo(off: Run, on: Run): string | null {
  const { traitors, bears } = on;
  if (traitors.length > bears) {
    const limit = bears === 0 ? 'only crashes' : `at most ${String(bears)}`;
    return `You used ${counted(traitors.length, 'Byzantine replica')}, but this cluster tolerates ${limit}. **It promises nothing in that case, even with the rule on.**`;
  }
  if (verdictOf(on).kind !== 'broken') return null;
  const cause =
    off.without === 'fencing'
      ? 'A write without a token bypasses the lock, so fencing cannot reject it.'
      : 'The missing rule is therefore not the cause.';
  return `**Your schedule also breaks the store with the rule on.** ${cause}`;
}
