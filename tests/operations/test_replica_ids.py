"""After a member is removed, replica IDs differ from the protocol's indices. Log lines must name the ID."""
import contextlib
import re
import shutil
from pathlib import Path

from rig import Cluster, soon

WAIT = "--timeout 90s"


def test_logs_use_replica_ids_not_indices_after_a_member_removal(tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 5 --experiments --checkpoint-interval 32")
    cluster.loyal(f"{WAIT} members remove 0")  # replica 3 has index 2 from here on

    def has_stable_checkpoint() -> bool:
        cluster.loyal(f"{WAIT} shell", stdin="put k v\n" * 8)
        return bool(cluster.status()[4].get("stable_checkpoint"))

    soon(has_stable_checkpoint, "a stable checkpoint")

    # Replica 4 goes back to a copy of its log that lacks its last vote, and loses its state.
    data = cluster.folder / "data/replica-4"
    cluster.loyal("cluster down --only 4")
    shutil.copytree(data, tmp_path / "copy", ignore=shutil.ignore_patterns("state.*"))
    cluster.loyal(f"{WAIT} cluster up --only 4")
    cluster.loyal("cluster down --only 2")  # so the write needs the vote of replica 4
    cluster.loyal(f"{WAIT} put k w")
    cluster.loyal("cluster down --only 4")
    shutil.rmtree(data)
    shutil.move(tmp_path / "copy", data)

    # Its only peer is replica 3, which serves corrupt blocks and a corrupt state.
    cluster.loyal("cluster down --only 1")
    cluster.loyal("traitor 3 bad-state-transfer=corrupt")
    (cluster.folder / "replica-4.local.toml").write_text('[log]\nlevel = "debug"\n')
    log = cluster.folder / "run/replica-4.log"
    log.unlink()
    cluster.loyal(f"{WAIT} cluster up --only 4")

    def named(pattern: str) -> set[str]:
        return soon(lambda: set(re.findall(pattern, log.read_text())), pattern)

    echo = named(r"replica (\d+) holds a \w+")
    dropped = named(r"event=transfer_peer_dropped peer=(\d+)")
    rejected = named(r"event=rejected peer=(\d+)")
    assert (echo, dropped, rejected) == ({"3"}, {"3"}, {"3"})
