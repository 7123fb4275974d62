// Compares how long a backup replica has waited for a heartbeat by its monotonic clock and by its wall clock.
import type { Show } from '../model/show';
import { clockFace, duration, replicas } from '../model/words';
import { classes, h } from './dom';
import type { Child } from './dom';

/** Shows the first backup replica whose clock is changed. The watch stops at its next heartbeat or its timeout. */
export function stopwatchPicture(show: Show, at: number): Child {
  const { run, timeouts } = show;
  const step = run.facts.find((fact) => fact.what === 'skew' && fact.who !== 0);
  const who = step?.who ?? 1;
  const title = h('h3', {}, `How long has ${replicas([who])} waited for a heartbeat?`);
  const now = show.timeAt(at);
  const since = timeouts.lastRestart(who, 0, Math.min(now, step?.t ?? now));
  if (since === undefined) return [title, h('p', {}, 'No heartbeat has arrived yet.')];

  const fired = timeouts.fired.find((fact) => fact.who === who && fact.t > since);
  const next = run.heartbeats.find(({ to, r }) => to === who && r !== null && r > since);
  const until = Math.min(now, fired?.t ?? now, next?.r ?? now);
  const played = show.moments.slice(0, show.worldAt(at).applied);
  const isStepped = played.some((moment) => moment.type === 'fact' && moment.fact === step);
  const ahead = isStepped && step?.what === 'skew' ? (step.ms ?? 0) : 0;
  const limit = timeouts.configured;
  const [from, to] = [Math.round(since), Math.round(until)];
  const expired = until === fired?.t;
  const wouldExpire = ahead === 0 ? expired : to + ahead - from >= limit;
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(3).replace('-', '−')} s`;
  const row = (name: string, face: (ms: number) => string, end: number, outcome: string): Child =>
    h(
      'p',
      { class: classes('cost', end !== to && 'high') },
      name,
      h('b', {}, `${face(end)} − ${face(from)} = ${seconds(end - from)}`),
      `The ${duration(limit)} timeout ${outcome}.`,
    );
  return [
    title,
    h(
      'div',
      {},
      row('By its wall clock', clockFace, to + ahead, wouldExpire ? 'would fire' : 'would not fire'),
      row('By its monotonic clock', seconds, to, expired ? 'fires' : 'does not fire'),
    ),
  ];
}
