// The replicas' logs, one row per replica and one column per log position.
import type { Party } from '../data';
import { LABEL_MAX } from '../model/entries';
import type { Entry } from '../model/entries';
import { lastHeightOf, slotsAt } from '../model/log';
import type { EntryState, Slot } from '../model/log';
import type { Replica, World } from '../model/world';
import { brief, numberOf } from '../model/words';
import { classes, h } from './dom';
import type { Child } from './dom';
import { icon } from './icons';

const COLUMNS = 4;
/** The rest of the table's width is for the replicas' names. */
const COLUMNS_PERCENT = 87;

/** Shortens each request on its own, so that none of them is left out. */
const textOf = ({ label }: Entry): string =>
  label
    .split(' → ')
    .map((request) => brief(request, LABEL_MAX))
    .join(' → ');

function entryChip({ entry, state }: Slot): HTMLElement {
  const content = entry ? entry.requests.join(', then ') : 'not recorded';
  return h(
    'span',
    { class: classes('entry', entry?.shape ?? 'unknown', state), title: `${content}: ${state}` },
    entry ? textOf(entry) : '…',
    h('span', { class: 'spoken' }, ` ${state}`),
  );
}

function row(world: World, replica: Replica, heights: number[], eyes: Party | null): HTMLElement {
  const known = eyes === null || eyes === replica.id;
  const traitor = eyes === null && world.isTraitor(replica.id);
  const mark = replica.dead ? 'crash' : traitor ? 'lie' : replica.leader === replica.id && 'leader';
  const forked = eyes === null && world.breach?.property === 'agreement' ? world.breach : undefined;
  const cell = (height: number): HTMLElement =>
    h(
      'td',
      { class: forked?.height === height && forked.replicas.includes(replica.id) && 'forked' },
      slotsAt(world, replica, height).map(entryChip),
    );
  return h(
    'tr',
    { 'data-replica': replica.id, class: classes(traitor && 'byzantine') },
    h('th', { scope: 'row' }, `R${numberOf(replica.id)}`, known && mark && icon(mark, 13)),
    known ? heights.map(cell) : h('td', { colspan: COLUMNS, class: 'unknown' }, 'not visible from here'),
  );
}

/** With `eyes`, only that participant's own log is drawn. */
export function logTable(world: World, eyes: Party | null): Child {
  const replicas = [...world.replicas.values()];
  const last = Math.max(COLUMNS, ...replicas.filter(({ id }) => eyes === null || eyes === id).map(lastHeightOf));
  const heights = [...Array(COLUMNS).keys()].map((i) => last - COLUMNS + 1 + i);
  // A block with several writes gets a wider column.
  const widthOf = (height: number): number =>
    Math.max(LABEL_MAX, ...world.entries.at(height).map((entry) => textOf(entry).length + 2));
  const total = heights.reduce((sum, height) => sum + widthOf(height), 0);
  const heading = (height: number): HTMLElement =>
    h('th', { scope: 'col', style: `width: ${String((COLUMNS_PERCENT * widthOf(height)) / total)}%` }, String(height));
  const states: EntryState[] =
    world.run.model === 'crash' ? ['proposed', 'committed'] : ['proposed', 'prepared', 'committed'];
  return [
    h(
      'h3',
      {},
      'Logs',
      h(
        'span',
        { class: 'key' },
        states.map((state) => h('span', { class: `entry a ${state}` }, state)),
      ),
    ),
    h(
      'table',
      {},
      h('tr', {}, h('td'), heights.map(heading)),
      replicas.map((replica) => row(world, replica, heights, eyes)),
    ),
  ];
}
