// docs/internals/protocol/proofs.md, "Verifying a state root".
import { ascending, type Bytes, check, concat, type Reader, sized, uint, within } from './bytes.js';
import type { Member } from './configuration.js';
import { type JournalSection, verifyJournal } from './journal.js';
import type { Cluster } from './membership.js';
import type { Span } from './operation.js';
import { decodeMeta, type Item, type Meta } from './records.js';
import { markBeforeRestore, type Restore, restoreOf } from './restore.js';
import {
  byIndex,
  checkHeaderChain,
  DOMAIN,
  type Epoch,
  epochOfView,
  quorum,
  readHeader,
  readPosition,
  readSignature,
  readVote,
  verifyCommit,
  verifySigners,
} from './signatures.js';
import { openFormat2, openFormat3 } from './trees.js';

export interface StateProof extends Meta, Span {
  kind: 'state';
  format: 2 | 3;
  /** True if a quorum certified the root, and false if f+1 replicas signed it (one in the crash fault model). */
  certified: boolean;
  /** All keys that exist in the span. */
  items: Item[];
  /** The deleted keys that the proof reveals, including the markers of erased records. */
  tombstones: Item[];
  /** The journal records among `items`, decoded and checked. */
  journal: JournalSection[];
  restore?: Restore;
  gaps: { begin: Bytes; end: Bytes; signers: Member[] }[];
  signingEpoch: number;
  signers: Member[];
}

interface Root {
  height: bigint;
  root: Bytes;
  verify(): { epoch: Epoch; signers: Member[] };
}

/** Returns `floor(height)` and `next(height)` of the checkpoint schedule that `epochs` define. */
function checkpointsAround(epochs: Epoch[], height: bigint): [bigint, bigint] {
  const schedule = [{ start: 0n, interval: epochs[0]!.interval }];
  const around = (h: bigint): [bigint, bigint] => {
    const { start, interval } = schedule.filter((entry) => entry.start <= h).at(-1)!;
    const floor = h - ((h - start) % interval);
    return [floor, floor + interval];
  };
  for (const { last, interval } of epochs) {
    if (last && interval !== schedule.at(-1)!.interval) schedule.push({ start: around(last.height)[1], interval });
  }
  return around(height);
}

function readCertifiedRoot(r: Reader, cluster: Cluster, epochs: Epoch[]): Root {
  const [headers, view, votes] = [r.list(1, readHeader), readPosition(r), r.list(2, readVote, 31)];
  const first = headers[0];
  check(first, 'the proof has no header');
  const verify = () => {
    const epoch = epochs[epochOfView(view)];
    check(epoch, 'the votes are from another epoch');
    check(votes.length === quorum(epoch) && ascending(votes, byIndex), 'the votes are not exactly one sorted quorum');
    checkHeaderChain(cluster, headers);
    const positions = votes.map((vote) => Number(vote.height - first.height));
    const target = Math.min(...positions);
    check(within(target, 0, 63) && Math.max(...positions) === headers.length - 1, 'the headers do not match the votes');
    const [floor, next] = checkpointsAround(epochs.slice(0, epoch.epoch + 1), first.checkpoint);
    const scheduled =
      floor === first.checkpoint
        ? first.height === next
        : first.featureVersion >= 7 && first.height === first.checkpoint + 32n && first.height < next;
    check(first.checkpoint !== 0n && scheduled, "the block certifies no checkpoint of cluster.toml's interval");
    return { epoch, signers: verifyCommit(cluster, epoch, view, headers.slice(target), votes) };
  };
  return { height: first.checkpoint, root: first.root, verify };
}

function readSignedRoot(r: Reader, cluster: Cluster, epoch: Epoch, hasFurther: boolean): Root {
  const [height, root, first] = [r.u64(), r.take(32), readSignature(r)];
  const further = hasFurther ? r.list(1, readSignature, 30) : [];
  check(!hasFurther || further.length > 0, 'the further signatures are missing');
  return {
    height,
    root,
    verify: () => ({
      epoch,
      signers: verifySigners(cluster, epoch, DOMAIN.root, concat(uint(8, height), root), [first, ...further]),
    }),
  };
}

export function verifyState(r: Reader, cluster: Cluster, epochs: Epoch[], fileVersion: number): StateProof {
  const kind = r.uint(1);
  check(
    within(kind, 1, 5) && Math.ceil(kind / 2) === Math.ceil(fileVersion / 2),
    "the kind of proof does not fit the file's version",
  );
  check((cluster.byzantine ? [1, 3, 4, 5] : [2, 4]).includes(kind), 'the kind of proof does not fit the fault model');
  const [certified, format, newest] = [kind === 1 || kind === 3, kind <= 2 ? 2 : 3, epochs.at(-1)!] as const;
  const signed = certified ? readCertifiedRoot(r, cluster, epochs) : readSignedRoot(r, cluster, newest, kind === 5);
  const { height, root } = signed;
  const { epoch, signers } = signed.verify(); // Before the tree, which can be large.
  const { span, versions, meta, gaps } = format === 2 ? openFormat2(r, root, cluster.salt) : openFormat3(r, root);
  check(gaps.length > 0 || epoch === newest, 'the votes are from another epoch');
  const state = decodeMeta(meta, height);
  const items = versions.filter(({ version }) => version !== 0n);
  const journal = verifyJournal(span, items);
  markBeforeRestore([...versions, ...journal.flatMap(({ entries }) => entries)], state.point);
  return {
    kind: 'state',
    format,
    certified,
    ...span,
    ...state.meta,
    items,
    tombstones: versions.filter(({ version }) => version === 0n),
    gaps: gaps.map(({ begin, end, signatures }) => ({
      begin,
      end,
      signers: verifySigners(
        cluster,
        newest,
        DOMAIN.gap,
        concat(uint(8, height), root, sized(2, begin), sized(2, end)),
        signatures,
      ),
    })),
    journal,
    restore: restoreOf(cluster, state.point),
    signingEpoch: epoch.epoch,
    signers,
  };
}
