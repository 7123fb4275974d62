"""The records of free locks are deleted, and fencing tokens still increase."""
from rig import Cluster, soon


def test_a_restore_keeps_the_lock_idle_time_and_still_rejects_old_fencing_tokens(cluster, tmp_path, at_end):
    def idle_times():
        return {row.get("settings", {}).get("lock_idle_ms") for row in cluster.status().values()}

    def is_fenced(token):
        put = f"put k v --fence job={token}"
        return not cluster.loyal(put, None) and "fenced" in cluster.loyal(put, 1)

    first = int(cluster.loyal("lock job -- printenv LOYAL_FENCING_TOKEN"))
    soon(lambda: idle_times() == {86_400_000}, "the default idle time")
    for wrong in ("0s", "500ms", "3651d", "soon"):
        assert "from 1s to 3650d, or off" in cluster.loyal(f"propose lock-idle-time {wrong}", 2)
    assert "free for 1s is deleted" in cluster.loyal("propose lock-idle-time 1s")
    soon(lambda: is_fenced(first), "the deletion of the lock")
    cluster.loyal("propose lock-idle-time off")
    soon(lambda: idle_times() == {0}, "no idle time")
    cluster.loyal(f"backup {tmp_path}/b.lkv")
    lost = int(cluster.loyal("lock job -- printenv LOYAL_FENCING_TOKEN"))
    assert lost > first

    cluster.loyal(f"restore {tmp_path}/b.lkv {tmp_path}/new --base-port 0")
    cluster.loyal("cluster down")
    cluster = Cluster(tmp_path / "new", at_end)
    assert is_fenced(lost)
    assert int(cluster.loyal("lock job -- printenv LOYAL_FENCING_TOKEN")) > lost
    soon(lambda: idle_times() == {0}, "no idle time after the restore")


def test_restoring_a_cluster_that_never_deletes_idle_locks_keeps_that_cleanup_disabled(tmp_path, at_end):
    old = Cluster(tmp_path / "old", at_end, "", state_format=2)
    old.loyal("put k v")
    old.loyal(f"backup {tmp_path}/b.lkv")
    old.loyal(f"restore {tmp_path}/b.lkv {tmp_path}/new --base-port 0")
    old.loyal("cluster down")
    new = Cluster(tmp_path / "new", at_end)
    new.loyal("put k w")
    soon(lambda: all(row.get("executed") for row in new.status().values()), "the first block")
    assert {row["settings"]["lock_idle_ms"] for row in new.status().values()} == {0}
