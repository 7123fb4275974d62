"""Replicas with a small address space or few cores, or with an LMDB library that bypasses their hooks."""
import json
import os
import re
import subprocess
from pathlib import Path

from rig import PROGRAMS, ROOT, Cluster, Running, run, soon

MIB = 1 << 20
LIMITED = f"prlimit --as={16_000_000 * 1024}"  # as `ulimit -v 16000000`


def reasons(cluster, number):
    return {reason["name"] for reason in cluster.status()[number].get("reasons", [])}


def log_of(cluster, number):
    return (cluster.folder / f"run/replica-{number}.log").read_text()


def test_replicas_serve_under_an_address_space_limit_and_their_data_opens_without_it(cluster):
    cluster.loyal("put before unlimited")
    cluster.loyal("cluster down")
    assert "event=small_map" not in log_of(cluster, 0)
    run(f"{LIMITED} {cluster.command} cluster up")
    cluster.loyal("put during limited")
    assert cluster.loyal("get before") == "unlimited"
    for number in range(4):
        assert re.search(r"event=small_map map_bytes=4294967296 .*ulimit -v.* 3584 MiB", log_of(cluster, number))
    cluster.loyal("cluster down")
    run(f"{LIMITED} {cluster.command} inspect {cluster.folder}/data/replica-0")
    cluster.loyal("cluster up")
    assert cluster.loyal("get during") == "limited"


def test_a_small_map_refuses_writes_in_time_and_deletes_make_space_again(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    for number in range(4):
        (cluster.folder / f"replica-{number}.local.toml").write_text(f"[storage]\nmap_bytes = {512 * MIB}\n")
    cluster.loyal("cluster up")
    cluster.loyal("put marker 1")
    (tmp_path / "value").write_text("x" * MIB)
    (tmp_path / "rows.tsv").write_text("".join(f"large/{number}\t{'x' * MIB}\n" for number in range(520)))
    cluster.loyal("import rows.tsv", None)
    assert 200 < int(cluster.loyal("get --prefix large/ --count")) < 512
    assert "[storage] map_bytes limits this replica's state to 256 MiB" in log_of(cluster, 0)
    soon(lambda: any("state_quota" in reasons(cluster, number) for number in range(4)), "the alarm")
    assert not any("disk_full" in reasons(cluster, number) for number in range(4))
    cluster.loyal("del --prefix large/ --timeout 60s")
    revision = cluster.json("del marker --timeout 60s")["revision"]
    cluster.loyal(f"compact {revision} --timeout 60s")
    alarms = {"state_quota", "room"}  # A replica reports "room" until its peers' heartbeats say that they have space.
    soon(lambda: not any(alarms & reasons(cluster, number) for number in range(4)), "the end of the alarms")
    cluster.loyal("put large/again --value-file value --timeout 60s")


def test_a_map_that_does_not_fit_names_the_setting(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    (cluster.folder / "replica-0.local.toml").write_text(f"[storage]\nmap_bytes = {1 << 40}\n")
    said = run(f"{LIMITED} loyald --config {cluster.folder} --id 0", 71)
    assert "ulimit -v unlimited" in said and "[storage] map_bytes" in said


def test_the_verifier_pool_follows_the_usable_cores_unless_the_local_file_sets_it(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    (cluster.folder / "replica-0.local.toml").write_text("[cpu]\nverifier_threads = 6\n")
    up = run(f"taskset -c {min(os.sched_getaffinity(0))} {cluster.command} -w json cluster up")
    cluster.loyal("put key value")
    names = [[each.read_text() for each in Path(f"/proc/{replica['pid']}/task").glob("*/comm")]
             for replica in json.loads(up)["replicas"]]
    assert [threads.count("verifier\n") for threads in names] == [6, 1, 1, 1]

    (cluster.folder / "replica-1.local.toml").write_text("[cpu]\nverifier_threads = 0\n")
    assert "verifier_threads" in run(f"loyald --config {cluster.folder} --id 1 --check", None)


def test_the_simulator_starts_one_process_per_usable_core():
    said = run(f"taskset -c {min(os.sched_getaffinity(0))} loyal-sim swarm --seeds 2")
    assert re.search(r"(\d+) process", said)[1] == "1"


def test_a_swarm_with_a_time_budget_prints_the_options_that_repeat_its_seeds():
    timed = run("loyal-sim swarm --first 7 --time 200ms")
    repeated = run("loyal-sim swarm " + re.search(r"ran; (--first 7 --seeds \d+) repeats them", timed)[1])
    totals = re.compile(r"failed; .*")
    assert totals.search(timed)[0] == totals.search(repeated)[0]
    assert "not a valid duration" in run("loyal-sim swarm --time 5", 2)


def test_no_program_counts_the_cores_of_the_whole_machine():
    directories = [each for each in ROOT.iterdir() if (each / "CMakeLists.txt").exists() and each.name != "tests"]
    sources = [file for each in directories for pattern in ("*.cpp", "*.h") for file in each.rglob(pattern)]
    assert [file.name for file in sources if "hardware_concurrency" in file.read_text()] == ["usable_cores.cpp"]


def test_an_lmdb_library_that_bypasses_a_hook_raises_an_alarm_and_completes_no_erasure(cluster, tmp_path, at_end):
    libraries = subprocess.check_output(["ldd", PROGRAMS / "loyald"], text=True)
    name, path = re.search(r"(liblmdb\S+) => (\S+)", libraries).groups()
    library = Path(path).read_bytes()
    assert b"fdatasync\0" in library
    (tmp_path / name).write_bytes(library.replace(b"fdatasync\0", b"fsync\0\0\0\0\0"))  # The copy calls fsync.
    cluster.loyal("cluster down --only 3")
    Running(f"env LD_PRELOAD={tmp_path / name} loyald --config cluster --id 3", tmp_path / "log", at_end)
    cluster.loyal("put secret value")
    revision = cluster.json("del secret")["revision"]
    soon(lambda: "lmdb_hooks" in reasons(cluster, 3), "the alarm")
    cluster.loyal(f"compact {revision} --erase --timeout 5s", 1)
    soon(lambda: all(cluster.status()[number]["erasure"]["revision"] >= revision for number in range(3)), "the erasure")
    assert cluster.status()[3]["erasure"]["revision"] == 0
    assert not any("lmdb_hooks" in reasons(cluster, number) for number in range(3))
