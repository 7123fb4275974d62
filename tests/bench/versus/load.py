"""Runs a workload and parses its results. `loyal bench` and loyal-etcd-load accept the same options and print JSON in
the same format."""
import json
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from versus.machine import children_cpu_seconds, cpu_seconds
from versus.words import counted

BEFORE_S = 0.25  # of the same load, not counted
MORE_TIME_S = 3600  # for storing keys, and for what is under way at the end
CLIENTS_MAX = 64  # the client keys that a LoyalKV cluster of the benchmark has
KIB_4, KIB_16 = 4_096, 16_384


@dataclass(frozen=True)
class Load:
    """A workload. The same Load goes to each system, so they all get the same number of callers and of clients."""

    callers: int = 64  # each has one operation in flight
    clients: int = 1  # shared by the callers: client keys for `loyal bench`, and gRPC connections for the etcd API
    mix: str = "write"  # write, read, READS/WRITES
    seconds: float = 5.0
    keys: int = 10_000
    value_bytes: int = 256
    zipf: float = 0.0  # 0: all keys alike
    history: str = ""  # a file for every operation
    warm: bool = True  # a short run goes before it
    timeout: str = ""  # of one operation; loyal-etcd-load waits this long for the last operations
    rate: float = 0.0  # operations to start per second; 0 selects a closed loop
    lists: bool = False  # each read returns all keys; only for the etcd API
    watchers: int = 0  # of all keys, spread over the clients; only for the etcd API

    def __post_init__(self) -> None:
        # With idle clients, the two load generators would open different numbers of connections.
        if not 1 <= self.clients <= min(CLIENTS_MAX, max(self.callers, self.watchers)):
            raise ValueError(f"{self.who()}: use at most {CLIENTS_MAX} clients, and a caller or watcher for each")

    def who(self) -> str:
        """Returns the label of a figure, such as "64 callers in 16 clients"."""
        watchers = f" and {counted(self.watchers, 'watcher')}" if self.watchers else ""
        return f"{counted(self.callers, 'caller')}{watchers} in {counted(self.clients, 'client')}"

    def options(self) -> list[str]:
        # The programs' option --clients is the number of callers.
        options = f"--clients {self.callers} --identities {self.clients} --mix {self.mix}".split()
        options += f"--seconds {self.seconds} --keys {self.keys}".split()
        options += f"--value-bytes {self.value_bytes} --zipf {self.zipf}".split()
        options += ["--timeout", self.timeout] if self.timeout else []
        options += ["--rate", str(self.rate)] if self.rate else []
        options += ["--list"] if self.lists else []
        options += ["--watchers", str(self.watchers)] if self.watchers else []
        return options + (["--history", self.history] if self.history else [])


@dataclass(frozen=True)
class Measured:
    per_second: float
    p50_ms: float
    p99_ms: float
    busiest_cpu_us: float  # per operation, of the replica, gateway or etcd node that used the most
    total_cpu_us: float  # per operation, of all servers and the load generator
    errors: int
    prefix: str  # of the keys


class LoadFailed(Exception):
    """The load could not be made, or nothing of it was answered."""


def measured_of(report: dict[str, Any], servers_cpu_s: Sequence[float], generator_cpu_s: float) -> Measured:
    """Combines a load generator's report with the CPU time that each process used during the run. The generator stands
    for many applications, so it counts toward the total but is never the busiest process."""
    operations = max(1, int(report["ops"]))
    return Measured(
        per_second=float(report["ops_per_s"]),
        p50_ms=float(report["p50_ms"]),
        p99_ms=float(report["p99_ms"]),
        busiest_cpu_us=max(servers_cpu_s) * 1e6 / operations,
        total_cpu_us=(sum(servers_cpu_s) + generator_cpu_s) * 1e6 / operations,
        errors=int(report["errors"]),
        prefix=str(report["prefix"]),
    )


def run_once(command: list[str], load: Load, pids: list[int], prefix: str) -> Measured:
    before = [cpu_seconds([pid]) for pid in pids]
    children_before = children_cpu_seconds()
    done = subprocess.run(
        [*command, *load.options(), *(["--prefix", prefix] if prefix else [])],
        capture_output=True,
        text=True,
        timeout=load.seconds + MORE_TIME_S,
        check=False,
    )
    if done.returncode != 0:
        raise LoadFailed(f"{command[0]} exited with code {done.returncode}: {done.stderr.strip()}")
    used = [cpu_seconds([pid]) - earlier for pid, earlier in zip(pids, before)]
    return measured_of(json.loads(done.stdout), used, children_cpu_seconds() - children_before)


class Loader:
    """Of one system. Remembers the keys that are stored there, so that reads need not wait for new ones."""

    def __init__(self, pids: list[int]) -> None:
        self.pids = pids
        self.prefixes: dict[tuple[int, int], str] = {}

    def run(self, command: list[str], load: Load) -> Measured:
        """A short run stores the keys where the mix reads, and warms up; the second one counts."""
        if not load.warm:
            return run_once(command, load, self.pids, "")
        stored = (load.keys, load.value_bytes) if load.mix != "write" else (0, 0)
        first = run_once(
            command, replace(load, seconds=BEFORE_S, history=""), self.pids, self.prefixes.get(stored, "")
        )
        if load.mix != "write":
            self.prefixes[stored] = first.prefix
        return run_once(command, load, self.pids, first.prefix)
