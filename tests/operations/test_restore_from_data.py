"""`loyal restore --from-data`: a cluster comes back from the folders of the replicas that are left."""
import contextlib
import hashlib
import json
import os
import shutil
import signal
import subprocess
import threading
import tomllib
from pathlib import Path

import pytest
from rig import ROOT, Cluster, Running, run, soon

SMALL = "--replicas 4 --experiments --checkpoint-interval 32"
UNSOUND = "does not count as sound (it may lack votes)"


def data(cluster, name):
    return cluster.folder / "data" / (f"replica-{name}" if isinstance(name, int) else name)


def restore(cluster, folders, options="", code=0):
    """Into `new` beside the cluster. The report, or what it complained of. Every restore must be reproducible."""
    given = " ".join(f"--from-data {data(cluster, each)}" for each in folders)
    line = f"restore {given} new {options}" + ("" if "--member" in options else " --base-port 0")
    if code == 0:
        report = cluster.json(line)
        checked = cluster.json(f"cluster check-restore new --old-cluster {cluster.folder} {given} "
                               f"--own-data {data(cluster, list(folders)[-1])} "
                               "--accept setting,policy,clients_dropped,client_added,client_renamed,blocks_lost")
        is_certified = max(report["certified_sequence"], report["basis_sequence"]) == report["from"]["sequence"]
        assert ("uncertified_blocks" not in str(checked["unproven"])) == is_certified
        return report
    said = cluster.loyal(line, code)
    assert sorted(each.name for each in cluster.folder.parent.glob("*new*")) == []
    assert list(cluster.folder.parent.glob(".loyal-scratch*")) == []
    return said


def restored(cluster, at_end):
    return Cluster(cluster.folder.parent / "new", at_end)


def write_blocks(cluster, count, prefix="k"):
    cluster.loyal("shell", stdin="".join(f"put {prefix}{i} v{i}\n" for i in range(count)))


def everything(cluster):
    return [(each["key"], each["value"], each["revision"]) for each in cluster.json("get --prefix ''")["items"]]


def kill(cluster, *numbers):
    pids = [int((cluster.folder / "run" / f"replica-{number}.pid").read_text().split()[0]) for number in numbers]
    for pid in pids:
        os.kill(pid, signal.SIGKILL)
    soon(lambda: all(not cluster.status()[number]["reachable"] for number in numbers), "their end")


def fingerprint(folder):
    return {path: (hashlib.sha256(path.read_bytes()).digest(), path.stat().st_mtime_ns) if path.is_file() else None
            for path in folder.rglob("*") if path.name != "reserve"}


def settle(cluster):
    soon(lambda: len({each.get("executed") for each in cluster.status().values()}) == 1, "one height at all")


def spoil(file):
    with file.open("r+b") as spoilt:
        spoilt.seek(8192)
        spoilt.write(b"\xa5" * (1 << 20))


@pytest.fixture(scope="module", params=[2, 3], ids="format{}".format)
def ended_once(tmp_path_factory, request):
    """With a stable checkpoint, blocks above it, and a copy of replica 1's folder from before."""
    with contextlib.ExitStack() as at_end:
        cluster = Cluster(tmp_path_factory.mktemp("ended") / "cluster", at_end, SMALL, state_format=request.param)
        write_blocks(cluster, 10, "early")
        cluster.loyal("cluster down")
        subprocess.run(["cp", "-a", data(cluster, 1), data(cluster, "old-copy")], check=True)
        cluster.loyal("cluster up")
        write_blocks(cluster, 70)
        # Only replica 1's vote in the last certificates shows that the copy is outdated, so the quorum must need it.
        kill(cluster, 3)
        write_blocks(cluster, 5, "late")
        cluster.loyal("cluster up")
        settle(cluster)
        items = everything(cluster)
    return cluster.folder, items


@pytest.fixture
def ended(ended_once, tmp_path, at_end):
    subprocess.run(["cp", "-a", ended_once[0], tmp_path], check=True)
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    cluster.items = ended_once[1]
    return cluster


