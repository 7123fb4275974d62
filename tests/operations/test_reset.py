"""`loyal cluster reset`."""
import os
import re
import shutil

import pytest
from local import edit
from rig import Cluster, Running, run, soon

IDENTITY = re.compile(r'^(?:id|instance|public_key) = ".*"$', re.M)


def files_of(directory):
    return {file: file.read_bytes() for file in directory.rglob("*") if file.is_file() and file.name != "lock"}


def test_cluster_reset_regenerates_the_cluster_id_and_key_pairs_but_keeps_settings_and_user_files(tmp_path, at_end):
    options = "--replicas 3 --experiments --fault-model crash-stop --client app=read"
    cluster = Cluster(tmp_path / "cluster", at_end, options, up=False, state_format=2)
    file = cluster.folder / "cluster.toml"
    edit(file, "window = 8", "window = 4")
    file.write_text(re.sub(r"heartbeat_ms = \d+", "heartbeat_ms = 77", file.read_text()))
    mine = [cluster.folder / name for name in ("notes", "keys/mine.key", "data/a", "run/b", "replica-0.local.toml")]
    for each in mine:
        each.write_text("# mine")
    before = file.read_text()
    cluster.loyal("cluster up")
    cluster.loyal("put a 1 --timeout 60s")
    cluster.loyal("pause 2 10m")

    assert cluster.json("cluster reset --yes")["cluster_id"] in file.read_text()
    settings = [re.sub("#.*", "", IDENTITY.sub("", text)) for text in (before, file.read_text())]
    assert settings[0] == settings[1]
    assert not set(IDENTITY.findall(before)) & set(IDENTITY.findall(file.read_text()))
    assert all(each.read_text() == "# mine" for each in mine)
    cluster.loyal("cluster up")
    assert cluster.json("members --timeout 60s")["settings"]["state_format"] == 3
    cluster.loyal("get a --as app --timeout 60s", 1)


def test_evidence_of_equivocation_survives_clearing_the_injected_fault_but_not_a_cluster_reset(cluster):
    def has_evidence():
        return re.search(r"\bE\d\b", cluster.loyal("evidence list", None))

    cluster.loyal("traitor primary equivocate")
    soon(lambda: cluster.loyal("put a 1", None) and has_evidence(), "evidence")
    cluster.loyal("fault clear")
    assert has_evidence()
    directory = os.open(cluster.folder, os.O_RDONLY)
    run("loyal cluster reset --yes", cwd=cluster.folder)
    assert "cluster.toml" in os.listdir(directory), "the user's working directory was replaced"
    os.close(directory)
    assert not has_evidence()
    cluster.loyal("put a 2 --timeout 60s")


def test_a_reset_undoes_membership_changes(cluster):
    keys = sorted((cluster.folder / "keys").iterdir())
    cluster.loyal("members replace 3")
    cluster.loyal("cluster reset --yes")
    assert sorted((cluster.folder / "keys").iterdir()) == keys
    assert [each["reachable"] for each in cluster.status().values()] == 4 * [True]


def swap_in_other_data(directory):
    run(f"loyal cluster init {directory}/other --base-port 0")
    shutil.copy(directory / "other/data/replica-1/birth", directory / "data/replica-1")


@pytest.mark.parametrize("change, options, code, cause", [
    (lambda _: None, "", 2, "confirm with --yes"),
    (lambda d: edit(d / "cluster.toml", "experiments = true", "experiments = false"), "--yes", 5, "allow experiments"),
    (lambda d: edit(d / "cluster.toml", 'advertise = "127.0.0.1"', 'advertise = "a.invalid"'), "", 2, "loopback"),
    (lambda d: (d / "keys/replica-2.key").unlink(), "--yes", 2, "key of replica 2"),
    (lambda d: (d / "data/replica-3/notes").write_text("mine"), "--yes", 2, "did not create"),
    (lambda d: shutil.copy(d / "cluster.toml", d / "copy.toml"), "cluster/copy.toml --yes", 2, "not the cluster.toml"),
    (swap_in_other_data, "--yes", 2, "another cluster"),
], ids=["unconfirmed", "production", "remote", "missing key", "foreign file", "copied file", "foreign data"])
def test_a_rejected_cluster_reset_command_changes_no_file(tmp_path, at_end, change, options, code, cause):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    change(cluster.folder)
    before = files_of(cluster.folder)
    assert cause in cluster.loyal(f"cluster reset {options}", code)
    assert files_of(cluster.folder) == before


def test_cluster_reset_is_refused_while_a_manually_started_replica_is_running(cluster, tmp_path, at_end):
    cluster.loyal("cluster down --only 3")
    Running(f"loyald --config {cluster.folder} --id 3", tmp_path / "log", at_end)
    soon(lambda: cluster.status()[3]["reachable"])
    assert "did not start" in cluster.loyal("cluster reset --yes", 2)
    assert all(each["reachable"] for each in cluster.status().values())
