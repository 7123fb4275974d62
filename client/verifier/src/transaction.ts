// Decodes which branch of a transaction ran: docs/internals/protocol/encodings.md, "Results".
import { type Bytes, check, decode, type Reader, VerifyError } from './bytes.js';
import type { Operation, Transaction } from './operation.js';
import { readPage } from './records.js';

export interface TransactionResult {
  /** True if all comparisons of the outermost transaction held, so that its success branch ran. */
  succeeded: boolean;
  /** The same for each nested transaction that ran. A transaction precedes those that are nested in it. */
  nested: boolean[];
  /** The puts, deletes and reads that ran, with the number of keys that each delete removed. */
  steps: { operation: Operation; deleted?: bigint }[];
}

const [PUT, DELETE, READ, PUT_PREVIOUS, DELETE_PREVIOUS] = [1, 2, 4, 5, 6];
const valid = (condition: unknown) => check(condition, "the transaction's result is malformed");

function readPath(r: Reader): boolean[] {
  const size = r.uint(1);
  const bits = [...r.take((size + 7) >> 3)].flatMap((byte) => Array.from({ length: 8 }, (_, i) => !!((byte >> i) & 1)));
  valid(!bits.includes(true, size));
  return bits.slice(0, size);
}

/** Reads the result of one step, and returns its count if it is that of a delete. */
function readPart(r: Reader): bigint | undefined {
  const kind = r.uint(1);
  valid([PUT, DELETE, READ, PUT_PREVIOUS, DELETE_PREVIOUS].includes(kind));
  const deleted = kind === DELETE || kind === DELETE_PREVIOUS ? r.u64() : undefined;
  if (kind !== PUT && kind !== DELETE) readPage(r);
  return deleted;
}

function readResult(r: Reader, transaction: Transaction): TransactionResult {
  const flags = r.uint(1, 7);
  valid((flags & 6) !== 4);
  const [succeeded, nested] = [Boolean(flags & 1), flags & 2 ? readPath(r) : []];
  let decided = 0;
  const stepsOf = ({ success, failure }: Transaction, held?: boolean): Operation[] =>
    (held ? success : failure).flatMap((each) =>
      each.kind === 'transaction' ? stepsOf(each, nested[decided++]) : each,
    );
  const operations = stepsOf(transaction, succeeded);
  const parts = r.left > 0 ? r.list(2, readPart, 128) : undefined;
  valid(decided === nested.length && (!parts || parts.length === operations.length));
  const steps = operations.map((operation, i) => ({
    operation,
    deleted: operation.kind === 'delete' ? parts?.[i] : undefined,
  }));
  return { succeeded, nested, steps };
}

/** Returns undefined if the result is malformed or does not fit the branches. That does not make the proof invalid. */
export function decodeTransactionResult(result: Bytes, transaction: Transaction): TransactionResult | undefined {
  try {
    return decode(result, (r) => readResult(r, transaction));
  } catch (error) {
    if (error instanceof VerifyError) return undefined;
    throw error;
  }
}
