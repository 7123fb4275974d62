"""`loyal demo`, with piped input and on a terminal."""
import contextlib
import json
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import termios
import urllib.request
from pathlib import Path

import pytest
from rig import PATIENCE_S, PROGRAMS, environment, run, soon

PROMPT = "default@cluster> "


def processes_in(directory):
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if f"{directory}/loyal-demo.".encode() in file.read_bytes():
                found.append(int(file.parent.name))
    return found


def leftovers(directory):
    return processes_in(directory) + list(directory.glob("loyal-demo.*"))


@pytest.fixture(autouse=True)
def nothing_is_left(tmp_path, at_end):
    yield
    left = leftovers(tmp_path)
    for pid in processes_in(tmp_path):
        os.kill(pid, signal.SIGKILL)
    assert not left


def piped(tmp_path, options, script="", code=0, variables=""):
    return run(f"env TMPDIR={tmp_path} {variables} loyal demo {options}", code, tmp_path, script)


class OnTerminal:
    def __init__(self, tmp_path, at_end, options="", programs=PROGRAMS):
        master, self.slave = os.openpty()
        self.master = at_end.enter_context(open(master, "r+b", buffering=0))
        at_end.callback(os.close, self.slave)
        self.settings = termios.tcgetattr(self.slave)
        self.unread = ""
        self.process = subprocess.Popen(
            shlex.split(f"env --default-signal TERM=xterm TMPDIR={tmp_path} setsid --ctty loyal demo {options}"),
            stdin=self.slave, stdout=self.slave, stderr=self.slave, cwd=tmp_path, env=environment(programs))
        at_end.callback(self.process.wait)
        at_end.callback(self.process.kill)

    def until(self, text=PROMPT):
        while text not in self.unread:
            assert select.select([self.master], [], [], PATIENCE_S)[0], f"no {text!r} in {self.unread}"
            self.unread += self.master.read(65536).decode(errors="replace")
        before, _, self.unread = self.unread.partition(text)
        return before

    def enter(self, line, until=PROMPT):
        self.master.write(line.encode() + b"\n")
        return self.until(until)

    def end(self, how):
        """`how` is a signal, or the keys to type."""
        (self.master.write if isinstance(how, bytes) else self.process.send_signal)(how)
        return self.process.wait(PATIENCE_S)


def console(url, path):
    address, token = url.split("#")
    request = urllib.request.Request(address + path, b"{}", {"X-Lab-Key": token})
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
        return json.load(response)


def with_fake_loyald(tmp_path, source):
    programs = tmp_path / "bin"
    programs.mkdir()
    shutil.copy(PROGRAMS / "loyal", programs)
    (programs / "loyald").write_text(f"#!/bin/bash\n{source}\n")
    (programs / "loyald").chmod(0o755)
    return programs


def test_the_demo_assigns_byzantine_faults_starting_with_the_primary_and_runs_piped_commands(tmp_path):
    options = "--replicas 7 --traitors 1:lie-to-clients --traitors '1:stale-reads clock-lie=+10s' --timeout 60s -w json"
    *_, status, _, read = piped(tmp_path, options, "status\nput a hello\nget a -w simple\n").splitlines()
    replicas = json.loads(status)["replicas"]
    first = next(each["id"] for each in replicas if each["role"] == "primary")
    assert [replicas[(first + i) % 7]["fault"] for i in range(7)] == \
        ["byzantine lie-to-clients", "byzantine stale-reads clock-lie=+10s"] + 5 * ["none"]
    assert read == "hello"


def test_the_demo_ignores_the_users_cluster_variables_and_returns_the_script_exit_code(tmp_path):
    variables = "LOYAL_CLUSTER=mine LOYAL_KEY=my.key LOYAL_KEYRING=my.keyring"
    output = piped(tmp_path, "--timeout 60s --keep-going", "put a hello\nget missing\nget a\ndemo\n", 1, variables)
    assert "\nhello\n" in output and "inside the shell" in output


@pytest.mark.parametrize("model, restarts", [("crash-stop", False), ("crash-recovery", True)])
def test_the_fault_model_decides_whether_a_crashed_replica_restarts(tmp_path, at_end, model, restarts):
    demo = OnTerminal(tmp_path, at_end, f"--replicas 3 --fault-model {model}")
    demo.until()
    pid = processes_in(tmp_path)[0]
    process = os.pidfd_open(pid)
    at_end.callback(os.close, process)
    os.kill(pid, signal.SIGKILL)
    assert select.select([process], [], [], PATIENCE_S)[0]
    assert ("cannot restart" not in demo.enter("cluster up")) == restarts
    assert len(processes_in(tmp_path)) == 2 + restarts
    assert demo.end(b"exit\n") == 0


