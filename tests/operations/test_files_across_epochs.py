"""Proofs, evidence, backups and data folders while members come and go: the first cluster.toml verifies them all."""
import contextlib
import json
import shutil
import threading
import tomllib
import urllib.request

import pytest
from rig import Cluster, Running, free_ports, run, soon

WAIT = "--timeout 90s"


class Stranger:
    """Has a cluster file, and asks no replica."""

    def __init__(self, folder, file):
        folder.mkdir()
        self.file = shutil.copy(file, folder / "cluster.toml")

    def says(self, line, code=0):
        return json.loads(run(f"loyal --cluster {self.file} -w json {line}", code))


def write_blocks(cluster, count):
    cluster.loyal("shell", stdin="".join(f"put k{i} v{i}\n" for i in range(count)))


def convict(cluster, number):
    """Its proof in `evidence list`."""
    def proof():
        cluster.loyal(f"{WAIT} put lied-about {number}")
        return next((each for each in cluster.json("evidence list")["evidence"] if each["culprit"] == number), None)

    cluster.loyal(f"traitor {number} double-vote")
    found = soon(proof, "evidence")
    cluster.loyal(f"fault clear {number}")
    return found


def accused(cluster, asked):
    port = next(each["http_port"] for each in cluster.json("members")["members"] if each["id"] == asked)
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as answer:
        lines = answer.read().decode().splitlines()
    return {int(line.split('culprit="')[1].split('"')[0]) for line in lines if line.startswith("loyal_evidence_held{")}


@pytest.fixture(scope="module")
def story(tmp_path_factory):
    """0 1 2 3, then 0 to 6, then 3 4 5 6, where no place is its number, then 5 is replaced. Liars: 1, later 5."""
    with contextlib.ExitStack() as at_end:
        cluster = Cluster(tmp_path_factory.mktemp("story") / "cluster", at_end,
                          "--replicas 4 --experiments --checkpoint-interval 32")
        cluster.here, cluster.seen = cluster.folder.parent, {}
        cluster.first = Stranger(cluster.here / "first", cluster.folder / "cluster.toml")

        def keep_files(epoch):
            cluster.loyal(f"{WAIT} get k1 --checkpoint --proof-state state-{epoch}")
            cluster.loyal(f"{WAIT} put epoch {epoch} --proof receipt-{epoch}")
            cluster.loyal(f"backup backup-{epoch}")

        write_blocks(cluster, 66)
        proof = convict(cluster, 1)
        cluster.loyal(f"evidence save {proof['id']} evidence-0")
        keep_files(0)
        cluster.loyal(f"{WAIT} members add --count 3")
        cluster.seen["grown"] = accused(cluster, proof["held_by"][0])
        keep_files(1)
        cluster.loyal(f"{WAIT} members remove 0 1 2 --fewer-faults")
        write_blocks(cluster, 66)
        proof = convict(cluster, 5)
        cluster.seen["convicted"] = accused(cluster, proof["held_by"][0])
        cluster.loyal(f"evidence save {proof['id']} evidence-2")
        keep_files(2)
        cluster.loyal("backup --checkpoint checkpoint-2")
        cluster.loyal(f"{WAIT} members replace 5")
        cluster.seen["replaced"] = accused(cluster, proof["held_by"][0])
        cluster.seen["evidence"] = cluster.json("evidence list")
        cluster.loyal(f"{WAIT} put epoch 3")
        cluster.loyal("members export now.toml")
        cluster.last = Stranger(cluster.here / "last", cluster.here / "now.toml")
    return cluster


@pytest.mark.parametrize("epoch, members", [(0, {0, 1, 2, 3}), (1, set(range(7))), (2, {3, 4, 5, 6})])
def test_proofs_and_backups_verify_with_the_oldest_and_newest_cluster_file(story, epoch, members):
    for stranger in story.first, story.last:
        receipt = stranger.says(f"verify {story.here}/receipt-{epoch}")
        assert (receipt["value"], receipt["epoch"]) == (str(epoch), epoch) and set(receipt["replicas"]) <= members
        assert stranger.says(f"verify {story.here}/state-{epoch}")["value"] == "v1"
        backup = stranger.says(f"backup verify {story.here}/backup-{epoch}")
        assert (backup["epoch"], backup["n"]) == (epoch, len(members))
    assert (story.here / f"receipt-{epoch}").read_bytes()[8] == (2 if epoch else 1)


