// The bits of a stored value before and after a `rot` step in the last-write-wins store.
import type { Show } from '../model/show';
import { replicas } from '../model/words';
import { h } from './dom';
import type { Child } from './dom';

const BYTES = 3;

const bytesOf = (hex: string): string[] =>
  (hex.match(/[0-9a-f]{2}/g) ?? []).map((byte) => parseInt(byte, 16).toString(2).padStart(8, '0'));

/** `applied`: how many moments of the show have been played. */
export function bitsPicture({ moments }: Show, applied: number): Child {
  const flip = moments
    .slice(0, applied)
    .flatMap((moment) => (moment.type === 'fact' && moment.fact.what === 'flipped' ? [moment.fact] : []))
    .pop();
  if (!flip) return [h('h3', {}, 'Stored bits'), h('p', {}, 'No bit has flipped yet.')];
  const [old, now] = [bytesOf(flip.before), bytesOf(flip.after)];
  const from = Math.max(0, old.findIndex((byte, i) => byte !== now[i]) + 1 - BYTES);
  const [before = '', after = ''] = [old, now].map((bytes) => bytes.slice(from, from + BYTES).join(' '));
  const marked = (bit: string, i: number): Child => (before[i] === after[i] ? bit : h('b', {}, bit));
  const row = (name: string, bits: string): Child =>
    h('p', {}, h('span', {}, name), h('code', {}, Array.from(bits, marked)));
  return [
    h('h3', {}, `Stored bits of ${flip.key} at ${replicas([flip.who])}`),
    row('before', before),
    row('after', after),
  ];
}
