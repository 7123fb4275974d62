"""Runs the same jobs under flock(1) and under `loyal lock` or `loyal elect`, and compares what they observe."""
import os
import signal
import subprocess
import uuid

import pytest
from jobs import Terminal, content, state_of
from rig import PATIENCE_S, run, soon

WRAPPERS = {"flock": "flock --close {name}", "lock": "loyal --timeout 90s lock {name} --ttl 5m --",
            "elect": "loyal --timeout 90s -w json elect {name} me --ttl 5m --"}

# Each job is a Bash line in which WRAP stands for the wrapper.
JOBS = {
    "binary input and output": r"printf 'a\0\377b' | WRAP cat | od -c",
    "an archive on standard output": "echo x > f; WRAP tar -cz f > f.tgz; tar -tzf f.tgz",
    "unread input stays": "printf '1\\n2\\n' | { WRAP sh -c 'read line'; cat; }",
    "standard error": "WRAP sh -c 'echo out; echo error >&2' 2>&1 > /dev/null",
    "exit codes": "for code in 0 1 2 42 255; do WRAP sh -c \"exit $code\"; echo $?; done",
    "death by a signal": "WRAP sh -c 'kill -KILL $$'; echo $?; WRAP sh -c 'kill -USR1 $$'; echo $?",
    "arguments": "WRAP printf '<%s>' '' ' ' '[a,b]' --ttl= -- -w json",
    "a script without #!": "echo 'echo ran' > script; chmod +x script; WRAP ./script",
    "open descriptors": "WRAP ls /proc/self/fd",
    "a descriptor of the caller": "WRAP sh -c 'echo passed >&7' 7>&1",
    "closed input": "WRAP echo ran <&-",
    "a closed pipe": "set -o pipefail; WRAP yes | head -1; echo $?",
    "signal dispositions": "WRAP grep -E 'Sig(Ign|Blk)' /proc/self/status",
    "ignored signals": "trap '' HUP PIPE USR1; WRAP grep SigIgn /proc/self/status",
    "directory, mask and limits": "umask 027; ulimit -Sn 200; WRAP sh -c 'pwd; umask; ulimit -n'",
    "a daemon survives": "mkfifo p; WRAP sh -c '(read go < p; echo alive > p) > /dev/null 2>&1 &'; echo > p; cat p",
}

# The intended differences: a job, and its output under flock and under loyal.
DIFFERENCES = {
    # Release 0.1.0 chose the code for invalid input.
    "a missing program": ("WRAP ./missing 2> /dev/null; echo $?", "69\n", "2\n"),
    # A supervisor knows only the wrapper's process ID. flock dies, and leaves the command running.
    "forwarded signals": ("mkfifo p; WRAP sh -c 'trap \"exit 9\" USR1; echo $$ > p; while :; do sleep 0.1; done' & "
                          "read pid < p; kill -USR1 $!; wait $! 2> /dev/null; echo $?; kill $pid 2> /dev/null",
                          "138\n", "9\n"),
    # A lease cannot be inherited, so the children of a killed command must not outlive it.
    "children of a killed command": ("WRAP sh -c 'sleep 999 > /dev/null & echo $! > pid; kill -KILL $$'; "
                                     "kill $(cat pid) 2> /dev/null; echo $?", "0\n", "1\n"),
    # Without a terminal, `kill 0` in the command does not hit the calling script.
    "the process group": ("WRAP sh -c 'test $(ps -o pgid= $$) = $$'; echo $?", "1\n", "0\n"),
    "the environment": ("WRAP env | cut -d= -f1 | grep -x 'LOYAL_[FL].*' | sort", "",
                        "LOYAL_FENCING_TOKEN\nLOYAL_LEASE\nLOYAL_LOCK\n"),
}


def wrapper(kind):
    return WRAPPERS[kind].format(name=uuid.uuid4().hex)


def observe(jobs, kind, job):
    (jobs.directory / "job.sh").write_text("rm -f p\n" + job.replace("WRAP", wrapper(kind)))
    process = jobs.start("bash job.sh", stdout=subprocess.PIPE)
    return process.communicate(timeout=PATIENCE_S)[0].decode()


@pytest.mark.parametrize("name", JOBS)
def test_a_job_behaves_as_under_flock(jobs, name):
    expected = observe(jobs, "flock", JOBS[name])
    assert expected
    assert observe(jobs, "lock", JOBS[name]) == expected, jobs.errors()
    assert observe(jobs, "elect", JOBS[name]) == expected, jobs.errors()


@pytest.mark.parametrize("name", DIFFERENCES)
def test_a_job_differs_from_flock_as_intended(jobs, name):
    job, *expected = DIFFERENCES[name]
    assert [observe(jobs, kind, job) for kind in ("flock", "lock")] == expected, jobs.errors()


def test_an_option_chooses_the_exit_code_for_a_lock_that_is_not_acquired(jobs):
    job = "flock l flock -n -E 75 l true; echo $?; flock -E 75 l false; echo $?"
    ours = ("loyal lock l -q -- loyal lock l --wait 0s -E 75 -- true; echo $?; "
            "loyal lock l -q --conflict-exit-code 75 -- false; echo $?")
    assert observe(jobs, "lock", ours) == observe(jobs, "flock", job) == "75\n1\n"


