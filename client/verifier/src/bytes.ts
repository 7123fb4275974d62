// The canonical encoding: little-endian integers and byte strings with a length prefix.
import { bytesToHex, concatBytes } from '@noble/hashes/utils.js';

export type Bytes = Uint8Array;
type Width = 1 | 2 | 4;

/**
 * `invalid`: the proof does not hold. `not_a_proof`: another kind of file. `bad_cluster`: unusable cluster.toml.
 * `unexpected`: the proof is valid, but for other keys or too old.
 */
export type ErrorCode = 'invalid' | 'not_a_proof' | 'bad_cluster' | 'unexpected';

export class VerifyError extends Error {
  constructor(
    readonly code: ErrorCode,
    message: string,
    /** Set if the proof is `invalid` because it names another cluster, whose cluster.toml might verify it. */
    readonly reason?: 'earlier_cluster' | 'other_cluster',
  ) {
    super(message);
  }
}

export function check(condition: unknown, message: string): asserts condition {
  if (!condition) throw new VerifyError('invalid', message);
}

// The explicit types keep the bundled library out of the package's type declarations.
export const hex: (bytes: Bytes) => string = bytesToHex;
export const concat: (...parts: Bytes[]) => Bytes = concatBytes;

export const EMPTY: Bytes = new Uint8Array(0);
export const ZERO: Bytes = new Uint8Array(32);
const ENCODER = new TextEncoder();
export const utf8 = (text: string): Bytes => ENCODER.encode(text);
export const latin1 = (bytes: Bytes): string => String.fromCharCode(...bytes);
export const isZero = (bytes: Bytes): boolean => bytes.every((byte) => byte === 0);
export const equal = (a: Bytes, b: Bytes): boolean => compare(a, b) === 0;
export const startsWith = (bytes: Bytes, prefix: Bytes): boolean => prefix.every((byte, i) => bytes[i] === byte);
export const isName = (text: string): boolean => /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/.test(text);
export const within = (n: number | bigint, min: number | bigint, max: number | bigint): boolean => n >= min && n <= max;
export const distinct = <T>(list: T[]): boolean => new Set(list).size === list.length;

export function compare(a: Bytes, b: Bytes): number {
  for (let i = 0; i < a.length && i < b.length; i++) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return a.length - b.length;
}

export function ascending<T>(list: T[], order: (a: T, b: T) => number): boolean {
  return list.every((entry, i) => i === 0 || order(list[i - 1]!, entry) < 0);
}

export function uint(width: Width | 8, value: number | bigint): Bytes {
  return Uint8Array.from({ length: width }, (_, i) => Number((BigInt(value) >> BigInt(8 * i)) & 255n));
}

export const sized = (width: Width, bytes: Bytes): Bytes => concatBytes(uint(width, bytes.length), bytes);
export const text = (value: string): Bytes => sized(4, utf8(value));

export class Reader {
  private at = 0;
  constructor(private readonly bytes: Bytes) {}

  get left(): number {
    return this.bytes.length - this.at;
  }

  take(size: number): Bytes {
    check(size <= this.left, 'a field is truncated');
    return this.bytes.subarray(this.at, (this.at += size));
  }

  uint(width: Width, max = Infinity): number {
    const value = this.take(width).reduceRight((sum, byte) => sum * 256 + byte, 0);
    check(value <= max, 'a number or length is out of range');
    return value;
  }

  u64(): bigint {
    return BigInt(this.uint(4)) | (BigInt(this.uint(4)) << 32n);
  }

  flag(): boolean {
    return this.uint(1, 1) === 1;
  }

  sized(width: Width, max = Infinity): Bytes {
    return this.take(this.uint(width, max));
  }

  rest(): Bytes {
    return this.take(this.left);
  }

  /** Every entry consumes input, so the input's size bounds the work for a hostile count. */
  times<T>(count: number, entry: (reader: Reader) => T): T[] {
    const list: T[] = [];
    while (list.length < count) list.push(entry(this));
    return list;
  }

  list<T>(width: Width, entry: (reader: Reader) => T, max = Infinity): T[] {
    return this.times(this.uint(width, max), entry);
  }

  /** Returns what `read` returns, together with the bytes that it consumed. */
  withBytes<T extends object>(read: () => T): T & { bytes: Bytes } {
    const start = this.at;
    return { ...read(), bytes: this.bytes.subarray(start, this.at) };
  }
}

export const readDigest = (r: Reader): Bytes => r.take(32);

/** Decodes `bytes` completely, and rejects trailing bytes. */
export function decode<T>(bytes: Bytes, read: (reader: Reader) => T): T {
  const reader = new Reader(bytes);
  const value = read(reader);
  check(reader.left === 0, 'a field has trailing bytes');
  return value;
}
