"""Measures the systems alternately (A, B, A, B). Only the system that is being measured is running."""
import os
from collections.abc import Sequence
from dataclasses import dataclass

from versus.figures import Figures
from versus.load import Load, Measured
from versus.progress import say
from versus.systems import Contender

# The endings of the names of a workload's groups, such as "writes a second".
RATE, MEDIAN, TAIL = " a second", ": median latency", ": 99th percentile"
BUSIEST_CPU, TOTAL_CPU = ": CPU time of the busiest server", ": CPU time of all processes"


@dataclass(frozen=True)
class Point:
    what: str  # "writes"
    load: Load
    detail: str = ""  # what varies within a group, other than the callers and clients

    @property
    def label(self) -> str:
        return f"{self.detail}, {self.load.who()}" if self.detail else self.load.who()


def add_measured(figures: Figures, point: Point, contender: str, measured: Measured) -> None:
    figures.add(point.what + RATE, point.label, "/s", contender, measured.per_second)
    for ending, unit, value in (
        (MEDIAN, "ms", measured.p50_ms),
        (TAIL, "ms", measured.p99_ms),
        (BUSIEST_CPU, "µs", measured.busiest_cpu_us),
        (TOTAL_CPU, "µs", measured.total_cpu_us),
    ):
        figures.add(point.what + ending, point.label, unit, contender, value, more_is_better=False)
    if measured.errors > 0:
        figures.notes.append(f"{contender}, {point.what}, {point.label}: {measured.errors} operations failed.")
    if measured.hit_share is not None and measured.hit_share < 0.99:
        figures.notes.append(f"{contender}, {point.what}: the cache served only {measured.hit_share:.1%} of the reads.")
    if measured.per_second == 0:
        figures.notes.append(f"{contender}, {point.what}, {point.label}: no operation completed.")


def in_turns(contenders: Sequence[Contender], points: Sequence[Point], rounds: int) -> Figures:
    figures = Figures()
    for number in range(1, rounds + 1):
        for contender in contenders:
            os.sync()  # Deleting the previous cluster's data must not delay this cluster's syncs.
            with contender.start() as system:
                for point in points:
                    measured = system.bench(point.load)
                    say(
                        f"  {number}/{rounds}  {contender.name:12} {point.what:38} {point.label:26} "
                        f"{measured.per_second:9,.0f}/s  {measured.p50_ms:8.2f} ms  {measured.total_cpu_us:7.0f} µs"
                    )
                    add_measured(figures, point, contender.name, measured)
    return figures
