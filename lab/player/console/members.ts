// The Members tab: pending proposals, members, organizations, approvers and settings.
import { h, type Child } from '../view/dom';
import { icon } from '../view/icons';
import type { Change, Governance, Members, Proposal, Usage } from './data';
import { ago, bytes, capitalized, counted, dateTime, exactDuration, number, UNKNOWN } from './format';
import { replicaState } from './overview';
import {
  basisTag,
  byAuthor,
  commandRow,
  emptyState,
  failureNote,
  literal,
  loaded,
  panel,
  pill,
  prefixLinks,
  retryButton,
  table,
} from './parts';
import { manualLink } from './route';
import type { State } from './state';

const STATES: Record<string, string> = {
  proposed: 'Waiting for approvals',
  approved: 'Waiting for replicas',
  decided: 'Taking effect',
  stale: 'Stale',
  rejected: 'Rejected',
};

const shortKey = (hex: string): HTMLElement => h('code', { title: hex }, hex.slice(0, 16));

const item = (...content: Child[]): HTMLElement => h('li', {}, content);

function approvals(approvers: Members['approvers'], change: Partial<Change> & (Change | Proposal)): HTMLElement {
  const { approved_by, approvals_needed, withdrawals = 0, ready = [], waits_for = [] } = change;
  const others = approvers
    .map(({ name }) => name)
    .filter((name) => !approved_by.includes(name))
    .sort();
  const steps = Array.from({ length: approvals_needed }, (_, i) => h('i', { class: i < approved_by.length && 'done' }));
  return h(
    'div',
    { class: 'approvals' },
    h('h4', {}, `${approved_by.length} of ${counted(approvals_needed, 'approval')}`),
    h('div', { class: 'steps', 'aria-hidden': 'true' }, steps),
    h(
      'ul',
      { class: 'pills' },
      approved_by.map((name) => item(pill('good', icon('good', 14), `${name} approved`))),
      others.map((name) => item(pill('neutral', `${name} not yet`))),
    ),
    withdrawals > 0 && h('p', {}, `Withdrawals: ${withdrawals} of ${approvals_needed}`),
    ready.length > 0 && h('p', {}, `Ready replicas: ${ready.join(', ')}`),
    waits_for.map(({ id, why }) => h('p', {}, `Replica ${id} `, h('bdi', {}, why), ' ', basisTag('claim'))),
  );
}

function changeCard(state: State, members: Members, change: Change): HTMLElement {
  const expires = Date.parse(change.expires);
  const organization = members.governance?.organizations.find(({ admin }) => admin === change.proposer);
  const settings = Object.entries(change.settings).map(([name, value]) => `${name} = ${value}`);
  return h(
    'article',
    { id: `change-${change.change}`, class: 'change' },
    h(
      'div',
      { class: 'heading' },
      h('h3', {}, 'Change ', h('code', {}, change.change)),
      pill('notice', STATES[change.state] ?? capitalized(change.state)),
      h('span', { class: 'soft', title: dateTime(expires) }, `Expires ${ago(expires)}`),
    ),
    h('p', {}, 'Proposed ', byAuthor(change.proposer, organization?.name ?? '')),
    h(
      'div',
      { class: 'columns' },
      h(
        'div',
        {},
        h('h4', {}, 'Differences'),
        h(
          'ul',
          { class: 'differences' },
          change.differences.map((line) => item(h('bdi', {}, line))),
          members.epoch === 0 && item(`these settings override every copy of cluster.toml: ${settings.join(', ')}`),
        ),
        change.warnings.map((warning) => h('p', { class: 'note warning' }, capitalized(warning))),
      ),
      approvals(members.approvers, change),
    ),
    change.commands.map((command) => commandRow(state, command)),
  );
}

function proposalCard(state: State, proposal: Proposal): HTMLElement {
  const { id, proposer, organization, expires_ms } = proposal;
  const actions = proposal.actions.map((line) => item(h('bdi', {}, line)));
  return h(
    'article',
    { id: `proposal-${id}`, class: 'change' },
    h(
      'div',
      { class: 'heading' },
      h('h3', {}, 'Proposal ', h('code', {}, id)),
      pill('notice', STATES[proposal.state]),
      expires_ms !== null && h('span', { class: 'soft', title: dateTime(expires_ms) }, `Expires ${ago(expires_ms)}`),
    ),
    h('p', {}, 'Proposed ', byAuthor(proposer, organization)),
    h(
      'div',
      { class: 'columns' },
      h('div', {}, h('h4', {}, 'Actions'), h('ul', { class: 'differences' }, actions)),
      approvals([], proposal),
    ),
    h('p', { class: 'note' }, h('bdi', {}, capitalized(proposal.progress))),
    proposal.commands.map((command) => commandRow(state, command)),
  );
}

