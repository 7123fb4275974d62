"""`loyal key`, `cluster assemble`, `cluster check` and `loyal members`, as people type them."""
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import tomllib

import pytest
from reserved_ports import reserve_ports
from rig import PATIENCE_S, Cluster, Running, environment, free_ports, run, soon

WAIT = "--timeout 90s"
ORGS = ("org-a", "org-b", "org-c", "org-d")


class Party:
    """An organisation: a folder with its own keys, and what the others sent it."""

    def __init__(self, root, name, at_end, options="--base-port 0"):
        self.name, self.folder, self.at_end = name, root / name, at_end
        self.folder.mkdir(mode=0o700)
        self.printed = run(f"loyal key new {name} --host 127.0.0.1 {options}", cwd=self.folder)
        self.description = self.folder / f"{name}.toml"
        reserve_ports(self.description, at_end)

    def start(self, cluster_file, join=False):
        if not (self.folder / "cluster.toml").exists():
            shutil.copy(cluster_file, self.folder / "cluster.toml")
        line = f"loyald --config cluster.toml --key {self.name}.key --data data"
        if not join and not (self.folder / "data").exists():
            run(f"{line} --init", cwd=self.folder)
        self.replica = Running(line + (f" --join {self.name}.toml" if join else ""), self.folder / "log", self.at_end)

    def loyal(self, line, code=0):
        return run(f"loyal --as {self.name}-admin {WAIT} {line}", code, self.folder)

    def json(self, line, code=0):
        return json.loads(self.loyal(f"-w json {line}", code).splitlines()[0])

    def answer(self, line, typed):
        keyboard, terminal = os.openpty()
        with open(keyboard, "wb", buffering=0) as keys, open(terminal, "rb") as stdin:
            keys.write(f"{typed}\n".encode())
            return subprocess.run(f"loyal --as {self.name}-admin {line}".split(), stdin=stdin, cwd=self.folder,
                                  env=environment(), timeout=PATIENCE_S).returncode

    def begin(self, line):
        return Running(f"loyal --as {self.name}-admin {line}", self.folder / "terminal", self.at_end)


@pytest.fixture
def parties(tmp_path, at_end):
    return [Party(tmp_path, name, at_end) for name in ORGS]


def assemble(folder, parties, options="", code=0):
    options += "" if "--governed" in options else " --ungoverned"
    return run(f"loyal cluster assemble {folder} {' '.join(str(each.description) for each in parties)} {options}", code)


@pytest.fixture
def orgs(tmp_path, parties):
    assemble(tmp_path / "shared", parties)
    for each in parties:
        each.start(tmp_path / "shared/cluster.toml")
    soon(lambda: "OK" in parties[0].loyal("put before 1", None), "a first write")
    return parties


def names(document):
    return {each["id"]: each["name"] for each in document["members"]}


def approvers(document):
    return sorted(each["name"] for each in document["approvers"])


def all_take_part(cluster, numbers):
    def holds():
        status = cluster.json("status", None)
        return [each["id"] for each in status["replicas"]] == numbers and status["taking_part"] == len(numbers)
    soon(holds, f"{numbers} taking part")


def base_port():
    """With the two that go with it."""
    while True:
        [port] = free_ports()
        with contextlib.suppress(OSError, OverflowError), socket.create_server(("127.0.0.1", port + 100)):
            with socket.create_server(("127.0.0.1", port + 200)):
                return port


# ---- Keys, and a cluster file of them


def test_key_new_creates_key_files_with_mode_0600_and_never_overwrites_existing_files(tmp_path):
    made = json.loads(run("loyal key new a --host a.example -w json", cwd=tmp_path))
    assert (made["key"], made["admin_key"], made["description"]) == ("a.key", "a-admin.key", "a.toml")
    assert [(tmp_path / name).stat().st_mode & 0o777 for name in ("a.key", "a-admin.key")] == [0o600, 0o600]
    assert tomllib.loads((tmp_path / "a.toml").read_text())["http_port"] == 7600
    (tmp_path / "b.toml").write_text("mine")
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    for words, says in (("new a --host a.example", "a.key"), ("new b --host b.example", "b.toml"), ("new c", "--host"),
                        ("new c --host c.example:7400", "without port"), ("new c --host 0.0.0.0", "can connect to"),
                        ("new c --host c --base-port 65400", "at most"), ("new ../c --client", "letters"),
                        (f"new {'c' * 60} --host c", "shorter"), ("new cluster --client", "another name"),
                        ("next a-admin.key", "is a client key"), ("next none.key", "none.key")):
        assert says in run(f"loyal key {words}", 2, tmp_path)
    assert before == {path: path.read_bytes() for path in tmp_path.iterdir()}