@pytest.mark.parametrize("options, left", [
    pytest.param("--replicas 4", [1, 3], id="byzantine"),
    pytest.param("--replicas 3 --fault-model crash", [1, 2], id="crash")])
def test_no_acknowledged_write_is_lost_after_all_replicas_are_killed_under_load(tmp_path, at_end, options, left):
    # The load stops short of the next checkpoint. Just after one, a replica has released its older state but may not
    # have stored the certificate for the newer one, and the restore then uses another basis.
    cluster = Cluster(tmp_path / "cluster", at_end, f"{options} --checkpoint-interval 256")
    write_blocks(cluster, 520)
    acknowledged, over = [], threading.Event()

    def write(name):
        for i in range(70):
            if over.is_set():
                return
            if cluster.loyal(f"--timeout 2s put {name}{i} x", None).strip() == "OK":
                acknowledged.append(f"{name}{i}")

    writers = [threading.Thread(target=write, args=(name,)) for name in "abc"]
    for writer in writers:
        writer.start()
    at_end.callback(over.set)
    soon(lambda: len(acknowledged) > 20)
    kill(cluster, *cluster.status())
    over.set()
    for writer in writers:
        writer.join()

    before = [fingerprint(data(cluster, each)) for each in left]
    report = restore(cluster, left)
    assert [fingerprint(data(cluster, each)) for each in left] == before
    assert (report["complete"], report["sound"], report["basis"]) == (True, 2, "checkpoint")
    assert report["cluster_id"] != report["from"]["cluster_id"]
    new = restored(cluster, at_end)
    assert {*acknowledged, "k0", "k69"} <= {key for key, _, _ in everything(new)}
    assert new.json("put after x")["revision"] > 10**12


def test_a_restore_includes_an_uncertified_block_that_all_survivors_voted_for(cluster, at_end):
    """For all that they know, the two others voted for it as well, and it was acknowledged."""
    cluster.loyal("put first 1")
    settle(cluster)
    primary = next(number for number, each in cluster.status().items() if each["role"] == "primary")
    left = [primary, (primary + 1) % 4]
    kill(cluster, *(set(range(4)) - set(left)))
    cluster.loyal("--timeout 3s del first", 4)  # A new client would not send a value without a quorum.
    cluster.loyal("cluster down")
    report = restore(cluster, left)
    assert report["certified_sequence"] < report["from"]["sequence"]
    assert restored(cluster, at_end).loyal("get --prefix first --count") == "0\n"


def test_a_restore_loses_no_write_if_one_of_two_survivors_lagged(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, SMALL)
    cluster.loyal("put first 1")
    soon(lambda: cluster.status()[3]["executed"] > 0, "the first block in the log of replica 3")
    kill(cluster, 3)
    write_blocks(cluster, 5)
    items = everything(cluster)
    kill(cluster, 0, 1, 2)
    assert "--may-lose-writes" in restore(cluster, [3], code=1)
    report = restore(cluster, [3, 2])
    assert (report["complete"], report["basis"]) == (True, "genesis")
    assert everything(restored(cluster, at_end)) == items


