"""Checkpoints, snapshots and erasure on quiet clusters and on small disks, with the default checkpoint interval unless
a test needs regular checkpoints."""
import errno
import os
import shutil
import time

import pytest

import rig

MIB = 2**20
needs_mounts = pytest.mark.skipif(os.geteuid() != 0, reason="mounting a tmpfs needs root")


def commit_blocks(cluster, count):
    cluster.loyal("shell", stdin="put tick 1\n" * count)


def await_all(cluster, what, holds):
    rig.soon(lambda: all(row["reachable"] and holds(row) for row in cluster.status().values()), what)


def has_space(row):
    """A replica also refuses writes while the last heartbeats of its peers say that they are full."""
    return not has_reason(row, "disk_full") and not has_reason(row, "room")


def has_reason(row, name):
    return any(reason["name"] == name for reason in row["reasons"])


def replace_disk(cluster, number):
    cluster.loyal(f"cluster down --only {number}")
    shutil.rmtree(cluster.folder / f"data/replica-{number}")
    cluster.loyal(f"cluster up --only {number}", None)


def await_voting(cluster, number):
    top = max(row["executed"] or 0 for row in cluster.status().values())

    def votes():
        row = cluster.status()[number]
        return row["reachable"] and row["role"] in ("primary", "backup") and row["executed"] >= top
    rig.soon(votes, f"the recovery of replica {number}")


def on_small_disks(tmp_path, at_end, mib, options=""):
    """Returns a running cluster in which each replica has a disk of its own, and those disks."""
    cluster = rig.Cluster(tmp_path / "cluster", at_end, f"--replicas 4 {options}", up=False)
    disks = [cluster.folder / f"data/replica-{number}" for number in range(4)]
    for disk in disks:
        disk.rename(tmp_path / "initialized")
        disk.mkdir()
        rig.run(f"mount -t tmpfs -o size={mib}m,mode=700 disk {disk}")
        at_end.callback(rig.run, f"umount --lazy {disk}")
        rig.run(f"cp -a {tmp_path}/initialized/. {disk}")
        shutil.rmtree(tmp_path / "initialized")
    at_end.callback(cluster.loyal, "cluster down", None)
    cluster.loyal("cluster up")
    return cluster, disks


def fill(disk, leave_mib, at_most_mib=1024):
    space = os.statvfs(disk)
    size = min(space.f_bavail * space.f_frsize - leave_mib * MIB, at_most_mib * MIB)
    with (disk / "other").open("ab") as other:
        try:
            os.posix_fallocate(other.fileno(), other.tell(), max(1, size))
        except OSError as error:
            assert error.errno == errno.ENOSPC  # A running replica has taken the space first.


def await_quiet_log(cluster):
    """Waits for the checkpoints that the log's size triggers 5 s after the last write."""
    def is_quiet():
        height = cluster.status()[0]["executed"]
        time.sleep(6)
        return cluster.status()[0]["executed"] == height
    rig.soon(is_quiet, "the end of the empty blocks")


@pytest.mark.parametrize("model", ["--replicas 4", "--replicas 3 --fault-model crash"])
def test_a_new_idle_cluster_serves_a_state_proof_of_the_latest_write_before_any_checkpoint(tmp_path, at_end, model):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, model)
    cluster.loyal("auth add-client reader --rights r --prefix k/")
    for value in ("first", "second"):
        cluster.loyal(f"put k/a {value}")
        assert cluster.json(f"--as reader get k/a --proof-state {value}")["path"] == "snapshot"
        proven = cluster.json(f"verify {value}")
        assert (proven["value"], len(proven["replicas"])) == (value, 1 if "crash" in model else 2)
    cluster.loyal("--as reader get --prefix k/ --proof-state range")
    assert [item["value"] for item in cluster.json("verify range")["items"]] == ["second"]
    cluster.loyal("--as reader get other --proof-state denied", 5)


@pytest.mark.parametrize("fault", ["traitor 1 lie-to-clients", "cluster down --only 1"])
def test_a_snapshot_proof_covers_writes_after_the_checkpoint_despite_a_faulty_replica(tmp_path, at_end, fault):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 4 --experiments --checkpoint-interval 32")
    cluster.loyal("put k old")
    commit_blocks(cluster, 70)
    cluster.loyal(fault)
    cluster.loyal("put k new")
    assert cluster.json("get k --proof-state checkpoint --checkpoint")["value"] == "old"
    cluster.loyal("get k --proof-state current")
    assert cluster.json("verify current")["value"] == "new"


