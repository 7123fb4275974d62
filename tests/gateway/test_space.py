"""Deleting frees disk space, and erased values leave the replicas' files."""
import contextlib
import json
import shutil
from pathlib import Path

import pytest
from rig import Cluster, Endpoint, b64, prefix, soon

MARKER = "to-be-forgotten-"
MIB = 1 << 20


def start(folder: Path, at_end: contextlib.ExitStack, state_format: int) -> Cluster:
    at_end.callback(shutil.rmtree, folder)
    return Cluster(folder, at_end, "--checkpoint-interval 32", state_format)


def replicas_with_marker(cluster: Cluster, files: str = "**/*") -> set[str]:
    """Returns the data directories in which such a file holds the marker."""
    def holds(path: Path) -> bool:
        with contextlib.suppress(FileNotFoundError):  # The log renames and deletes its files.
            return path.is_file() and path.name != "reserve" and MARKER.encode() in path.read_bytes()
        return False

    return {data.name for data in (cluster.folder / "data").iterdir() if any(map(holds, data.glob(files)))}


def sizes(gateway: Endpoint) -> tuple[int, int]:
    status = gateway.post("maintenance/status")
    return int(status["dbSize"]), int(status["dbSizeInUse"])


@pytest.mark.parametrize("state_format", [2, 3])
def test_delete_and_compact_free_disk_space(tmp_path: Path, at_end: contextlib.ExitStack, state_format: int) -> None:
    cluster = start(tmp_path, at_end, state_format)
    gateway = cluster.gateway("--as=admin")
    for number in range(40):
        gateway.put(f"k/{number}", MARKER * 12_500)
    soon(lambda: sizes(gateway)[1] > 7 * MIB)
    assert replicas_with_marker(cluster, "state.*/*")
    gateway.post("kv/deleterange", **prefix("k/"))
    gateway.post("kv/compaction", revision=gateway.put("other"))
    for _ in range(100):  # Two checkpoints pass.
        gateway.put("other")
    soon(lambda: sizes(gateway)[1] < 3 * MIB)
    assert sizes(gateway)[0] > 7 * MIB

    assert "`loyal defragment`" in cluster.gateway().post("maintenance/defragment")["message"]
    assert "admin permission" in cluster.loyal("defragment --as writer", code=5)
    assert "Finished" in gateway.etcdctl("defrag")
    soon(lambda: sizes(gateway)[0] < 3 * MIB)
    replicas = json.loads(cluster.loyal("defragment -w json"))["replicas"]
    assert [each["done"] for each in replicas] == [True] * 4
    if state_format == 3:
        assert all(each["db_bytes"] < MIB for each in replicas)
        assert not replicas_with_marker(cluster, "state.*/*")
    else:
        assert "state_format=3" in cluster.loyal("compact 1 --erase", code=2)
    assert gateway.post("kv/range", key=b64("other"))["kvs"][0]["version"] == "101"


def test_defragment_tolerates_one_replica_that_is_down(cluster: Cluster) -> None:
    admin, unprivileged = cluster.gateway("--as=admin"), cluster.gateway()
    cluster.loyal("cluster down --only 3")
    for _ in range(20):  # The failure of replica 3 and the responses of the others arrive in any order.
        assert unprivileged.post("maintenance/defragment")["http"] == 403
    assert "header" in admin.post("maintenance/defragment")
    cluster.loyal("cluster down --only 2")
    assert "too few replicas can defragment" in admin.post("maintenance/defragment")["message"]


def test_erasure_removes_a_deleted_value_from_all_replica_files(tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    cluster = start(tmp_path, at_end, 3)
    cluster.loyal(f"put kept {'x' * 5_000}")
    cluster.loyal(f"put person/{MARKER} {MARKER * 100}")
    soon(lambda: len(replicas_with_marker(cluster, "state.*/*")) == len(replicas_with_marker(cluster, "log/*")) == 4)
    revision = json.loads(cluster.loyal(f"del person/{MARKER} -w json"))["revision"]
    cluster.loyal(f"compact {revision} --erase --as writer", code=5)

    cluster.loyal("cluster down --only 3")
    said = cluster.loyal(f"compact {revision} --erase --timeout 120s", code=1)
    assert said.count(f"erased up to revision {revision}") == 3 and "replica 3: not finished" in said
    assert replicas_with_marker(cluster) == {"replica-3"}

    def erased() -> list[int]:
        replicas = json.loads(cluster.loyal("status -w json", code=None))["replicas"]
        return [each.get("erasure", {}).get("revision") for each in replicas]

    cluster.loyal("cluster up")
    soon(lambda: erased() == [revision] * 4)
    assert not replicas_with_marker(cluster)
    cluster.loyal("cluster down")
    cluster.loyal("cluster up")
    soon(lambda: erased() == [revision] * 4)
    assert cluster.loyal("get kept").strip() == "x" * 5_000
    assert json.loads(cluster.loyal(f"compact {revision} --erase --timeout 120s -w json"))["complete"]