def test_every_organization_assembles_the_same_cluster_file_and_can_check_it(tmp_path, parties):
    run("loyal key new alice --client", cwd=tmp_path)
    client = f"--client {tmp_path}/alice.toml=read,write"
    assert "needs 3 of 4 approvals" in assemble(tmp_path / "x", parties, client)
    assemble(tmp_path / "x", parties, client)
    assemble(tmp_path / "y", parties, client)
    text = (tmp_path / "x/cluster.toml").read_text()
    assert text == (tmp_path / "y/cluster.toml").read_text()
    assemble(tmp_path / "x", parties[::-1], client, code=2)
    assert {each["name"]: len(each["rights"]) for each in tomllib.loads(text)["client"]} == {
        "alice": 2, **{f"{name}-admin": 3 for name in ORGS}}

    def check(words, code=0):
        return run(f"loyal cluster check x/cluster.toml {words}", code, tmp_path)
    assert "this key belongs to replica 1 (org-b)" in check("org-b/org-b.toml alice.toml --key org-b/org-b.key")
    assert json.loads(check("--key alice.key -w json"))["key"] == {"client": "alice"}
    run("loyal key new stranger --client", cwd=tmp_path)
    check("--key stranger.key", 5)
    (tmp_path / "x/cluster.toml").write_text(text.replace("approvals = 3", "approvals = 1"))
    check("--key org-b/org-b.key", 6)
    (tmp_path / "x/cluster.toml").write_text(text.replace('advertise = "127.0.0.1"', 'advertise = "127.0.0.2"'))
    check("org-b/org-b.toml", 6)


def test_cluster_assemble_rejects_tampered_or_duplicate_member_description_files(tmp_path, parties):
    assert "twice" in assemble(tmp_path / "x", parties + parties[:1], code=2)
    assert "--fewer-faults" in assemble(tmp_path / "x", parties[1:], code=2)
    assert "1 to 4" in assemble(tmp_path / "x", parties, "--approvals 5", 2)
    assert "describes a replica" in assemble(tmp_path / "x", parties[1:], f"--client {parties[0].description}=read", 2)
    assert "FILE=RIGHTS" in assemble(tmp_path / "x", parties, "--client alice.toml", 2)
    parties[3].description.write_text(parties[3].description.read_text().replace("127.0.0.1", "127.0.0.2"))
    assert "org-d.toml: the signature does not match" in assemble(tmp_path / "x", parties, code=2)
    assert not (tmp_path / "x").exists()


# ---- Four organisations


