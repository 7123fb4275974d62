// What a proof and cluster.toml show about a restore, and what follows for the proven records.
import { type Bytes, equal, hex, utf8, VerifyError } from './bytes.js';
import { hash } from './crypto.js';
import type { Cluster } from './membership.js';
import { type Fields, time } from './phrases.js';
import type { Dated, RestorePoint } from './records.js';

export interface Restore {
  /** The first cluster that held the data, however many restores followed. Absent if the data came from etcd. */
  originCluster?: Bytes;
  fromEtcd: boolean;
  /** The last restore. A receipt does not show it, and release 0.1.0 did not record it. */
  point?: RestorePoint;
}

const ETCD = hash('origin', utf8('etcd'));
export const MIN_SKIPPED_REVISIONS = 10n ** 12n; // No cluster reaches this revision without a restore.

export function restoreOf({ origin }: Cluster, point?: RestorePoint): Restore | undefined {
  const fromEtcd = origin !== undefined && equal(origin, ETCD);
  return origin || point ? { originCluster: fromEtcd ? undefined : origin, fromEtcd, point } : undefined;
}

/** Explains a proof that names another cluster. That ID is only a claim, because this cluster.toml cannot verify it. */
export function wrongCluster(named: Bytes, cluster: Cluster): VerifyError {
  const origin = restoreOf(cluster)?.originCluster;
  if (origin && equal(named, origin))
    return new VerifyError(
      'invalid',
      `the proof names the earlier cluster ${hex(named)}, from whose data this cluster was restored. Verify it with the cluster.toml from before the restore. Even if it is valid, the restore may have lost what it shows`,
      'earlier_cluster',
    );
  const hint = cluster.origin
    ? 'This cluster was restored, and each restore creates a new cluster. Use the cluster.toml from the time of the proof'
    : 'If this cluster has been restored since, use the new cluster.toml';
  return new VerifyError(
    'invalid',
    `the proof is from a different cluster than this cluster.toml. ${hint}`,
    'other_cluster',
  );
}

/** Returns true if the last restore was the import from etcd. Its time is that of the import, and not of the data. */
export const isImport = ({ fromEtcd, point }: Restore): boolean =>
  fromEtcd && !!point && point.lastRevision < MIN_SKIPPED_REVISIONS;
export const restoredState = ({ hlc, lastRevision }: RestorePoint): string =>
  `the state of ${time(hlc)} (revision ${lastRevision})`;

export function markBeforeRestore(changes: Dated[], point?: RestorePoint): void {
  if (point) for (const change of changes) change.beforeRestore = change.revision <= point.firstRevision;
}

/** Returns the row that says whether a change is older or newer than the restore, if there was one. */
export function restoreFields({ revision, beforeRestore }: Dated, restore?: Restore): Fields {
  if (!restore) return [];
  const text = !restore.point
    ? 'This proof does not show whether the record was written before or after the restore.'
    : !beforeRestore
      ? 'Newer than the restore. The earlier cluster may have recorded something else, whatever the rule.'
      : revision >= MIN_SKIPPED_REVISIONS
        ? 'Older than the last restore, but newer than an earlier one. A cluster before that may have recorded something else, whatever the rule.'
        : 'Older than the restore. It was carried over from the earlier cluster.';
  return [['Restore', text]];
}

export function describeRestore(restore: Restore): { proven: string; notProven: string[] } {
  const { originCluster, fromEtcd, point } = restore;
  const origin = fromEtcd ? 'etcd' : originCluster && `the cluster ${hex(originCluster)}`;
  const restored = !point
    ? 'This cluster was restored, and the proof is newer than the restore.'
    : point.lastRevision >= MIN_SKIPPED_REVISIONS
      ? `This data was restored more than once, most recently from ${restoredState(point)}.`
      : `This cluster was restored ${isImport(restore) ? `at ${time(point.hlc)}` : `from ${restoredState(point)}`}.`;
  return {
    proven: origin ? `${restored} The data originally came from ${origin}.` : restored,
    notProven: [
      'A restore loses the changes that followed the restored state. A key that is absent may have existed, a write-once key may have had another value, and an erased value may be back.',
      'A dishonest restore could have added, changed or dropped records, approvals and journal entries, including ones that appear newer. Ask the members whether each of them checked the restore.',
    ],
  };
}
