"""The settings of one part: the number of rounds, the duration of a measurement, and the cases to run."""
import sys
from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class Effort:
    rounds: int
    seconds: float  # of one measurement
    quick: bool = False  # fewer points
    only: tuple[str, ...] = ()  # the behaviors, fast paths or cases to measure; empty selects all
    shrink: int = 1  # divides the numbers of keys of the parts keys, state, upkeep, journal, jobs and independent

    def chosen(self, known: Sequence[str]) -> Sequence[str]:
        if unknown := [name for name in self.only if name not in known]:
            sys.exit(f"--only: unknown name {', '.join(unknown)}; choose from {', '.join(known)}")
        return self.only or known

    def words(self) -> str:
        return "1 round" if self.rounds == 1 else f"{self.rounds} rounds"
