// A credit card statement. Each write that the cluster executes is a charge, and the number in its value is the amount.
import type { Show } from '../model/show';
import { counted } from '../model/words';
import { classes, h } from './dom';
import type { Child } from './dom';

const LINES = 4;

const amountOf = (value: string): number => Number(/\d+/.exec(value)?.[0] ?? 0);
const total = (values: string[]): string => `$${String(values.reduce((sum, value) => sum + amountOf(value), 0))}`;

/** `applied`: how many moments of the show have been played. */
export function chargesPicture({ run, moments }: Show, applied: number): Child {
  const payments: string[] = [];
  const charges = new Map<number, string>();
  for (const moment of moments.slice(0, applied)) {
    if (moment.type !== 'fact') continue;
    const { fact } = moment;
    if (fact.what === 'asks' && fact.verb === 'put') payments.push(fact.value);
    if (fact.what === 'wrote' && fact.value !== undefined && !run.traitors.includes(fact.who))
      charges.set(fact.height ?? 0, fact.value);
  }
  const line = (style: string, name: string, amount: string): HTMLElement =>
    h('p', { class: style }, h('span', {}, name), h('b', {}, amount));
  return [
    h('h3', {}, 'Card statement'),
    h(
      'div',
      { class: 'lines' },
      [...charges].slice(-LINES).map(([height, value]) => line('charge', `Log entry ${String(height)}`, value)),
    ),
    line(
      classes('total', charges.size > payments.length && 'broken'),
      `${counted(payments.length, 'payment')}, ${counted(charges.size, 'charge')}`,
      total([...charges.values()]),
    ),
  ];
}
