"""Constant reads and writes by clients that stay connected, and the judgement of what they were told.

    load = Load(tmp_path / "load", f"loyal --cluster {cluster.folder}", at_end)
    begin = load.goes_on()
    ...                                   # do something to the cluster
    end = load.goes_on()
    history = load.finish()               # asserts: nothing acknowledged is lost, linearizable
    assert history.errors(begin, end) == 0

Times are those of time.monotonic(), in seconds.
"""
import bisect
import contextlib
import json
import math
import re
import secrets
import subprocess
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import rig

NS = 1e9
# Few keys, so that reads meet writes; and so many that a write that is lost is not covered by the next one.
STREAMS = {"hot": "--keys 16 --mix 50/50", "wide": "--keys 10000000 --mix write"}


def allowed_pauses() -> dict[str, float]:
    section = (rig.ROOT / "docs/reference/performance.md").read_text().split("\n## Pauses\n")[1].split("\n## ")[0]
    return {kind: float(seconds) for kind, seconds in re.findall(r"^\| ([^|]+) \| ([\d.]+) s \|", section, re.M)}


def operations_in(files: Iterable[Path]) -> Iterator[Any]:
    for file in files:
        with file.open() as lines:
            yield from map(json.loads, lines)


class History:
    """Of files as `loyal bench --history` writes them, with keys that were absent at first."""

    def __init__(self, files: list[Path]) -> None:
        self.files = files
        self.failed: list[tuple[float, float]] = []  # call and return of what was surely not applied
        self.unknown: list[float] = []  # calls of the writes that got no answer
        self.written: set[str] = set()
        self.writes = self.reads = 0
        self.answers: dict[tuple[Path, str], list[float]] = {}  # of each client's reads and writes apart
        for file in files:
            for op in operations_in([file]):
                if op["status"] == "ok":
                    self.answers.setdefault((file, op["op"]), []).append(op["ret"] / NS)
                    if op["op"] == "put":
                        self.writes += 1
                        self.written.add(op["key"])
                    else:
                        self.reads += 1
                elif op["status"] == "fail":
                    self.failed.append((op["call"] / NS, op["ret"] / NS))
                else:
                    self.unknown.append(op["call"] / NS)
        for times in self.answers.values():
            times.sort()

    def longest_pause(self, begin: float = 0, end: float = math.inf) -> float:
        """The longest time in which a client got no answer to writes, or none to reads: in full, if any of it is
        between `begin` and `end`. Infinite if a client has had none since `begin`."""
        longest = 0.0
        for times in self.answers.values():
            if times[-1] < begin:
                return math.inf
            near = times[max(bisect.bisect_left(times, begin) - 1, 0):bisect.bisect_right(times, end) + 1]
            longest = max([longest] + [later - earlier for earlier, later in zip(near, near[1:])])
        return longest

    def errors(self, begin: float = 0, end: float = math.inf) -> int:
        """Requests of that time that failed or got no answer."""
        return sum(begin <= call <= end for call in self.unknown + [call for call, _ in self.failed])

    def judge(self, stored: dict[str, str], last_reads: Path) -> str:
        """`stored` is what the cluster holds now, after everything else."""
        now = time.monotonic_ns()
        with last_reads.open("w") as out:
            for key, value in stored.items():
                print(json.dumps({"client": "last", "op": "get", "key": key, "out": value, "status": "ok",
                                  "call": now, "ret": now}), file=out)
        lost = sorted(self.written - stored.keys())
        assert not lost, f"acknowledged writes to {len(lost)} keys are lost: {lost[:5]}"
        done = subprocess.run([rig.PROGRAMS / "loyal-linearizable", *self.files, last_reads], capture_output=True,
                              text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout.strip()


class Load:
    """`loyal` is the beginning of a command line that reaches the cluster. `rate`: requests a second, half in each
    stream. `programs` may be those of another release. Several loads may run beside each other. A request
    without a response after `timeout_s` counts as an error."""

    def __init__(self, folder: Path, loyal: str, at_end: contextlib.ExitStack, rate: int = 100,
                 programs: Path = rig.PROGRAMS, timeout_s: int = 60) -> None:
        folder.mkdir(parents=True)
        self.folder, self.loyal, self.programs = folder, loyal, programs
        self.prefix = f"load/{secrets.token_hex(3)}/"
        self.files = [folder / f"{name}.jsonl" for name in STREAMS]
        self.clients = [
            rig.Running(f"{loyal} bench {shape} --prefix {self.prefix}{name}/ --key-bytes 28 --value-bytes 24 "
                        f"--clients 4 --rate {rate / len(STREAMS)} --seconds 86400 --timeout {timeout_s}s "
                        f"--history {file}",
                        folder / f"{name}.log", at_end, programs)
            for (name, shape), file in zip(STREAMS.items(), self.files)]
        self.verdict = ""

    def goes_on(self) -> float:
        """Waits until each client has had answers to all kinds of requests that it made from now on; the time then."""
        since = time.monotonic_ns()
        for client, file, kinds in zip(self.clients, self.files, ({"put", "get"}, {"put"})):
            rig.soon(lambda: kinds <= self._answered(client, file, since), f"an answer in {file}")
        return time.monotonic()

    @staticmethod
    def _answered(client: rig.Running, file: Path, since_ns: int) -> set[str]:
        assert client.process.poll() is None, f"the load has ended: {client.log.read_text()}"
        if not file.exists():
            return set()
        with file.open("rb") as tail:
            tail.seek(max(file.stat().st_size - 8192, 0))
            whole_lines = tail.read().split(b"\n")[1:-1]
        return {op["op"] for op in map(json.loads, whole_lines) if op["status"] == "ok" and op["call"] > since_ns}

    def stop(self) -> History:
        self.goes_on()
        for client in self.clients:
            client.process.terminate()
        for client in self.clients:
            assert client.wait() == 0, client.log.read_text()
        return History(self.files)

    def finish(self, reader: str | None = None) -> History:
        """Ends the load, reads everything back (by the command line `reader`, if another) and judges."""
        history = self.stop()
        found = json.loads(rig.run(f"{reader or self.loyal} -w json --timeout 60s get --prefix {self.prefix}",
                                   programs=self.programs))
        self.verdict = history.judge({item["key"]: item["value"] for item in found["items"]},
                                     self.folder / "last.jsonl")
        return history
