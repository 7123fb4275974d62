// The building blocks that all tabs use.
import { classes, h, type Child } from '../view/dom';
import { icon } from '../view/icons';
import type { Basis, Command, Failure } from './data';
import { capitalized, hexOfText } from './format';
import type { Resource } from './resource';
import { keysLink, manualLink } from './route';
import type { State } from './state';

export type Tone = 'good' | 'warning' | 'critical' | 'notice' | 'neutral';

export const BASES: Record<Basis, { label: string; icon: string; meaning: string }> = {
  agreed: { label: 'Agreed', icon: 'votes', meaning: 'At least one honest replica reports it.' },
  verified: { label: 'Verified', icon: 'good', meaning: 'Checked against cluster.toml.' },
  observed: { label: 'Observed', icon: 'eye', meaning: 'Seen from this machine.' },
  claim: { label: 'Claim', icon: 'ask', meaning: 'One replica’s word.' },
};

export function basisTag(basis: Basis, label = BASES[basis].label): HTMLElement {
  return h('span', { class: `basis ${basis}`, title: BASES[basis].meaning }, icon(BASES[basis].icon, 14), label);
}

export const pill = (tone: Tone, ...content: Child[]): HTMLElement => h('span', { class: `pill ${tone}` }, content);

/** Isolates untrusted text, so that right-to-left characters cannot reorder what is around it. */
export const literal = (text: string): HTMLElement => h('bdi', { class: 'literal' }, text);

export function byAuthor(name: string, organization: string): Child {
  if (!name) return 'author unknown';
  return ['by ', h('b', { class: 'author' }, literal(name)), organization !== '' && [' (', literal(organization), ')']];
}

/** Formats the parts of an error message that are between backticks as code. */
export const withCode = (text: string): Child =>
  text.split('`').map((part, i) => (i % 2 === 1 ? h('code', {}, part) : part));

export function panel(id: string, title: Child, aside: Child, ...content: Child[]): HTMLElement {
  return h('section', { id, class: 'panel' }, h('div', { class: 'heading' }, h('h2', {}, title), aside), content);
}

export function emptyState(symbol: string, title: string, ...text: Child[]): HTMLElement {
  return h('div', { class: 'empty' }, icon(symbol, 28), h('h3', {}, title), h('p', {}, text));
}

/** On a narrow screen, each row becomes a card whose cells are labelled with the headings. */
export function table(headings: string[], rows: { id: string; cells: Child[] }[]): HTMLElement {
  const cell = (content: Child, i: number) => h('td', { 'data-label': headings[i] }, content);
  const heading = (text: string) => h('th', { scope: 'col' }, text);
  const body = rows.map(({ id, cells }) => h('tr', { id }, cells.map(cell)));
  const head = h('thead', {}, h('tr', {}, headings.map(heading)));
  return h('div', { class: 'scroll' }, h('table', { class: 'rows' }, head, h('tbody', {}, body)));
}

/** Links to the key browser at each prefix. */
export function prefixLinks(prefixes: string[]): HTMLElement {
  const links = prefixes.map((prefix) => h('a', { href: keysLink({ prefix: hexOfText(prefix) }) }, literal(prefix)));
  return h('span', { class: 'prefixes' }, links);
}

export function commandRow(state: State, { label, line }: Command): HTMLElement {
  const copied = state.copied === line;
  const attributes = { class: classes('copy', copied && 'done'), 'data-copy': line, 'aria-label': `Copy: ${label}` };
  return h(
    'div',
    { class: 'command' },
    h('span', { class: 'label' }, label),
    h('code', {}, line),
    h('button', attributes, icon(copied ? 'good' : 'copy', 16), copied ? 'Copied' : 'Copy'),
  );
}

export const retryButton = (): HTMLElement => h('button', { class: 'link', 'data-retry': '' }, 'Try again');

/** Explains a failed request. `needs` says which permission is missing if the request was denied. */
export function failureNote(failure: Failure, needs: Child): HTMLElement {
  if (!failure.denied) {
    return h(
      'p',
      { class: 'note warning', role: 'status' },
      h('b', {}, 'Unknown. '),
      withCode(capitalized(failure.message)),
    );
  }
  return h(
    'div',
    { class: 'empty denied' },
    icon('info', 28),
    h('h3', {}, 'No permission'),
    h('p', {}, needs),
    h(
      'p',
      { class: 'links' },
      h('a', { href: manualLink('operate/console.md#permissions') }, 'About permissions'),
      retryButton(),
    ),
  );
}

/** Renders the data of a resource, or its failure. */
export function loaded<T>(resource: Resource<T>, needs: Child, render: (data: T) => Child): HTMLElement {
  const { data, failure, outdated } = resource;
  return h(
    'div',
    { class: 'loaded', 'aria-busy': outdated ? 'true' : undefined },
    h('div', {}, failure && failureNote(failure, needs)),
    data ? render(data) : !failure && h('p', { class: 'note' }, 'Loading…'),
  );
}
