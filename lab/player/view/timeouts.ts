// The countdown on a backup replica's card, and the panel of a timeout's costs: needless view changes and client wait.
import type { Show } from '../model/show';
import { costsOf, isLongWait } from '../model/timeouts';
import type { Replica, World } from '../model/world';
import { counted, duration, nameOf } from '../model/words';
import { classes, h } from './dom';
import type { Child } from './dom';

/** Returns the countdown element, and a function that updates it for a given time of the run. */
export function timer(show: Show, replica: Replica): [HTMLElement, (t: number) => void] {
  const [text, bar] = [h('span'), h('i')];
  const element = h('div', { class: 'timer' }, text, h('div', {}, bar));
  const tick = (t: number): void => {
    const countdown = replica.dead || replica.frozen ? undefined : show.timeouts.countdown(replica, t);
    const { limit = 1, left = 0 } = countdown ?? {};
    const sends = replica.leader === replica.id && !replica.dead && !replica.frozen && !replica.gaveUp;
    if (!countdown) text.textContent = sends ? 'sends heartbeats' : '';
    else if (left === 0) text.textContent = `${duration(limit)} timeout fired`;
    else text.textContent = `timeout in ${duration(left)}`;
    element.className = classes('timer', !countdown && 'off', countdown && left < limit / 3 && 'low');
    bar.style.width = `${((100 * left) / limit).toFixed(1)}%`;
  };
  return [element, tick];
}

/** Returns the rows of the cost panel: a name, a value, and whether the value is bad. */
export function costRows(world: World, t: number): [string, string, boolean][] {
  const costs = costsOf(world, t);
  const { needless, wait } = costs;
  return [
    ['Live primaries replaced', counted(needless, 'needless view change'), needless > 0],
    [`${wait ? nameOf(world.run, wait.who) : 'The client'} waits`, duration(wait?.ms ?? 0), isLongWait(costs)],
  ];
}

export const costPanel = (rows: ReturnType<typeof costRows>): Child => [
  h('h3', {}, 'What this timeout costs'),
  rows.map(([name, value, bad]) => h('p', { class: classes('cost', bad && 'high') }, name, h('b', {}, value))),
];
