"""Evaluates the history file that `loyal bench` and loyal-etcd-load write with --history."""
import json
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Answered:
    """A successful operation. Times are those of time.monotonic_ns()."""

    begun_ns: int
    ended_ns: int

    @property
    def latency_ms(self) -> float:
        return (self.ended_ns - self.begun_ns) / 1e6


def answered(history: Path) -> list[Answered]:
    with open(history, encoding="utf-8") as lines:
        entries = [json.loads(line) for line in lines]
    return [Answered(entry["call"], entry["ret"]) for entry in entries if entry["status"] == "ok"]


def longest_silence_s(operations: list[Answered], begin_ns: int, end_ns: int = 0) -> float:
    """Returns the longest time without a response, from `begin_ns` to the last response or, if later, to `end_ns`."""
    ends = [begin_ns, *sorted(operation.ended_ns for operation in operations if operation.ended_ns > begin_ns)]
    ends.append(max(ends[-1], end_ns))
    return max(later - earlier for earlier, later in zip(ends, ends[1:])) / 1e9


def per_second(operations: list[Answered], begin_ns: int, end_ns: int) -> float:
    """Returns the throughput in an interval. An operation counts by the share of its duration that lies in the
    interval. On a slow network responses arrive in bursts, and a plain count would depend on where the interval ends.
    """
    count = sum(
        max(0, min(operation.ended_ns, end_ns) - max(operation.begun_ns, begin_ns))
        / max(1, operation.ended_ns - operation.begun_ns)
        for operation in operations
    )
    return count * 1e9 / (end_ns - begin_ns)