@pytest.mark.parametrize("old_format", [2, 3])
def test_a_restore_keeps_client_keys_and_permissions_and_raises_fencing_tokens(tmp_path, at_end, old_format):
    cluster = Cluster(tmp_path / "cluster", at_end, "", state_format=old_format)
    cluster.loyal("put app/old 1")
    cluster.loyal("auth add-client app")
    cluster.loyal("auth grant app rw --prefix app/")
    cluster.loyal("auth add-client boss --rights rwa")
    cluster.loyal("--as boss auth remove-client admin")
    token = int(cluster.loyal("lock job -- printenv LOYAL_FENCING_TOKEN"))
    rights = cluster.json("--as boss auth list")["clients"]
    cluster.loyal("cluster down")

    report = restore(cluster, [0, 2], "--replicas 7")
    assert (report["state_format"], report["keys"]) == (3, 1)
    assert (report["n"], report["keys_copied"]) == (7, ["app", "boss", "default"])
    new = restored(cluster, at_end)
    assert new.json("--as boss auth list")["clients"] == rights
    new.loyal("--as app put app/a 1")
    new.loyal("--as app put other 1", 5)
    new.loyal(f"--key {cluster.folder}/keys/client-admin.key get app/a", 5)
    founders = tomllib.loads((new.folder / "cluster.toml").read_text())["client"]
    assert [each["name"] for each in founders if "admin" in each["rights"]] == ["boss"]
    assert int(new.loyal("lock job -- printenv LOYAL_FENCING_TOKEN")) > token + 10**12


def test_a_restore_with_new_clients_rejects_the_old_client_keys(ended, at_end):
    restore(ended, [0, 1], "--new-clients")
    new = restored(ended, at_end)
    assert everything(new) == ended.items
    new.loyal(f"--key {ended.folder}/keys/client-default.key get k1", 5)


def test_a_restore_from_too_few_intact_directories_requires_accepting_write_loss(ended, at_end):
    assert "sound data directories from 2 of the 4 replicas" in restore(ended, [2], code=1)
    assert f"old-copy {UNSOUND}: it is an outdated copy" in restore(ended, ["old-copy", 2], code=1)
    shutil.rmtree(data(ended, 3))
    amnesiac = Running(f"loyald --config {ended.folder}/cluster.toml --id 3", ended.folder / "alone.log", at_end)
    amnesiac.says("event=start")
    amnesiac.stop()
    assert f"replica-3 {UNSOUND}: it had lost its votes" in restore(ended, [2, 3], code=1)

    report = restore(ended, [2, 3], "--may-lose-writes")
    assert not report["complete"] and report["from"]["proved_by_signatures"]
    assert everything(restored(ended, at_end)) == ended.items


def test_a_restore_names_foreign_duplicate_busy_and_corrupt_directories(ended, tmp_path, at_end):
    other = Cluster(tmp_path / "other", at_end, up=False)
    assert f"{data(other, 1)} belongs to cluster" in restore(ended, [0, str(data(other, 1))], code=2)
    assert "data directories of the same replica" in restore(ended, [0, 1, 0], code=2)
    assert "data directories of the same replica" in restore(ended, [1, "old-copy"], code=2)
    assert "nowhere is not a replica's data directory" in restore(ended, [0, "nowhere"], code=2)
    assert "already holds a cluster" in ended.loyal(f"restore --from-data {data(ended, 0)} {other.folder}", 2)
    assert "before each data directory" in ended.loyal(f"restore --from-data {data(ended, 0)} {data(ended, 1)} new", 2)
    alone = Running(f"loyald --config {ended.folder}/cluster.toml --id 1", ended.folder / "alone.log", at_end)
    alone.says("event=start")
    assert "replica-1 is in use" in restore(ended, [0, 1], code=2)
    (data(ended, 2) / "birth").write_text("loyal-birth 1\n")
    assert "replica-2/birth is corrupt" in restore(ended, [0, 2], code=6)


def test_a_restore_reports_a_corrupt_state_and_uses_another_directory(ended, at_end):
    spoil(next(data(ended, 0).glob("state.*/data.mdb")))
    report = restore(ended, [0, 1])
    assert [bool(each["damage"]) for each in report["folders"]] == [True, False]
    assert report["complete"] and report["from"]["proved_by_signatures"]
    assert everything(restored(ended, at_end)) == ended.items


