"""Membership changes that a firewall, NAT or a mistake hinders. Address overrides stand in for the network's faults."""
import json
import shutil
import socket
import time
import tomllib

from local import Local, edit
from relay import relayed
from reserved_ports import reserve_ports
from rig import Running, run, soon
from test_members import WAIT, base_port
from test_storage import fill, needs_mounts


class Learner:
    def __init__(self, cluster, at_end):
        self.directory, self.at_end = cluster.folder.parent / "learner", at_end
        self.directory.mkdir(mode=0o700)
        run("loyal key new e --host 127.0.0.1 --base-port 0 --no-admin-key", cwd=self.directory)
        shutil.copy(cluster.folder / "cluster.toml", self.directory)
        self.file = self.directory / "e.toml"
        reserve_ports(self.file, at_end)
        self.peer_port, self.client_port = map(tomllib.loads(self.file.read_text()).get, ("peer_port", "client_port"))

    def start(self):
        running = Running("loyald --config . --join e.toml --key e.key --data e", self.directory / "log", self.at_end)
        running.says("event=start ")
        return running


def blocked(replica, port, at_end, drops=False):
    """Returns an override that leads to a port that refuses connections, or drops them because its backlog is full."""
    wall = at_end.enter_context(socket.socket())
    wall.bind(("127.0.0.1", 0))
    if drops:
        wall.listen(0)
        at_end.enter_context(socket.create_connection(wall.getsockname()))
    return f"{replica}@127.0.0.1:{port}=127.0.0.1:{wall.getsockname()[1]}"


def local_file(override):
    return f'[peers]\nconnect_to = ["{override}"]\n'


def learner_reasons(cluster, overrides=""):
    members = json.loads(run(f"env LOYAL_CONNECT_TO={overrides} {cluster.command} members -w json"))
    return [each["reason"] for each in members["changes"][0]["waits_for"] if each["id"] == 4]


def test_a_replica_that_cannot_reach_its_own_advertised_address_can_still_join_and_change_its_ports(cluster, at_end):
    learner, port = Learner(cluster, at_end), base_port()
    for each in (port, port + 100, port + 200):  # Reserved until the move, as reserve_ports() does.
        holder = at_end.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", each))
    overrides = ",".join(blocked(0, each, at_end) for each in (learner.peer_port, port))
    (learner.directory / "e.local.toml").write_text(local_file(overrides))
    learner.start().says("event=address_override_unused")
    cluster.loyal(f"members replace 0 {learner.file} {WAIT}")
    cluster.loyal("cluster down --only 3")  # The quorum now needs the replica that moves.
    cluster.loyal(f"members move 0 --base-port {port} {WAIT}")


def test_a_newly_added_approver_sees_each_reason_why_a_learner_cannot_join(cluster, at_end):
    cluster.loyal("auth add-client heir --rights rwa")
    cluster.loyal(f"members set approvers=heir {WAIT}")
    learner, members = Learner(cluster, at_end), [Local(cluster, number) for number in (1, 2)]
    for member in members:
        member.reload(local_file(blocked(4, learner.peer_port, at_end)))
    edit(learner.directory / "cluster.toml", "history_revisions = ", "history_revisions = 1")

    def waits_for(reason):
        return soon(lambda: [each for each in cluster.json("members --as heir")["changes"][0]["waits_for"]
                             if (each["id"], each["reason"]) == (4, reason)], reason)[0]
    cluster.loyal(f"members add {learner.file} --as heir --no-wait", 4)
    assert f":{learner.client_port}, its client port" in waits_for("client_port")["why"]
    running = learner.start()
    assert "history_revisions" in waits_for("settings")["why"]
    running.says("event=learner reason=settings")
    running.kill()

    shutil.copy(cluster.folder / "cluster.toml", learner.directory)
    shutil.rmtree(learner.directory / "e")
    learner.start()
    soon(lambda: "(missing: 1, 2)" in waits_for("peer_port")["why"], "the members that are blocked")
    assert waits_for("peer_port")["bytes"] > 0
    assert "open its peer port" in cluster.loyal(f"members add {learner.file} --as heir --no-wait", 4)
    members[0].reload("")
    cluster.loyal(f"members add {learner.file} --as heir {WAIT}")


def test_a_learner_in_a_later_epoch_is_reported_even_if_its_status_arrives_late(cluster, at_end):
    cluster.loyal("auth add-client heir --rights rwa")
    cluster.loyal(f"members set approvers=admin,heir {WAIT}")
    learner = Learner(cluster, at_end)
    for number in (1, 2):
        Local(cluster, number).reload(local_file(blocked(4, learner.peer_port, at_end)))
    cluster.loyal(f"members add {learner.file} --no-wait", 4)
    learner.start()
    soon(lambda: learner_reasons(cluster) == ["peer_port"], "the learner's status")
    # A request for the epoch's certificates is the first message of its connection, so it overtakes the status request.
    slow = relayed(4, learner.client_port, at_end, lambda number: time.sleep(0.2 if number == 1 else 0))
    assert learner_reasons(cluster, slow) == ["peer_port"]


