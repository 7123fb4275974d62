// The card that represents all replicas in a lesson with `stage = "store"`. It shows the value, the lock and its lease.
import type { FactOf } from '../data';
import { usesTokens } from '../model/moments';
import type { Show } from '../model/show';
import type { World } from '../model/world';
import { brief, duration, nameOf } from '../model/words';
import type { Card } from './cards';
import { classes, h } from './dom';
import type { Child } from './dom';

/** Returns the request with which the current holder asked for the lock. */
function holderRequest({ run, lock }: World): FactOf<'asks'> | undefined {
  return run.facts
    .flatMap((fact) => (fact.what === 'asks' && fact.verb === 'lock' ? [fact] : []))
    .filter((request) => request.who === lock?.holder && request.t <= lock.t)
    .pop();
}

export function storeCard(show: Show, world: World): Card {
  const { lock, run } = world;
  const request = holderRequest(world);
  const remaining = h('dd', { class: 'remaining' });
  const bar = h('i');
  const line = (name: string, value: HTMLElement): Child => [h('dt', {}, name), value];
  return {
    classes: classes('store', world.breach && 'broke'),
    content: [
      h('div', { class: 'top' }, 'The store'),
      h('p', {}, `${String(run.n)} replicas that vote and act as one`),
      h(
        'dl',
        {},
        line(show.lesson?.book || 'value', h('dd', { class: 'value' }, brief(world.value, 10) || '–')),
        line('lock holder', h('dd', { class: 'holder' }, request ? nameOf(run, request.who) : 'none')),
        line('lease', remaining),
        h('div', { class: 'lease' }, bar),
        usesTokens(run) && line('newest token', h('dd', {}, lock?.token ? String(lock.token) : '–')),
      ),
    ],
    tick: (t) => {
      const left = Math.max(0, (lock?.t ?? 0) + (lock?.left ?? 0) - t);
      const running = `${(left / 1000).toFixed(1)} s of ${duration(request?.ms ?? 0)} left`;
      remaining.textContent = !request ? '–' : left > 0 ? running : 'expired';
      remaining.classList.toggle('broken', request !== undefined && left === 0);
      bar.style.width = `${String(request ? Math.min(100, (100 * left) / request.ms) : 0)}%`;
    },
  };
}
