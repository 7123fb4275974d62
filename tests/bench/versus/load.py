"""Runs a workload and parses its results. `loyal bench` and loyal-etcd-load accept the same options and print JSON in
the same format."""
import bisect
import json
import os
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from statistics import fmean
from typing import Any

from versus.machine import children_cpu_seconds, cpu_seconds
from versus.words import counted

SHORTEST_S = 0.1  # the shortest run that the load generators accept
MORE_TIME_S = 3600  # for storing keys, and for what is under way at the end
CLIENTS_MAX = 1_000  # the most that the load generators accept
SAMPLE_S = 0.05  # the interval between two readings of the CPU times
KIB_4, KIB_16 = 4_096, 16_384
LARGE_KEYS = 1_000  # the number of keys with large values


@dataclass(frozen=True)
class Load:
    """A workload. The same Load goes to each system, so they all get the same number of callers and of clients."""

    callers: int = 64  # each has one operation in flight
    clients: int = 1  # shared by the callers: client keys for `loyal bench`, and gRPC connections for the etcd API
    mix: str = "write"  # write, read, READS/WRITES, or cas (through the etcd API: guarded updates)
    seconds: float = 5.0
    keys: int = 10_000
    value_bytes: int = 256
    zipf: float = 0.0  # 0: all keys alike
    history: str = ""  # a file for every operation
    warm: bool = True  # a warm-up precedes it
    timeout: str = ""  # of one operation; loyal-etcd-load waits this long for the last operations
    rate: float = 0.0  # operations to start per second; 0 selects a closed loop
    list_keys: int = 0  # each read returns a range of this many keys; only for the etcd API
    cold: bool = False  # no gateway process is asked for a key twice; only for the etcd API
    cached: bool = False  # a gateway has every result in its read cache from the start
    watchers: int = 0  # of all keys, spread over the clients; only for the etcd API

    def __post_init__(self) -> None:
        # With idle clients, the two load generators would open different numbers of connections.
        if not 1 <= self.clients <= min(CLIENTS_MAX, max(self.callers, self.watchers)):
            raise ValueError(f"{self.who()}: use at most {CLIENTS_MAX} clients, and a caller or watcher for each")

    @property
    def warm_up_s(self) -> float:
        return max(SHORTEST_S, min(1.5, self.seconds / 4))

    def who(self) -> str:
        """Returns the label of a figure, such as "64 callers in 16 clients"."""
        watchers = f" and {counted(self.watchers, 'watcher')}" if self.watchers else ""
        return f"{counted(self.callers, 'caller')}{watchers} in {counted(self.clients, 'client')}"

    def options(self) -> list[str]:
        # The programs' option --clients is the number of callers.
        options = f"--clients {self.callers} --identities {self.clients} --mix {self.mix}".split()
        options += f"--seconds {self.seconds} --keys {self.keys}".split()
        options += ["--value-bytes", str(self.value_bytes)]
        options += ["--zipf", str(self.zipf)] if self.zipf else []
        options += ["--timeout", self.timeout] if self.timeout else []
        options += ["--rate", str(self.rate)] if self.rate else []
        options += ["--list", str(self.list_keys)] if self.list_keys else []
        options += ["--once"] if self.cold else []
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
    seconds: float
    hit_share: float | None = None  # of a cached load's reads, those that the gateway's cache served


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
        seconds=float(report["seconds"]),
    )


def combined(passes: Sequence[Measured]) -> Measured:
    """Treats several passes as one run. Its percentiles are the means of theirs, weighted by operations."""
    operations = [max(1.0, each.per_second * each.seconds) for each in passes]
    seconds = sum(each.seconds for each in passes)
    return Measured(
        per_second=sum(each.per_second * each.seconds for each in passes) / seconds,
        p50_ms=fmean([each.p50_ms for each in passes], operations),
        p99_ms=fmean([each.p99_ms for each in passes], operations),
        busiest_cpu_us=fmean([each.busiest_cpu_us for each in passes], operations),
        total_cpu_us=fmean([each.total_cpu_us for each in passes], operations),
        errors=sum(each.errors for each in passes),
        prefix=passes[0].prefix,
        seconds=seconds,
    )


def settle(pids: list[int]) -> None:
    """Waits up to 3 s until the servers use less than a tenth of a core, for example after flushing their state."""
    os.sync()
    for _ in range(30):
        before = cpu_seconds(pids)
        time.sleep(0.1)
        if cpu_seconds(pids) - before < 0.01:
            return


