"""The summary of a run: the main figures, each compared with its goal. Figures are looked up by name."""
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from statistics import median

from versus import words
from versus.figures import Figure, Spread
from versus.jobs.data import DATASETS
from versus.jobs.interfaces import BACKUP, DELETE, LIST, RESTORE
from versus.jobs.tables import COLD_LIST, COLD_LIST_DATA, COMMAND_LINE, GATEWAY, SPEED, speed_point
from versus.load import Load
from versus.parts.against_etcd import native_points
from versus.parts.effort import Effort
from versus.parts.gateway import gateway_points
from versus.parts.gateway_floods import KEEP_ALIVE_TAIL
from versus.parts.independent import BUSIEST_THREAD, OVERLOAD, OVERLOAD_POINT, SIGNATURES, etcd_points, label
from versus.parts.state import SHAPES, point_of
from versus.report import PartReport
from versus.systems import ETCD
from versus.turns import BUSIEST_CPU, RATE, TOTAL_CPU, Point


@dataclass(frozen=True)
class Headline:
    what: str
    part: str
    group: str  # the beginning of it
    points: tuple[str, ...]  # none: all
    unit: str  # "x": the ratio
    goal: float
    more_is_better: bool = True


def ratio(what: str, part: str, group: str, points: Iterable[str], goal: float, more: bool = True) -> Headline:
    return Headline(what, part, group, tuple(points), "x", goal, more)


# The goals for LoyalKV's throughput divided by etcd's, by part and row.
ROW_GOALS = {
    "clients": {
        "read-64-in-64": 1,
        "write-64-in-1": 2.2,
        "write-4k": 1.3,
        "write-16k": 1.1,
    },
    "gateway": {
        "list-cold": 0.75,
        "list-repeated": 1.3,
        "read-4k-cold": 1.2,
        "read-4k-repeated": 1.5,
        "read-16k-cold": 0.9,
        "read-16k-repeated": 1.5,
        "update-4k": 0.9,
        "mixed": 1.3,
        "watch": 2.5,  # per CPU second of all processes
    },
}


def row_headlines(part: str, points: dict[str, Point]) -> Iterator[Headline]:
    """Yields the goals of each row. Except for cold lists, the busiest server may use no more CPU time than etcd's."""
    for row, goal in ROW_GOALS[part].items():
        point = points[row]
        goals = [(TOTAL_CPU, 1 / goal) if row == "watch" else (RATE, goal)]
        goals += [] if row == "list-cold" else [(BUSIEST_CPU, 1)]
        for ending, bound in goals:
            quantity = "throughput" if ending == RATE else ending.removeprefix(": ")
            what = f"{part} {row}, {quantity}: LoyalKV / etcd"
            yield ratio(what, part, point.what + ending, [point.label], bound, more=ending == RATE)


# The goals for etcd's time divided by ours, by job and data.
JOB_GOALS = {
    (BACKUP, DATASETS["100k"].label): {COMMAND_LINE: 0.6},
    (RESTORE, DATASETS["100k"].label): {COMMAND_LINE: 0.8},
    (DELETE, DATASETS["100k"].label): {COMMAND_LINE: 1.0, GATEWAY: 0.9},
    (LIST, DATASETS["100k"].label): {COMMAND_LINE: 1.3, GATEWAY: 1.1},
    (LIST, DATASETS["10k"].label): {COMMAND_LINE: 1.0, GATEWAY: 0.9},
    (COLD_LIST, COLD_LIST_DATA): {GATEWAY: 0.6},
}


def job_headlines() -> Iterator[Headline]:
    for (job, data), goals in JOB_GOALS.items():
        for contender, goal in goals.items():
            point = speed_point(data, contender)
            yield Headline(f"{job}, {point}{SPEED}", "jobs", job + SPEED, (point,), "", goal)


