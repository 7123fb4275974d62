// The Merkle paths of both state formats: docs/internals/protocol/proofs.md, "Verifying a state proof".
import {
  ascending,
  type Bytes,
  check,
  compare,
  concat,
  EMPTY,
  equal,
  isZero,
  Reader,
  sized,
  uint,
  utf8,
  ZERO,
} from './bytes.js';
import { hash } from './crypto.js';
import type { Span } from './operation.js';
import { decodeContent, decodeVersion, type Item } from './records.js';
import { readSignature, type Signature } from './signatures.js';

/** What a root hash proves, provided that the signatures on the gaps are valid. */
export interface Opening {
  span: Span;
  versions: Item[];
  meta: Bytes;
  gaps: { begin: Bytes; end: Bytes; signatures: Signature[] }[];
}

const KEYS = Uint8Array.of(1);
const META = Uint8Array.of(3);
const STATE = utf8('state');
const MAX_RECORD = 1_638_400;
const MIN_VERSION_BYTES = 64; // Its length, a key of one byte, and the fixed fields.
const NODE_BYTES = 34;
const successor = (key: Bytes) => concat(key, Uint8Array.of(0));
const entry = (treeKey: Bytes, content: Bytes) => hash('tree-entry', treeKey, hash('tree-content', content));
const checkRoot = (condition: boolean) => check(condition, 'a record does not belong to the signed state');

/** Returns views into the file, so that a hostile count allocates nothing. */
function readPath(r: Reader) {
  const list = (width: 2 | 4, size: number) => r.take(r.uint(width) * size);
  return r.list(1, () => ({ before: list(2, 32), nodes: list(4, NODE_BYTES), after: list(2, 32) }), 64);
}

/** `run` holds the entries' digests one after another. */
function checkPath(path: ReturnType<typeof readPath>, run: Bytes, root: Bytes): void {
  const wellFormed = (condition: boolean) => check(condition, 'a Merkle path is malformed');
  path.forEach(({ before, nodes, after }, level) => {
    const [digests, reader] = [new Reader(concat(before, run, after)), new Reader(nodes)];
    run = new Uint8Array((nodes.length / NODE_BYTES) * 32);
    for (let at = 0; at < run.length; at += 32) {
      const [count, body] = [reader.uint(2), reader.take(32)];
      const size = 32 * count;
      wellFormed(size <= digests.left && (at > 0 || before.length < size) && (reader.left > 0 || after.length < size));
      run.set(hash('tree-node', uint(1, level), uint(2, count), digests.take(size), body), at);
    }
    wellFormed(nodes.length > 0 && digests.left === 0);
  });
  checkRoot(path.length > 0 && equal(run, root));
}

function readVersion(r: Reader): [key: Bytes, content: Bytes] {
  const version = new Reader(r.sized(4, MAX_RECORD));
  return [version.sized(2), version.rest()];
}

function readBoundary(r: Reader) {
  const key = r.sized(2, 4117);
  check(key.length > 0, 'a boundary key is empty');
  return { key, digest: hash('tree-entry', key, r.take(32)) };
}

