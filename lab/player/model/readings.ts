// The wall clock readings of the clients' writes. Each client shares a machine, and so a clock, with one replica.
import { FIRST_CLIENT } from '../data';
import type { Party, Run } from '../data';
import type { Show } from './show';

export interface Reading {
  who: Party;
  /** The replica whose clock was read. */
  clock: Party;
  value: string;
  /** `t`: the true time. `shows`: the clock's reading. `error`: the replica's own bound on the difference. */
  t: number;
  shows: number;
  error: number;
}

/** Returns the replica that serves a client. This must match the choice in lab/run/naive_store.cpp. */
export const homeOf = (run: Run, client: Party): Party => (client - FIRST_CLIENT) % run.n;

/** Returns the readings among the first `applied` moments of a show. */
export function readingsOf({ run, moments }: Show, applied: number): Reading[] {
  const clocks = new Map<Party, { ahead: number; error?: number }>();
  const writers = new Map<Party, Party>();
  const readings: Reading[] = [];
  for (const moment of moments.slice(0, applied)) {
    if (moment.type !== 'fact') continue;
    const { fact } = moment;
    if (fact.what === 'clock') clocks.set(fact.who, fact);
    else if (fact.what === 'skew') clocks.set(fact.who, { ...clocks.get(fact.who), ahead: fact.ms ?? 0 });
    else if (fact.what === 'asks' && fact.verb === 'put') {
      const clock = homeOf(run, fact.who);
      const { ahead = 0, error = 0 } = clocks.get(clock) ?? {};
      if (run.model === 'none') writers.set(clock, fact.who);
      else readings.push({ who: fact.who, clock, value: fact.value, t: fact.t, shows: fact.t + ahead, error });
    } else if ((fact.what === 'wrote' || fact.what === 'dropped') && fact.stamp !== undefined) {
      // The last-write-wins store reads the clock when the request arrives.
      const who = writers.get(fact.who);
      if (who === undefined) continue;
      writers.delete(fact.who);
      readings.push({ who, clock: fact.who, value: fact.value ?? '', t: fact.t, shows: fact.stamp, error: 0 });
    }
  }
  return readings;
}
