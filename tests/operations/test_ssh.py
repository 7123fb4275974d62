"""`loyal cluster` and `loyal lab` with --ssh, against a real sshd in each of four network namespaces."""
import csv
import json
import re
import shlex
import shutil
import signal
import sys
from pathlib import Path

import pytest
import rig
import ssh_hosts
from jobs import process_status
from ssh_hosts import HOME, NAMES, Hosts, press_ctrl_c

HOSTS = "--hosts a,b,c,d --ssh"
TRAITOR_AND_KILL = """
title = "A traitor, and then a killed replica"
paragraph = "Replica 0 equivocates, and replica 2 is killed afterwards."
times = {before = 1, during = 4, after = 1}
step = [{at = 1, fault = "0 byzantine equivocate"}, {at = 3, fault = "0 none"}, {at = 4, kill = 2}]
expect = {evidence = ["E1", "E2", "E3"], against = [0]}
"""


def scenario(steps, during=1):
    return f"title = 't'\nparagraph = 'p'\ntimes = {{before = 0.5, during = {during}, after = 1}}\nstep = [{steps}]\n"


@pytest.fixture
def hosts(tmp_path, at_end):
    if why := ssh_hosts.why_not():
        pytest.skip(why)
    return Hosts(tmp_path, at_end)


def assert_each_host_has_only_its_own_key(hosts):
    keys = {path.name: path.read_bytes() for path in (hosts.laptop.home / "remote/keys").iterdir()}
    for number, name in enumerate(NAMES):
        small = [path.read_bytes() for path in hosts[name].files() if path.is_file() and path.stat().st_size < 1 << 16]
        held = [key for key, secret in keys.items() if any(secret in each for each in small)]
        assert held == [f"replica-{number}.key"]
        assert all(path.stat().st_mode & 0o077 == 0 for path in hosts[name].home.glob("loyalkv-*"))


def assert_traitor_and_kill_were_seen(hosts):
    verdict, record = (json.loads((hosts.laptop.home / "out" / name).read_text())
                       for name in ("verdict.json", "record.json"))
    assert verdict["verdict"] == "as-expected" and verdict["result"] == "safe"
    up = [sample["up"] for sample in record["samples"] if sample["replica"] == 2]
    assert up[0] and not all(up)
    # The hosts' clocks are not the lab's.
    assert record["messages"] == [] and not [fact for fact in record["facts"] if fact["what"] == "wrote"]


def test_one_command_each_starts_a_cluster_runs_a_scenario_on_it_and_removes_everything(hosts):
    started = json.loads(hosts.loyal(f"-w json cluster up remote {HOSTS} --experiments"))
    assert started["serving"]
    assert [[each["pid"]] for each in started["replicas"]] == [hosts[name].replicas() for name in NAMES]
    assert not hosts.laptop.replicas()
    assert_each_host_has_only_its_own_key(hosts)
    (before,) = hosts["c"].replicas()
    assert process_status(before)["Uid"].split() == [str(ssh_hosts.UID)] * 4
    libraries = [line for line in Path(f"/proc/{before}/maps").read_text().splitlines() if "libsodium" in line]
    assert libraries and all(f" {HOME}/loyalkv-" in line for line in libraries)

    hosts.laptop.write("attack.toml", TRAITOR_AND_KILL)
    hosts.loyal("lab run attack.toml --attach --cluster remote --out out")
    assert_traitor_and_kill_were_seen(hosts)
    assert hosts.replica_counts() == [1] * 4 and hosts["c"].replicas() != [before]

    hosts.loyal("cluster wipe remote --yes")
    assert not hosts.leftovers() and not (hosts.laptop.home / "remote").exists()


def test_the_lab_runs_a_traitor_and_a_killed_replica_on_hosts_and_leaves_nothing(hosts):
    hosts.laptop.write("attack.toml", TRAITOR_AND_KILL)
    hosts.loyal(f"lab run attack.toml {HOSTS} --out out")
    assert_traitor_and_kill_were_seen(hosts)
    assert not hosts.leftovers() and not list(hosts.laptop.home.glob("loyal-lab.*"))


