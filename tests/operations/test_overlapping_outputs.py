"""Two commands write one output file at the same time. strace pauses or kills a command at a sync."""
import json
import os
import signal
import subprocess

import test_interruptions
from jobs import content
from rig import PATIENCE_S, soon

pytestmark = test_interruptions.pytestmark
SYNC_OF_BACKUP = 3  # The scratch store syncs two directories first.


def signalled_at_sync(jobs, line, name, file, number=1):
    """The command's sync with this number must be that of a file whose name begins with `file`."""
    trace = jobs.directory / f"trace.{name}"
    process = jobs.start(f"strace -D -y -o {trace} -e trace=fsync -e inject=fsync:signal={name}:when={number} {line}",
                         stdout=subprocess.PIPE)
    soon(lambda: f"by SIG{name}" in content(trace), f"SIG{name} at a sync")
    assert f"/{file}" in content(trace).rpartition("fsync(")[2]
    return process


def continued(process):
    """Returns the exit code and the output."""
    process.send_signal(signal.SIGCONT)
    output = process.communicate(timeout=PATIENCE_S)[0]
    return process.returncode, output


def test_a_backup_publishes_its_own_file_and_the_next_one_deletes_that_of_a_killed_backup(jobs):
    cluster, file = jobs.cluster, jobs.directory / "latest.lkv"
    first = signalled_at_sync(jobs, "loyal backup latest.lkv --force -w json", "STOP", file.name, SYNC_OF_BACKUP)
    cluster.loyal("put after-the-first v")
    signalled_at_sync(jobs, "loyal backup latest.lkv --force", "KILL", file.name, SYNC_OF_BACKUP).wait(PATIENCE_S)
    code, output = continued(first)
    assert code == 0, jobs.errors()
    assert cluster.json(f"backup verify {file}")["state_root"] == json.loads(output)["state_root"]
    assert len(list(jobs.directory.glob("latest.lkv?*"))) == 1
    cluster.loyal(f"backup {file} --force")
    assert list(jobs.directory.glob("latest.lkv*")) == [file]


def test_a_backup_deletes_a_scratch_directory_that_a_killed_one_left_an_hour_ago(jobs):
    signalled_at_sync(jobs, "loyal backup killed.lkv", "KILL", ".loyal-scratch-").wait(PATIENCE_S)
    [scratch] = jobs.directory.glob(".loyal-scratch-*")
    jobs.cluster.loyal(f"backup {jobs.directory}/soon.lkv")
    for path in (*scratch.iterdir(), scratch):
        os.utime(path, (0, 0))
    jobs.cluster.loyal(f"backup {jobs.directory}/later.lkv")
    assert not scratch.exists()


def test_a_running_export_cannot_be_resumed(jobs):
    cluster, file = jobs.cluster, jobs.directory / "out.tsv"
    cluster.loyal("put running/k v")
    first = signalled_at_sync(jobs, "loyal export out.tsv --prefix running/", "STOP", "out.tsv")
    assert "another process is writing" in cluster.loyal(f"export {file} --resume", 2)
    assert continued(first)[0] == 0 and file.read_text() == cluster.loyal("export --prefix running/")


def test_an_export_fails_if_its_file_has_been_replaced(jobs):
    first = signalled_at_sync(jobs, "loyal export out.tsv", "STOP", "out.tsv")
    (jobs.directory / "out.tsv").unlink()
    (jobs.directory / "out.tsv").touch()
    assert continued(first)[0] == 7 and "another process replaced" in jobs.errors()


def test_a_benchmark_fails_if_another_has_replaced_its_history(jobs):
    file = jobs.directory / "history"
    first = jobs.start("loyal bench --seconds 3600 --clients 1 --rate 100 --keys 1 --history history")
    soon(lambda: content(file), "the first history")
    jobs.cluster.loyal(f"bench --seconds 1 --clients 1 --rate 10 --keys 1 --history {file}")
    of_second = file.read_text()
    first.send_signal(signal.SIGINT)
    assert first.wait(PATIENCE_S) != 0 and "another process replaced" in jobs.errors()
    assert file.read_text() == of_second
