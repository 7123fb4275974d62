"""`loyal backup`, `restore` and `inspect` on real clusters of state format 3."""
import contextlib
import json
import shutil
from pathlib import Path
from typing import Any

import pytest
from rig import ROOT, Cluster, Running, run, soon


def contents(cluster: Cluster) -> list[Any]:
    return [cluster.json("get --prefix user/")["items"], cluster.loyal("history user/a"),
            cluster.loyal("get user/a --rev 2")]


def test_a_backup_under_load_restores_into_a_cluster_that_survives_a_lost_disk(
        tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(tmp_path / "cluster", at_end, "--checkpoint-interval 32")
    for line in ("put user/a 1", "put user/a 2", "del user/a", "put user/a 3", "put user/gone 1", "del user/gone"):
        cluster.loyal(line)
    cluster.loyal("import -", stdin="".join(f"user/{number}\tvalue {number}\n" for number in range(900)))
    before = contents(cluster)
    cluster.loyal("backup quiet.lkv")
    facts = cluster.json("backup verify quiet.lkv")
    assert (facts["keys"], facts["value_bytes"]) == (901, sum(len(item["value"]) for item in before[0]))

    load = Running(f"loyal --cluster {cluster.folder} bench --clients 4 --seconds 600 --keys 100", tmp_path / "load",
                   at_end)
    soon(lambda: all(row["stable_checkpoint"] > facts["height"] for row in cluster.status().values()), "a checkpoint")
    assert cluster.json("backup b.lkv")["state_format"] == 3
    cluster.loyal("backup --checkpoint checkpoint.lkv")
    assert load.process.poll() is None
    load.kill()
    cluster.loyal("cluster down")
    assert cluster.json("backup verify checkpoint.lkv")["state_format"] == 3

    assert cluster.json("restore b.lkv new --base-port 0 --checkpoint-interval 8192")["state_format"] == 3
    new = Cluster(tmp_path / "new", at_end)
    assert contents(new) == before
    new.loyal("put other 1")

    # No checkpoint is stable yet, so the replica must fetch the initial state.
    new.loyal("cluster down")
    shutil.rmtree(new.folder / "data/replica-2")
    new.loyal("cluster up")
    executed = max(row["executed"] for row in new.status().values())
    soon(lambda: new.status()[2].get("executed", 0) >= executed, "the recovery of replica 2")
    new.loyal("cluster down")
    inspected = new.json(f"inspect {new.folder}/data/replica-2")
    assert (inspected["clean"], inspected["state"]["state_format"]) == (True, 3)

    file = next((new.folder / "data/replica-1").glob("state.*/data.mdb"))
    file.write_bytes(file.read_bytes().replace(b"value 451", b"value 541"))
    assert "damage: state:" in new.loyal(f"inspect {new.folder}/data/replica-1", 6)


def test_a_compacted_and_already_restored_cluster_restores_again(tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(tmp_path / "cluster", at_end)
    for name in ("first", "second"):
        for line in ("put a 1", "put b 1", "del b", "put c 1", "put a 22"):
            cluster.loyal(line)
        compacted = cluster.json("put d 333")["revision"]
        for line in ("put b 4444", "del c", "put a 55555", f"compact {compacted}", f"backup {name}.lkv"):
            cluster.loyal(line)
        items = cluster.json("get --prefix ''")["items"]
        facts = cluster.json(f"backup verify {name}.lkv")
        assert (facts["keys"], facts["value_bytes"]) == (3, 12)
        cluster.loyal("cluster down")
        cluster.loyal(f"restore {name}.lkv {name} --base-port 0")
        cluster = Cluster(tmp_path / name, at_end)
        assert cluster.json("get --prefix ''")["items"] == items
        assert cluster.loyal(f"get a --rev {compacted}") == "22"


def test_restore_rejects_a_foreign_backup_and_verify_matches_a_restored_cluster_to_its_backup(
        tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(tmp_path / "cluster", at_end)
    for line in ("put balance 1", "backup agreed.lkv", "put balance 1000", "backup later.lkv", "cluster down"):
        cluster.loyal(line)
    run("loyal cluster init other --base-port 0", cwd=tmp_path)
    for line in ("loyal --cluster other", "env LOYAL_CLUSTER=other loyal"):
        assert "does not belong" in run(f"{line} restore agreed.lkv new --base-port 0", 6, tmp_path)
        assert not (tmp_path / "new").exists()

    for name, option, new_clients in (("new", "", ["admin", "default"]), ("kept", "--keep-clients", [])):
        skipped = cluster.json(f"restore agreed.lkv {name} --base-port 0 {option}")["skipped"]
        checked = cluster.json(f"backup verify agreed.lkv --restored {name} --skipped {skipped}")["restored"]
        assert sorted(each["name"] for each in checked["new_clients"]) == new_clients
        cluster.loyal(f"cluster check-restore {name} --old-cluster {cluster.folder} --from-file agreed.lkv "
                      "--accept setting,clients_dropped,client_added")
        assert "differs" in cluster.loyal(f"backup verify later.lkv --restored {name} --skipped {skipped}", 6)
        assert "differs" in cluster.loyal(f"backup verify agreed.lkv --restored {name} --skipped {skipped + 1}", 6)
    assert "can have skipped" in cluster.loyal("backup verify agreed.lkv --restored new --skipped 1", 6)
    assert "not restored" in cluster.loyal(f"backup verify agreed.lkv --restored other --skipped {skipped}", 6)
    cluster.loyal("backup verify agreed.lkv --restored new", 2)


@pytest.mark.parametrize("release", ["2c1d6a4", "9ec6c4c"])
def test_a_backup_from_an_earlier_release_restores_the_same_data_in_state_format_3(
        tmp_path: Path, at_end: contextlib.ExitStack, release: str) -> None:
    run(f"tar -xSf {ROOT}/tests/released/{release}.tar.zst -C {tmp_path}")
    made = json.loads(run("loyal -w json restore b.lkv new --base-port 0", cwd=tmp_path))
    assert made["state_format"] == 3
    run(f"loyal backup verify b.lkv --restored new --skipped {made['skipped']}", cwd=tmp_path)
    new = Cluster(tmp_path / "new", at_end)
    items = new.json("get --prefix ''")["items"]
    newest = max(item["revision"] for item in items)  # A backup of 0.1.0 ends at a checkpoint, before the last writes.
    assert items == [each for each in json.loads((tmp_path / "all.json").read_text())["items"]
                     if each["revision"] <= newest]
    assert new.json("history a")["versions"] == json.loads((tmp_path / "history-a.json").read_text())["versions"]


def test_a_restore_of_a_state_from_the_future_warns_that_time_stands_still(cluster, tmp_path, at_end):
    def timestamp_of_a_write(target):
        return [int(part) for part in target.json("put k v")["timestamp"]["hlc"].split(".")]

    cluster.loyal("clock all offset 30m")
    before = timestamp_of_a_write(cluster)
    cluster.loyal("backup b.lkv")
    cluster.loyal("cluster down")
    said = run("sh -c 'loyal restore b.lkv new --base-port 0 2>&1'", cwd=tmp_path)
    assert timestamp_of_a_write(Cluster(tmp_path / "new", at_end)) > before
    assert "timestamps stand still" in said and "earlier timestamps" not in said
