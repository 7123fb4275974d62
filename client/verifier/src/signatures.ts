// Signed bytes, headers, votes and commit certificates: docs/internals/protocol/messages.md.
import { ascending, type Bytes, check, concat, distinct, equal, isZero, type Reader, uint, utf8 } from './bytes.js';
import type { Configuration, Member } from './configuration.js';
import { hash, verifySignature } from './crypto.js';

/** The parts of cluster.toml that hold in every epoch. `firstEpoch` is its setting `epoch`. */
export interface Identity {
  id: Bytes;
  firstEpoch: number;
  byzantine: boolean;
}
/** `last` is the header that ended the previous epoch; `approvedBy` names the approvers of that change. */
export interface Epoch extends Configuration {
  last?: Header;
  approvedBy: string[];
}
export interface Header {
  bytes: Bytes;
  view: bigint;
  height: bigint;
  parent: Bytes;
  bodyRoot: Bytes;
  featureVersion: number;
  checkpoint: bigint;
  root: Bytes;
  flags: number;
}
export interface Signature {
  index: number;
  signature: Bytes;
}
export interface Vote extends Signature {
  bytes: Bytes;
  view: bigint;
  height: bigint;
  id: Bytes;
}

export const DOMAIN = { vote: 2, receipt: 9, root: 26, approval: 27, gap: 29 };
export const epochOfView = (view: bigint): number => Number(view / 1_000_000_000n);
export const faultsTolerated = (members: number): number => Math.floor((members - 1) / 3);
export const readSignature = (r: Reader): Signature => ({ index: r.uint(2), signature: r.take(64) });
export const byIndex = (a: Signature, b: Signature): number => a.index - b.index;

export function signedBytes(cluster: Identity, domain: number, epoch: number, body: Bytes): Bytes {
  return concat(utf8('LKV1'), uint(1, domain), cluster.id, uint(4, epoch), body);
}

export function readPosition(r: Reader): bigint {
  const value = r.u64();
  check(value <= 2n ** 62n, 'a view or height is out of range');
  return value;
}

export function readHeader(r: Reader): Header {
  return r.withBytes(() => {
    const start = { view: readPosition(r), height: readPosition(r), parent: r.take(32), bodyRoot: r.take(32) };
    r.uint(4, 3 << 20); // body length
    r.uint(4, 2000); // envelopes
    r.take(8 + 7); // timestamp, executed height
    const featureVersion = r.uint(1);
    r.take(32); // execution digest
    const [checkpoint, root, flags] = [readPosition(r), r.take(32), r.uint(1)];
    check([0, 1, 2, 3, 6].includes(flags), "a header's flags are invalid");
    return { ...start, featureVersion, checkpoint, root, flags };
  });
}

/** Returns the commit part of a vote, which is the only part that proofs use. */
export function readVote(r: Reader): Vote {
  const vote = r.withBytes(() => {
    const [view, prepared, preparedId] = [readPosition(r), readPosition(r), r.take(32)];
    const [height, id] = [readPosition(r), r.take(32)];
    check(
      height <= prepared && (height !== 0n || isZero(id)) && (height !== prepared || equal(id, preparedId)),
      'a vote is malformed',
    );
    return { view, height, id };
  });
  return { ...vote, ...readSignature(r) };
}

const blockId = (cluster: Identity, header: Header) =>
  hash('hdr', cluster.id, uint(4, cluster.firstEpoch), header.bytes);

function signer(cluster: Identity, epoch: Epoch, domain: number, body: Bytes, { index, signature }: Signature): Member {
  const member = epoch.members[index];
  check(member, 'a signer is not a member');
  const message = signedBytes(cluster, domain, cluster.firstEpoch + epoch.epoch, concat(body, uint(2, index)));
  check(
    verifySignature(member.key, message, signature),
    `the signature of replica ${member.id} does not match the content`,
  );
  return member;
}

/** Verifies that exactly w members signed `body`, and returns them. */
export function verifySigners(
  cluster: Identity,
  epoch: Epoch,
  domain: number,
  body: Bytes,
  signatures: Signature[],
): Member[] {
  const needed = cluster.byzantine ? faultsTolerated(epoch.members.length) + 1 : 1;
  check(signatures.length === needed, `the proof has ${signatures.length} signatures instead of ${needed}`);
  check(ascending(signatures, byIndex), 'signatures repeat or are not sorted');
  return signatures.map((signature) => signer(cluster, epoch, domain, body, signature));
}

export const quorum = ({ members }: Epoch): number =>
  Math.floor((members.length + faultsTolerated(members.length)) / 2) + 1;

export function checkHeaderChain(cluster: Identity, headers: Header[]): void {
  headers.slice(1).forEach((header, i) => {
    const parent = headers[i]!;
    check(
      header.height === parent.height + 1n && equal(header.parent, blockId(cluster, parent)),
      'the headers are not a chain',
    );
  });
}

/** Verifies a commit certificate for `headers[0]`, whose path is the remaining headers. Returns the voters. */
export function verifyCommit(
  cluster: Identity,
  epoch: Epoch,
  view: bigint,
  headers: Header[],
  votes: Vote[],
): Member[] {
  const target = headers[0]!;
  check(
    target.view <= view && target.height > (epoch.last?.height ?? 0n),
    'a certified block is outside its view or epoch',
  );
  check(headers.length - 1 <= epoch.window, "a certificate's path is too long");
  checkHeaderChain(cluster, headers);
  check(
    votes.length >= quorum(epoch) && distinct(votes.map((vote) => vote.index)),
    'a certificate lacks a quorum of distinct votes',
  );
  return votes.map((vote) => {
    const header = headers.find(({ height }) => height === vote.height);
    check(
      vote.view === view && header && equal(vote.id, blockId(cluster, header)),
      'a vote is for another view or block',
    );
    return signer(cluster, epoch, DOMAIN.vote, vote.bytes, vote);
  });
}
