// The default behaviour of a replica that the viewer turns into a traitor, and the requests that it can act on.
import type { FactOf, Run, Step } from '../data';
import type { Replica } from './world';

/** Returns the requests that clients send at or after the time `t`. */
export const requestsAfter = ({ facts }: Run, t: number): FactOf<'asks'>[] =>
  facts.flatMap((fact) => (fact.what === 'asks' && fact.t >= t ? [fact] : []));

export const hasWrite = (run: Run, requests: FactOf<'asks'>[]): boolean =>
  run.callers > 0 || requests.some(({ verb }) => verb === 'put');

/** Only a primary can equivocate, and only about a write. */
export const defaultLie = (replica: Replica, awaitsWrite: boolean): string =>
  replica.leader === replica.id && awaitsWrite ? 'equivocate' : 'lie-to-clients';

/** Returns a read for the traitor to lie about. It never adds a write, which would change the stored value. */
export function readToLieAbout(run: Run): Step[] {
  const key = requestsAfter(run, -Infinity).find((request) => request.key !== '')?.key ?? 'x';
  return run.people.slice(-1).map((name) => ({ key: 'ask', value: `${name.toLowerCase()} get ${key}` }));
}
