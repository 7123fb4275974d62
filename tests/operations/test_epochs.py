"""Replicas and clients on their way from epoch to epoch: kills, long absences, lost files."""
import json
import os
import random
import shutil
import signal
import time

import pytest
from load import Load
from rig import SEED, Cluster, Running, run, soon

WAIT = "--timeout 90s"


def elsewhere(cluster, folder):
    """The beginning of a command line of a client that has the first cluster file, and has heard of nothing since."""
    folder.mkdir()
    shutil.copy(cluster.folder / "cluster.toml", folder)
    return f"loyal --cluster {folder} --key {cluster.folder}/keys/client-default.key"


def all_vote_in(cluster, epoch):
    def holds():
        return all(each.get("epoch") == epoch and each["role"] in ("primary", "backup")
                   for each in cluster.status().values())
    soon(holds, f"everybody's voice in epoch {epoch}")


def start_alone(cluster, at_end, folder, stem, more=""):
    """As on a machine of its own, where no client has cached anything."""
    if not folder.exists():
        folder.mkdir()
        shutil.copy(cluster.folder / "cluster.toml", folder)
    return Running(f"loyald --config {folder} --key {cluster.folder}/keys/{stem}.key "
                   f"--data {cluster.folder}/data/{stem} {more}", folder / "log", at_end)


def test_writes_a_watch_and_a_lock_continue_while_all_members_are_replaced(tmp_path, at_end, cluster):
    loyal = elsewhere(cluster, tmp_path / "client")
    load = Load(tmp_path / "load", loyal, at_end)
    first = cluster.json("put told/0 x")["revision"]
    watch = Running(f"{loyal} -w json watch --prefix told/ --rev {first}", tmp_path / "watch", at_end)
    holder = Running(f"{loyal} lock job --ttl 20s -- sh -c 'echo held; until [ -e done ]; do sleep 0.1; done'",
                     tmp_path / "holder", at_end)
    holder.says("held")
    load.goes_on()

    cluster.loyal(f"members change --replace 0 --replace 1 --replace 2 --replace 3 {WAIT}")
    cluster.loyal(f"put told/1 x {WAIT}")
    cluster.loyal(f"members set window=2 checkpoint_interval=16 {WAIT}")
    cluster.loyal(f"put told/2 x {WAIT}")

    watch.says("told/2")
    assert [json.loads(line)["key"] for line in watch.log.read_text().splitlines() if "told/" in line] == [
        "told/0", "told/1", "told/2"]
    (tmp_path / "done").touch()
    assert holder.wait() == 0, "it has not lost its lock"
    assert load.finish().errors() == 0


def test_the_cluster_recovers_when_all_replicas_are_killed_during_an_epoch_change(tmp_path, at_end, cluster):
    load = Load(tmp_path / "load", elsewhere(cluster, tmp_path / "client"), at_end)
    logs = [cluster.folder / f"run/replica-{number}.log" for number in range(4)]
    chance = random.Random(SEED)
    for epoch, moment in enumerate(("event=change_approved", "event=epoch_ended", "event=start"), 1):
        load.goes_on()
        pids = [int(log.with_suffix(".pid").read_text()) for log in logs]
        seen = [log.read_text().count(moment) for log in logs]
        terminal = Running(f"loyal --cluster {cluster.folder} members set window={epoch * 10}",
                           tmp_path / "terminal", at_end)
        end = time.monotonic() + 90
        while [log.read_text().count(moment) for log in logs] == seen:
            assert time.monotonic() < end, terminal.log.read_text()
            time.sleep(0.001)
        for pid in chance.sample(pids, len(pids)):
            os.kill(pid, signal.SIGKILL)
        soon(lambda: not any(each["reachable"] for each in cluster.status().values()), "their end")
        cluster.loyal(f"cluster up {WAIT}")
        all_vote_in(cluster, epoch)
    load.finish()


def test_a_replica_rejoins_after_all_others_were_replaced_while_it_was_down(tmp_path, at_end, cluster):
    cluster.loyal("put a 1")
    cluster.loyal("members set window=4 " + WAIT)
    cluster.loyal("cluster down --only 1")
    for number in (0, 2, 3):
        cluster.loyal(f"members replace {number} {WAIT}")
    start_alone(cluster, at_end, tmp_path / "away", "replica-1")
    all_vote_in(cluster, 4)
    cluster.loyal("cluster down --only 0")
    assert cluster.loyal(f"get a {WAIT}").strip() == "1", "with its vote"


def test_a_replica_that_left_erases_its_key_and_never_runs_again(tmp_path, at_end, cluster):
    key = cluster.folder / "keys/replica-2.key"
    secret = key.read_bytes()
    cluster.loyal("cluster down --only 2")
    leaver = start_alone(cluster, at_end, tmp_path / "leaver", "replica-2")
    all_vote_in(cluster, 0)
    run("loyal key new heir --host 127.0.0.1 --base-port 0", cwd=tmp_path)
    Running(f"loyald --config {tmp_path}/leaver --join heir.toml --key heir.key --data heir", tmp_path / "log", at_end)
    cluster.loyal(f"members replace 2 {tmp_path}/heir.toml {WAIT}")
    assert leaver.wait() == 72
    assert b"erased" in key.read_bytes() and not set(secret.splitlines()) & set(key.read_bytes().splitlines())
    assert start_alone(cluster, at_end, tmp_path / "leaver", "replica-2").wait() == 72
    key.write_bytes(secret)  # from a backup
    assert start_alone(cluster, at_end, tmp_path / "leaver", "replica-2").wait() == 72


