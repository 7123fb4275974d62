// docs/internals/protocol/proofs.md, "File layout" and "Verifying a file".
import { type Bytes, check, decode, EMPTY, equal, utf8, VerifyError, within } from './bytes.js';
import { hash } from './crypto.js';
import { checkExpectations, type Expectations } from './expectations.js';
import { type Cluster, verifyChain } from './membership.js';
import { type Receipt, verifyReceipt } from './receipt.js';
import { wrongCluster } from './restore.js';
import type { Epoch } from './signatures.js';
import { type StateProof, verifyState } from './state.js';

/** `epochs` has epoch 0, and one more entry for each membership change in the proof. */
export type Proof = (Receipt | StateProof) & { clusterId: Bytes; byzantine: boolean; epochs: Epoch[] };

export const MAX_FILE_BYTES = 1 << 30;
export const looksLikeProof = (file: Bytes): boolean => equal(file.subarray(0, 8), utf8('LKVPROOF'));

export const HEAD_BYTES = 10;

/** Returns the version of a file of `size` bytes that starts with `head`, or throws a `VerifyError`. */
export function checkHead(head: Bytes, size: number): number {
  if (!looksLikeProof(head)) throw new VerifyError('not_a_proof', 'the file is not a LoyalKV proof');
  check(size >= HEAD_BYTES, 'the file is truncated');
  const version = head[8]! + 256 * head[9]!;
  if (!within(version, 1, 6))
    throw new VerifyError('not_a_proof', `the file has version ${version}; use a newer verifier`);
  check(size <= (version <= 2 ? 32 << 20 : MAX_FILE_BYTES), 'the file is too large');
  return version;
}

/** Returns what `file` proves, or throws a `VerifyError`. Byte strings in the result are views into `file`. */
export function verifyProof(file: Bytes, cluster: Cluster, expected: Expectations = {}): Proof {
  const version = checkHead(file, file.length);
  const body = file.subarray(0, -32);
  check(
    equal(hash('proof-file', body), file.subarray(-32)),
    'the checksum is wrong, so the file is corrupt or truncated',
  );
  const { kind, clusterId, content, chain } = decode(body.subarray(HEAD_BYTES), (r) => ({
    kind: r.uint(1),
    clusterId: r.take(32),
    content: r.sized(4),
    chain: version % 2 === 0 ? r.sized(4, 32 << 20) : EMPTY,
  }));
  check(kind === 2 || (kind === 1 && version <= 2), 'the kind of proof is unknown');
  check(version % 2 === 1 || chain.length > 0, 'the membership changes are missing');
  if (!equal(clusterId, cluster.id)) throw wrongCluster(clusterId, cluster);

  const epochs = verifyChain(cluster, chain, false);
  const proven = decode(content, (r) =>
    kind === 1 ? verifyReceipt(r, cluster, epochs.at(-1)!) : verifyState(r, cluster, epochs, version),
  );
  const end = cluster.epochs[proven.signingEpoch + 1]?.last;
  check(!end || proven.height <= end.height, 'the replicas signed a block after the end of their epoch');
  checkExpectations(proven, expected);
  return { ...proven, clusterId, byzantine: cluster.byzantine, epochs };
}