function changesPanel(state: State, members: Members): HTMLElement {
  const { changes_failure: failure, more_proposals: more, hidden_proposals: hidden } = members;
  const none = members.changes.length + members.proposals.length === 0 && !more;
  const guide = h('a', { href: manualLink('operate/membership.md') }, 'How to change members and settings');
  return panel(
    'changes',
    'Pending proposals',
    !failure && basisTag('agreed'),
    failure
      ? failureNote(
          failure,
          'The console’s key may not read proposals. Restart the console with the key of an admin or an auditor.',
        )
      : [
          members.changes.map((change) => changeCard(state, members, change)),
          members.proposals.map((proposal) => proposalCard(state, proposal)),
          none &&
            emptyState(
              hidden ? 'info' : 'good',
              `No proposal ${hidden ? 'that this key may read ' : ''}is pending`,
              guide,
            ),
        ],
    more && h('p', { class: 'note' }, 'This list is incomplete. ', h('code', {}, 'loyal proposals'), ' lists all.'),
    hidden && h('p', { class: 'note' }, 'The console’s key may not read every kind of proposal. ', retryButton()),
  );
}

function membersPanel(state: State, members: Members): HTMLElement {
  const overview = state.status.data?.overview;
  const rows = members.members.map(({ id, name, advertise, peer_port, public_key, approver }) => {
    const replica = overview?.replicas.find((each) => each.id === id);
    const cells = [
      h('b', {}, `Replica ${id}`),
      overview && replica ? replicaState(overview, replica) : UNKNOWN,
      literal(name),
      approver === null ? UNKNOWN : literal(approver),
      literal(`${advertise.includes(':') ? `[${advertise}]` : advertise}:${peer_port}`),
      shortKey(public_key),
    ];
    return { id: `member-${id}`, cells };
  });
  const headings = ['Replica', 'State', 'Name', 'Approver', 'Peer address', 'Public key'];
  return panel('members', `Members of epoch ${members.epoch}`, basisTag('verified'), table(headings, rows));
}

function usageCell(usage: Usage | undefined, quota: number): Child {
  if (!usage) return h('span', { class: 'soft' }, 'Not visible to this key');
  const { data_bytes: data, history_bytes: history, counting } = usage;
  const part = (name: string, size: number) =>
    h('i', { class: name, style: `width: ${Math.min(100, (100 * size) / quota)}%` });
  const tone = data + history > 0.95 * quota ? 'critical' : data + history >= 0.8 * quota ? 'warning' : 'notice';
  return [
    h('div', { class: `meter ${tone}`, 'aria-hidden': 'true' }, part('data', data), part('history', history)),
    h('small', {}, `${bytes(data)} of data${counting ? ' (still counting)' : ''}, ${bytes(history)} of history`),
  ];
}

function organizationsPanel({ organizations, retention_ms }: Governance, usage: Usage[] | null): HTMLElement {
  const rows = organizations.map(({ name, admin, prefixes, quota_bytes }) => {
    const own = usage?.find((each) => each.name === name);
    const cells = [
      h('b', {}, literal(name)),
      admin === null ? 'None (shared)' : literal(admin),
      prefixLinks(prefixes),
      bytes(quota_bytes),
      usage ? usageCell(own, quota_bytes) : 'Unknown',
    ];
    return { id: `organization-${name}`, cells };
  });
  const guide = h('a', { href: manualLink('operate/governance.md') }, 'About governed clusters');
  return panel(
    'organizations',
    'Organizations',
    basisTag('agreed'),
    table(['Organization', 'Admin', 'Prefixes', 'Quota', 'Usage'], rows),
    h(
      'p',
      { class: 'note' },
      `Each controls only its own prefixes. History is kept for ${exactDuration(retention_ms)}. `,
      guide,
    ),
  );
}

function pairs(entries: [Child, Child][]): HTMLElement {
  const rows = entries.map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value)));
  return h('dl', { class: 'pairs' }, rows);
}

function settingPairs(settings: Record<string, number | string>): HTMLElement {
  const text = (value: number | string) => (typeof value === 'number' ? number(value) : value);
  return pairs(Object.entries(settings).map(([name, value]) => [h('code', {}, name), text(value)]));
}

export function membersTab(state: State): Child {
  return loaded(state.members, '', (members) => [
    changesPanel(state, members),
    membersPanel(state, members),
    // Without a quorum, nothing confirms that the last known configuration is still in force.
    members.changes_failure?.denied === false
      ? h('p', { class: 'note', id: 'unconfirmed' }, 'The current approvers and settings are unknown.')
      : configurationPanels(members),
  ]);
}

function configurationPanels(members: Members): Child {
  return [
    members.governance && organizationsPanel(members.governance, members.usage),
    h(
      'div',
      { class: 'columns' },
      panel(
        'approvers',
        'Approvers',
        h('span', { class: 'soft' }, `A change needs ${members.approvals} of ${members.approvers.length}`),
        pairs(
          [...members.approvers]
            .sort((a, b) => a.name.localeCompare(b.name))
            .map(({ name, public_key }) => [literal(name), shortKey(public_key)]),
        ),
      ),
      panel(
        'settings',
        'Settings',
        null,
        settingPairs(members.settings),
        h('details', {}, h('summary', {}, 'Timers'), settingPairs(members.timers)),
      ),
    ),
  ];
}
