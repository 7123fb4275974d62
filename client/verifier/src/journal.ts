// Decodes and checks the journal records in a state proof: docs/internals/protocol/governance.md, rule G25.
import {
  type Bytes,
  check,
  compare,
  concat,
  decode,
  equal,
  isZero,
  Reader,
  startsWith,
  utf8,
  within,
} from './bytes.js';
import { hash } from './crypto.js';
import type { Span } from './operation.js';
import type { Dated, Item } from './records.js';

export interface Rules {
  writeOnce: boolean;
  creatorOnly: boolean;
  approved: boolean;
}
/** A put has its `value` only in the history of a key, and only until it is erased. */
type Change =
  | { change: 'put'; key: Bytes; version: bigint; rules: Rules; commitment: Bytes; value?: Bytes; erased?: boolean }
  | { change: 'del'; key: Bytes }
  | { change: 'erase'; key: Bytes; erasedThrough: bigint }
  | { change: 'rule'; rules: Rules; approvals: number; parties: Bytes[] };
/** After a proposal, `author` is the last approver. Without one, `proposer` and `approvers` are empty. */
interface Origin extends Dated {
  number: bigint;
  hash: Bytes;
  previous: Bytes;
  hlc: bigint;
  prefix: Bytes;
  author: Bytes;
  organization: Bytes;
  clientId: Bytes;
  proposer: Bytes;
  proposerOrganization: Bytes;
  approvers: Bytes[];
}
export type JournalEntry = Origin & Change;
/** Consecutive entries of the journal of `prefix`, or with `key`, consecutive changes of that key. */
export interface JournalSection {
  prefix: Bytes;
  key?: Bytes;
  /** True if the proof shows that there is no earlier entry. */
  fromStart: boolean;
  /** True if the proof shows that its state has no later entry. */
  toEnd: boolean;
  entries: JournalEntry[];
}

const [ENTRIES, COPIES] = [utf8('!loyal/journal/'), utf8('!loyal/kept/')];
const EXCLAMATION_MARK = 0x21;
export const isJournalKey = (key: Bytes): boolean => startsWith(key, ENTRIES) || startsWith(key, COPIES);
/** A client may have written other keys there, but it cannot give them this seal. */
export const isJournalRecord = ({ key, seal }: Item): boolean => !!seal?.maintainedByReplicas && isJournalKey(key);

const wellFormed = (condition: boolean) => check(condition, 'a journal entry is malformed');
const numbered = (stem: Bytes, number: bigint) => concat(stem, utf8(String(number).padStart(20, '0')));
const readName = (r: Reader) => r.sized(1);

function readRules(r: Reader): Rules {
  const flags = r.uint(1, 7);
  return { writeOnce: Boolean(flags & 1), creatorOnly: Boolean(flags & 2), approved: Boolean(flags & 4) };
}

function readChange(r: Reader, kind: number): Change {
  wellFormed(within(kind, 1, 4));
  if (kind === 4) return { change: 'rule', rules: readRules(r), approvals: r.uint(1), parties: r.list(1, readName) };
  const key = r.sized(2, 4000);
  if (kind === 1) return { change: 'put', key, version: r.u64(), rules: readRules(r), commitment: r.take(32) };
  return kind === 2 ? { change: 'del', key } : { change: 'erase', key, erasedThrough: r.u64() };
}

function decodeEntry(bytes: Bytes): JournalEntry {
  const entry = decode(bytes, (r): JournalEntry => {
    const kind = r.uint(1);
    return {
      number: r.u64(),
      hash: hash('journal-entry', bytes),
      previous: r.take(32),
      revision: r.u64(),
      hlc: r.u64(),
      prefix: r.sized(1, 128),
      author: readName(r),
      organization: readName(r),
      clientId: r.take(16),
      proposer: readName(r),
      proposerOrganization: readName(r),
      approvers: r.list(1, readName),
      ...readChange(r, kind),
    };
  });
  const { number, prefix } = entry;
  wellFormed(number > 1n || (number === 1n && entry.change === 'rule' && isZero(entry.previous)));
  wellFormed(prefix.length > 0 && !prefix.includes(0) && !prefix.includes(EXCLAMATION_MARK));
  wellFormed(entry.change === 'rule' || (startsWith(entry.key, prefix) && !entry.key.includes(0)));
  wellFormed(entry.change !== 'put' || entry.version !== 0n);
  wellFormed(entry.change !== 'erase' || entry.erasedThrough <= number);
  return entry;
}