def test_concurrent_state_proof_requests_share_snapshots_under_write_load(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 4")
    cluster.loyal("put k v")
    rig.Running(f"{cluster.command} bench --clients 2 --rate 100 --keys 100 --seconds 600", tmp_path / "load", at_end)
    readers = [rig.Running(f"{cluster.command} --timeout 60s get k --proof-state {number}.proof",
                           tmp_path / f"{number}.log", at_end) for number in range(8)]
    assert [reader.wait() for reader in readers] == [0] * 8
    assert len({cluster.json(f"verify {number}.proof")["sequence"] for number in range(8)}) <= 4


def test_the_checkpoint_forced_by_an_erasure_serves_state_transfer_backup_and_proofs(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 4 --checkpoint-interval 300")
    cluster.loyal("put secret SECRET-value")
    commit_blocks(cluster, 305)
    deleted = cluster.json("del secret")
    cluster.loyal(f"compact {deleted['revision']} --erase")
    rows = cluster.status()
    assert all(400 < row["stable_checkpoint"] < 500 and row["executed"] < 500 for row in rows.values()), rows
    assert rig.run(f"grep -rl SECRET-value {cluster.folder}/data", 1) == ""

    assert cluster.json("backup --checkpoint extra.lkv")["height"] == rows[0]["stable_checkpoint"]
    cluster.loyal("backup verify extra.lkv")
    cluster.loyal("get tick --proof-state state --checkpoint")
    assert cluster.json("verify state")["sequence"] == rows[0]["stable_checkpoint"]

    # Replica 3 learns the root of checkpoint 300 only from the fetched state, and its vote is needed for block 600.
    replace_disk(cluster, 3)
    await_voting(cluster, 3)
    cluster.loyal("cluster down --only 2")
    commit_blocks(cluster, 480)
    assert cluster.json("get tick --proof-state regular --checkpoint")["state"]["sequence"] == 600


@needs_mounts
def test_the_stable_checkpoint_still_serves_backups_and_proofs_when_disk_space_is_low(tmp_path, at_end):
    cluster, disks = on_small_disks(tmp_path, at_end, 256, "--checkpoint-interval 32")
    for disk in disks:
        fill(disk, 40)  # The reserve is 32 MiB, and replicas begin to save space below twice that.
    commit_blocks(cluster, 100)
    rig.soon(lambda: all(cluster.metrics(number)["loyal_disk_free_bytes"] < 64 * MIB for number in range(4)))
    cluster.loyal("backup --checkpoint low.lkv")
    assert cluster.json("get tick --proof-state state --checkpoint")["path"] == "checkpoint"


@needs_mounts
def test_full_disks_allow_backup_delete_and_compaction_and_then_accept_writes_again(tmp_path, at_end):
    cluster, disks = on_small_disks(tmp_path, at_end, 192)
    cluster.loyal("import -", stdin="".join(f"big/{number}\t{os.urandom(2**17).hex()}\n" for number in range(160)))
    cluster.loyal("compact 1 --erase")  # The stable checkpoint now holds all the values.
    await_quiet_log(cluster)
    await_all(cluster, "the flush", lambda row: row["db_bytes"] > 40 * MIB)

    def are_full():
        for disk in disks:
            fill(disk, 1)
        return all(row["reachable"] and has_reason(row, "disk_full") for row in cluster.status().values())
    rig.soon(are_full, "full disks")
    cluster.loyal("put more 1", 3)
    for name, option in (("current.lkv", ""), ("checkpoint.lkv", "--checkpoint")):
        cluster.loyal(f"backup {option} {name}")
        cluster.loyal(f"backup verify {name}")
    assert not any(has_reason(row, "checkpoint_evicted") for row in cluster.status().values())

    cluster.loyal(f"compact {cluster.json('del --prefix big/')['revision']}")
    # The backup's snapshot keeps the values for 10 s. Replica 3 must then use its reserve to free them.
    await_all(cluster, "the eviction", lambda row: has_reason(row, "checkpoint_evicted"))
    fill(disks[3], 0, at_most_mib=4)
    await_all(cluster, "free space", lambda row: has_reason(row, "checkpoint_evicted") and has_space(row))
    cluster.loyal("put more 1")
    cluster.loyal("compact 1 --erase")
    await_all(cluster, "a new checkpoint", lambda row: not has_reason(row, "checkpoint_evicted"))


def overwrite(cluster, count, kib=64):
    """Commits one block for each write."""
    cluster.loyal("shell", stdin=f"put doc {'v' * kib * 1024}\n" * count)


def log_mib(cluster, number):
    return cluster.metrics(number)["loyal_log_bytes"] / MIB


@needs_mounts
def test_overwrites_of_one_key_do_not_fill_small_disks(tmp_path, at_end):
    cluster, _ = on_small_disks(tmp_path, at_end, 100, "--history-revisions 100")
    overwrite(cluster, 1500)
    assert cluster.json("put last 1")["revision"] > 1500


@needs_mounts
def test_full_disks_trigger_log_truncation_even_if_the_log_is_smaller_than_the_state(tmp_path, at_end):
    cluster, disks = on_small_disks(tmp_path, at_end, 192)
    cluster.loyal("import -", stdin="".join(f"big/{number}\t{os.urandom(2**17).hex()}\n" for number in range(160)))
    await_all(cluster, "the flush", lambda row: row["db_bytes"] > 40 * MIB)
    cluster.loyal("cluster down")
    for disk in disks:
        fill(disk, 2)
    cluster.loyal("cluster up", None)
    await_all(cluster, "free space", lambda row: row["stable_checkpoint"] and has_space(row))
    rig.soon(lambda: all(log_mib(cluster, number) < 24 for number in range(4)), "a short log")
    cluster.loyal("put more 1")


def test_an_extra_checkpoint_serves_a_lagging_replica_and_proofs_after_a_restart(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end,
                          "--replicas 4 --checkpoint-interval 400 --history-revisions 100")
    cluster.loyal("cluster down --only 3")
    overwrite(cluster, 650)
    cluster.loyal("cluster up --only 3", None)
    await_voting(cluster, 3)
    assert (cluster.folder / "data/replica-3/state.2").exists()

    # Block 800 carries the root of checkpoint 400, and needs the vote of replica 3, which never executed block 400.
    cluster.loyal("cluster down --only 2")
    overwrite(cluster, 440)
    rig.soon(lambda: cluster.status()[0]["stable_checkpoint"] > 900 and log_mib(cluster, 0) < 24, "the truncation")
    cluster.loyal("cluster down")
    for replica in (0, 1):
        cluster.loyal(f"cluster up --only {replica}", None)
    proven = cluster.json("get doc --proof-state extra --checkpoint --timeout 10s")
    assert proven["path"] == "checkpoint" and 900 < proven["state"]["sequence"] < 1200
    cluster.loyal("verify extra")


def test_a_range_proof_of_many_pages_is_completed_while_extra_checkpoints_replace_its_own(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 4 --history-revisions 100")
    cluster.loyal("import -", stdin="".join(f"k/{number:05}\t{'v' * 200}\n" for number in range(20_000)))
    overwrite(cluster, 400)
    rig.soon(lambda: cluster.status()[0]["stable_checkpoint"], "an extra checkpoint")
    rig.Running(f"{cluster.command} bench --clients 2 --keys 1 --value-bytes 65536 --seconds 600", tmp_path / "load",
                at_end)
    heights = set()

    def has_proven_three_checkpoints():
        cluster.loyal("get --prefix k/ --proof-state range --checkpoint")
        proven = cluster.json("verify range")
        (cluster.folder.parent / "range").unlink()
        assert len(proven["items"]) == 20_000 and proven["sequence"] % 8192 != 0
        heights.add(proven["sequence"])
        return len(heights) == 3
    rig.soon(has_proven_three_checkpoints, "proofs of three checkpoints")


def test_a_lagging_replica_skips_state_transfer_if_the_missing_log_is_much_smaller_than_the_state(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 4")
    overwrite(cluster, 400, 256)
    cluster.loyal("compact 1 --erase")
    behind = cluster.status()[3]["executed"]
    cluster.loyal("cluster down --only 3")
    overwrite(cluster, 70, 256)
    rig.soon(lambda: cluster.status()[0]["stable_checkpoint"] > behind + 100, "a checkpoint")
    cluster.loyal("cluster up --only 3", None)
    await_voting(cluster, 3)
    assert (cluster.folder / "data/replica-3/state.1").exists()
