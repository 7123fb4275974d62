// docs/internals/protocol/proofs.md, "Verifying a receipt".
import { type Bytes, check, concat, decode, equal, readDigest, type Reader, uint, ZERO } from './bytes.js';
import type { Member } from './configuration.js';
import { hash } from './crypto.js';
import type { Cluster } from './membership.js';
import { type Operation, readOperation } from './operation.js';
import { type Meta, type Page, readPage } from './records.js';
import { type Restore, restoreOf } from './restore.js';
import { DOMAIN, type Epoch, readSignature, verifySigners } from './signatures.js';
import { decodeTransactionResult, type TransactionResult } from './transaction.js';

export interface Receipt extends Meta {
  kind: 'receipt';
  clientId: Bytes;
  /** The name that cluster.toml gives to the client's key, if it lists that key. */
  clientName?: string;
  view: bigint;
  operation: Operation;
  status: number;
  statusName: string;
  result: Bytes;
  /** The decoded result of a successful read. */
  page?: Page;
  /** The decoded result of an executed transaction, whose status is 0 whichever branch ran. */
  transaction?: TransactionResult;
  restore?: Restore;
  signingEpoch: number;
  signers: Member[];
}

const STATUSES = [
  'ok',
  'not found',
  'mismatch',
  'invalid',
  'expired',
  'beyond the horizon',
  "beyond the session's window",
  'no session',
  'denied',
  'too large',
  'compacted',
  'future revision',
  'no such lease',
  'fenced',
  'no such lock or token',
  'too many',
  'no such client or right',
  'exists already',
  'the last operator',
];

function readResultRoot(r: Reader, leaf: Bytes): Bytes {
  const [index, leaves] = [r.uint(4), r.uint(4, 4000)];
  const path = r.list(1, readDigest);
  check(index < leaves, 'the result is outside its block');
  let node = leaf;
  for (let i = index, n = leaves; n > 1; i >>= 1, n = (n + 1) >> 1) {
    if ((i ^ 1) >= n) continue;
    const sibling = path.shift();
    check(sibling, 'the Merkle path is too short');
    node = i & 1 ? hash('result-node', sibling, node) : hash('result-node', node, sibling);
  }
  check(path.length === 0, 'the Merkle path is too long');
  return hash('results', uint(4, leaves), node);
}

function readReceipt(r: Reader) {
  const [clientId, session, encoded, seq] = [r.take(16), r.take(8), r.sized(4, 2_097_952), r.take(8)];
  const { bytes, ...outcome } = r.withBytes(() => ({
    height: r.u64(),
    view: r.u64(),
    hlc: r.u64(),
    revision: r.u64(),
    status: r.uint(1),
  }));
  const result = r.sized(4, 2_097_216);
  const operation = decode(encoded, readOperation);
  const page = operation.kind === 'read' && outcome.status === 0 ? decode(result, readPage) : undefined;
  const transaction =
    operation.kind === 'transaction' && outcome.status === 0 ? decodeTransactionResult(result, operation) : undefined;
  const leaf = hash(
    'result-leaf',
    clientId,
    session,
    seq,
    bytes,
    hash('operation', encoded),
    result.length > 0 ? hash('result', result) : ZERO,
  );
  const [root, previous, block, effects] = [readResultRoot(r, leaf), r.take(32), r.take(32), r.take(32)];
  return {
    clientId,
    ...outcome,
    operation,
    result,
    page,
    transaction,
    block,
    digest: hash('exec', previous, block, root, effects),
  };
}

export function verifyReceipt(r: Reader, cluster: Cluster, epoch: Epoch): Receipt {
  const { digest, ...receipt } = decode(r.sized(4), readReceipt);
  const body = concat(uint(8, receipt.height), receipt.block, digest);
  return {
    kind: 'receipt',
    ...receipt,
    statusName: STATUSES[receipt.status] ?? 'unknown',
    clientName: cluster.clients.find(({ id }) => equal(id, receipt.clientId))?.name,
    restore: restoreOf(cluster),
    signingEpoch: epoch.epoch,
    signers: verifySigners(cluster, epoch, DOMAIN.receipt, body, r.list(2, readSignature)),
  };
}