def test_an_added_member_that_loses_its_data_directory_recovers_before_it_votes_again(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 4 --checkpoint-interval 32", up=False)
    file = cluster.folder / "cluster.toml"
    file.write_text(file.read_text().replace("recovery_rotation_ms = 10000", "recovery_rotation_ms = 500"))
    cluster.loyal("cluster up")
    cluster.loyal("bench --seconds 2 --clients 2")
    shutil.copy(file, tmp_path)
    run("loyal key new heir --host 127.0.0.1 --base-port 0", cwd=tmp_path)
    line = "loyald --config . --join heir.toml --key heir.key --data heir"
    heir = Running(line, tmp_path / "first", at_end)
    cluster.loyal(f"members replace 2 {tmp_path}/heir.toml {WAIT}")
    cluster.loyal(f"put a 1 {WAIT}")
    all_vote_in(cluster, 1)
    assert "different data directory" not in heir.log.read_text()

    heir.kill()
    (tmp_path / "heir/epochs").write_text("rotten")
    heir = Running(line, tmp_path / "second", at_end)
    heir.says("is corrupt")
    all_vote_in(cluster, 1)
    assert "different data directory" not in heir.log.read_text()

    heir.kill()
    shutil.rmtree(tmp_path / "heir")
    assert "--join" in run("loyald --config . --key heir.key --data heir", 5, tmp_path)
    Running(line, tmp_path / "third", at_end).says("different data directory")
    all_vote_in(cluster, 1)


@pytest.mark.parametrize("harm", ["identity file lost", "log lost"])
def test_a_learner_with_a_corrupt_data_directory_joins_with_a_new_one(tmp_path, at_end, cluster, harm):
    shutil.copy(cluster.folder / "cluster.toml", tmp_path)
    run("loyal key new heir --host 127.0.0.1 --base-port 0", cwd=tmp_path)
    line = "loyald --config . --join heir.toml --key heir.key --data heir"
    if harm == "log lost":
        heir = Running(line, tmp_path / "first", at_end)
        heir.says("event=start")
        heir.kill()
        nonce = (tmp_path / "heir/nonce").read_bytes()
        shutil.rmtree(tmp_path / "heir/log")
    else:
        nonce = b""
        (tmp_path / "heir").mkdir()
        (tmp_path / "heir/opened").touch()
    heir = Running(line, tmp_path / "second", at_end)
    heir.says("event=start")
    cluster.loyal(f"members replace 2 {tmp_path}/heir.toml {WAIT}")
    all_vote_in(cluster, 1)
    heir.says("joins with a fresh data directory")
    assert "may have lost votes" not in heir.log.read_text()
    assert (tmp_path / "heir/nonce").read_bytes() != nonce and any((tmp_path / "heir/damaged.1").iterdir())


def test_a_founding_member_cannot_reinitialize_itself_with_join(tmp_path):
    for name in "abcd":
        run(f"loyal key new {name} --host 127.0.0.1 --base-port 0", cwd=tmp_path)
    run("loyal cluster assemble . a.toml b.toml c.toml d.toml --ungoverned", cwd=tmp_path)
    run("loyal key new e --host 127.0.0.1 --base-port 0", cwd=tmp_path)
    run("loyal key new alice --client", cwd=tmp_path)
    for words, code, says in (("--join a.toml --key a.key", 2, "--init"), ("--join a.toml --key e.key", 5, "describes"),
                              ("--join alice.toml", 2, "client"), ("--join none.toml", 2, "none.toml"),
                              ("--key e.key", 5, "--join"), ("--key a.key --id 1", 5, "replica 1"), ("", 2, "--key")):
        assert says in run(f"loyald --config . --data data {words}", code, tmp_path)
    assert not (tmp_path / "data").exists()


def test_a_client_whose_cached_membership_is_a_month_old_refuses_to_write_until_a_quorum_confirms_it(tmp_path, cluster):
    loyal = elsewhere(cluster, tmp_path / "client")
    cache = tmp_path / "client/cluster.epochs"
    soon(lambda: run(f"{loyal} put a 1 {WAIT}") and cache.exists(), "the cache")
    long_ago = time.time() - 31 * 24 * 3600
    cluster.loyal("cluster down --only 2,3")
    assert run(f"{loyal} get a --consistency stale").strip() == "1"
    os.utime(cache, (long_ago, long_ago))
    assert "members export" in run(f"{loyal} put a 2 {WAIT}", 3)
    cluster.loyal(f"cluster up {WAIT}")
    assert run(f"{loyal} get a {WAIT}").strip() == "1"
    assert cache.stat().st_mtime > long_ago + 1


def test_recreating_a_corrupt_data_directory_keeps_the_epoch_change_certificates(tmp_path, at_end, cluster):
    cluster.loyal(f"members set window=4 {WAIT}")
    all_vote_in(cluster, 1)
    cluster.loyal("cluster down")
    data = cluster.folder / "data/replica-1"
    (data / "birth").unlink()
    start_alone(cluster, at_end, tmp_path / "alone", "replica-1").says("event=start")
    assert (data / "epochs").read_bytes() == (data / "damaged.1/epochs").read_bytes()
