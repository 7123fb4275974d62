// The parts of the page that all tabs share: the header with the navigation, and the legend.
import { h, type Child } from '../view/dom';
import type { Basis } from './data';
import { evidenceTab } from './evidence';
import { capitalized } from './format';
import { keysTab } from './keys';
import { manualTab } from './manual';
import { membersTab } from './members';
import { overviewTab, verdictOf } from './overview';
import { BASES, basisTag, emptyState, literal, pill, withCode } from './parts';
import { keysLink, manualLink, tabLink } from './route';
import type { State } from './state';
import { traitorsTab } from './traitors';

function header(state: State): HTMLElement {
  const members = state.members.data;
  const about = state.about.data;
  const status = state.status.data;
  const { tone, title } = verdictOf(state);
  const tab = (name: string, label: string, count = 0, href = tabLink(name)) =>
    h(
      'a',
      { id: `tab-${name}`, href, 'aria-current': state.route.tab === name && 'page' },
      label,
      count > 0 && h('span', { class: 'count' }, String(count)),
    );
  return h(
    'header',
    {},
    h('h1', {}, 'LoyalKV ', h('span', { class: 'soft' }, 'console')),
    about && [
      h(
        'nav',
        { 'aria-label': 'Sections' },
        tab('overview', 'Overview', status?.alerts.length),
        tab('members', 'Members', members && members.changes.length + members.proposals.length),
        tab('evidence', 'Evidence', status?.overview.convicted.length),
        about.experiments && tab('traitors', 'Traitors'),
        tab('keys', 'Keys', 0, keysLink({ prefix: about.prefix })),
      ),
      h(
        'p',
        { id: 'identity', class: 'soft' },
        !state.about.failure && [
          ['Cluster ', h('code', { title: about.cluster_id }, about.cluster_id.slice(0, 8))],
          [' · read-only as ', literal(about.client)],
        ],
      ),
      h('a', { id: 'health', href: tabLink('overview') }, pill(tone, title)),
    ],
  );
}

function content(state: State): Child {
  const { route, about } = state;
  if (!about.data) {
    return (
      about.failure && emptyState('alert', 'Cannot open the console', withCode(capitalized(about.failure.message)))
    );
  }
  switch (route.tab) {
    case 'overview':
      return overviewTab(state);
    case 'members':
      return membersTab(state);
    case 'evidence':
      return evidenceTab(state);
    case 'traitors':
      return traitorsTab(state);
    case 'keys':
      return keysTab(state, route);
    case 'manual':
      return manualTab(state, route.path);
  }
}

function legend(): HTMLElement {
  const bases = Object.keys(BASES) as Basis[];
  return h(
    'footer',
    {},
    bases.map((basis) => h('p', {}, basisTag(basis), ' ', BASES[basis].meaning)),
    h('p', {}, h('a', { href: manualLink('operate/console.md') }, 'Help')),
  );
}

export function page(state: State): HTMLElement {
  const main = h('main', { id: `${state.route.tab}-tab` }, content(state));
  return h('div', {}, header(state), main, state.about.data && legend());
}