def test_the_other_cluster_commands_act_on_the_hosts_whatever_the_directory_is_called(hosts):
    odd = "-a b'c\"d $(touch pwned) `touch pwned`;*:\\e "
    for name in NAMES:
        hosts[name].write(f"{odd}/mine", "")
    creation = f"cluster up remote --hosts student@a,b,c,d --ssh --ssh-dir={shlex.quote(odd)} --experiments"
    hosts.loyal(creation)
    hosts.loyal("--cluster remote put k v")
    pids = [hosts[name].replicas() for name in NAMES]
    hosts.loyal(creation)
    assert [hosts[name].replicas() for name in NAMES] == pids
    assert "other --hosts" in hosts.loyal("cluster up remote --hosts b,a,c,d --ssh", 2)
    assert "healthy: 4 replicas" in hosts.loyal("cluster status remote")
    lines = hosts.loyal("cluster logs remote 1 --lines 2").splitlines()
    assert len(lines) == 2 and all("replica=1" in line for line in lines)

    following = hosts.start("cluster logs remote 3 --follow")
    following.says("event=start")
    assert "stopped" in hosts.loyal("cluster down remote --only 3")
    following.says("event=stop")
    press_ctrl_c(following.process)
    following.wait()
    rig.soon(lambda: "tail" not in hosts["d"].processes().values(), "the end of tail")
    assert hosts.replica_counts() == [1, 1, 1, 0]

    # A replica that has lost its directory must not start as a new one.
    shutil.rmtree(*(hosts["d"].home / odd).glob("loyalkv-*"))
    hosts.loyal("cluster up remote")
    assert "will not vote until it has recovered" in hosts.loyal("cluster logs remote 3 --lines 1000")
    assert hosts.loyal("--cluster remote get k") == "v"

    hosts.loyal("cluster reset remote --yes")
    hosts.loyal("--cluster remote get k", 1)
    assert_each_host_has_only_its_own_key(hosts)

    hosts.sshd["b"].stop()
    assert "host b" in hosts.loyal("cluster down remote", 7) and hosts.replica_counts() == [0, 1, 0, 0]
    assert "host b" in hosts.loyal("cluster up remote", 3) and hosts.replica_counts() == [0, 1, 0, 0]
    assert "host b" in hosts.loyal("cluster wipe remote --yes", 3)
    hosts.start_sshd("b")
    hosts.loyal("cluster wipe remote --yes")
    assert sorted(path.name for path in hosts.leftovers()) == sorted([odd, "mine"] * 4)


def occupy_port(hosts):
    program = "import signal, socket; s = socket.create_server(('', 7502)); print('ready', flush=True); signal.pause()"
    rig.Running(f"{hosts['c'].host.run} {sys.executable} -c {shlex.quote(program)}", hosts["c"].directory / "port.log",
                hosts.at_end).says("ready")


def forbid_programs(hosts):
    hosts.sshd["c"].stop()
    hosts["c"].mounts.append(f"mount -o remount,bind,noexec {HOME}")
    hosts.start_sshd("c")


FAILURES = {
    "unreachable": (lambda hosts: hosts.sshd["c"].stop(), "Connection refused"),
    "unknown-key": (lambda hosts: hosts.trust(["a", "b", "d"]), "Host key verification failed"),
    "busy-port": (occupy_port, "7502"),
    "cannot-run": (forbid_programs, "loyald cannot run there"),
    "nfs": (lambda hosts: hosts["c"].write(".ssh/bin/stat", "#!/bin/sh\necho nfs\n").chmod(0o755), "--ssh-dir"),
}


@pytest.mark.parametrize("failure", FAILURES)
def test_a_host_that_fails_is_named_and_nothing_is_left(hosts, failure):
    cause, message = FAILURES[failure]
    cause(hosts)
    known = (hosts.laptop.home / ".ssh/known_hosts").read_text()
    for line, code in (f"cluster up remote {HOSTS}", 1 if failure == "busy-port" else 3), \
                      (f"lab run steady-load {HOSTS}", 3):
        error = hosts.loyal(line, code)
        assert message in error and set(re.findall(r"host ([a-d])\b", error)) == {"c"}, error
        assert not hosts.leftovers() and not (hosts.laptop.home / "remote").exists()
    assert (hosts.laptop.home / ".ssh/known_hosts").read_text() == known