/** `stem` is what the record's key must have before the entry's number. */
function decodeRecord({ key, value }: Item): { entry: JournalEntry; stem: Bytes; key?: Bytes } {
  if (startsWith(key, ENTRIES)) {
    const entry = decodeEntry(value);
    return { entry, stem: concat(ENTRIES, entry.prefix, Uint8Array.of(EXCLAMATION_MARK)) };
  }
  const r = new Reader(value);
  const entry = decodeEntry(r.sized(2));
  if (entry.change === 'put') {
    entry.erased = r.left === 0;
    if (!entry.erased) {
      const salt = r.take(32);
      entry.value = r.rest();
      check(
        equal(hash('journal-value', salt, entry.value), entry.commitment),
        `the value does not match journal entry ${entry.number}`,
      );
    }
  }
  check(entry.change !== 'rule' && r.left === 0, "a journal's copy of a change is malformed");
  return { entry, stem: concat(COPIES, entry.key, Uint8Array.of(0)), key: entry.key };
}

function checkChain(entries: JournalEntry[]): void {
  entries.slice(1).forEach(({ number, previous }, i) => {
    const before = entries[i]!;
    check(number === before.number + 1n, `journal entry ${before.number + 1n} is missing`);
    check(equal(previous, before.hash), `journal entry ${number} does not continue the hash chain`);
  });
}

function checkWholeHistory(entries: JournalEntry[]): void {
  const through = entries.reduce(
    (max, e) => (e.change === 'erase' && e.erasedThrough > max ? e.erasedThrough : max),
    0n,
  );
  let version = 0n;
  for (const entry of entries) {
    version = entry.change === 'put' ? version + 1n : 0n;
    if (entry.change !== 'put') continue;
    check(entry.version === version, `a change of the key before journal entry ${entry.number} is missing`);
    if (entry.number <= through) check(entry.erased, `journal entry ${entry.number} has a value despite its erasure`);
    else check(!entry.erased, `journal entry ${entry.number} lost its value without an erasure`);
  }
}

/** `items` are all keys that exist in `span`, in order. Throws if the journal records among them are inconsistent. */
export function verifyJournal({ key: begin, end }: Span, items: Item[]): JournalSection[] {
  const groups: { stem: Bytes; key?: Bytes; entries: JournalEntry[] }[] = [];
  for (const item of items.filter(isJournalRecord)) {
    const { entry, stem, key } = decodeRecord(item);
    check(equal(item.key, numbered(stem, entry.number)), `journal entry ${entry.number} is stored under the wrong key`);
    const group = groups.at(-1);
    if (group && equal(group.stem, stem)) group.entries.push(entry);
    else groups.push({ stem, key, entries: [entry] });
  }
  return groups.map(({ stem, key, entries }) => {
    const { number, prefix } = entries[0]!;
    const afterStem = concat(stem.subarray(0, -1), Uint8Array.of(stem.at(-1)! + 1));
    const toEnd = end !== undefined && (end.length === 0 || compare(end, afterStem) >= 0);
    const fromStart = key ? compare(begin, stem) <= 0 : number === 1n;
    if (!key) {
      check(fromStart || compare(begin, numbered(stem, number - 1n)) > 0, `journal entry ${number - 1n} is missing`);
      checkChain(entries);
    } else if (fromStart && toEnd) {
      checkWholeHistory(entries);
    }
    return { prefix, key, fromStart, toEnd, entries };
  });
}