def test_a_state_proof_lists_its_signers_by_replica_id_rather_than_index_after_membership_changes(story):
    state = story.first.says(f"verify {story.here}/state-2")
    assert state["epoch"] == 2 and set(state["replicas"]) < {3, 4, 5, 6}
    assert story.first.says(f"backup verify {story.here}/checkpoint-2")["epoch"] == 2


def test_evidence_of_misbehavior_identifies_the_right_replica_and_epoch_after_membership_changes(story, tmp_path):
    for stranger in story.first, story.last:
        for epoch, culprit in (0, 1), (2, 5):
            verdict = stranger.says(f"evidence verify {story.here}/evidence-{epoch}")
            assert (verdict["culprit"], verdict["epoch"]) == (culprit, epoch)
    assert list(json.loads((story.here / "evidence-0").read_text())) == [
        "format", "cluster_id", "id", "kind", "culprit", "first", "second", "path"]
    true = json.loads((story.here / "evidence-2").read_text())
    for change in {"culprit": 2}, {"place": 1}, {"epoch": 1}, {"handovers": ""}, {"handovers": true["handovers"][:-2]}:
        (tmp_path / "changed").write_text(json.dumps(true | change))
        story.last.says(f"evidence verify {tmp_path}/changed", 6)


def test_a_proven_byzantine_replica_is_no_longer_listed_as_faulty_after_it_is_replaced(story):
    assert (story.seen["grown"], story.seen["convicted"], story.seen["replaced"]) == ({1}, {5}, set())
    listed = story.seen["evidence"]
    found = {(each["culprit"], each["epoch"], each["member"]) for each in listed["evidence"]}
    assert found - {(1, 0, False)} == {(5, 2, False)}  # who held the first may have left
    assert [(each["id"], each["unproven"]) for each in listed["replicas"]] == [(3, []), (4, []), (5, []), (6, [])]


def test_inspect_reads_the_directories_of_founding_new_and_removed_members(story):
    folders = [birth.parent for birth in story.folder.glob("data/*/birth")]
    found = {folder.name: story.first.says(f"inspect {folder}") for folder in folders}
    assert all(each["clean"] for each in found.values())
    assert {name: (each["replica"], each["members"]["epoch"]) for name, each in found.items()}.items() >= {
        "replica-0": (0, 2), "replica-3": (3, 3), "replica-4.1": (4, 3), "replica-5.3": (5, 3)}.items()


def test_a_restored_backup_begins_in_epoch_0_and_can_change_members(story, tmp_path, at_end):
    run(f"loyal restore {story.here}/backup-2 {tmp_path}/new --base-port 0", cwd=tmp_path)
    new = Cluster(tmp_path / "new", at_end)
    assert (new.loyal("get epoch"), new.json("members")["epoch"]) == ("2", 0)
    assert new.json(f"{WAIT} members set history_revisions=5000")["epoch"] == 1


def test_data_directories_of_former_members_do_not_count_toward_the_minimum_for_a_restore(story, tmp_path, at_end):
    def line(*names):
        return f"restore {' '.join(f'--from-data {story.folder}/data/replica-{each}' for each in names)} {tmp_path}/new"

    refused = run(f"loyal --cluster {story.first.file} {line('0', '5.1', '3')}", 1)
    unsound = "does not count as sound (it may lack votes)"
    assert f"replica-0 {unsound}: its replica is not a member in epoch 3" in refused
    assert f"replica-5.1 {unsound}: replica 5 has used a different data directory since epoch 3" in refused
    assert "epoch 2" in run(f"loyal --cluster {story.first.file} {line('0', '2')}", 1)

    report = story.first.says(f"{line('5.3', '3')} --base-port 0")
    assert (report["complete"], report["from"]["epoch"], report["from"]["proved_by_signatures"]) == (True, 3, True)
    new = Cluster(tmp_path / "new", at_end)
    assert run(f"loyal --cluster {new.folder} --key {story.folder}/keys/client-default.key get epoch") == "3"


