"""Two jobs never run under one lock, whatever happens to `loyal lock`, and a lost lock is reported."""
import json
import os
import signal
import subprocess
import uuid

import pytest
from jobs import Jobs, Terminal, content, process_status, state_of
from rig import PATIENCE_S, PROGRAMS, Cluster, run, soon

# The command ignores SIGTERM. It has a child, and an orphaned descendant in a session of its own.
STUBBORN = """trap '' TERM
(setsid sh -c 'echo $$ > daemon; exec sleep 999' &)
sh -c 'echo $$ > child; exec sleep 999' &
echo $PPID > guard; echo $$ > command; wait
"""

# Appends each signal's number to a file. Real-time signals are queued, so it would record their duplicates.
RECORDER = """import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
print(os.getpid(), file=open("command", "w"))
while (number := signal.sigwait(signal.valid_signals())) != signal.SIGRTMAX:
    print(int(number), file=open("signals", "a"))
"""


@pytest.fixture
def name():
    return uuid.uuid4().hex


def start_stubborn(jobs, name, start, ttl="3s"):
    (jobs.directory / "stubborn").write_text(STUBBORN)
    holder = start(f"loyal --timeout 90s lock {name} --ttl {ttl} -- sh stubborn")
    return holder, [jobs.pid_in(file) for file in ("command", "child", "daemon")]


def assert_all_are_gone_for_the_next_holder(jobs, name, pids):
    check = f"ps -o stat= -p {','.join(map(str, pids))} | grep -v Z; true"
    assert jobs.cluster.loyal(f"--timeout 90s lock {name} --ttl 60s -q -- sh -c '{check}'") == "", jobs.errors()


@pytest.mark.parametrize("send, number, code", [
    (os.kill, signal.SIGKILL, -9), (os.killpg, signal.SIGKILL, -9), (os.kill, signal.SIGUSR1, 138),
    (os.kill, signal.SIGSTOP, 1), (os.killpg, signal.SIGSTOP, 1)], ids=lambda value: getattr(value, "__name__", value))
def test_all_descendants_exit_before_the_next_holder_if_loyal_is_killed_or_stopped(jobs, name, send, number, code):
    holder, pids = start_stubborn(jobs, name, jobs.start)
    send(holder.pid, number)
    assert_all_are_gone_for_the_next_holder(jobs, name, pids)
    holder.send_signal(signal.SIGCONT)
    assert holder.wait(PATIENCE_S) == code


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
def test_all_descendants_exit_even_if_the_guard_is_killed_or_stopped_too(jobs, name, number):
    holder, pids = start_stubborn(jobs, name, jobs.start)
    os.kill(jobs.pid_in("guard"), number)
    holder.kill()
    assert_all_are_gone_for_the_next_holder(jobs, name, pids)


def test_a_job_that_stays_stopped_after_ctrl_z_is_killed_and_reports_the_lost_lock(jobs, name):
    terminal = Terminal(jobs)
    _, pids = start_stubborn(jobs, name, lambda line: terminal.type(line + " < /dev/null\n", "\n"))
    assert "Stopped" in terminal.type("\x1a")
    assert_all_are_gone_for_the_next_holder(jobs, name, pids)
    assert "the lock was lost" in terminal.type("fg\n") and terminal.exit_code() == 1


def test_a_holder_that_cannot_reach_the_cluster_kills_its_command(cluster, tmp_path, at_end, name):
    jobs = Jobs(cluster, tmp_path, at_end)
    holder, pids = start_stubborn(jobs, name, lambda line: jobs.start(line.replace("90s", "5s")), "5s")
    cluster.loyal("cluster down")
    assert holder.wait(PATIENCE_S) == 1 and "could not be renewed" in jobs.errors()
    assert {state_of(pid) for pid in pids} == {"Z"}


@pytest.mark.parametrize("line", ["lock l --ttl 1h", "lock l --ttl 1h -- sh -c 'echo held; exec sleep 999'",
                                  "lease keep-alive {lease}"])