def interpolated(samples: dict[float, list[float]], moment: float) -> list[float]:
    """Returns the values of counters at a moment between their first and last samples, which are keyed by time."""
    times = list(samples)
    later = bisect.bisect(times, moment, 1, len(times) - 1)
    begin, end = times[later - 1], times[later]
    return [a + (b - a) * (moment - begin) / (end - begin) for a, b in zip(samples[begin], samples[end])]


def run_once(command: list[str], load: Load, pids: list[int], prefix: str, warm_up_s: float = 0) -> Measured:
    """With a warm-up, only the CPU time of the measured interval counts. Without one, that of the whole run does."""
    def sample(generator_cpu_s: float) -> None:
        samples[time.monotonic()] = [*(cpu_seconds([pid]) for pid in pids), generator_cpu_s]

    options = [*load.options(), *(["--prefix", prefix] if prefix else [])]
    options += ["--warm-up", str(warm_up_s)] if warm_up_s else []
    samples: dict[float, list[float]] = {}
    sample(0)
    children_before, deadline = children_cpu_seconds(), time.monotonic() + load.seconds + MORE_TIME_S
    with subprocess.Popen([*command, *options], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as generator:
        try:
            while True:
                try:
                    output, errors = generator.communicate(timeout=SAMPLE_S)
                    break
                except subprocess.TimeoutExpired:
                    if time.monotonic() > deadline:
                        raise LoadFailed(f"{command[0]} is {MORE_TIME_S} s overdue") from None
                    if warm_up_s:
                        sample(cpu_seconds([generator.pid]))
        finally:
            generator.kill()
    if generator.returncode != 0:
        raise LoadFailed(f"{command[0]} exited with code {generator.returncode}: {errors.strip()}")
    sample(children_cpu_seconds() - children_before)
    report = json.loads(output)
    begin = report["begin_ns"] / 1e9 if warm_up_s else min(samples)
    end = begin + report["seconds"] if warm_up_s else max(samples)
    used = [b - a for a, b in zip(interpolated(samples, begin), interpolated(samples, end))]
    return measured_of(report, used[:-1], used[-1])


class Loader:
    """Of one system. Remembers the keys that are stored there, so that reads need not wait for new ones."""

    def __init__(self, pids: list[int]) -> None:
        self.pids = pids
        self.warms_connections = True  # if false, the warm-up is a separate run
        self.prefixes: dict[tuple[int, int], str] = {}

    def run_on_keys(self, command: list[str], load: Load, warm_up_s: float) -> Measured:
        """Stores the load's keys first, if it needs them and no earlier run has stored them."""
        stored = (load.keys, load.value_bytes) if load.mix != "write" else (0, 0)
        measured = run_once(command, load, self.pids, self.prefixes.get(stored, ""), warm_up_s)
        if load.mix != "write":
            self.prefixes[stored] = measured.prefix
        return measured

    def warm_up(self, command: list[str], load: Load, seconds: float) -> str:
        """Runs a load without counting it, and returns its prefix."""
        return self.run_on_keys(command, replace(load, seconds=seconds, history=""), 0).prefix

    def run(self, command: list[str], load: Load) -> Measured:
        if load.cold:
            return self.run_cold(lambda: command, load)
        if load.warm and self.warms_connections:
            return self.run_on_keys(command, load, load.warm_up_s)
        return run_once(command, load, self.pids, self.warm_up(command, load, load.warm_up_s) if load.warm else "")

    def run_cold(self, restart: Callable[[], list[str]], load: Load) -> Measured:
        """Reads all keys in passes that together last load.seconds. `restart` empties the system's read cache, and
        returns the command of the load generator. Each pass follows a restart and a warm-up on other keys."""
        others = replace(load, keys=LARGE_KEYS)
        if others == load:
            raise ValueError(f"a cold load of {LARGE_KEYS} keys would share them with its warm-up; use more keys")
        command = restart()
        self.warm_up(command, others, SHORTEST_S)
        prefix = self.warm_up(command, load, SHORTEST_S)
        settle(self.pids)
        passes: list[Measured] = []
        while (left := load.seconds - sum(each.seconds for each in passes)) >= SHORTEST_S or not passes:
            command = restart()
            self.warm_up(command, others, SHORTEST_S)
            passes.append(run_once(command, replace(load, seconds=max(left, SHORTEST_S)), self.pids, prefix))
        return combined(passes)
