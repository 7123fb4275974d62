"""A command that is interrupted says what it has done."""
import os
import re
import signal
import subprocess

from jobs import Jobs, has_signal
from rig import PATIENCE_S, soon


def interrupt_when(jobs, line, is_under_way, **options):
    """Returns the command's error output. It must die of the signal, so that a shell aborts its script."""
    process = jobs.start(line, **options)
    soon(lambda: has_signal(process.pid, "SigCgt", signal.SIGINT) and is_under_way(), "the command's work")
    process.send_signal(signal.SIGINT)
    assert process.wait(PATIENCE_S) == -signal.SIGINT, jobs.errors()
    return jobs.errors()


def fill(cluster, prefix, count):
    cluster.loyal("import - --no-header", stdin="".join(f"{prefix}{number:06}\tv\n" for number in range(count)))


def test_an_interrupted_delete_says_how_many_keys_it_has_deleted(cluster, tmp_path, at_end):
    fill(cluster, "k", 60_000)
    cluster.loyal("net delay all all 100ms")  # The remaining batches take seconds.
    error = interrupt_when(Jobs(cluster, tmp_path, at_end), "loyal del --prefix k",
                           lambda: not cluster.loyal("get k000000", None))
    deleted, first = re.search(r"after (\d+) keys were deleted; the keys from k(\d+) on remain", error).groups()
    assert 0 < int(deleted) == int(first) == 60_000 - int(cluster.loyal("get --prefix k --count"))


def test_an_interrupted_reencryption_says_how_far_it_got(cluster, tmp_path, at_end):
    fill(cluster, "k", 20_000)
    cluster.loyal("--keyring ring keyring new k")
    cluster.loyal("net delay all all 100ms")
    error = interrupt_when(Jobs(cluster, tmp_path, at_end), "loyal --keyring ring keyring reencrypt --plaintext",
                           lambda: cluster.json("get k002000 --raw-values")["version"] == 2)
    assert 0 < int(re.search(r"at least (\d+) values", error)[1]) < 20_000


def test_an_interrupted_defragmentation_says_how_many_replicas_have_finished(jobs):
    pid = int((jobs.cluster.folder / "run/replica-3.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    jobs.at_end.callback(os.kill, pid, signal.SIGCONT)
    assert re.search(r"[0-3] of 4 replicas had finished", interrupt_when(jobs, "loyal defragment", lambda: True))


def test_an_interrupted_start_says_that_the_replicas_keep_running(jobs):
    pid = int((jobs.cluster.folder / "run/replica-3.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    jobs.at_end.callback(os.kill, pid, signal.SIGCONT)
    assert "keep running until you run `loyal cluster down" in interrupt_when(jobs, "loyal cluster up", lambda: True)


def test_a_signal_ends_a_script_of_the_shell_and_not_just_its_current_line(jobs):
    (jobs.directory / "script").write_text("put before v\nwatch idle\nput after v\n")
    assert "interrupted in line 2" in interrupt_when(jobs, "loyal shell < script", lambda: True)
    jobs.cluster.loyal("get after", 1)


def test_a_finished_line_of_a_script_leaves_no_signal_handler_behind(jobs):
    shell = jobs.start("loyal shell", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    shell.stdin.write(b"lock finished -q -- true\nput next v\n")
    shell.stdin.flush()
    assert shell.stdout.readline() == b"OK\n"
    shell.terminate()
    assert shell.wait(PATIENCE_S) == -signal.SIGTERM


def test_an_export_of_an_unreadable_revision_creates_no_file(jobs):
    jobs.cluster.loyal("put k 1")
    revision = jobs.cluster.json("put k 2")["revision"]
    jobs.cluster.loyal(f"compact {revision} --as admin")
    for wrong, cause in ((revision - 1, "compacted"), (revision + 1000, "does not exist yet")):
        assert cause in jobs.cluster.loyal(f"export {jobs.directory}/all.tsv --rev {wrong}", 1)
    assert not (jobs.directory / "all.tsv").exists()
