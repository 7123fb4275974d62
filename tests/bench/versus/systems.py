"""The interface of a system under test: a cluster that is started, runs workloads and is stopped."""
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Protocol

from versus.load import Load, Measured

TREE = Path(__file__).resolve().parents[3]
BUILT = TREE / "build/release/bin"
LOYAL, OTHER_BUILD, ETCD = "LoyalKV", "other build", "etcd"


@dataclass(frozen=True)
class Place:
    """The programs to measure, the system to compare them with, and the directories to use."""

    programs: Path
    scratch: Path  # for the data of clusters
    tools: Path = BUILT  # contains loyal-etcd-load, loyal-wan-relay and loyal-flood
    out: Path = TREE / "build/bench"
    against: Path | None = None  # the programs of another build
    with_etcd: bool = True
    release: Path | None = None  # the programs of an earlier release, for the parts `independent` and `jobs`

    def program(self, name: str) -> str:
        return str(self.programs / name)

    def tool(self, name: str) -> str:
        return str(self.tools / name)

    def systems(self) -> dict[str, "Place"]:
        """Returns the systems to compare, each with the place of its programs."""
        other = {}
        if self.against:
            other[OTHER_BUILD] = replace(self, programs=self.against, against=self.programs)
        return {LOYAL: self, **other, **({ETCD: self} if self.with_etcd else {})}


class System(Protocol):
    pids: list[int]

    def bench(self, load: Load) -> Measured:
        ...


@dataclass(frozen=True)
class Contender:
    name: str
    start: Callable[[], AbstractContextManager[System]]  # stopped and wiped at the end