@pytest.mark.parametrize("options, cause", [
    ("--traitors silent", "COUNT:BEHAVIOR"), ("--traitors 1:", "COUNT:BEHAVIOR"), ("--traitors 1:rude", "rude"),
    ("--traitors 3:silent --traitors 2:silent", "5 traitors"), ("--replicas 2", "3 to 31"),
    ("--cluster mine", "its own cluster")])
def test_the_demo_rejects_invalid_options_with_an_error_that_states_the_cause(tmp_path, options, cause):
    assert cause in piped(tmp_path, options, code=2)


@pytest.mark.parametrize("how, code", [(b"\x04", 0), (b"exit\n", 0), (signal.SIGTERM, 143), (signal.SIGHUP, 129)])
def test_the_cluster_is_gone_and_the_terminal_restored_before_the_demo_exits(tmp_path, at_end, how, code):
    demo = OnTerminal(tmp_path, at_end)
    assert "fault report" in demo.until()
    assert len(processes_in(tmp_path)) == 4
    assert demo.end(how) == code
    assert not leftovers(tmp_path)
    assert termios.tcgetattr(demo.slave) == demo.settings


def test_closing_the_terminal_stops_the_demo_and_removes_its_cluster(tmp_path, at_end):
    demo = OnTerminal(tmp_path, at_end)
    demo.until()
    demo.master.close()
    demo.process.wait(PATIENCE_S)


def test_sigkill_of_the_demo_stops_its_gateway_and_all_replicas_even_if_paused_or_without_a_pid_file(tmp_path, at_end):
    demo = OnTerminal(tmp_path, at_end)
    demo.until()
    demo.enter("cluster up --gateway --gateway-listen 127.0.0.1:0")
    assert len(processes_in(tmp_path)) == 5
    demo.enter("pause 3 10m")
    next(tmp_path.glob("*/cluster/run/replica-1.pid")).unlink()
    demo.end(signal.SIGKILL)
    soon(lambda: not leftovers(tmp_path), "the cleanup")


def test_ctrl_c_during_startup_removes_the_cluster(tmp_path, at_end):
    programs = with_fake_loyald(tmp_path, f'exec {PROGRAMS}/loyald "$@" --start-after 10m')
    demo = OnTerminal(tmp_path, at_end, programs=programs)
    soon(lambda: sum("event=down" in log.read_text() for log in tmp_path.glob("*/cluster/run/*.log")) == 4)
    assert demo.end(b"\x03") == 130


def test_if_a_replica_fails_to_start_the_demo_prints_its_log_and_removes_the_other_replicas(tmp_path):
    programs = with_fake_loyald(tmp_path, f'[[ $4 == 3 ]] && echo broken && exit 1; exec {PROGRAMS}/loyald "$@"')
    output = piped(tmp_path, "", code=1, variables=f"PATH={programs}")
    assert "broken" in output and "1 of 4 replicas failed to start" in output


def test_ctrl_c_in_the_demo_shell_interrupts_the_running_command_and_leaves_the_cluster_running(tmp_path, at_end):
    demo = OnTerminal(tmp_path, at_end, "--timeout 60s")
    url = re.search(r"http\S+", demo.until())[0]
    demo.enter("put a hello")
    demo.enter("watch a --rev 1", "hello")
    demo.master.write(b"\x03")
    demo.until()
    assert "hello" in demo.enter("get a")
    assert "failure" not in console(url, "keys")
    demo.enter("watch a --rev 1", "hello")
    demo.end(signal.SIGTERM)


def test_the_demo_shell_and_web_console_switch_to_the_new_cluster_after_a_cluster_reset(tmp_path, at_end):
    demo = OnTerminal(tmp_path, at_end, "--traitors 1:lie-to-clients --timeout 60s")
    url = re.search(r"http\S+", demo.until())[0]
    demo.enter("put before 1")
    old = console(url, "about")["cluster_id"]
    demo.enter("cluster reset", "to continue: ")
    assert "nothing was reset" in demo.enter("no")
    assert "before" in str(console(url, "keys"))

    demo.enter("cluster reset", "to continue: ")
    assert "is empty" in demo.enter("reset")
    demo.enter("put afterwards 2")
    assert "lie-to-clients" not in demo.enter("fault list")
    assert console(url, "about")["cluster_id"] != old
    keys = str(console(url, "keys"))
    assert "afterwards" in keys and "before" not in keys
    assert demo.end(b"exit\n") == 0