def test_three_of_four_organizations_can_replace_the_fourth(tmp_path, at_end, orgs):
    a, b, c, d = orgs
    e = Party(tmp_path, "org-e", at_end)
    replace = f"members replace 2 {e.description}"
    terminal = a.begin(replace)
    terminal.says("approvals 1 of 3")
    terminal.process.send_signal(signal.SIGINT)
    assert terminal.wait() == 4
    [change] = a.json("members")["changes"]
    assert (change["state"], change["approved_by"]) == ("proposed", ["org-a-admin"])
    assert a.json(f"{replace} --no-wait", 4)["approved_by"] == ["org-a-admin"], "one alone removes nobody"
    assert b.json(f"{replace} --no-wait", 4)["change"] == change["change"]
    assert "--yes" in d.loyal("members approve", 2)
    assert d.answer("members approve", "no") == 1
    assert d.answer("members approve --no-wait", "yes") == 4
    assert d.json("members")["changes"][0]["state"] == "approved"
    shown = d.loyal(f"members approve {change['change'][:4]} --no-wait", 4)
    for line in ("replacing org-c", "org-c-admin (key", "becomes an approver", "is unreachable at",
                 "do not shut down the old replica 2"):
        assert line in shown
    assert "only one membership change can run" in c.loyal("members set window=16", 1)
    soon(lambda: f"change {change['change'][:8]}" in c.loyal("status", None), "the change in the status")

    e.start(tmp_path / "shared/cluster.toml", join=True)
    assert "the old replica 2 can be shut down" in a.loyal(f"members approve {change['change']}")
    now = e.json("members")
    assert c.replica.wait() == 72
    assert (now["epoch"], names(now)[2], now["approvals"]) == (1, "org-e", 3)
    assert approvers(now) == ["org-a-admin", "org-b-admin", "org-d-admin", "org-e-admin"]
    assert "nothing to change" in b.loyal(replace)
    assert "is already decided" in a.loyal(f"members withdraw {change['change']}", 1)
    assert "belonged to a former member" in a.loyal(f"members add {c.description}", 2)
    c.loyal("get before", 5)
    assert "an approver of membership changes" in a.loyal("auth remove-client org-b-admin", 1)
    assert "org-c-admin" not in a.loyal("auth list")

    a.loyal("members export now.toml")
    a.loyal("members export now.toml", 2)
    assert "replica 2 (org-e)" in run(f"loyal cluster check {a.folder}/now.toml --key {e.folder}/org-e.key")
    b.replica.kill()
    assert e.loyal("get before").strip() == "1", "with the newcomer's vote"


def test_a_membership_change_with_a_wrong_port_stays_pending_and_can_be_withdrawn(tmp_path, at_end, orgs):
    a, b, c, d = orgs
    port = base_port()
    for each in (port, port + 100):
        at_end.enter_context(socket.socket()).bind(("127.0.0.1", each))
    e = Party(tmp_path, "org-e", at_end, f"--base-port {port}")
    replace = f"members replace 2 {e.description} --no-wait"
    a.loyal(replace, 4)
    b.loyal(replace, 4)
    assert "stays pending with the approval of org-a-admin" in b.loyal("members withdraw")
    assert "is withdrawn" in a.loyal("members withdraw")
    a.loyal("members withdraw", 1)

    a.loyal(replace, 4)
    change = b.json(replace, 4)["change"]
    terminal = d.begin(f"members approve {change} --yes --skip-client-port-check")
    terminal.says(f"is unreachable at 127.0.0.1:{port + 100}, its client port")
    c.loyal("put during 2")
    assert "withdrawals 1 of 3" in a.loyal("members withdraw", 4)
    b.loyal("members withdraw", 4)
    c.loyal("members withdraw")
    assert terminal.wait() == 1
    assert "expired" in a.loyal("members set window=16 --within 3s", 1)
    now = a.json("members")
    assert (now["epoch"], now["changes"], names(now)[2]) == (0, [], "org-c")


def test_cluster_up_starts_only_the_organizations_own_replica(tmp_path, at_end, parties):
    a = parties[0]
    assemble(a.folder, parties)
    run("loyald --init --config cluster.toml --key org-a.key", cwd=a.folder)
    at_end.callback(a.loyal, "cluster down")
    assert [each["name"] for each in a.json("cluster up")["replicas"]] == ["org-a"]
    assert a.loyal("cluster logs org-a") != ""
    assert "--as NAME" in run("loyal status", 2, a.folder)
    assert "0 is org-a" in a.loyal("status", 1)


# ---- One folder


def test_a_cluster_grows_from_four_to_seven_members_and_shrinks_back(cluster):
    cluster.loyal("put a 1")
    assert cluster.json(f"members add --count 3 {WAIT}")["f"] == 2
    all_take_part(cluster, list(range(7)))
    assert "--fewer-faults" in cluster.loyal("members remove 0 1 2", 1)
    assert "tolerating a fault requires 4" in cluster.loyal("members remove 0 1 2 3 --fewer-faults", 1)
    assert names(cluster.json(f"members remove 0 1 2 --fewer-faults {WAIT}")) == {
        3: "replica-3", 4: "replica-4.1", 5: "replica-5.1", 6: "replica-6.1"}
    all_take_part(cluster, [3, 4, 5, 6])
    assert cluster.loyal("get a").strip() == "1"