def test_a_holder_that_wakes_up_after_its_ttl_knows_that_its_lease_is_gone(cluster, tmp_path, at_end, line):
    line = line.format(lease=cluster.loyal("lease grant 1h").strip())
    holder = Jobs(cluster, tmp_path, at_end).start(f"env LD_PRELOAD={PROGRAMS}/loyal_suspended_clock.so loyal {line}",
                                                   stdout=subprocess.PIPE)
    assert holder.stdout.readline()
    cluster.loyal("cluster down")  # Only its own clock can tell the holder.
    (tmp_path / "resumed").touch()
    assert holder.wait(PATIENCE_S) in ((1,) if "lock" in line else (3, 4))


def test_renewals_keep_the_command_running_beyond_the_ttl(jobs, name):
    assert jobs.start(f"loyal --timeout 90s lock {name} --ttl 5s -- sleep 6").wait(PATIENCE_S) == 0, jobs.errors()


def test_a_revoked_lease_is_reported_even_if_the_command_exits_before_the_next_renewal(jobs, name):
    revoke = "trap \"\" TERM; exec loyal lease revoke $LOYAL_LEASE"
    assert jobs.start(f"loyal -w json lock {name} --ttl 1h -- sh -c '{revoke}'").wait(PATIENCE_S) == 1
    assert json.loads(jobs.errors().splitlines()[-1])["error"]["code"] == "lock_lost"


@pytest.mark.parametrize("command", ["", r"""-- sh -c 'echo {\"lease\": $LOYAL_LEASE}; exec sleep 999'"""])
def test_a_revoked_lease_ends_the_holder_long_before_the_next_renewal(jobs, name, command):
    holder = jobs.start(f"loyal -w json lock {name} --ttl 1h {command}", stdout=subprocess.PIPE)
    jobs.cluster.loyal(f"lease revoke {json.loads(holder.stdout.readline())['lease']}")
    assert holder.wait(PATIENCE_S) == 1 and "lock_lost" in jobs.errors()


def test_an_evicted_holder_stops_its_command_although_its_lease_lives_on(tmp_path, at_end):
    admins = "--client a-admin=read,write,admin --client b-admin=read,write,admin"
    cluster = Cluster(tmp_path / "cluster", at_end, admins)
    cluster.loyal("members set governed=true approvers=a-admin,b-admin approvals=2")
    cluster.loyal("--as a-admin auth add-client a-app --rights rw --prefix a/")
    jobs = Jobs(cluster, tmp_path, at_end)
    holder = jobs.start("loyal --as a-app lock a/l --ttl 1h -- sh -c 'echo $$ > command; exec sleep 999'")
    jobs.pid_in("command")
    cluster.loyal("--as a-admin auth revoke a-app write --prefix a/")
    assert cluster.json("--as a-admin lock a/l --evict")["evicted"] == 1
    assert holder.wait(PATIENCE_S) == 1 and "evicted" in jobs.errors()


def test_a_client_without_the_read_permission_can_hold_a_lock(jobs, name):
    jobs.cluster.loyal(f"auth add-client {name} --rights write")
    assert jobs.cluster.loyal(f"--as {name} lock {name} -q -- echo ran") == "ran\n"


def start_recorder(jobs, name):
    (jobs.directory / "recorder.py").write_text(RECORDER)
    holder = jobs.start(f"loyal --timeout 90s elect {name} me --ttl 5m -- python3 recorder.py")
    return holder, jobs.pid_in("command")


def recorded(jobs):
    return list(map(int, content(jobs.directory / "signals").split()))


