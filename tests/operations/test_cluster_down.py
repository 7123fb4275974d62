"""`loyal cluster down` and its neighbors find a directory's processes, whatever has happened to its files."""
import contextlib
import os
import select
import shutil
import signal

import pytest
from rig import Cluster, Running, run, soon

GATEWAY = "--gateway --gateway-listen 127.0.0.1:0"


class Started:
    """Three replicas and a gateway. They are killed at the end of the test, wherever their directory is by then."""

    def __init__(self, directory, at_end):
        directory.parent.mkdir()
        self.directory = directory
        self.cluster = Cluster(directory, at_end, "--replicas 3 --fault-model crash --experiments", up=False)
        at_end.callback(directory.parent.mkdir, exist_ok=True)
        up = self.cluster.json(f"cluster up {GATEWAY}")
        self.pids = [each["pid"] for each in [*up["replicas"], up["gateway"]]]
        self.handles = [os.pidfd_open(pid) for pid in self.pids]
        at_end.callback(self.kill)

    def running(self):
        return [not select.select([handle], [], [], 0)[0] for handle in self.handles]

    def kill(self):
        for handle in self.handles:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(handle, signal.SIGKILL)
        soon(lambda: not any(self.running()))
        for handle in self.handles:
            os.close(handle)


@pytest.fixture
def started(tmp_path, at_end):
    return Started(tmp_path / "parent/cluster", at_end)


def lose_pid_files(directory):
    for file in directory.glob("run/*.pid"):
        file.unlink()
    return directory


def rename(directory):
    return directory.rename(directory.with_name("renamed"))


def rename_parent_and_link(directory):
    parent = directory.parent.rename(directory.parent.with_name("moved"))
    parent.with_name("link").symlink_to(parent / directory.name)
    return lose_pid_files(parent.with_name("link"))


def rename_and_delete_run(directory):
    shutil.rmtree(directory / "run")
    return rename(directory)


def move_logs_away(directory):
    for file in directory.glob("run/*.log"):
        file.rename(directory.parent / file.name)
    return directory


@pytest.mark.parametrize("change", [rename, lose_pid_files, rename_parent_and_link, rename_and_delete_run,
                                    move_logs_away])
def test_cluster_down_stops_the_replicas_and_the_gateway_after_their_files_have_changed(started, change):
    directory = change(started.directory)
    assert "stopped" in run(f"loyal cluster down {directory} --only 1")
    assert started.running() == [True, False, True, True]
    assert run(f"loyal cluster down {directory}").count("was not running") == 1
    assert not any(started.running())


def test_cluster_up_wipe_and_reset_find_the_processes_of_a_renamed_directory(started, at_end):
    directory = lose_pid_files(rename(started.directory))
    at_end.callback(run, f"loyal cluster down {directory}", None)
    lines = run(f"loyal cluster up {directory} {GATEWAY}").splitlines()
    assert [int(line.split("pid")[1].split()[0]) for line in lines] == started.pids
    assert "is running" in run(f"loyal cluster wipe {directory} --yes", 2)
    run(f"loyal cluster reset {directory} --yes")
    assert not any(started.running())


def test_a_replica_is_found_during_the_downtime_of_an_injected_crash(started):
    started.cluster.loyal("cluster down --only 1,2")
    started.cluster.loyal("fault set 0 crash-recovery --every 2s --down 600s")
    soon(lambda: "event=down" in (started.directory / "run/replica-0.log").read_text())
    directory = lose_pid_files(rename(started.directory))
    assert "replica 0 is running" in run(f"loyal cluster wipe {directory} --yes", 2)
    run(f"loyal cluster down {directory}")
    assert not any(started.running())


def test_a_copy_of_the_directory_never_stops_the_original_even_at_its_old_path(started):
    original = rename(started.directory)
    ignored = shutil.ignore_patterns("data")
    shutil.copytree(original, started.directory, ignore=ignored)
    assert started.cluster.loyal("cluster down").count("was not running") == 3
    started.cluster.loyal("cluster wipe --yes")
    run(f"cp --archive --link {original} {started.directory}")
    started.cluster.loyal("cluster down", None)
    assert all(started.running())


def test_a_pid_file_that_names_another_replica_does_not_stop_it(started):
    started.cluster.loyal("cluster down --only 0")
    (started.directory / "run/replica-0.pid").write_text(f"{started.pids[1]}\n")
    assert "was not running" in started.cluster.loyal("cluster down --only 0")
    assert started.running() == [False, True, True, True]


def test_cluster_down_names_the_processes_of_a_directory_that_was_moved_by_copying(started):
    moved = started.directory.with_name("moved")
    shutil.copytree(started.directory, moved, ignore=shutil.ignore_patterns("data"))
    started.directory.joinpath("data").rename(moved.with_name("data"))
    # A running process can create a file at the old path, which would make a deletion in place fail.
    shutil.rmtree(rename(started.directory))
    said = run(f"loyal cluster down {moved}", 7)
    assert all(f"kill {pid}" in said for pid in started.pids) and all(started.running())


@pytest.mark.parametrize("data", ["", "--data elsewhere"])
def test_cluster_down_stops_the_others_and_names_a_replica_that_was_started_by_hand(started, tmp_path, at_end, data):
    started.cluster.loyal("cluster down --only 2")
    replica = Running(f"loyald --config parent/cluster --id 2 {data}", tmp_path / "log", at_end)
    replica.says("event=start")
    said = started.cluster.loyal("cluster down", 7)
    assert f"replica 2 (pid {replica.process.pid}) is still running" in said and "was not running" not in said
    assert replica.process.poll() is None and not any(started.running())


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")
def test_cluster_down_reports_that_it_lacks_the_permission(started):
    # This user can open all files, but can neither signal nor inspect the processes.
    down = "setpriv --reuid 65534 --inh-caps +dac_override --ambient-caps +dac_override loyal cluster down"
    assert run(f"{down} {started.directory}", 7).count("no permission to stop") == 4
    directory = rename(started.directory)
    assert run(f"{down} {directory}", 7).count("no permission to stop") == 4
    assert run(f"{down} {lose_pid_files(directory)}", 7).count("permission") == 3
    assert all(started.running())
