// docs/internals/protocol/membership.md, "Verifying a chain".
import { type Bytes, check, decode, equal, Reader } from './bytes.js';
import { readList, readSuccessor } from './configuration.js';
import { hash, verifySignature } from './crypto.js';
import {
  DOMAIN,
  type Epoch,
  epochOfView,
  type Identity,
  readHeader,
  readPosition,
  readVote,
  signedBytes,
  verifyCommit,
} from './signatures.js';

export interface Cluster extends Identity {
  /** Epoch 0, and the epochs that `[members] handovers` proves. */
  epochs: [Epoch, ...Epoch[]];
  setsApprovals: boolean;
  /** `genesis_cluster`, if the cluster was restored. */
  origin?: Bytes;
  salt: Bytes;
  clients: { name: string; id: Bytes }[];
}

const LAST = 4;

function readNextEpoch(r: Reader, cluster: Cluster, old: Epoch, trusted: boolean): Epoch {
  const last = readHeader(r);
  const { bytes, next, approvals } = r.withBytes(() => ({
    next: readSuccessor(r, old, cluster.byzantine),
    approvals: readList(r, () => ({ key: r.take(32), signature: r.take(64) })),
    learners: readList(r, () => r.take(64)),
  }));
  check(
    last.flags & LAST &&
      equal(last.bodyRoot, hash('decision', bytes)) &&
      epochOfView(last.view) === old.epoch &&
      last.height > (old.last?.height ?? 0n),
    'a membership change is not in the last block of its epoch',
  );
  const known = cluster.epochs[next.epoch];
  check(!known || equal(known.last!.bytes, last.bytes), 'a membership change contradicts cluster.toml');

  const message = signedBytes(cluster, DOMAIN.approval, 0, next.id);
  const approvedBy = old.approvers
    .filter(({ key }) => approvals.some((a) => equal(a.key, key) && verifySignature(key, message, a.signature)))
    .map(({ name }) => name);
  const waived = old.epoch === 0 && !cluster.setsApprovals && (trusted || (known && equal(known.id, next.id)));
  check(waived || approvedBy.length >= old.approvals, 'a membership change lacks approvals');

  check(r.flag() === cluster.byzantine, "a membership change's certificate does not fit the fault model");
  if (cluster.byzantine) {
    decode(r.sized(4), (c) => {
      const [kind, view, target] = [c.uint(1), readPosition(c), readHeader(c)];
      check(kind === 2 && equal(target.bytes, last.bytes), 'a membership change is not committed');
      verifyCommit(cluster, old, view, [target, ...c.list(2, readHeader)], c.list(2, readVote));
    });
  }
  return { ...next, last, approvedBy };
}

/** Returns epoch 0 and the epochs that `chain` proves. `trusted` is true for the chain in cluster.toml. */
export function verifyChain(cluster: Cluster, chain: Bytes, trusted: boolean): Cluster['epochs'] {
  const epochs: Cluster['epochs'] = [cluster.epochs[0]];
  for (const r = new Reader(chain); r.left > 0;) {
    const certificate = r.sized(4, 48 << 10);
    if (trusted) {
      const { bytes } = readHeader(new Reader(certificate));
      if (epochs.some(({ last }) => last && equal(last.bytes, bytes))) continue;
    }
    epochs.push(decode(certificate, (c) => readNextEpoch(c, cluster, epochs.at(-1)!, trusted)));
  }
  return epochs;
}
