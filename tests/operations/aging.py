#!/usr/bin/python3 -B
"""Aging test: keeps the live data of a cluster constant while jobs use ever new keys, lock and election names, leases,
sessions, clients, watches and proposals, and while replicas are restarted and replaced. It runs ten equal rounds and
prints a row after each. It passes if the tenth leaves the same records, disk space, memory and restart time as the
first, within 20 %. The cluster has the default settings, except for a short retention: it keeps 100 revisions and 1 s
of history, and free locks for 1 s.

Needs zstd, and the programs loyal, loyald and loyal-gateway in $LOYAL_BIN (default: build/release/bin).
The exit code is 0 if the test passed, and 1 if it failed (its directory is kept)."""
import argparse
import base64
import contextlib
import json
import os
import shutil
import signal
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from statistics import median
from typing import Any

import footprint
from rig import PATIENCE_S, Cluster, Running, free_ports, kill, run, soon

ROUNDS, GROWTH_MAX = 10, 1.2
CHECKPOINT_INTERVAL, REST_S = 8_192, 10
HISTORY_REVISIONS, LIVE_KEYS, DOCUMENT_BYTES = 100, 4, 32 << 10
# A restart would hide a memory leak, so the observed replica and the gateway run throughout. A membership change also
# frees most of a replica's memory, so the later rounds have none.
OBSERVED, RESTARTED, REPLACED_IN_ROUND = 0, 1, {1: 2, 3: 3}
# The columns that must not grow, each with the difference that is too small to measure. Log files have 4 MiB, and the
# heap of each thread grows in huge pages of 2 MiB.
RESOLUTION = {"keys": 0, "history": 0, "leases": 0, "lease_items": 0, "locks": 0, "meta": 0, "clients": 0, "overdue": 0,
              "fds": 8, "disk_MiB": 8, "mem_MiB": 16, "gateway_MiB": 4, "start_cpu_s": 0.1, "start_s": 0.5}