def test_a_state_proof_is_available_right_after_the_first_checkpoint(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 4 --checkpoint-interval 32")
    puts = "".join(f"put k{i} v{i}\n" for i in range(64))
    cluster.loyal("shell", stdin=puts + "get k1 --proof-state state --checkpoint\n")
    assert "v1" in cluster.loyal("verify state")


@pytest.mark.parametrize("options", ["--replicas 4", "--replicas 3 --fault-model crash"], ids=["byzantine", "crash"])
def test_proofs_and_backups_keep_working_during_membership_changes(tmp_path, at_end, options):
    cluster = Cluster(tmp_path / "cluster", at_end, f"{options} --checkpoint-interval 32")
    first = Stranger(tmp_path / "first", cluster.folder / "cluster.toml")
    write_blocks(cluster, 66)
    made, failures, over = [], [], threading.Event()

    def repeat(name, line, check):
        for i in range(100_000):
            try:
                cluster.loyal(f"{WAIT} {line} {name}-{i}")
                made.append(f"{check} {tmp_path}/{name}-{i}")
            except AssertionError as failure:
                failures.append(str(failure))
            if over.wait(0.02):
                return

    threads = [threading.Thread(target=repeat, args=each) for each in [
        ("receipt", "put a b --proof", "verify"), ("state", "get k1 --proof-state", "verify"),
        ("old", "get k1 --checkpoint --proof-state", "verify"),
        ("backup", "backup", "backup verify")]]
    for thread in threads:
        thread.start()
        at_end.callback(thread.join)
    at_end.callback(over.set)
    for change in "replace 0", "set checkpoint_interval=48", "replace 1":
        cluster.loyal(f"{WAIT} members {change}")
    so_far = len(made)
    soon(lambda: len(made) > so_far + 5)
    over.set()
    for thread in threads:
        thread.join()
    assert failures == []
    assert {first.says(line)["epoch"] for line in made[::len(made) // 30 + 1] + made[-3:]} >= {0, 3}


def test_the_gateway_follows_membership_changes(cluster, tmp_path, at_end):
    url = f"http://127.0.0.1:{free_ports()[0]}"
    line = f"loyal-gateway --cluster {cluster.folder} --listen {url.removeprefix('http://')}"
    Running(line, tmp_path / "gateway", at_end).says("event=listening")
    cluster.loyal(f"{WAIT} members add")
    cluster.loyal(f"{WAIT} members replace 0")

    def gateway(path):
        with urllib.request.urlopen(f"{url}/v3/{path}", b"{}") as answer:
            return json.load(answer)

    def metrics():
        with urllib.request.urlopen(f"{url}/metrics") as answer:
            return answer.read().decode()

    soon(lambda: "\nloyal_gateway_replicas_connected 5\n" in metrics(), "links to the five members")
    leader = soon(lambda: gateway("maintenance/status").get("leader"))
    assert leader == gateway("cluster/member/list")["members"][0]["ID"]


def test_a_restored_cluster_runs_with_replica_keys_that_each_organization_generated_itself(story, tmp_path, at_end):
    names = ["org-a", "org-b", "org-c", "org-d"]
    for name in names:
        (tmp_path / name).mkdir(mode=0o700)
        run(f"loyal key new {name} --host 127.0.0.1 --base-port 0", cwd=tmp_path / name)
    members = " ".join(f"--member {name}/{name}.toml" for name in names)
    line = f"loyal restore --from-data {story.folder}/data/replica-3 --from-data {story.folder}/data/replica-6.1 new"
    assert "org-a appears twice" in run(f"{line} {members} --member org-a/org-a.toml", 2, tmp_path)
    run(f"{line} {members}", cwd=tmp_path)
    assert list((tmp_path / "new/keys").iterdir()) == []
    made = tomllib.loads((tmp_path / "new/cluster.toml").read_text())
    assert made["cluster"]["approvals"] == 3
    assert [each["name"] for each in made["client"] if "admin" in each["rights"]] == [f"{each}-admin" for each in names]
    for name in names:
        shutil.copy(tmp_path / "new/cluster.toml", tmp_path / name)
        shutil.move(tmp_path / "new/data" / name, tmp_path / name / "data")
        Running(f"loyald --config cluster.toml --key {name}.key --data data", tmp_path / name / "log", at_end)
    for key in "org-b-admin.key", story.folder / "keys/client-default.key":
        ask = f"loyal --cluster cluster.toml --key {key} get epoch"
        soon(lambda: run(ask, None, tmp_path / "org-b") == "3", "the old value")
