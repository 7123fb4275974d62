"""What a state proof shows by default: the current state, and no key outside its range."""
import re

import pytest
from rig import Cluster


def proven(cluster, line, code=0):
    """Returns the bytes of the proof that `line` saves, and what it proves."""
    file = cluster.folder.parent / "state.proof"
    file.unlink(missing_ok=True)
    cluster.loyal(f"{line} {file}", code)
    return file.read_bytes(), cluster.json(f"verify {file}")


@pytest.fixture(scope="module")
def customers(shared_cluster):
    assert proven(shared_cluster, "get --prefix '' --proof-state")[1]["items"] == []
    for name in "acme", "bolt", "cork":
        shared_cluster.loyal(f"rule set {name}/ creator-only --journal")
        shared_cluster.loyal(f"put {name}/invoice 1")
    return shared_cluster


@pytest.mark.parametrize("line, code", [
    ("get --prefix bolt/ --proof-state", 0), ("get bolt/ --to c --limit 1 --reverse --proof-state", 0),
    ("get --prefix bz --proof-state", 0), ("get bolt/absent --proof-state", 1),
    ("history bolt/invoice --proof-state", 0), ("journal bolt/ --full-proof", 0), ("journal bolt/ --proof", 0)])
def test_a_proof_names_other_keys_only_on_request(customers, line, code):
    file, verified = proven(customers, line, code)
    assert not re.search(b"acme|cork", file) and len(verified["gap_replicas"]) >= 2
    file, verified = proven(customers, line.replace(" ", " --boundary-keys ", 1), code)
    assert re.search(b"acme|cork", file) and verified["gap_replicas"] == []


def test_a_proof_is_current_or_fails_and_names_the_option_for_a_weaker_one(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 4 --checkpoint-interval 32")
    cluster.loyal("shell", stdin="put permit valid\n" * 70)
    for value in "suspended", "revoked":  # The second proof has to wait for the pause between snapshots.
        cluster.loyal(f"put permit {value}")
        assert proven(cluster, "get permit --proof-state")[1]["value"] == value
    old = proven(cluster, "get permit --checkpoint --proof-state")[1]
    assert (old["value"], len(old["replicas"])) == ("valid", 3)

    for number in 1, 2, 3:
        cluster.loyal(f"cluster down --only {number}")
    assert "--checkpoint" in cluster.loyal("get permit --timeout 2s --proof-state none", 3)
    line = "get other --checkpoint --timeout 3s"
    assert "--boundary-keys" in cluster.loyal(f"{line} --proof-state none", 3)
    assert b"permit" in proven(cluster, f"{line} --boundary-keys --proof-state", 1)[0]
    assert not (tmp_path / "none").exists()