def test_a_restore_rejects_a_state_that_differs_from_the_certified_one(ended, tmp_path, at_end):
    """Well-formed, and with checkpoints at the same heights: that of a twin of the cluster."""
    twin = tmp_path / "twin"
    shutil.copytree(ended.folder, twin, ignore=shutil.ignore_patterns("log", "state*", "opened", "old-copy"))
    other = Cluster(twin, at_end)
    write_blocks(other, 85, "forged")
    settle(other)
    other.loyal("cluster down")
    shutil.copyfile(data(other, 0) / "state.1/data.mdb", next(data(ended, 0).glob("state.*/data.mdb")))

    report = restore(ended, [0, 1])
    assert "does not match the certified checkpoint" in report["folders"][0]["damage"][0]
    assert everything(restored(ended, at_end)) == ended.items
    assert "two different committed blocks" in ended.loyal(
        f"restore --from-data {data(ended, 1)} --from-data {data(other, 2)} {tmp_path}/third --may-lose-writes", 6)


def test_a_restore_from_a_data_directory_without_its_consensus_log_requires_the_trust_option(ended, at_end):
    shutil.rmtree(data(ended, 0) / "log")
    assert "its log cannot be read" in restore(ended, [0], code=1)
    assert "--trust-folders" in restore(ended, [0], "--may-lose-writes", code=6)
    report = restore(ended, [0], "--may-lose-writes --trust-folders")
    assert (report["basis"], report["from"]["proved_by_signatures"]) == ("word", False)
    assert everything(restored(ended, at_end)) == ended.items


def test_a_restore_combines_directories_from_before_and_after_a_format_conversion(
        tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(tmp_path / "cluster", at_end, SMALL, state_format=2)
    write_blocks(cluster, 70, "early")
    settle(cluster)
    kill(cluster, 3)
    subprocess.run(["cp", "-a", data(cluster, 3), data(cluster, "unconverted")], check=True)
    cluster.loyal("cluster up")
    cluster.loyal("members set state_format=3 --timeout 90s")

    def check(expected_folders: dict[int | str, int]) -> int:
        settle(cluster)
        items, history = everything(cluster), cluster.loyal("history early1")
        cluster.loyal("cluster down")
        formats = {each: cluster.json(f"inspect {data(cluster, each)}")["state"]["state_format"]
                   for each in expected_folders}
        assert formats == expected_folders
        report = restore(cluster, expected_folders)
        assert (report["complete"], report["basis"], report["state_format"]) == (True, "checkpoint", 3)
        assert [each["damage"] for each in report["folders"]] == [[]] * len(expected_folders)
        with contextlib.ExitStack() as at_check_end:
            new = restored(cluster, at_check_end)
            assert (everything(new), new.loyal("history early1")) == (items, history)
        shutil.rmtree(new.folder)
        return int(report["basis_sequence"])

    cluster.loyal("put early1 changed")
    assert cluster.json("backup --checkpoint before.lkv")["state_format"] == 2
    assert cluster.json("backup after.lkv")["state_format"] == 3
    for file in ("before.lkv", "after.lkv"):
        cluster.loyal(f"backup verify {file}")
    converted = min(each["executed"] for each in cluster.status().values())
    assert check({"unconverted": 2, 0: 3, 1: 3}) < converted, "the replay must begin in format 2"
    cluster.loyal("cluster up")
    write_blocks(cluster, 100)
    assert check({1: 3, 2: 3}) > converted


def test_a_restore_reads_the_data_directories_of_the_first_release(tmp_path, at_end):
    run(f"tar -xSf {ROOT}/tests/released/2c1d6a4.tar.zst -C {tmp_path}")
    old = Cluster(tmp_path / "cluster", at_end, up=False)
    before = fingerprint(old.folder / "data")
    report = restore(old, range(4))
    assert fingerprint(old.folder / "data") == before
    assert report["complete"] and report["from"]["proved_by_signatures"]
    assert [each["doubt"] for each in report["folders"] if not each["sound"]] == [
        "there is evidence that its replica is Byzantine"]
    then = json.loads((tmp_path / "all.json").read_text())["items"]
    assert everything(restored(old, at_end)) == [(each["key"], each["value"], each["revision"]) for each in then]
