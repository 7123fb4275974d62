// The Traitors tab: the report of `loyal fault report`.
import { h, type Child } from '../view/dom';
import type { Traitor } from './data';
import { capitalized } from './format';
import { basisTag, commandRow, emptyState, loaded, panel, pill } from './parts';
import type { State } from './state';

function list(heading: string, items: { text: string }[]): Child {
  const rows = items.map(({ text }) => h('li', {}, h('bdi', {}, capitalized(text))));
  return rows.length > 0 && [h('h3', {}, heading), h('ul', {}, rows)];
}

function stage({ actions, not_stopped }: Traitor): HTMLElement {
  if (not_stopped.length > 0) return pill('critical', 'Not stopped');
  return actions.length > 0 ? pill('warning', 'Has acted') : pill('neutral', 'Waiting');
}

function traitorPanel(traitor: Traitor): HTMLElement {
  const details = h(
    'div',
    { class: 'traitor' },
    h('div', {}, list('What it did', traitor.actions)),
    h(
      'div',
      {},
      list('What stopped it', traitor.stopped_by),
      list('It was not stopped', traitor.not_stopped),
      list('Also observed', traitor.observed),
    ),
  );
  return panel(
    `traitor-${traitor.id}`,
    [`Replica ${traitor.id} `, stage(traitor)],
    basisTag('claim'),
    h('p', { class: 'note' }, h('code', {}, traitor.fault), `, for ${Math.floor(traitor.age_ms / 1000)} s`),
    traitor.story.map((line) => h('p', { class: 'story' }, h('bdi', {}, line))),
    traitor.actions.length > 0 && h('details', {}, h('summary', {}, 'All actions and reactions'), details),
  );
}

export function traitorsTab(state: State): Child {
  const needs = 'This tab needs a cluster created with --experiments, and a key with the admin permission on all keys.';
  return loaded(state.traitors, needs, ({ traitors, notes, start }) => [
    notes.map((note) => h('p', { class: 'note warning' }, capitalized(note))),
    traitors.length > 0
      ? traitors.map(traitorPanel)
      : h(
          'section',
          { class: 'panel' },
          emptyState('info', 'No replica reports a Byzantine behaviour', 'Start one, and then write a key.'),
          commandRow(state, { label: 'Start', line: start }),
        ),
  ]);
}
