// The timestamps of the last two writes on one time axis, with their uncertainty intervals and their true times.
import { readingsOf } from '../model/readings';
import type { Reading } from '../model/readings';
import type { Show } from '../model/show';
import { clockFace, duration, nameOf, replicas } from '../model/words';
import { tag } from './cards';
import { h } from './dom';
import type { Child } from './dom';

function verdict(show: Show, first: Reading, second: Reading): HTMLElement {
  if (first.error + second.error > 0 && Math.abs(first.shows - second.shows) <= first.error + second.error)
    return h('p', { class: 'overlap' }, 'The intervals overlap: the clocks cannot tell who was first.');
  const [earlier, later] = second.shows < first.shows ? [second, first] : [first, second];
  const name = ({ who, value }: Reading): string => (first.who === second.who ? value : nameOf(show.run, who));
  const claim = `By the ${first.clock === second.clock ? 'clock' : 'clocks'}, ${name(earlier)} was first`;
  return earlier.t <= later.t
    ? h('p', { class: 'safe' }, `${claim}, and that is true.`)
    : h('p', { class: 'broken' }, `${claim}. In truth, ${name(later)} was.`);
}

/** `applied`: how many moments of the show have been played. */
export function readingsPicture(show: Show, applied: number): Child {
  const all = readingsOf(show, Infinity);
  const count = readingsOf(show, applied).length;
  // The axis already has space for the second write when the first appears.
  const pair = all.slice(Math.max(0, count - 2), Math.max(2, count));
  const ends = pair.flatMap(({ t, shows, error }) => [t, shows - error, shows + error]);
  const low = Math.min(...ends);
  const span = Math.max(...ends) - low || 1;
  const stretch = (from: number, to: number): string =>
    `left:${(2 + (96 * (from - low)) / span).toFixed(2)}%;width:${((96 * (to - from)) / span).toFixed(2)}%`;
  const readings = pair.slice(0, count);
  const [first, second] = readings;
  const from = Math.max(...readings.map(({ shows, error }) => shows - error));
  const to = Math.min(...readings.map(({ shows, error }) => shows + error));
  const row = ({ who, clock, value, t, shows, error }: Reading): HTMLElement => {
    const shape = show.entries.shapeOf(value) ?? 'a';
    return h(
      'div',
      { class: `reading ${shape}` },
      h(
        'p',
        {},
        tag(value, shape),
        ` ${nameOf(show.run, who)}, clock of ${replicas([clock])}: `,
        h('b', {}, clockFace(shows) + (error > 0 ? ` ± ${duration(error)}` : '')),
      ),
      h(
        'div',
        {},
        error > 0 && h('i', { class: 'interval', style: stretch(shows - error, shows + error) }),
        second && from < to && h('i', { class: 'shared', style: stretch(from, to) }),
        h('i', { class: 'dot', style: stretch(shows, shows) }),
        h('i', { class: 'truth', style: stretch(t, t) }),
      ),
    );
  };
  const key = (mark: string, text: string): HTMLElement => h('span', {}, h('i', { class: mark }), text);
  return [
    h(
      'h3',
      {},
      'Timestamps of the writes',
      h(
        'span',
        { class: 'key a' },
        key('dot', 'clock reading'),
        all.some(({ error }) => error > 0) && key('interval', 'uncertainty interval'),
        key('truth', 'true time'),
      ),
    ),
    first ? readings.map(row) : h('p', { class: 'empty' }, 'No write has a timestamp yet.'),
    first && second && verdict(show, first, second),
  ];
}
