// The Keys tab: a listing of one prefix, and beside it either a key's history or the prefix's latest changes.
import { classes, h, type Child } from '../view/dom';
import { icon } from '../view/icons';
import type { Content, Feed, History, Listing, Value, Version } from './data';
import { ago, bytes, capitalized, dateTime, number, typedOfHex } from './format';
import {
  basisTag,
  byAuthor,
  commandRow,
  emptyState,
  literal,
  loaded,
  panel,
  pill,
  prefixLinks,
  withCode,
} from './parts';
import { keysLink, manualLink, pageBefore, type KeysRoute } from './route';
import type { ProofDownload, State } from './state';

const time = (atMs: number): HTMLElement => h('time', { class: 'soft', title: dateTime(atMs) }, ago(atMs));

function prefixForm({ prefix }: KeysRoute): HTMLElement {
  const input = h('input', {
    id: `prefix-${prefix}`, // A new ID discards what was typed for another prefix.
    name: 'prefix',
    value: typedOfHex(prefix),
    placeholder: 'Key prefix',
    'aria-label': 'Key prefix',
    autocomplete: 'off',
    autocapitalize: 'off',
    spellcheck: 'false',
  });
  return h('form', { role: 'search' }, input, h('button', { class: 'button', name: 'browse' }, 'Browse'));
}

function entries(listing: Listing, route: KeysRoute): Child {
  const prefix = listing.prefix.hex;
  const crumbs = listing.breadcrumbs.map(({ hex, text }) => h('a', { href: keysLink({ prefix: hex }) }, literal(text)));
  const rows = listing.entries.map(({ hex, text, directory, at_ms }) => {
    const href = keysLink(directory ? { prefix: hex } : { prefix, from: route.from, key: hex });
    const current = !directory && hex === route.key;
    const link = { href, class: classes(directory && 'directory'), title: text, 'aria-current': current && 'true' };
    const symbol = icon(directory ? 'directory' : 'entry', 16);
    return h('li', {}, h('a', link, symbol, literal(text), at_ms !== null && time(at_ms)));
  });
  return [
    h('nav', { class: 'crumbs', 'aria-label': 'Prefix' }, h('a', { href: keysLink({}) }, 'All keys'), crumbs),
    rows.length > 0
      ? h('ul', { class: 'entries' }, rows)
      : emptyState('entry', 'No keys here', 'New keys appear as soon as they are written.'),
    (route.from || listing.next) &&
      h(
        'p',
        { class: 'links' },
        route.from && h('a', { href: keysLink({ ...route, from: '' }) }, 'First page'),
        listing.previous &&
          h('a', { id: 'previous', href: keysLink({ ...route, from: pageBefore(listing.previous) }) }, 'Previous page'),
        listing.next && h('a', { id: 'next', href: keysLink({ ...route, from: listing.next }) }, 'Next page'),
      ),
  ];
}

function valueBlock({ text, binary, truncated, bytes: size }: Value): Child {
  if (size === 0) return h('p', { class: 'note' }, 'The value is empty.');
  return [
    h('pre', { class: 'value', tabindex: 0 }, binary ? text.replace(/..(?!$)/g, '$& ') : text),
    (binary || truncated) &&
      h('p', { class: 'soft' }, binary && 'Binary, shown in hexadecimal. ', truncated && 'Only the start is shown.'),
  ];
}

function contentBlock(content: Content): Child {
  const guide = (anchor: string) => h('a', { href: manualLink(`develop/encryption.md#${anchor}`) }, 'Learn more');
  switch (content.kind) {
    case 'plain':
    case 'decrypted':
      return valueBlock(content.value);
    case 'encrypted': {
      const text = ['Encrypted. To read it, restart the console with ', h('code', {}, '--keyring FILE'), '. '];
      return h('p', { class: 'locked' }, icon('lock', 16), h('span', {}, text, guide('')));
    }
    case 'undecryptable':
      return h('p', { class: 'note warning' }, h('bdi', {}, withCode(capitalized(content.why))), '. ', guide('errors'));
    case 'deleted':
    case 'hidden':
      return null;
  }
}

function versionRow(row: Version, latest: boolean): HTMLElement {
  const { revision, version, at_ms, author, organization, rules, approvers, erased, lease, content } = row;
  const exists = content.kind !== 'deleted';
  const size = 'value' in content && bytes(content.value.bytes);
  const title = exists ? `Version ${number(version)}` : erased ? 'Erased' : 'Deleted';
  const facts = [`Revision ${number(revision)}`, size, lease && `lease ${lease}`];
  return h(
    'li',
    { id: `revision-${revision}`, class: classes('version', latest && 'latest') },
    h(
      'div',
      { class: 'heading' },
      h('span', {}, h('b', {}, title), ' ', byAuthor(author, organization)),
      latest && exists && pill('good', 'Current'),
      rules !== '' && pill('notice', capitalized(rules)),
      content.kind === 'decrypted' && pill('notice', icon('lock', 14), 'Decrypted'),
    ),
    h('p', { class: 'soft' }, facts.filter(Boolean).join(' · '), ' · ', time(at_ms)),
    approvers.length > 0 && h('p', { class: 'soft' }, 'Approved by ', literal(approvers.join(', '))),
    contentBlock(content),
  );
}

