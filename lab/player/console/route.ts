// The page's location, kept in the URL's fragment after the access token: #TOKEN/TAB/...
export type Route =
  | { tab: 'overview' | 'members' | 'evidence' | 'traitors' }
  | KeysRoute
  | { tab: 'manual'; path: string; anchor: string };

/** The location within the Keys tab. `prefix`, `from` and `key` are hexadecimal. */
export interface KeysRoute {
  tab: 'keys';
  prefix: string;
  /** The first key of the listing's page, or the result of pageBefore(). */
  from: string;
  key: string;
  /** The revision at which the key's history starts, or null for the latest. */
  revision: number | null;
}

export const pageBefore = (key: string): string => `-${key}`;

export const pageRequest = (from: string): object => ({ from: from.replace(/^-/, ''), backward: from.startsWith('-') });

export const token = (): string => location.hash.slice(1).split('/')[0] ?? '';

export function currentRoute(): Route {
  const [, tab, ...rest] = location.hash.split('/');
  if (tab === 'members' || tab === 'evidence' || tab === 'traitors') return { tab };
  if (tab === 'keys') {
    const [prefix = '', from = '', key = '', revision] = rest;
    return { tab, prefix, from, key, revision: Number(revision) || null };
  }
  if (tab === 'manual') {
    const [path = '', anchor = ''] = rest.join('/').split('#');
    return { tab, path, anchor };
  }
  return { tab: 'overview' };
}

export const tabLink = (tab: string): string => `#${token()}/${tab}`;

/** `path` may end in #ANCHOR. */
export const manualLink = (path: string): string => tabLink(`manual/${path}`);

export function keysLink({ prefix = '', from = '', key = '', revision }: Partial<KeysRoute>): string {
  return tabLink(['keys', prefix, from, key, revision ?? ''].join('/').replace(/\/+$/, ''));
}