def test_the_command_inherits_the_selected_cluster_key_and_keyring(jobs):
    cluster = jobs.cluster
    cluster.loyal("auth add-client job --rights rw")
    cluster.loyal("keyring new secret/ --keyring job.keyring")
    selection = "--cluster cluster --as job --keyring job.keyring"
    job = "sh -c 'cd / && loyal --timeout 90s put secret/k plaintext'"
    assert run(f"loyal {selection} --timeout 90s lock inherits --ttl 5m -- {job}", cwd=cluster.folder.parent) == "OK\n"
    assert cluster.loyal("get secret/k --keyring job.keyring").strip() == "plaintext"
    assert cluster.loyal("history secret/k --authors --keys-only").startswith("job\t")
    variables = "LOYAL_CLUSTER=cluster LOYAL_KEY=cluster/keys/client-job.key LOYAL_KEYRING=job.keyring"
    assert run(f"env {variables} loyal --timeout 90s elect inherits me --ttl 5m -- {job}",
               cwd=cluster.folder.parent) == "OK\n"


def reads_a_password_despite_redirected_input(terminal, wrap, jobs):
    terminal.type(f"{wrap} sh -c 'printf Pass%s word: > /dev/tty; read a < /dev/tty; read b; echo \"got $a $b\"' "
                  "<<< input\n", "Password:")
    return terminal.type("secret\n").split("\r\n")[1]


def sees_the_terminal(terminal, wrap, jobs):
    return terminal.type(f"{wrap} sh -c 'stty size; test -t 0 -a -t 1 -a -t 2; echo $?'\n").split()[-3:]


def shares_the_terminal_with_its_pipeline(terminal, wrap, jobs):
    pager = "(read line; echo pag''er; read a < /dev/tty; echo \"[$a]\")"
    terminal.type(f"{wrap} sh -c 'echo; exec sleep 999' | {pager}\n", "pager")
    terminal.type("key\n", "[key]")
    terminal.type("\x03")
    return "the pager read its key"


def aborts_a_script_on_ctrl_c(terminal, wrap, jobs):
    (jobs.directory / "script").write_text(f"{wrap} sh -c 'echo started; exec sleep 999'\necho continued\n")
    terminal.type("bash script < /dev/null\n", "started")
    return "continued" in terminal.type("\x03"), terminal.exit_code()


def stops_and_continues_with_its_children(terminal, wrap, jobs):
    (jobs.directory / "pid").unlink(missing_ok=True)
    terminal.type(f"{wrap} sh -c 'sh -c \"echo \\$\\$ > pid; read a < /dev/tty\"; exit 3' < /dev/null\n", "\n")
    child = jobs.pid_in("pid")
    report = terminal.type("\x1a")
    # The shell waits only for its own child. Until the grandchild stops, it can still read what is typed next.
    soon(lambda: state_of(child) == "T", "the child's stop")
    stopped = "Stopped" in report, terminal.exit_code()
    terminal.type("fg\n", "exit 3")
    terminal.type("\n")
    return stopped, terminal.exit_code()


def stops_when_it_reads_in_the_background(terminal, wrap, jobs):
    terminal.type(f"{wrap} sh -c 'read a; exit $a' &\n")
    soon(lambda: "Stopped" in terminal.type("jobs\n"), "the job's stop")
    terminal.type("fg\n", "exit $a")
    terminal.type("5\n")
    return terminal.exit_code()


def receives_a_signal_to_its_job_once(terminal, wrap, jobs):
    log = jobs.directory / "signals"
    log.unlink(missing_ok=True)
    # Real-time signals are queued, so a duplicate cannot merge with the original. flock would die of them.
    number = signal.SIGRTMIN + 1
    (jobs.directory / "count.py").write_text(f"""import signal
signal.pthread_sigmask(signal.SIG_BLOCK, [{number}, {number + 1}])
print("counting", flush=True)
while signal.sigwait([{number}, {number + 1}]) == {number}:
    print(1, file=open("signals", "a"))
""")
    immune = f"env --ignore-signal={number},{number + 1} " if wrap.startswith("flock") else ""
    terminal.type(f"{immune}{wrap} python3 count.py\n", "counting")
    group = os.tcgetpgrp(terminal.master.fileno())
    for count in range(1, 4):
        os.killpg(group, number)
        soon(lambda: len(content(log).split()) >= count, "the signal")
    # The last signal is forwarded, so it cannot overtake a duplicate.
    (os.killpg if immune else os.kill)(group, number + 1)
    terminal.until("ready> ")
    return content(log)


@pytest.mark.parametrize("session, expected", [
    (reads_a_password_despite_redirected_input, "got secret input"), (sees_the_terminal, ["24", "80", "0"]),
    (shares_the_terminal_with_its_pipeline, "the pager read its key"), (aborts_a_script_on_ctrl_c, (False, 130)),
    (stops_and_continues_with_its_children, ((True, 148), 3)), (stops_when_it_reads_in_the_background, 5),
    (receives_a_signal_to_its_job_once, "1\n1\n1\n")], ids=lambda value: getattr(value, "__name__", ""))
def test_a_job_on_a_terminal_behaves_as_under_flock(jobs, session, expected):
    for kind in ("flock", "lock"):
        assert session(Terminal(jobs), wrapper(kind), jobs) == expected, kind