export function openFormat3(r: Reader, root: Bytes): Opening {
  const [begin, flags] = [r.sized(2, 4097), r.uint(1, 7)];
  const end = flags & 1 ? r.sized(2, 4097) : successor(begin);
  const belowEnd = (key: Bytes) => end.length === 0 || compare(key, end) < 0;
  check(flags & 1 ? belowEnd(begin) : begin.length > 0, 'the range is empty');
  const lower = flags & 2 ? readBoundary(r) : undefined;
  const upper = flags & 4 ? readBoundary(r) : undefined;
  check(!lower || compare(lower.key, concat(KEYS, begin)) < 0, 'the lower boundary is not below the range');
  check(
    !upper || compare(upper.key, end.length > 0 ? concat(KEYS, end) : Uint8Array.of(2)) >= 0,
    'the upper boundary is not above the range',
  );

  // Until the root is verified, only one digest is kept of each version.
  const count = r.uint(4, (r.left - 4) / MIN_VERSION_BYTES);
  const digests = new Uint8Array(32 * count);
  const { first, last, bytes } = r.withBytes(() => {
    let first: Bytes | undefined, last: Bytes | undefined;
    for (let i = 0; i < count; i++) {
      const [key, content] = readVersion(r);
      check(
        (last ? compare(last, key) < 0 : compare(begin, key) <= 0) && belowEnd(key),
        'the keys are not sorted within the range',
      );
      digests.set(entry(concat(KEYS, key), content), 32 * i);
      [first, last] = [first ?? key, key];
    }
    return { first, last };
  });
  const run = concat(lower?.digest ?? EMPTY, digests, upper?.digest ?? EMPTY);

  const path = readPath(r);
  const gaps: { begin: Bytes; end: Bytes }[] = [];
  if (run.length === 0 && path.length === 0) {
    gaps.push({ begin, end });
  } else {
    checkPath(path, run, root);
    const closedBelow = lower || path.every(({ before }) => before.length === 0);
    if (!first || !last) {
      check(upper && closedBelow, 'a boundary is missing');
    } else {
      const next = successor(last);
      check(!(lower && equal(first, begin)) && !(upper && equal(next, end)), 'a boundary is superfluous');
      if (!closedBelow && !equal(first, begin)) gaps.push({ begin, end: first });
      if (!upper && !equal(next, end)) gaps.push({ begin: next, end });
    }
  }

  const meta = r.sized(4, MAX_RECORD);
  checkPath(readPath(r), entry(concat(META, STATE), meta), root);
  check(r.uint(1) === gaps.length, 'the signed gaps do not complete the range');
  return {
    span: { key: begin, end: flags & 1 ? end : undefined },
    versions: new Reader(bytes).times(count, (version) => decodeVersion(...readVersion(version))),
    meta,
    gaps: gaps.map((gap) => ({ ...gap, signatures: r.list(1, readSignature) })),
  };
}

function openRecord(r: Reader, table: Bytes, salt: Bytes, root: Bytes) {
  check(equal(r.take(1), table), 'a record is from the wrong table');
  const key = r.sized(2, 480);
  check(key.length > 0, 'a key is empty');
  const content = r.flag() ? r.sized(4, 1_572_928) : undefined;
  const name = hash('leaf-name', salt, table, key).subarray(0, 16);
  const leaves = r.list(4, () => r.take(48), 65_536);
  const byName = (a: Bytes, b: Bytes) => compare(a.subarray(0, 16), b.subarray(0, 16));
  check(
    ascending(leaves, byName) &&
      leaves.every((leaf) => leaf[0] === name[0] && leaf[1] === name[1] && byName(leaf, name) !== 0),
    "a record's neighbors are malformed",
  );
  if (content) leaves.push(concat(name, hash('leaf', table, sized(4, key), sized(4, content))));
  const bucket = new Uint8Array(48 * leaves.length);
  leaves.sort(byName).forEach((leaf, i) => bucket.set(leaf, 48 * i));

  const levels = [name[0]! >> 4, name[0]! & 15, name[1]! >> 4, name[1]! & 15].map((position) => {
    const which = r.uint(2);
    const children = Array.from({ length: 16 }, (_, i) => {
      if (!(which & (1 << i))) return ZERO;
      const digest = r.take(32);
      check(i !== position && !isZero(digest), 'a Merkle path is malformed');
      return digest;
    });
    return { position, children };
  });
  let node = leaves.length > 0 ? hash('bucket', bucket) : ZERO;
  for (const { position, children } of levels.reverse()) {
    children[position] = node;
    node = children.every(isZero) ? ZERO : hash('node', ...children);
  }
  checkRoot(equal(node, root));
  return { key, content };
}

export function openFormat2(r: Reader, root: Bytes, salt: Bytes): Opening {
  const { key, content } = openRecord(r, KEYS, salt, root);
  const meta = openRecord(r, META, salt, root);
  check(equal(meta.key, STATE), "the state's main record is missing");
  return {
    span: { key },
    versions: content ? [decodeContent(key, content)] : [],
    meta: meta.content ?? EMPTY,
    gaps: [],
  };
}
