// The primary's heartbeats, and the timeout that they restart at each backup replica (protocol rule T4).
import { TICK_MS } from '../data';
import type { Fact, Lesson, Message, Party, Run } from '../data';
import type { Replica, World } from './world';

/** A client that waits longer than this has noticed an outage. */
const LONG_WAIT_MS = 1000;

export const drawsTimeouts = (lesson: Lesson | null): boolean => lesson?.show.includes('timeouts') ?? false;

export interface Countdown {
  limit: number;
  /** Zero once the timeout has fired. */
  left: number;
}

export class Timeouts {
  /** One fact for each timeout that fired because the primary was silent. */
  readonly fired: Extract<Fact, { what: 'timeout' }>[] = [];
  /** For each replica: when its timer restarted, and for which primary. Sorted by time. */
  private readonly restarts = new Map<Party, { t: number; primary: Party }[]>();
  readonly configured: number;

  constructor(private readonly run: Run) {
    this.configured = run.facts.flatMap((fact) => (fact.what === 'patience' ? [fact.ms] : []))[0] ?? 0;
    const signs = [...run.heartbeats, ...run.messages.filter(({ kind }) => kind === 'PROPOSE')];
    for (let id = 0; id < run.n && run.heartbeats.length > 0; id += 1) {
      const restarts = [
        ...signs.flatMap(({ to, r, from }) => (to === id && r !== null ? [{ t: r, primary: from }] : [])),
        ...run.facts.flatMap((fact) =>
          fact.what === 'entered' && fact.who === id ? [{ t: fact.t, primary: fact.leader }] : [],
        ),
      ];
      this.restarts.set(
        id,
        restarts.sort((a, b) => a.t - b.t),
      );
    }
    for (const message of run.messages) if (message.kind === 'PRE-VOTE') this.noteComplaint(message);
  }

  /** Returns undefined if the replica runs no timer at time `t`, or if the run does not record its heartbeats. */
  countdown(replica: Replica, t: number): Countdown | undefined {
    const since = this.lastRestart(replica.id, replica.leader, t);
    if (since === undefined || replica.leader === replica.id) return undefined;
    // An adaptive detector or a backoff changes the timeout. The run shows the new value when the timeout fires.
    const inView = this.fired.filter((fact) => fact.view === replica.view);
    const own = inView.find((fact) => fact.who === replica.id);
    const limit = (own ?? inView[0])?.ms ?? this.configured;
    if (own && own.t <= t && (own.t > since || replica.gaveUp)) return { limit, left: 0 };
    const left = limit - (t - since);
    return left < -2 * TICK_MS || replica.gaveUp ? undefined : { limit, left: Math.max(1, left) };
  }

  lastRestart(id: Party, primary: Party, t: number): number | undefined {
    return this.restarts
      .get(id)
      ?.filter((restart) => restart.t <= t && restart.primary === primary)
      .pop()?.t;
  }

  private noteComplaint({ t, from: who, view: next }: Message): void {
    const view = next - 1;
    const silence = t - (this.lastRestart(who, view % this.run.n, t) ?? t);
    // No failure detector fires before half of the configured timeout, so an earlier PRE-VOTE has another cause.
    if (silence < this.configured / 2 || this.fired.some((fact) => fact.who === who && fact.view === view)) return;
    const ms = Math.abs(silence - this.configured) <= TICK_MS ? this.configured : silence;
    this.fired.push({ what: 'timeout', t, who, view, ms });
  }
}

export interface Costs {
  /** View changes that replaced a primary that had not crashed. */
  needless: number;
  /** The longest time for which a client has waited for its current or last request. */
  wait: { who: Party; ms: number } | undefined;
}

/** The views of an epoch start at a multiple of this number. */
const VIEWS_PER_EPOCH = 1_000_000_000;

export function costsOf(world: World, t: number): Costs {
  const views = [...Array(world.view % VIEWS_PER_EPOCH).keys()].map((back) => world.view - 1 - back);
  const replaced = views.map((view) => world.replicas.get(view % world.run.n));
  const waits = [...world.people].flatMap(([who, { errand, told }]) =>
    errand ? [{ who, ms: Math.max(0, (told?.t ?? t) - errand.t) }] : [],
  );
  return {
    needless: replaced.filter((primary) => primary?.dead === false).length,
    wait: waits.sort((a, b) => b.ms - a.ms)[0],
  };
}

export const isLongWait = ({ wait }: Costs): boolean => (wait?.ms ?? 0) > LONG_WAIT_MS;
