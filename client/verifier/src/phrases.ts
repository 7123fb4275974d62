// The phrases that the descriptions of records, journals and restores share.
import type { Bytes } from './bytes.js';
import { quoteKey } from './quote.js';

export type Fields = [label: string, text: string][];

export const NO_RULE = 'None. No rule is recorded for this change.';
export const NO_APPROVALS = 'None. No approval is recorded for this change.';

export const time = (hlc: bigint): string =>
  new Date(Number(hlc >> 16n)).toISOString().replace('T', ' ').replace('Z', ' UTC');
export const count = (n: number | bigint, noun: string): string => `${n} ${noun}${Number(n) === 1 ? '' : 's'}`;
export const names = (list: Bytes[]): string => list.map(quoteKey).join(', ');

export function party(client: Bytes, organization?: Bytes): string {
  const name = client.length > 0 ? quoteKey(client) : 'Not named in this proof';
  return organization?.length ? `${name} of the organization ${quoteKey(organization)}` : name;
}