def growth(first: dict[str, float], last: dict[str, float]) -> dict[str, str]:
    """Returns the columns that grew too much."""
    return {name: f"from {first[name]:g} to {last[name]:g}" for name, resolution in RESOLUTION.items()
            if last[name] > max(first[name] * GROWTH_MAX, first[name] + resolution)}


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Aging:
    def __init__(self, directory: Path, at_end: contextlib.ExitStack, governed: bool) -> None:
        self.directory, self.governed = directory, governed
        self.jobs = 0
        self.cluster = Cluster(directory / "cluster", at_end, f"--history-revisions {HISTORY_REVISIONS} "
                               "--client a-admin=read,write,admin --client b-admin=read,write,admin")
        if governed:
            self.loyal("members set governed=true approvers=a-admin,b-admin approvals=2 retention=1s")
            self.change("propose grant b-admin rw --prefix a/ --organization b")
            run("loyal key new backup --client", cwd=self.cluster.folder)
            self.change(f"propose add-client {self.cluster.folder}/backup.toml --rights backup")
        self.change(f"rule set a/approved/ approved --approvals 2 --parties {'a,b' if governed else 'a-admin,b-admin'}")
        if "lock-idle-time" in self.loyal("propose --help"):  # Earlier releases can be measured too.
            self.change("propose lock-idle-time 1s")
        self.address = f"127.0.0.1:{free_ports()[0]}"
        self.gateway = Running(f"loyal-gateway --cluster {self.cluster.folder} --as a-admin --listen {self.address}",
                               directory / "gateway.log", at_end)
        self.gateway.says("event=listening")

    def loyal(self, line: str, code: int | None = 0, client: str = "a-admin") -> str:
        return self.cluster.loyal(f"--as {client} --timeout {PATIENCE_S}s {line}", code)

    def json(self, line: str, code: int = 0, client: str = "a-admin") -> Any:
        return json.loads(self.loyal(f"-w json {line}", code, client).splitlines()[0])

    def agree(self, line: str) -> None:
        self.loyal(f"members approve {self.json(f'{line} --no-wait', 4)['change']} --yes", client="b-admin")

    def change(self, line: str) -> None:
        if self.governed:
            self.agree(line)
        else:
            self.loyal(line)

    def etcd(self, method: str, **request: Any) -> Any:
        """Returns the gateway's first response, and then disconnects."""
        with urllib.request.urlopen(f"http://{self.address}/v3/{method}", json.dumps(request).encode(),
                                    PATIENCE_S) as response:
            return json.loads(response.readline())

    def pid(self, replica: int) -> int:
        return int((self.cluster.folder / f"run/replica-{replica}.pid").read_text())

    def await_health(self) -> None:
        soon(lambda: int(self.cluster.json("--as a-admin status", None)["taking_part"]) == 4, "four working replicas")

    def run_job(self) -> None:
        """Every command opens a session and connections of its own."""
        self.jobs += 1
        client, name = f"job-{self.jobs:07}", f"a/jobs/{self.jobs:07}/"
        self.loyal(f"auth add-client {client} --rights rw --prefix {name}")
        revision = self.json(f"put {name}result done", client=client)["revision"]
        self.loyal(f"watch --prefix {name} --rev {revision} --limit 1", client=client)
        self.loyal(f"lock {name}lock --ttl 5m -- true", client=client)
        self.loyal(f"elect {name}election me --ttl 5m -- true", client=client)
        # This holder crashes, so its lease expires.
        run(f"sh -c 'exec {self.cluster.command} --as {client} --timeout {PATIENCE_S}s "
            f"lock {name}abandoned --ttl 2s -- kill -9 $$'", None)
        self.loyal(f"auth remove-client {client}")
        (self.cluster.folder / f"keys/client-{client}.key").unlink()
        if self.jobs % 2:
            self.loyal(f"propose put a/approved/{self.jobs} expires --within 5s --no-wait", 4)
        else:
            self.agree(f"propose put a/approved/last {client}")
        self.etcd("lease/grant", TTL=1)
        lease = self.etcd("lease/grant", TTL=300)["ID"]
        self.etcd("watch", create_request={"key": encoded(f"{name}worker")})
        self.etcd("kv/put", key=encoded(f"{name}worker"), lease=lease)
        self.etcd("kv/range", key=encoded(name), range_end=encoded(f"{name}~"))
        self.etcd("lease/revoke", ID=lease)
        self.etcd("kv/deleterange", key=encoded(f"a/jobs/{self.jobs - LIVE_KEYS:07}/result"))

    def overwrite_document(self, count: int, size: int = DOCUMENT_BYTES, writers: int = 2) -> None:
        """With many writers, the size of the blocks and thus of the log would depend on the machine's speed."""
        while count > 0:
            count -= self.json(f"bench --keys 1 --prefix a/document/ --value-bytes {size} "
                               f"--clients {writers} --rate {min(count, 500) * 10} --seconds 0.1")["ops"]

    def height(self) -> int:
        return int(self.cluster.metrics(OBSERVED)["loyal_executed_height"])

    def take_regular_checkpoints(self) -> None:
        """Until then, a cluster keeps fewer checkpoints or less of its log, and so uses less disk space."""
        for checkpoint in (CHECKPOINT_INTERVAL, 2 * CHECKPOINT_INTERVAL):
            while (blocks := checkpoint - self.height()) > 0:
                self.overwrite_document(min(blocks, 500), 16 if blocks > 1_000 else DOCUMENT_BYTES, writers=1)

    def memory_at_rest_mib(self) -> float:
        """A quiet cluster first truncates its log, and its idle threads then return their free memory."""
        samples = []
        for _ in range(REST_S):
            time.sleep(1)
            samples.append(footprint.memory_mib(self.pid(OBSERVED)))
        return min(samples)

    def replace(self, replica: int) -> None:
        self.change(f"members replace {replica}")
        self.await_health()

    def restart(self) -> tuple[float, float]:
        """Kills a replica. Returns the elapsed time and the CPU time until it has executed what it had before."""
        def executed() -> float:
            with contextlib.suppress(OSError):
                return self.cluster.metrics(RESTARTED).get("loyal_executed_height", 0)
            return 0
        height = soon(executed)
        kill(self.pid(RESTARTED))
        begin = time.monotonic()
        self.loyal(f"cluster up --only {RESTARTED}")
        soon(lambda: executed() >= height, "the restart")
        times = time.monotonic() - begin, footprint.cpu_seconds(self.pid(RESTARTED))
        self.await_health()
        return times

    def records(self) -> dict[str, int]:
        file = self.directory / "backup"
        report = self.json(f"backup {file} --force", client="backup" if self.governed else "a-admin")
        return footprint.count_records(file, int(report["timestamp"]["hlc"].split(".")[0]), self.governed)

    def replace_history(self) -> None:
        for _ in range(HISTORY_REVISIONS):
            self.etcd("kv/put", key=encoded("a/counter"))
        time.sleep(3)  # The retention passes.
        self.etcd("kv/put", key=encoded("a/counter"))

    def settle(self) -> None:
        """Waits until the leases and proposals have expired, and gives the history the same content every time."""
        self.replace_history()  # Otherwise the snapshots for counting records would retain large values.
        soon(lambda: self.records()["leases"] == 0, "the expiry of all leases")
        self.replace_history()

    def run_round(self, number: int, jobs: int, mib: int, seconds: float) -> dict[str, float]:
        begin = time.monotonic()
        data = self.cluster.folder / f"data/replica-{OBSERVED}"
        disk = log = 0.0  # The peaks, because the usage rises and falls between checkpoints.
        for job in range(jobs):
            time.sleep(max(0, begin + seconds * job / jobs - time.monotonic()))
            self.run_job()
            self.overwrite_document((mib << 20) // DOCUMENT_BYTES // jobs)
            disk, log = max(disk, footprint.disk_mib(data)), max(log, footprint.disk_mib(data / "log"))
            if job == jobs // 2 and number in REPLACED_IN_ROUND:
                self.replace(REPLACED_IN_ROUND[number])
        is_measured_at_rest = seconds > 0 or number in (1, ROUNDS)
        restarts = [self.restart() for _ in range(3 if is_measured_at_rest else 1)]
        if is_measured_at_rest:
            self.settle()
        pids = self.pid(OBSERVED), self.gateway.process.pid
        return {"jobs": self.jobs, "blocks": self.height(),
                "disk_MiB": disk, "log_MiB": log,
                "mem_MiB": self.memory_at_rest_mib() if is_measured_at_rest else footprint.memory_mib(pids[0]),
                "gateway_MiB": footprint.memory_mib(pids[1]),
                "fds": sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in pids),
                "start_s": median(each[0] for each in restarts), "start_cpu_s": median(each[1] for each in restarts),
                **(self.records() if is_measured_at_rest else {})}

    def run(self, jobs: int, mib: int, minutes: float = 0) -> dict[str, str]:
        """Returns the columns that grew too much."""
        rows = []
        for number in range(1, ROUNDS + 1):
            rows.append(self.run_round(number, jobs, mib, minutes * 60 / ROUNDS))
            if number == 1:
                print(*(f"{name:>6}" for name in rows[0]))
            print(*(f"{round(value, 2):{max(len(name), 6)}g}" for name, value in rows[-1].items()), flush=True)
        return growth(rows[0], rows[-1])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=60, help="spread the jobs over this time (default: 60)")
    parser.add_argument("--jobs", type=int, default=128, help="jobs per round (default: 128)")
    parser.add_argument("--mib", type=int, default=128, help="MiB of overwrites per round (default: 128)")
    parser.add_argument("--ungoverned", action="store_true", help="test a cluster without governance")
    arguments = parser.parse_args()
    if arguments.jobs < LIVE_KEYS:
        parser.error(f"--jobs must be at least {LIVE_KEYS}, so that the first round creates all live keys")
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda caught, _: sys.exit(128 + caught))
    directory = Path(tempfile.mkdtemp(prefix="loyal-aging-"))
    print(f"the cluster and its logs are in {directory}", flush=True)
    with contextlib.ExitStack() as at_end:
        aging = Aging(directory, at_end, not arguments.ungoverned)
        aging.take_regular_checkpoints()
        grown = aging.run(arguments.jobs, arguments.mib, arguments.minutes)
    for name, figures in grown.items():
        print(f"FAILED: {name} grew {figures}")
    if not grown:
        shutil.rmtree(directory)
        print("passed")
    return 1 if grown else 0


if __name__ == "__main__":
    sys.exit(main())
