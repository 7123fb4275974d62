// The "Lose votes" action: a `split` step that drops only the votes of one view on some connections.
import type { FactOf, Step } from '../data';

export interface LostVotes {
  view: number;
  /** The pairs of replicas whose votes do not reach each other. */
  pairs: [number, number][];
  /** A synthetic `link` fact, so that this fault is drawn and described like any other connection fault. */
  link: FactOf<'link'>;
}

export const VOTES_LOST = 'votes lost';

/** Returns the step that drops the votes of `view` between `replica` and each of `peers`, in a cluster of `n`. */
export function stepToLoseVotes(n: number, replica: number, peers: readonly number[], view: number): Step {
  const allBut = (ids: readonly number[]): string => [...Array(n).keys()].filter((id) => !ids.includes(id)).join(',');
  return { key: 'split', value: `${allBut(peers)} | ${allBut([replica])} views=${String(view)} kinds=VOTE` };
}

/** Returns null unless the split drops only the votes of one view, between replicas that have no twins. */
export function lostVotesOf({ fault, t }: FactOf<'split'>, n: number): LostVotes | null {
  const [, spec, view] = /^([\d,| ]+) views=(\d+) kinds=VOTE$/.exec(fault) ?? [];
  if (spec === undefined) return null;
  const groups = spec.split('|').map((group) => group.split(',').map(Number));
  const ids = [...Array(n).keys()];
  const pairs = ids
    .flatMap((a) => ids.slice(a + 1).map((b): [number, number] => [a, b]))
    .filter((pair) => !groups.some((group) => pair.every((id) => group.includes(id))));
  const link = { t, what: 'link', who: 0, to: 0, fault: VOTES_LOST, cut: 0, drop: 0, delay: 0 } as const;
  return { view: Number(view), pairs, link };
}

export const affects = ({ pairs }: LostVotes, one: number, other: number): boolean =>
  pairs.some(([a, b]) => a === Math.min(one, other) && b === Math.max(one, other));