@pytest.mark.parametrize("command", ["cluster up remote", "lab run steady-load", "lab sweep steady-load"])
def test_a_name_that_is_not_plain_is_refused_before_ssh_runs(tmp_path, command):
    (tmp_path / "ssh").write_text(f"#!/bin/sh\n: > {tmp_path}/ran\n")
    (tmp_path / "ssh").chmod(0o755)
    loyal = f"env PATH={tmp_path}:{rig.PROGRAMS} loyal {command}"
    for name in "-oProxyCommand=true", "-v", "me@-v", "a b", "a;b", "a'b", 'a"b', "$(a)", "a\nb", "a@b@c", "ssh://a":
        assert "--hosts" in rig.run(f"{loyal} --ssh --hosts={shlex.quote(name)},b,c,d", 2, tmp_path)
    assert "--ssh-dir" in rig.run(f"{loyal} {HOSTS} --ssh-dir 'a\nb'", 2, tmp_path)
    assert "--base-port" in rig.run(f"{loyal} {HOSTS} --base-port 0", 2, tmp_path)
    assert "--hosts" in rig.run(f"{loyal} --ssh", 2, tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["ssh"]


@pytest.mark.parametrize("line, cause", [
    ("run one-traitor-too-many", "only its own"), ("run liars-of-seven", "needs 7 hosts"),
    ("run twins", "only in the simulator"), ("run replace-traitor", "on this machine"),
    ("sweep steady-load --replicas 4,7", "needs 7 hosts"), ("run crash-f --sim", "--sim")])
def test_a_scenario_that_cannot_run_on_hosts_is_refused_without_ssh(tmp_path, line, cause):
    assert cause in rig.run(f"env PATH={rig.PROGRAMS} loyal lab {line} {HOSTS}", 2, tmp_path)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL], ids=["ctrl-c", "kill"])
def test_an_interrupted_command_leaves_nothing_on_the_hosts(hosts, number):
    def interrupt(job):
        if number == signal.SIGINT:
            press_ctrl_c(job.process)
            assert job.wait() != 0 and not hosts.leftovers()
        else:
            job.kill()
            rig.soon(lambda: not hosts.leftovers(), "the hosts' own cleanup")

    hosts.laptop.write("long.toml", scenario("{at = 0.5, pause = '1 5m'}", 600))
    run = hosts.start(f"lab run long.toml {HOSTS}")
    run.says("replica 1")
    interrupt(run)

    # Without a route to one replica, `up` keeps waiting for it.
    rig.run(f"{hosts.laptop.host.run} ip rule add dport 7503 prohibit")
    up = hosts.start(f"cluster up remote {HOSTS} --timeout 10m")
    rig.soon(lambda: hosts.replica_counts() == [1] * 4, "the start of the replicas")
    interrupt(up)
    assert (hosts.laptop.home / "remote").exists() == (number == signal.SIGKILL)
    error = hosts.loyal(f"cluster up remote {HOSTS} --timeout 3s", 3)
    assert "host d: its replica does not respond" in error and hosts.replica_counts() == [0] * 4
    if number == signal.SIGKILL:
        hosts.loyal("cluster wipe remote --yes")  # The cluster existed, so its replicas have kept their data.
    assert not hosts.leftovers()


def test_a_sweep_runs_clusters_of_several_sizes_and_steps_on_their_disks(hosts):
    steps = "{at = 0.5, save-disk = 3}, {at = 1, roll-back-disk = 3}, {at = 1.2, restart = 3}, " \
            "{at = 2, lose-disk = 3}, {at = 2.2, restart = 3}"
    hosts.laptop.write("disks.toml", scenario(steps, 2))
    hosts.loyal("lab sweep disks.toml --replicas 4,7 --hosts a,b,c,d,a,b,c --ssh --runs-csv runs.csv")
    runs = list(csv.DictReader((hosts.laptop.home / "runs.csv").read_text().splitlines()))
    assert [run["result"] for run in runs] == ["safe", "safe"]
    assert all("--hosts a,b,c,d,a,b,c --ssh" in run["replay"] for run in runs)
    assert not hosts.leftovers()


def test_the_lab_sees_a_replica_exit_or_refuse_to_restart_on_its_host(hosts):
    hosts.loyal(f"lab run crash-stop-restart-refused {HOSTS} --out out")
    assert "refused to restart (exit code 70)" in (hosts.laptop.home / "out/record.json").read_text()
    hosts.laptop.write("long.toml", scenario("", 600))
    run = hosts.start(f"lab run long.toml {HOSTS}")
    run.says("during")
    rig.kill(*hosts["b"].replicas())
    run.says("replica 1 exited: signal 9 (Killed) on host b")


def test_a_replica_that_may_have_voted_is_not_initialized_again_after_a_failed_start(hosts):
    hosts.loyal(f"cluster up remote {HOSTS} --only 0,1")
    occupy_port(hosts)
    assert "host c" in hosts.loyal("cluster up remote", 1)
    assert list(hosts["d"].home.glob("loyalkv-*/data")) and not list((hosts.laptop.home / "remote").glob("data/*/*"))


def test_no_cluster_is_created_beside_the_hosts_of_an_earlier_one(tmp_path):
    (tmp_path / "cluster.ssh").touch()
    assert "earlier cluster" in rig.run(f"loyal cluster up {tmp_path} --replicas 4 --base-port 0", 2)
    assert not (tmp_path / "keys").exists()