WRITES, MANY = "writes" + RATE, Load(256).who()
KEY_COUNTS = [point_of("", SHAPES[case]).label for case in ("10k", "100k", "1m")]
VALUE_SIZES = [point_of("", SHAPES[case]).label for case in ("4k", "16k")]
INDEPENDENT_READS = etcd_points(4, 3, Effort(1, 1))[0].label
HEADLINES = (
    *row_headlines("clients", native_points(1)),
    *row_headlines("gateway", gateway_points(1)),
    *job_headlines(),
    Headline(f"{KEEP_ALIVE_TAIL}, worst flood of the gateway", "gateway-floods", KEEP_ALIVE_TAIL, (), "ms", 100, False),
    Headline(f"{SIGNATURES}, including votes, 256 clients", "independent", SIGNATURES, (label(256),), "", 4.1, False),
    ratio("busiest thread per write: LoyalKV / release 0.7.0", "independent", BUSIEST_THREAD, [], 1.05, more=False),
    ratio("reads of 64 independent clients: LoyalKV / etcd", "independent", "reads" + RATE, [INDEPENDENT_READS], 1),
    Headline(f"{OVERLOAD} at {OVERLOAD_POINT}", "independent", OVERLOAD, (), "", 0.85),
    ratio(f"write throughput, {MANY}: crash fault model / etcd", "crash", WRITES, [MANY], 4),
    ratio(f"write throughput, {MANY}: 7 replicas / 4 replicas", "replicas", WRITES, [MANY], 0.7),
    ratio("write throughput: 10 million keys (quick: 1 million) / 100,000 keys", "keys", WRITES, [], 0.6),
    ratio("overwrites, worst of 10,000 to a million keys: LoyalKV / etcd", "state", WRITES, KEY_COUNTS, 2.5),
    ratio("overwrites, worst of 4 and 16 KiB values: LoyalKV / etcd", "state", WRITES, VALUE_SIZES, 1.3),
    ratio("write throughput, worst behavior: Byzantine replica / switched off", "traitors", WRITES, [], 0.9),
    ratio("worst 5 s of write throughput, worst behavior: Byzantine / switched off", "traitors", "worst", [], 0.5),
    Headline(
        "time until latency is normal after a 5 s outage of the network, the disks or the primary",
        "pauses",
        "until",
        (),
        "s",
        1,
        False,
    ),
    Headline("CPU usage of an idle replica (one core is 100 %)", "idle", "an idle replica: share", (), "%", 0.5, False),
    Headline(
        "memory of an idle replica after load, including mapped files",
        "idle",
        "an idle replica: memory",
        ("all",),
        "MiB",
        100,
        False,
    ),
    Headline("total time of one `loyal put` command", "commands", "one whole command", (), "ms", 10, False),
    Headline("simulator seeds per second", "simulator", "simulated seeds", (), "/s", 400),
)


def worst(spreads: list[Spread], more_is_better: bool) -> Spread:
    choose: Callable[..., Spread] = min if more_is_better else max
    return choose(spreads, key=lambda spread: spread.median)


def spread_of_figure(figure: Figure, unit: str) -> Spread | None:
    if unit == "x":
        return figure.ratio()
    values = next(iter(figure.values.values()))
    return Spread(median(values), min(values), max(values))


def reached(headline: Headline, parts: list[PartReport]) -> Spread | None:
    """Where several points are meant, the worst one. None: that part did not run."""
    figures = [figure for part in parts if part.name == headline.part for figure in part.figures.all.values()]
    meant = [
        figure
        for figure in figures
        if figure.group.startswith(headline.group)
        and (not headline.points or figure.point in headline.points)
        and all(name in figure.values for name in (ETCD, "release 0.7.0") if headline.what.endswith(f"/ {name}"))
    ]
    spreads = [spread for figure in meant if (spread := spread_of_figure(figure, headline.unit)) is not None]
    return worst(spreads, headline.more_is_better) if spreads else None


@dataclass(frozen=True)
class Row:
    what: str
    reached: str
    goal: str
    met: bool


def rows(parts: list[PartReport]) -> list[Row]:
    found: list[Row] = []
    for headline in HEADLINES:
        if (spread := reached(headline, parts)) is not None:
            unit = "" if headline.unit in ("x", "/s", "") else f" {headline.unit}"
            met = spread.median >= headline.goal if headline.more_is_better else spread.median <= headline.goal
            bound = "at least" if headline.more_is_better else "at most"
            found.append(Row(headline.what, words.ratio(spread) + unit, f"{bound} {headline.goal:g}{unit}", met))
    return found


def table(parts: list[PartReport]) -> str:
    """Returns the summary as Markdown."""
    if not rows(parts):
        return ""
    lines = ["| Figure | Result | Goal |", "|---|---|---|"]
    lines += [
        f"| {row.what} | {row.reached}{'' if row.met else ' (not met)'} | {row.goal} |" for row in rows(parts)
    ]
    return "\n".join(lines) + "\n"