def test_replica_ids_stay_the_same_when_another_member_is_removed(cluster):
    assert list(names(cluster.json(f"members change --remove 1 --add-count 1 {WAIT}"))) == [0, 2, 3, 4]
    assert list(names(cluster.json(f"members add {WAIT}"))) == [0, 2, 3, 4, 5]
    assert "nothing to change" in cluster.loyal("members remove 1")
    all_take_part(cluster, [0, 2, 3, 4, 5])
    cluster.loyal("put a 1")
    soon(lambda: '"replicas":[5]' in cluster.loyal("get a --consistency stale --replica 5 -w json", None))
    cluster.loyal("get a --consistency stale --replica 1", 2)
    assert "0, 2, 3, 4, 5" in cluster.loyal("traitor 1 silent", 2)
    cluster.loyal("traitor 5 mute-to=4")
    cluster.loyal("net cut 2 5 --one-way")
    links = cluster.json("net show")["links"]
    assert [(each["from"], each["to"]) for each in links if each["fault"] != "none"] == [(2, 5)]
    assert [each["id"] for each in cluster.json("fault clear")["faults"]] == [0, 2, 3, 4, 5]

    assert [each["id"] for each in cluster.json("cluster down --only 5")["replicas"]] == [5]
    assert "is running" in cluster.loyal("cluster wipe --yes", 2)
    cluster.loyal("cluster down")
    (cluster.folder / "cluster.epochs").unlink()  # it is only a cache
    cluster.loyal(f"cluster up {WAIT}")
    all_take_part(cluster, [0, 2, 3, 4, 5])
    assert "is no longer a member" in cluster.loyal("cluster logs 1")
    cluster.loyal("cluster down")
    cluster.loyal("cluster wipe --yes --keep-keys")
    assert [each.name for each in cluster.folder.iterdir()] == ["keys"]
    cluster.loyal("cluster init --base-port 0")


def test_the_replacement_of_a_replica_survives_a_restart_of_the_cluster(cluster):
    cluster.loyal("put a 1")
    cluster.loyal("cluster down --only 2")
    shutil.rmtree(cluster.folder / "data/replica-2")
    cluster.loyal("auth add-client second --rights read")
    assert approvers(cluster.json(f"members set approvers=admin,second approvals=2 {WAIT}")) == ["admin", "second"]
    cluster.loyal("members replace 2 --no-wait", 4)
    cluster.loyal("members withdraw")
    assert not list(cluster.folder.glob("*/replica-2.2*"))
    cluster.loyal("members replace 2 --no-wait", 4)
    assert [each["state"] for each in cluster.json("cluster down")["replicas"] if each["id"] == 2] == [
        "was not running", "stopped"]
    assert "newcomer" in cluster.loyal(f"cluster up {WAIT}", None)
    assert names(cluster.json(f"members replace 2 --as second {WAIT}"))[2] == "replica-2.2"
    cluster.loyal("cluster down")
    cluster.loyal(f"cluster up {WAIT}")
    all_take_part(cluster, [0, 1, 2, 3])
    assert cluster.loyal("get a").strip() == "1"


def test_a_replica_changes_its_key_and_address_without_a_restart(tmp_path, at_end, cluster):
    key, description = cluster.folder / "keys/replica-1.key", cluster.folder / "keys/replica-1.toml"
    pid = (cluster.folder / "run/replica-1.pid").read_text()
    made = cluster.json(f"key next {key}")
    assert cluster.json(f"key next {key}") == made
    assert "members replace 1" in cluster.loyal(f"members replace 2 {description}", 2)
    before = cluster.json("members")["members"][1]
    after = cluster.json(f"members replace 1 {description} {WAIT}")["members"][1]
    assert after == before | {"public_key": made["public_key"]}
    soon(lambda: not key.with_name("replica-1.key.next").exists(), "the next key's new name")

    port = base_port()
    with socket.create_server(("127.0.0.1", port + 100)):
        terminal = Running(f"loyal --cluster {cluster.folder} members move 1 --base-port {port}", tmp_path / "terminal",
                           at_end)
        terminal.says(f"is not ready: replica 1 is not reachable at its new address 127.0.0.1:{port}")
        cluster.loyal("members withdraw")
        assert terminal.wait() == 1
    moved = cluster.json(f"members move 1 --host 127.0.0.2 --base-port {port} {WAIT}")["members"][1]
    assert (moved["advertise"], moved["client_port"]) == ("127.0.0.2", port + 100)
    all_take_part(cluster, [0, 1, 2, 3])
    assert [each["pid"] for each in cluster.json("cluster up --only 1")["replicas"]] == [int(pid)]