@needs_mounts
def test_a_learner_that_refuses_writes_still_reports_its_status(cluster, at_end):
    learner = Learner(cluster, at_end)
    disk = learner.directory / "e"
    disk.mkdir()
    run(f"mount -t tmpfs -o size=256m,mode=700 disk {disk}")
    at_end.callback(run, f"umount --lazy {disk}")
    for number in (1, 2):
        Local(cluster, number).reload(local_file(blocked(4, learner.peer_port, at_end)))
    running = learner.start()

    def is_full():  # The replica releases its reserve in steps.
        fill(disk, 1)
        return "disk_full" in running.log.read_text()
    soon(is_full, "the full disk")
    cluster.loyal(f"members add {learner.file} --no-wait", 4)
    soon(lambda: learner_reasons(cluster) == ["peer_port"], "the learner's status")


def test_approving_a_membership_change_fails_by_default_if_the_new_client_port_is_unreachable(cluster, at_end):
    learner, port = Learner(cluster, at_end), base_port()
    learner.start()
    overrides = [blocked(each, learner.client_port, at_end) for each in (0, 4)] + [blocked(1, port + 100, at_end, True)]
    members = f"env LOYAL_CONNECT_TO={','.join(overrides)} {cluster.command} members"
    replace, named = f"replace 0 {learner.file}", f":{learner.client_port}, its client port"
    for words in (replace, f"add {learner.file}", f"change --add {learner.file} --remove 2"):
        assert named in run(f"{members} {words} --no-wait", 1)
    assert f":{port + 100}, its client port" in run(f"{members} move 1 --base-port {port} --no-wait", 1)
    assert cluster.json("members")["changes"] == []

    assert named in run(f"{members} {replace} --timeout 5s", 1)

    cluster.loyal("auth add-client second --rights rwa")
    cluster.loyal(f"members set approvers=admin,second approvals=2 {WAIT}")
    change = json.loads(run(f"{members} {replace} --no-wait -w json", None).splitlines()[0])
    approve = f"approve {change['change']} --yes"
    for words in (replace, approve):
        assert named in run(f"{members} {words} --as second --no-wait", 1)
    assert cluster.json("members")["changes"][0]["approved_by"] == ["admin"]
    run(f"{members} {approve} --as second --skip-client-port-check {WAIT}")
    for words in (replace, approve):
        soon(lambda: named in run(f"{members} {words} --no-wait", 4), "a change that is in force but not done")


def test_members_add_delays_its_final_approval_until_the_new_replica_is_reachable(tmp_path, cluster, at_end):
    learner = Learner(cluster, at_end)
    terminal = Running(f"{cluster.command} members add {learner.file}", tmp_path / "terminal", at_end)
    terminal.says("is unreachable at")
    assert cluster.json("members")["changes"] == []
    learner.start()
    assert terminal.wait() == 0


def test_members_add_with_a_timeout_approves_an_unreachable_learner_which_joins_once_it_starts(cluster, at_end):
    learner = Learner(cluster, at_end)
    assert "approving although" in cluster.loyal(f"members add {learner.file} --timeout 5s", 4)
    learner.start()
    soon(lambda: cluster.json("members")["epoch"] == 1, "the change")


def test_a_membership_change_warns_of_a_dead_member_and_of_an_approver_without_a_key(tmp_path, cluster):
    def plan(words):
        return run(f"sh -c '{cluster.command} members {words} {WAIT} 2>&1'", cwd=tmp_path)
    assert "n = 5, tolerates 1" in plan("add")
    cluster.loyal("cluster down --only 3")
    soon(lambda: cluster.json("status", None)["taking_part"] == 4, "the loss of replica 3")
    shown = plan("remove 4")
    assert "n = 4, tolerates 0 while replica 3 is down" in shown and "warning: replica 3 is down" in shown

    for name in ("heir", "lost"):
        run(f"loyal key new {name} --client", cwd=tmp_path)
    (tmp_path / "lost.key").unlink()
    assert "--unproven-approvers" in cluster.loyal(f"members set approvers={tmp_path}/lost.toml", 1)
    assert "hold their keys" not in plan("set approvers=heir.toml,lost.toml")
    to_lost = f"set approvers=lost --key {tmp_path}/heir.key"
    assert "--unproven-approvers" in cluster.loyal(f"members {to_lost}", 1)
    assert "(not shown: lost)" in plan(f"{to_lost} --unproven-approvers")
