// Checks that a valid proof is the one that its recipient has asked for.
import { type Bytes, compare, concat, equal, VerifyError } from './bytes.js';
import { time } from './phrases.js';
import { quoteKey } from './quote.js';
import type { Receipt } from './receipt.js';
import type { StateProof } from './state.js';

export interface Expectations {
  /** The proof must show this key's value, absence or history, or a successful write of it. */
  key?: Bytes;
  /** The proof must cover all keys with this prefix. */
  prefix?: Bytes;
  /** The proof's time must be within this many milliseconds of this machine's clock. */
  maxAgeMs?: number;
}

function expect(condition: boolean, otherwise: string): void {
  if (!condition) throw new VerifyError('unexpected', `the proof is valid, but ${otherwise}`);
}

const after = (key: Bytes) => concat(key, Uint8Array.of(0));

function endOfPrefix(prefix: Bytes): Bytes {
  let length = prefix.length;
  while (prefix[length - 1] === 255) length--;
  return prefix.subarray(0, length).map((byte, i) => (i === length - 1 ? byte + 1 : byte));
}

function covers(proof: StateProof, begin: Bytes, end: Bytes): boolean {
  const last = proof.end ?? after(proof.key);
  return compare(proof.key, begin) <= 0 && (last.length === 0 || (end.length > 0 && compare(end, last) <= 0));
}

function showsKey(proof: Receipt | StateProof, key: Bytes): boolean {
  if (proof.kind === 'state')
    return (
      covers(proof, key, after(key)) ||
      proof.journal.some((each) => each.key && equal(each.key, key) && each.fromStart && each.toEnd)
    );
  const { operation } = proof;
  const isList = ('end' in operation && operation.end) || (operation.kind === 'read' && operation.selection);
  const hidesValue = operation.kind === 'read' && (operation.countOnly || (operation.keysOnly && !operation.history));
  return proof.status === 0 && 'key' in operation && equal(operation.key, key) && !isList && !hidesValue;
}

export function checkExpectations(proof: Receipt | StateProof, expected: Expectations): void {
  const { key, prefix, maxAgeMs, ...others } = expected;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new TypeError(`unknown expectation ${unknown}; use key, prefix or maxAgeMs`);
  if (key !== undefined) expect(showsKey(proof, key), `it does not show the state of the key ${quoteKey(key)}`);
  if (prefix !== undefined)
    expect(
      proof.kind === 'state' && covers(proof, prefix, endOfPrefix(prefix)),
      `it does not cover all keys with the prefix ${quoteKey(prefix)}`,
    );
  if (maxAgeMs === undefined) return;
  const read = proof.kind === 'receipt' && proof.operation.kind === 'read' ? proof.operation : undefined;
  expect(
    read?.revision === undefined && read?.hlc === undefined,
    'it shows a read at a chosen revision or time, which cannot satisfy a maximum age',
  );
  expect(
    proof.kind === 'receipt' || proof.journal.every((each) => each.toEnd),
    'it may omit the newest entries of its journal, which cannot satisfy a maximum age',
  );
  expect(
    Math.abs(Date.now() - Number(proof.hlc >> 16n)) <= maxAgeMs,
    `its time, ${time(proof.hlc)}, differs from this machine's clock by more than the maximum age`,
  );
}