def test_members_set_rejects_invalid_input_and_changes_only_the_given_settings(tmp_path, cluster):
    taken = cluster.founder(0)["peer_port"]
    run(f"loyal key new twin --host 127.0.0.1 --base-port {taken}", cwd=tmp_path)
    run("loyal key new replica-1 --host 127.0.0.1 --base-port 0", cwd=tmp_path)
    for words, says in (("set window=0", "window would be 0"), ("set windows=9", "NAME=VALUE"),
                        ("change", "no change specified"), ("set approvals=2", "from 1 approvers"),
                        ("set approvers=x", "neither"), ("set window=", "not a valid number"), ("replace 9", "0 to 3"),
                        ("remove two", "not a valid replica ID"), ("add none.toml", "none.toml"),
                        ("move 1", "missing new address"), ("move 1 --host 'a b'", "can connect to"),
                        ("add --within 1y", "--within"),
                        ("add twin.toml", f"port {taken}"), ("add replica-1.toml", "the name replica-1"),
                        ("change --replace 1 --remove 1", "more than once"), ("approve xyz", "not a valid change ID")):
        assert says in cluster.loyal(f"members {words}", 2)
    assert len(list(cluster.folder.glob("data/*"))) == 4
    cluster.loyal("members set window=16 --as default", 5)
    assert cluster.json("members --as default")["changes"] is None

    text = (cluster.folder / "cluster.toml").read_text()
    (tmp_path / "cluster.toml").write_text(text.replace("window = 8", "window = 12"))
    before = cluster.json("members")["settings"]
    run(f"loyal members set history_revisions=5000 --key {cluster.folder}/keys/client-admin.key {WAIT}", cwd=tmp_path)
    assert cluster.json("members")["settings"] == before | {"history_revisions": 5000}
    assert cluster.json(f"members set window=16 checkpoint_interval=64 {WAIT}")["settings"] == {
        "window": 16, "checkpoint_interval": 64, "history_revisions": 5000, "state_format": before["state_format"]}
    cluster.loyal("put a 1")
    cluster.loyal("cluster down")
    cluster.loyal("members set window=8", 3)
    cluster.loyal("members export now.toml", 3)
    assert "epoch 2" in cluster.loyal("members", 3)


def test_an_admin_added_later_can_change_the_membership_only_after_the_original_admin_is_removed(tmp_path, cluster):
    cluster.loyal("auth add-client heir --rights rwa")
    cluster.loyal("members set window=16 --as heir", 5)
    cluster.loyal("auth remove-client admin --as heir")
    assert "--keep-permissions" in cluster.loyal("members set approvers=default --as heir", 2)
    assert approvers(cluster.json(f"members set window=16 --as heir {WAIT}")) == ["heir"]
    cluster.loyal("members export now.toml --as heir")
    run(f"loyal put a 1 --cluster now.toml --key {cluster.folder}/keys/client-default.key", cwd=tmp_path)


def test_membership_changes_work_in_the_crash_fault_model(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 3 --fault-model crash")
    cluster.loyal("put a 1")
    assert "tolerating a fault requires 3" in cluster.loyal("members remove 0 --fewer-faults", 1)
    assert cluster.json(f"members change --replace 0 --add-count 2 {WAIT}")["f"] == 2
    all_take_part(cluster, [0, 1, 2, 3, 4])
    cluster.loyal("cluster down --only 1,2")
    assert cluster.loyal(f"get a {WAIT}").strip() == "1"