function proofBlock(state: State, key: string): Child {
  const { pending, proof, failure } = state.proof?.key === key ? state.proof : ({} as ProofDownload);
  const attributes = { class: 'button', name: 'prove', 'data-prove': key, 'aria-busy': pending && 'true' };
  return [
    h('p', {}, h('button', attributes, icon('download', 16), pending ? 'Collecting the proof…' : 'Download proof')),
    failure && h('p', { class: 'note warning', role: 'status' }, withCode(capitalized(failure.message))),
    proof && h('p', { class: 'soft' }, `The file proves this key’s state at revision ${number(proof.revision)}.`),
    proof && commandRow(state, { label: 'Verify', line: proof.verify }),
  ];
}

function history(state: State, { key, keys_only, versions, older, commands }: History, route: KeysRoute): Child {
  const isNewest = route.revision === null && !state.history.outdated;
  const rows = versions.map((version, i) => versionRow(version, i === 0 && isNewest));
  const lines = commands.map((command) => commandRow(state, command));
  return [
    h('h3', { class: 'key' }, literal(key.text)),
    h('details', { id: 'commands' }, h('summary', {}, 'Commands for this key'), lines),
    keys_only
      ? h('p', { class: 'locked' }, icon('lock', 16), 'The console’s key may read authors, but not values.')
      : proofBlock(state, key.hex),
    rows.length > 0
      ? h('ol', { class: 'versions' }, rows)
      : emptyState('clock', 'No versions', 'The key never existed, or its history has been compacted.'),
    (route.revision !== null || older !== null) &&
      h(
        'p',
        { class: 'links' },
        route.revision !== null && h('a', { href: keysLink({ ...route, revision: null }) }, 'Newest versions'),
        older !== null && h('a', { id: 'older', href: keysLink({ ...route, revision: older }) }, 'Older versions'),
      ),
  ];
}

function changes(feed: Feed, route: KeysRoute): Child {
  if (feed.changes.length === 0) {
    const text = 'Changes under this prefix appear here as they commit. Select a key to see its value and history.';
    return emptyState('eye', 'No changes yet', text);
  }
  const rows = feed.changes.map(({ key, deleted, at_ms, author, organization }) =>
    h(
      'li',
      {},
      h(
        'a',
        { href: keysLink({ ...route, key: key.hex }), title: key.text },
        pill(deleted ? 'warning' : 'good', deleted ? 'del' : 'put'),
        literal(key.text),
        h('span', { class: 'soft' }, byAuthor(author, organization)),
        time(at_ms),
      ),
    ),
  );
  return h('ul', { class: 'entries' }, rows);
}

function watchState({ feed, listing, status }: State): Child {
  if (listing.failure?.denied) return null;
  const live = feed.data?.started && !feed.outdated && listing.data && status.data?.overview.healthy;
  return h(
    'span',
    { id: 'watch', title: feed.failure?.message },
    pill(live ? 'good' : 'neutral', live ? 'Live' : 'Not live'),
  );
}

export function keysTab(state: State, route: KeysRoute): Child {
  const members = state.members.data;
  const permitted = members?.governance?.organizations.filter(({ name }) =>
    members.usage?.some((each) => each.name === name),
  );
  const own = state.about.data?.prefix;
  const needs = [
    `The console’s key may not read ${route.prefix ? 'this prefix' : 'all keys'}. Enter a prefix that it may read.`,
    !!own &&
      own !== route.prefix && [
        ' Try ',
        h('a', { id: 'own', href: keysLink({ prefix: own }) }, literal(typedOfHex(own))),
        '.',
      ],
    !!permitted?.length && [' It has permissions within ', prefixLinks(permitted.flatMap(({ prefixes }) => prefixes))],
  ];
  const close = h('a', { id: 'close', href: keysLink({ ...route, key: '', revision: null }) }, 'Close');
  return h(
    'div',
    { class: classes('browser', route.key !== '' && 'selected') },
    panel(
      'listing',
      ['Keys ', watchState(state)],
      state.listing.data && basisTag('agreed'),
      prefixForm(route),
      loaded(state.listing, needs, (listing) => entries(listing, route)),
    ),
    route.key
      ? panel(
          'history',
          ['History ', state.history.data && basisTag('agreed')],
          close,
          loaded(state.history, 'The console’s key may not read this key.', (data) => history(state, data, route)),
        )
      : state.listing.data &&
          panel(
            'feed',
            'Latest changes',
            state.feed.data && basisTag('agreed'),
            loaded(state.feed, needs, (feed) => changes(feed, route)),
          ),
  );
}