@pytest.mark.parametrize("send", [os.kill, os.killpg])
def test_every_catchable_signal_reaches_the_command_once_each_time(jobs, name, send):
    holder, _ = start_recorder(jobs, name)
    numbers = 2 * sorted(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP, signal.SIGRTMAX})
    for count, number in enumerate(numbers, 1):
        send(holder.pid, number)
        soon(lambda: len(recorded(jobs)) >= count, f"signal {number}")
    holder.send_signal(signal.SIGRTMAX)
    assert holder.wait(PATIENCE_S) == 0 and recorded(jobs) == numbers


@pytest.mark.parametrize("sender", ["timeout", "killall"])
def test_a_signal_that_is_sent_to_several_processes_of_loyal_reaches_the_command_once(jobs, name, sender):
    holder, command = start_recorder(jobs, name)
    guard = int(process_status(command)["PPid"])
    witness = int(process_status(guard)["PPid"])
    holder.send_signal(signal.SIGSTOP)  # This test could be descheduled between its signals.
    for pid in (holder.pid, -holder.pid) if sender == "timeout" else (holder.pid, witness, guard):
        os.kill(pid, signal.SIGRTMIN)
    holder.send_signal(signal.SIGCONT)
    soon(lambda: signal.SIGRTMIN in recorded(jobs), "the signal")
    holder.send_signal(signal.SIGRTMAX)
    assert holder.wait(PATIENCE_S) == 0 and recorded(jobs).count(signal.SIGRTMIN) == 1


def test_sigterm_also_reaches_the_children_that_a_script_waits_for(jobs, name):
    script = "trap \"exit 7\" TERM; sh -c \"echo \\$\\$ > child; exec sleep 999\""
    holder = jobs.start(f"loyal --timeout 90s lock {name} -- sh -c '{script}'")
    jobs.pid_in("child")
    holder.terminate()
    assert holder.wait(PATIENCE_S) == 7


def test_the_helper_processes_do_not_match_a_search_for_loyal(jobs, name):
    holder, _ = start_recorder(jobs, name)
    assert run(f"pgrep --full 'loyal.*{name}'").split() == [str(holder.pid)]
    assert run(f"pgrep --session {holder.pid} loyal").split() == [str(holder.pid)]


def test_without_a_terminal_sigtstp_stops_the_command_and_sigcont_continues_it(jobs, name):
    holder = jobs.start(f"loyal --timeout 90s lock {name} --ttl 5m -- sh -c 'echo $$ > command; exec sleep 999'")
    command = jobs.pid_in("command")
    for number, state in ((signal.SIGTSTP, "T"), (signal.SIGCONT, "S")):
        holder.send_signal(number)
        soon(lambda: state_of(command) == state, f"the state {state}")


def test_the_children_of_an_interrupted_script_may_finish_while_the_lock_is_still_held(jobs, name):
    (jobs.directory / "server").write_text(f"""trap 'sleep 3; loyal elect {name} --query > drained; exit' TERM
        echo $$ > child; while :; do sleep 1; done""")
    holder = jobs.start(f"loyal --timeout 90s elect {name} me --ttl 5m -- sh -c 'sh server; true'")
    jobs.pid_in("child")
    holder.terminate()
    assert holder.wait(PATIENCE_S) == 143 and content(jobs.directory / "drained") == "me\n"


def test_a_daemon_survives_a_command_that_succeeds_after_a_reload(jobs, name):
    (jobs.directory / "server").write_text("""trap 'exit 0' HUP
        setsid sh -c 'echo $$ > daemon; exec sleep 999' &
        wait""")
    holder = jobs.start(f"loyal --timeout 90s lock {name} --ttl 5m -- sh server")
    daemon = jobs.pid_in("daemon")
    holder.send_signal(signal.SIGHUP)
    assert holder.wait(PATIENCE_S) == 0 and state_of(daemon) != "Z"


def test_a_command_in_the_shell_inherits_none_of_the_cached_connections(jobs, name):
    script = f"put {name} v\nlock {name} -q -- ls /proc/self/fd\nget {name}\n"
    assert jobs.cluster.loyal("shell", stdin=script).split() == ["OK", "0", "1", "2", "3", "v"]
