// docs/internals/protocol/encodings.md, "Results" and "State records"; docs/internals/storage.md, "Versions".
import { type Bytes, check, decode, EMPTY, isZero, Reader, VerifyError, within } from './bytes.js';
import { readKey, readValue } from './operation.js';

/** The rules and parties of a version. `organization` is empty if the author has none. */
export interface Seal {
  writeOnce: boolean;
  creatorOnly: boolean;
  erased: boolean;
  maintainedByReplicas: boolean;
  organization: Bytes;
  clientId?: Bytes;
  approvers?: Bytes[];
}
export interface Dated {
  revision: bigint;
  /** Present if the proof shows at which revision the cluster was last restored. */
  beforeRestore?: boolean;
}
/** A version of a key. `version` is 0 in a tombstone, and `author` is empty if the record does not name one. */
export interface Item extends Dated {
  key: Bytes;
  value: Bytes;
  created: bigint;
  version: bigint;
  hlc: bigint;
  lease: bigint;
  author: Bytes;
  seal?: Seal;
}
export interface Page {
  more: boolean;
  count: bigint;
  total?: bigint;
  /** In the result of a count, an item is only the key at which the count stopped. It is not a record. */
  items: Item[];
}
export interface Meta {
  height: bigint;
  block: Bytes;
  hlc: bigint;
  revision: bigint;
}
/** The restored state had `lastRevision` and the time `hlc`. The new cluster calls that state `firstRevision`. */
export interface RestorePoint {
  lastRevision: bigint;
  firstRevision: bigint;
  hlc: bigint;
}

function readSeal(r: Reader): Seal {
  const flags = r.uint(1, 31);
  return {
    writeOnce: Boolean(flags & 1),
    creatorOnly: Boolean(flags & 2),
    erased: Boolean(flags & 8),
    maintainedByReplicas: Boolean(flags & 16),
    organization: r.sized(1),
    clientId: flags & (2 | 16) ? r.take(16) : undefined,
    approvers: flags & 4 ? r.list(1, () => r.sized(1)) : undefined,
  };
}

/** Splits a version's author field into the client's name and the seal. A malformed seal counts as absent. */
export function decodeAuthor(field: Bytes): { author: Bytes; seal?: Seal } {
  const end = field.indexOf(0);
  if (end < 0) return { author: field };
  const author = field.subarray(0, end);
  try {
    return { author, seal: decode(field.subarray(end + 1), readSeal) };
  } catch (error) {
    if (error instanceof VerifyError) return { author };
    throw error;
  }
}

const readCounters = (r: Reader) => ({ created: r.u64(), version: r.u64(), hlc: r.u64(), lease: r.u64() });
const readVersionId = (r: Reader) => (r.u64() << 32n) | BigInt(r.uint(4));

/** Decodes what follows the key in a version of state format 3. */
export function decodeVersion(key: Bytes, content: Bytes): Item {
  const r = new Reader(content);
  const [id, counters, previous] = [readVersionId(r), readCounters(r), readVersionId(r)];
  check(key.length > 0 && (previous === 0n || previous < id), 'a version is malformed');
  return { key, revision: id >> 32n, ...counters, ...decodeAuthor(r.sized(1)), value: r.rest() };
}

/** Decodes a key's content in state format 2. */
export function decodeContent(key: Bytes, content: Bytes): Item {
  const r = new Reader(content);
  return { key, revision: readVersionId(r) >> 32n, ...readCounters(r), author: EMPTY, value: r.rest() };
}

function readPageSeal(r: Reader): Seal | undefined {
  const field = r.sized(1);
  if (field.length === 0) return undefined;
  const { seal } = decodeAuthor(field);
  check(field[0] === 0 && seal && !isZero(field), 'a seal in the page is malformed');
  return seal;
}

export function readPage(r: Reader): Page {
  const flags = r.uint(1, 15);
  const [count, total] = [r.u64(), flags & 2 ? r.u64() : undefined];
  const items = r.list(
    4,
    () => ({
      key: readKey(r),
      value: readValue(r),
      revision: r.u64(),
      ...readCounters(r),
      author: flags & 4 ? r.sized(4, 64) : EMPTY,
      seal: flags & 8 ? readPageSeal(r) : undefined,
    }),
    1000,
  );
  check(!(flags & 4) || items.some(({ author }) => author.length > 0), 'a page announces authors but has none');
  check(!(flags & 8) || items.some(({ seal }) => seal), 'a page announces seals but has none');
  return { more: Boolean(flags & 1), count, total, items };
}

export function decodeMeta(content: Bytes, rootHeight: bigint): { meta: Meta; point?: RestorePoint } {
  return decode(content, (r) => {
    check(r.uint(2) === 3, "the state's format is unknown");
    const meta = { height: r.u64(), block: r.take(32), hlc: r.u64(), revision: r.u64() };
    r.take(3 * 8 + 12 + 2 * 8); // compaction, history and leases
    const digests = r.list(2, () => ({ height: r.u64(), digest: r.take(32) }));
    check(
      within(digests.length, 1, 66) && digests.at(-1)!.height === rootHeight && meta.height === rootHeight,
      'the state is not at the signed height',
    );
    if (r.left === 0) return { meta };
    const point = { lastRevision: r.u64(), firstRevision: r.u64(), hlc: r.u64() };
    r.take(2 * 8); // token floor, last snapshot
    if (r.left > 0) {
      const flags = r.uint(1);
      check([1, 2, 3, 6, 7].includes(flags), "the state's flags are invalid");
      if (flags & 2) check(!isZero(r.take(4 * 8)) || flags & 4, "the state's erasure schedule is empty");
    }
    return { meta, point: point.firstRevision === 0n ? undefined : point };
  });
}
