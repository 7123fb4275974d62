"""Runs a workload and parses its results. `loyal bench` and loyal-etcd-load accept the same options and print JSON in
the same format."""
import json
import subprocess
from dataclasses import dataclass, replace

from versus.machine import cpu_seconds

BEFORE_S = 0.5  # of the same load, not counted
MORE_TIME_S = 3600  # for storing keys, and for what is under way at the end


@dataclass(frozen=True)
class Load:
    clients: int = 64
    mix: str = "write"  # write, read, READS/WRITES
    seconds: float = 5.0
    keys: int = 10_000
    value_bytes: int = 256
    zipf: float = 0.0  # 0: all keys alike
    history: str = ""  # a file for every operation
    warm: bool = True  # a short run goes before it
    timeout: str = ""  # of one operation; loyal-etcd-load waits this long for the last operations
    rate: float = 0.0  # operations to start per second; 0 selects a closed loop

    def options(self) -> list[str]:
        options = f"--clients {self.clients} --mix {self.mix} --seconds {self.seconds} --keys {self.keys}".split()
        options += f"--value-bytes {self.value_bytes} --zipf {self.zipf}".split()
        options += ["--timeout", self.timeout] if self.timeout else []
        options += ["--rate", str(self.rate)] if self.rate else []
        return options + (["--history", self.history] if self.history else [])


@dataclass(frozen=True)
class Measured:
    per_second: float
    p50_ms: float
    p99_ms: float
    cpu_us: float  # processor time of all servers for one operation
    errors: int
    prefix: str  # of the keys


class LoadFailed(Exception):
    """The load could not be made, or nothing of it was answered."""


def run_once(command: list[str], load: Load, pids: list[int], prefix: str) -> Measured:
    before = cpu_seconds(pids)
    done = subprocess.run(
        [*command, *load.options(), *(["--prefix", prefix] if prefix else [])],
        capture_output=True,
        text=True,
        timeout=load.seconds + MORE_TIME_S,
        check=False,
    )
    if done.returncode != 0:
        raise LoadFailed(f"{command[0]} exited with code {done.returncode}: {done.stderr.strip()}")
    used = cpu_seconds(pids) - before
    document = json.loads(done.stdout)
    operations = int(document["ops"])
    return Measured(
        per_second=float(document["ops_per_s"]),
        p50_ms=float(document["p50_ms"]),
        p99_ms=float(document["p99_ms"]),
        cpu_us=used * 1e6 / max(1, operations),
        errors=int(document["errors"]),
        prefix=str(document["prefix"]),
    )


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
