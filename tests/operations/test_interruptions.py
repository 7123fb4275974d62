"""Commands that create files are killed at each of their steps, and then repeated."""
import itertools
import shutil
import subprocess

import pytest

from rig import PROGRAMS, environment, run

pytestmark = pytest.mark.skipif(
    not shutil.which("strace") or subprocess.run(["strace", "-o", "/dev/null", "true"]).returncode != 0,
    reason="needs strace and the permission to trace")


def interruptions(line, folder, call="fsync"):
    """Kills the command before its 1st, 2nd, ... such system call, and yields each time."""
    for number in itertools.count(1):
        inject = ["strace", "-o", "/dev/null", "-e", f"inject={call}:signal=KILL:when={number}"]
        done = subprocess.run(inject + line.split(), cwd=folder, env=environment(PROGRAMS), capture_output=True)
        if done.returncode == 0:
            assert number > 2
            return
        assert done.returncode in (-9, 137), done.stderr
        yield


def names_in(folder):
    return sorted(str(each.relative_to(folder)) for each in folder.rglob("*"))


def test_an_interrupted_loyald_init_can_be_repeated(tmp_path):
    run("loyal cluster init c --base-port 0", cwd=tmp_path)
    line = "loyald --init --config c --id 2 --data data"
    for _ in interruptions(line, tmp_path):
        assert "0 errors" in run(line + " --check", cwd=tmp_path)
        run(line, cwd=tmp_path)
        assert names_in(tmp_path / "data") == ["birth"]
        shutil.rmtree(tmp_path / "data")


def test_a_repeated_init_syncs_the_directories_that_the_first_one_created(tmp_path):
    run("loyal cluster init c --base-port 0", cwd=tmp_path)
    (tmp_path / "srv/data").mkdir(parents=True)
    for _ in range(2):
        run("strace -y -e trace=fsync -o trace loyald --init --config c --id 2 --data srv/data", cwd=tmp_path)
        for parent in (tmp_path, tmp_path / "srv"):
            assert f"<{parent.resolve()}>" in (tmp_path / "trace").read_text()


def test_an_interrupted_key_new_can_be_repeated(tmp_path):
    line = "loyal key new a --host 127.0.0.1 --out own"
    for _ in interruptions(line, tmp_path):
        if not (tmp_path / "own/a.toml").exists():
            run(line, cwd=tmp_path)
        assert names_in(tmp_path / "own") == ["a-admin.key", "a.key", "a.toml"]
        for key in ("a.key", "a-admin.key"):
            public = (tmp_path / "own" / key).read_text().split("public: ")[1].split()[0]
            assert public in (tmp_path / "own/a.toml").read_text()
        shutil.rmtree(tmp_path / "own")
    (tmp_path / "own/a.toml").unlink()
    assert "never overwritten" in run(line, 2, tmp_path)


def test_an_interrupted_cluster_init_can_be_repeated(tmp_path):
    run("loyal cluster init whole --replicas 3 --fewer-faults", cwd=tmp_path)
    line = "loyal cluster init c --replicas 3 --fewer-faults"
    for _ in interruptions(line, tmp_path):
        if not (tmp_path / "c/cluster.toml").exists():
            run(line, cwd=tmp_path)
        assert names_in(tmp_path / "c") == names_in(tmp_path / "whole")
        run("loyald --check --init --config c --id 0", cwd=tmp_path)
        shutil.rmtree(tmp_path / "c")


def test_an_interrupted_cluster_wipe_never_leaves_the_identity_file_in_a_partly_deleted_data_directory(tmp_path):
    """Without its log and the marker `opened`, a directory that kept its identity file would look unused."""
    def cluster_that_ran():
        shutil.rmtree(tmp_path / "c", ignore_errors=True)
        run("loyal cluster init c --replicas 3 --fewer-faults", cwd=tmp_path)
        for name in ("opened", "nonce", "running", "state", "clock"):
            (data / name).touch()

    data = tmp_path / "c/data/replica-0"
    cluster_that_ran()
    for _ in itertools.islice(interruptions("loyal cluster wipe c --yes", tmp_path, "?unlink,unlinkat"), 7):
        assert not (data / "birth").exists() or len(names_in(data)) == 7  # with the lock file
        cluster_that_ran()
