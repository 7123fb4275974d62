// docs/internals/protocol/encodings.md, "Operations".
import { type Bytes, check, isName, latin1, type Reader, within } from './bytes.js';

/** One key, or with `end` the range [key, end). An empty `end` means no upper bound. */
export interface Span {
  key: Bytes;
  end?: Bytes;
}
export interface Selection {
  order: number;
  created: bigint[];
  modified: bigint[];
}
export interface Read extends Span {
  kind: 'read';
  limit: number;
  reverse: boolean;
  keysOnly: boolean;
  countOnly: boolean;
  history: boolean;
  revision?: bigint;
  hlc?: bigint;
  selection?: Selection;
}
export interface Comparison extends Span {
  target: (typeof TARGETS)[number];
  relation: (typeof RELATIONS)[number];
  operand: Bytes | bigint;
}
export interface Transaction {
  kind: 'transaction';
  compares: number;
  comparisons: Comparison[];
  success: Operation[];
  failure: Operation[];
}
export type Operation =
  | { kind: 'put'; key: Bytes; value: Bytes; keepsValue: boolean; expires: boolean }
  | ({ kind: 'delete' } & Span)
  | { kind: 'cas'; key: Bytes; expected?: Bytes; value?: Bytes }
  | Read
  | Transaction
  | { kind: 'other'; name: string };

const TARGETS = ['value', 'version', 'create revision', 'mod revision', 'lease'] as const;
const RELATIONS = ['=', '!=', '<', '>'] as const;

export const readValue = (r: Reader): Bytes => r.sized(4, 1_572_864);
const readBound = (r: Reader) => r.sized(2, 4096);
const readSpan = (r: Reader, range: number): Span =>
  range ? { key: readBound(r), end: readBound(r) } : { key: readKey(r) };
const valid = (condition: unknown) => check(condition, 'the operation is malformed');
const checkTtl = (r: Reader) => valid(within(r.u64(), 1000, 31_622_400_000));

export function readKey(r: Reader): Bytes {
  const key = readBound(r);
  check(key.length > 0, 'a key is empty');
  return key;
}

function readId(r: Reader): bigint {
  const id = r.u64();
  valid(id !== 0n);
  return id;
}

function checkName(r: Reader, mayBeEmpty = false): void {
  const name = latin1(r.sized(1));
  valid(isName(name) || (mayBeEmpty && name === ''));
}

function checkKeyAndId(r: Reader): void {
  readKey(r);
  readId(r);
}

function checkGrant(r: Reader): void {
  checkName(r);
  valid(r.uint(1, readBound(r).length === 0 ? 31 : 7) !== 0);
}

/** The operations whose fields a verifier only checks: their name, their highest flags, and the check. */
const OTHERS: Record<number, [string, number, ((r: Reader, flags: number) => unknown)?]> = {
  6: ['grant a lease', 1, (r, flags) => [checkTtl(r), flags && readId(r)]],
  7: ['revoke a lease', 0, readId],
  8: ['renew a lease', 0, readId],
  9: ['acquire a lock', 0, (r) => [checkKeyAndId(r), r.sized(4, 1024)]],
  10: ['release a lock', 0, checkKeyAndId],
  11: ['compact the history', 3, readId],
  12: [
    'query leases',
    1,
    (r, flags) => {
      const [lease, after] = [r.u64(), r.u64(), r.uint(4)];
      valid(lease === 0n ? !flags : after === 0n);
      if (flags) readKey(r);
    },
  ],
  13: ['query a lock', 0, readKey],
  14: ['add a client', 0, (r) => [checkName(r), r.take(32)]],
  15: ['remove a client', 0, (r) => checkName(r)],
  16: ['grant permissions', 0, checkGrant],
  17: ['revoke permissions', 0, checkGrant],
  18: ['query clients', 1, (r) => [checkName(r, true), r.uint(4)]],
  19: ['take a snapshot', 1],
  20: [
    'take a step of a membership change',
    3,
    (r, step) => [step === 0 && r.sized(4, 16_384), r.take([64, 96, 32, 64][step]!)],
  ],
  21: ['query the members', 1],
  22: ['query storage usage', 1],
  23: ['suspend or resume permissions', 1, checkGrant],
  24: ['limit a guest', 1, (r, flags) => [checkName(r, true), flags && r.u64()]],
  25: ['make, approve, withdraw or reject a proposal', 3, (r, step) => [readKey(r), step === 0 && readValue(r)]],
  26: ['query an approval', 1, (r) => [readKey(r), r.u64()]],
  27: [
    'query proposals',
    3,
    (r, flags) => [valid(readKey(r).length <= 128), readKey(r), r.u64(), r.uint(4, 1000), flags & 2 && r.uint(4)],
  ],
  28: ['query the shares of journals', 0],
  29: ['record or unrecord an encrypted prefix', 1, (r) => r.sized(1, 128)],
};

