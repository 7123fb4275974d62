// docs/internals/protocol/encodings.md, "Primitives".
import { ed25519 } from '@noble/curves/ed25519.js';
import { bytesToNumberLE } from '@noble/curves/utils.js';
import { blake2b } from '@noble/hashes/blake2.js';
import { sha512 } from '@noble/hashes/sha2.js';
import { type Bytes, concat, equal, hex, utf8 } from './bytes.js';

const { Point } = ed25519;
const ORDER = Point.Fn.ORDER;

export function hash(tag: string, ...parts: Bytes[]): Bytes {
  const personalization = new Uint8Array(16);
  personalization.set(utf8(tag));
  const state = blake2b.create({ dkLen: 32, personalization });
  for (const part of parts) state.update(part);
  return state.digest();
}

const MAX_CACHED_KEYS = 64;
const USES_BEFORE_TABLE = 16;
const keys = new Map<string, { point: typeof Point.BASE; uses: number }>();

/** Gives a frequent key a table of multiples, which speeds up the verification of many proofs. */
function decodeKey(key: Bytes) {
  const name = hex(key);
  const known = keys.get(name) ?? { point: Point.fromBytes(key, false), uses: 0 };
  if (++known.uses === USES_BEFORE_TABLE && known.point.isTorsionFree()) known.point.precompute(6);
  if (keys.size === MAX_CACHED_KEYS) keys.clear();
  keys.set(name, known);
  return known.point;
}

/**
 * Accepts exactly the Ed25519 signatures that libsodium 1.0.18 accepts. The library's own `verify` multiplies by the
 * cofactor and allows an R of small order, so it would accept signatures that the replicas reject.
 */
export function verifySignature(key: Bytes, message: Bytes, signature: Bytes): boolean {
  if (key.length !== 32 || signature.length !== 64) return false;
  const r = signature.subarray(0, 32);
  const s = bytesToNumberLE(signature.subarray(32));
  if (s >= ORDER) return false;
  let point;
  try {
    point = decodeKey(key);
  } catch {
    return false; // The key is not the canonical encoding of a point.
  }
  if (point.isSmallOrder()) return false;
  const challenge = bytesToNumberLE(sha512(concat(r, key, message))) % ORDER;
  const expected = Point.BASE.multiplyUnsafe(s).subtract(point.multiplyUnsafe(challenge));
  return !expected.isSmallOrder() && equal(expected.toBytes(), r);
}