function readRead(r: Reader, flags: number): Read {
  const history = Boolean(flags & 64);
  const countOnly = Boolean(flags & 8) && !(history && flags & 128); // With authors, flag 8 requests seals.
  valid((flags & 48) !== 48 && !(history && (countOnly || flags & (1 | 2 | 32))));
  return {
    kind: 'read',
    ...readSpan(r, flags & 1),
    limit: r.uint(4),
    reverse: Boolean(flags & 2),
    keysOnly: Boolean(flags & 4),
    countOnly,
    history,
    revision: flags & 16 ? readId(r) : undefined,
    hlc: flags & 32 ? r.u64() : undefined,
    selection:
      flags & 128 && !history
        ? { order: r.uint(1, 4), created: [r.u64(), r.u64()], modified: [r.u64(), r.u64()] }
        : undefined,
  };
}

function readComparison(r: Reader): Comparison {
  const code = r.uint(1);
  const [target, relation] = [TARGETS[(code & 127) - 1], RELATIONS[r.uint(1) - 1]];
  check(target && relation, 'the operation is malformed');
  return { target, relation, ...readSpan(r, code & 128), operand: target === 'value' ? readValue(r) : r.u64() };
}

/** Returns the size, decisions and entries of an operation, as the limits on transactions count them. */
function measure(operation: Operation): { size: number; decisions: number; entries: number } {
  if (operation.kind !== 'transaction') return { size: 1, decisions: -1, entries: 0 };
  const total = { size: Math.max(1, operation.compares), decisions: 0, entries: 0 };
  for (const branch of [operation.success.map(measure), operation.failure.map(measure)]) {
    total.size = Math.max(
      total.size,
      branch.reduce((sum, m) => sum + m.size, 0),
    );
    total.decisions = Math.max(
      total.decisions,
      branch.reduce((sum, m) => sum + 1 + m.decisions, 0),
    );
    total.entries += branch.reduce((sum, m) => sum + 1 + m.entries, 0);
  }
  return total;
}

function readTransaction(r: Reader, depth: number): Operation {
  valid(depth <= 16);
  const [compares, successes, failures] = [r.uint(2, 128), r.uint(2, 128), r.uint(2, 128)];
  const comparisons = r.times(compares, readComparison);
  const branch = (count: number) => r.times(count, () => readOperation(r, depth + 1));
  const operation: Operation = {
    kind: 'transaction',
    compares,
    comparisons,
    success: branch(successes),
    failure: branch(failures),
  };
  const { size, decisions, entries } = measure(operation);
  valid(size <= 128 && decisions <= 128 && entries <= 1024);
  return operation;
}

export function readOperation(r: Reader, depth = 0): Operation {
  const [kind, flags] = [r.uint(1), r.uint(1)];
  const allow = (bits: number) => valid((flags & ~bits) === 0);
  const previous = depth > 0 ? 8 : 0;
  const fenced = (operation: Operation) => {
    if (flags & 4) checkKeyAndId(r);
    return operation;
  };
  valid(depth === 0 || [1, 2, 4, 5].includes(kind));
  switch (kind) {
    case 1: {
      allow(1 | 2 | 4 | previous | 16 | 32);
      const [key, value] = [readKey(r), readValue(r)];
      valid([0, 1, 2, 32].includes(flags & 35) && !(flags & 16 && value.length > 0));
      if (flags & 1) readId(r);
      if (flags & 2) checkTtl(r);
      return fenced({ kind: 'put', key, value, keepsValue: Boolean(flags & 16), expires: Boolean(flags & 3) });
    }
    case 2:
      allow(1 | 4 | previous);
      return fenced({ kind: 'delete', ...readSpan(r, flags & 1) });
    case 3:
      allow(7);
      return fenced({
        kind: 'cas',
        key: readKey(r),
        expected: flags & 1 ? readValue(r) : undefined,
        value: flags & 2 ? readValue(r) : undefined,
      });
    case 4:
      return readRead(r, flags);
    case 5:
      allow(depth === 0 ? 1 : 0);
      return readTransaction(r, depth);
  }
  const other = OTHERS[kind];
  check(other, 'the kind of operation is unknown');
  const [name, maxFlags, checkFields] = other;
  allow(maxFlags);
  checkFields?.(r, flags);
  return { kind: 'other', name };
}
