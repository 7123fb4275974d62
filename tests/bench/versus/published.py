"""Formats the results of `script/bench published` as Markdown, and puts them into the pages that show them.

The performance page marks a part's block with the lines `<!-- bench: PART -->` and `<!-- /bench -->`. The README's rows
are found by their first cell, because a comment between two rows would end the table. The README's block `etcd`
names the versions of etcd, which it takes from the performance page, because the parts can be measured separately."""
import re
from collections.abc import Callable
from pathlib import Path
from statistics import median

from versus import words
from versus.figures import Figure, Figures, spread_of
from versus.jobs import interfaces
from versus.jobs import tables as jobs
from versus.jobs.data import DATASETS
from versus.parts import failover, independent, size
from versus.parts.gateway import LISTS, gateway_points
from versus.parts.gateway_floods import KEEP_ALIVE_TAIL
from versus.report import PartReport, Report
from versus.systems import ETCD, LOYAL
from versus.turns import BUSIEST_CPU, MEDIAN, RATE, TOTAL_CPU
from versus.wan import cases
from versus.words import capitalized, table

PERFORMANCE, README = "docs/reference/performance.md", "README.md"

# The README's table: for each part, the name of each row with the group and the point of its figure.
# The point is None if the group has only one figure. The part `jobs` has the job and the contender instead.
README_ROWS: dict[str, dict[str, tuple[str, str | None]]] = {
    "gateway": {
        "etcd clients: 64 readers, uncached, 4 KiB values": ("cold reads of 4 KiB" + RATE, "64 callers in 64 clients"),
        "etcd client: 1 reader, uncached lists of 500 × 4 KiB": (f"cold {LISTS}{RATE}", "1 caller in 1 client"),
        "etcd client: 1 writer": ("writes" + RATE, "1 caller in 1 client"),
        "etcd clients: 64 writers": ("writes" + RATE, "64 callers in 64 clients"),
    },
    "independent": {
        "Native clients: 64 independent readers": ("reads" + RATE, "4 replicas / 3 nodes, 64 callers in 64 clients"),
        "Native clients: 64 independent writers": ("writes" + RATE, "4 replicas / 3 nodes, 64 callers in 64 clients"),
    },
    "clients": {"Native client shared by 64 writers": ("writes" + RATE, "64 callers in 1 client")},
    "jobs": {
        "etcd client: list 100,000 keys": (interfaces.LIST, jobs.GATEWAY),
        "`loyal`: list 100,000 keys": (interfaces.LIST, jobs.COMMAND_LINE),
        "`loyal`: delete 100,000 keys": (interfaces.DELETE, jobs.COMMAND_LINE),
        "`loyal`: back up 100,000 keys": (interfaces.BACKUP, jobs.COMMAND_LINE),
        "`loyal`: restore 100,000 keys": (interfaces.RESTORE, jobs.COMMAND_LINE),
    },
    "wan": {
        "Three continents: native client shared by 64 writers": (cases.SMALL_ROW.what, None),
        "Three continents: latency of one write": (cases.LONE_ROW.what, None),
    },
    "failover": {"Failover: write pause after `kill -9` of the primary": (failover.KILLED, None)},
}
# What the README calls the rows of each part that has figures of etcd.
README_SUBJECTS = {
    "gateway": "readers and writers through the gateway",
    "independent": "independent native clients",
    "clients": "the shared native client",
    "jobs": "the jobs on 100,000 keys",
    "wan": "three continents",
}
ETCD_MIN = (3, 5)  # Earlier versions read so slowly that a comparison with them flatters LoyalKV.


def cell(figure: Figure, contender: str) -> str:
    """Returns the median over the rounds."""
    if contender not in figure.values:
        return "failed"
    value = median(figure.values[contender])
    return f"{value:g}" if figure.unit == "count" else words.number(value)


def both(figure: Figure) -> str:
    return f"{cell(figure, LOYAL)} / {cell(figure, ETCD)}"


def median_ratio(figure: Figure) -> str:
    ratio = figure.ratio()
    return "failed" if ratio is None else words.number(ratio.median)


def rates(figures: Figures) -> list[tuple[str, Figure]]:
    """Returns each workload's name and throughput."""
    return [(each.group.removesuffix(RATE), each) for each in figures.all.values() if each.group.endswith(RATE)]


def comparison(figures: Figures, rank: Callable[[str], int] = lambda _: 0) -> str:
    """`rank` orders the workloads, given their names."""
    heading = ["Workload", "Per second", "Ratio", "Median latency, ms", "Busiest server, µs", "All processes, µs"]
    rows = [
        [
            f"{capitalized(what)}, {rate.point}",
            both(rate),
            words.ratio(rate.ratio()),
            *(both(figures.all[what + ending, rate.point]) for ending in (MEDIAN, BUSIEST_CPU, TOTAL_CPU)),
        ]
        for what, rate in sorted(rates(figures), key=lambda each: rank(each[0]))
    ]
    return table(heading, rows)


def cold_first(figures: Figures) -> str:
    ranks = {point.what: point.load.cached - point.load.cold for point in gateway_points(1).values()}
    return comparison(figures, ranks.__getitem__)


def independent_clients(figures: Figures) -> str:
    groups = figures.groups()
    compared = {each.point: each for each in groups.get(independent.VERSUS, [])}
    names = list(groups[independent.SIGNATURES][0].values)
    rows = []
    for group in (independent.SCALING, independent.OVERLOAD, independent.SIGNATURES, independent.BUSIEST_THREAD):
        for each in groups.get(group, []):
            figure = compared.get(each.point, each) if group == independent.SCALING else each
            cells = [cell(figure, name) if name in figure.values else "" for name in names]
            ratio = [words.ratio(figure.ratio())] if compared else []
            rows.append([f"{capitalized(group)}, {figure.point}", *cells, *ratio])
    heading = ["Four replicas", *map(capitalized, names), *(["Ratio"] if compared else [])]
    return f"{comparison(figures)}\n\n{table(heading, rows)}"


def sizes(figures: Figures) -> str:
    shown = [
        figure
        for group in ("writes" + RATE, "reads" + RATE, size.PAUSE, size.MEMORY, size.RESTART)
        for figure in figures.groups()[group]
    ]
    names = list(reversed(shown[0].values))
    rows = [
        [
            f"{capitalized(figure.group)}, {figure.point}",
            *(f"{cell(figure, name)} {figure.unit}".removesuffix(" /s") for name in names),
        ]
        for figure in shown
    ]
    return table(["Figure", *names], rows)


def failover_times(figures: Figures) -> str:
    rows = [[capitalized(each.group), words.ratio(spread_of(each.values[LOYAL]))] for each in figures.all.values()]
    return table([f"Four replicas, {failover.LOAD.who()}", "Seconds"], rows)


def flooded_gateway(figures: Figures) -> str:
    """Shows the worst flood of each group."""
    tails = sorted(figures.groups()[KEEP_ALIVE_TAIL], key=lambda each: median(each.values[LOYAL]))
    worst = {each.point.split(".")[0]: each for each in tails}
    rows = sorted([f"`{each.point}`", cell(each, LOYAL)] for each in worst.values())
    return table(["Worst flood of its group", f"{KEEP_ALIVE_TAIL}, ms"], rows)


def wide_area(figures: Figures) -> str:
    rows = [
        [
            figure.group + ("" if figure.unit == "count" else f", {figure.unit}"),
            *(cell(figure, system) for system in (LOYAL, ETCD)),
        ]
        for figure in figures.all.values()
        if figure.unit != "%"  # a goal of the protocol's tuning, and not a figure for users
    ]
    return table(["Case", LOYAL, ETCD], rows)


BLOCKS: dict[str, Callable[[Figures], str]] = {
    "clients": comparison,
    "independent": independent_clients,
    "gateway": cold_first,
    "gateway-floods": flooded_gateway,
    "state": comparison,
    "jobs": jobs.tables,
    "keys": sizes,
    "failover": failover_times,
    "wan": wide_area,
}


def block(report: Report, part: PartReport) -> str:
    """Returns a part's Markdown for the performance page, with how long it ran, what failed, and on which machine."""
    runs = "One run" if part.effort.rounds == 1 else f"Medians of {part.effort.rounds} rounds"
    # The duration of a failover or a job is the result, and not a setting.
    length = "" if part.name in ("failover", "jobs") else f" of {part.effort.seconds:g} s"
    setup = f"Setup: {report.machine}, etcd {report.etcd}."
    return f"{BLOCKS[part.name](part.figures)}\n\n" + " ".join([f"{runs}{length}.", *part.figures.notes, setup])


def readme_row(name: str, figure: Figure) -> str:
    """Only throughputs get a ratio, so that a ratio below 1 always means that etcd is faster."""
    is_rate = figure.unit.endswith("/s")
    unit = "/s" if is_rate else f" {figure.unit}"
    loyal, etcd = (cell(figure, each) + unit if each in figure.values else "not measured" for each in (LOYAL, ETCD))
    return f"| {name} | {loyal} | {etcd} | {median_ratio(figure) if is_rate else ''} |"


def job_row(name: str, part: PartReport, job: str, contender: str) -> str:
    """The ratio is etcd's time divided by ours, so that it too is below 1 if etcd is faster."""
    data = DATASETS["100k"].label
    times = [jobs.median_text(part.figures, job + jobs.TIME, data, each) for each in (contender, ETCD)]
    loyal, etcd = (f"{time} ms" if time else "not measured" for time in times)
    ratio = jobs.median_text(part.figures, job + jobs.SPEED, jobs.speed_point(data, contender), jobs.RATIO)
    return f"| {name} | {loyal} | {etcd} | {ratio} |"


def readme_rows(part: PartReport) -> dict[str, str]:
    """Returns a part's lines of the README's table, by row name."""
    if part.name == "jobs":
        return {name: job_row(name, part, job, str(who)) for name, (job, who) in README_ROWS["jobs"].items()}
    return {
        name: readme_row(name, part.figures.all[group, point] if point else part.figures.groups()[group][0])
        for name, (group, point) in README_ROWS.get(part.name, {}).items()
    }


def is_recent_etcd(version: str) -> bool:
    found = re.match(r"(\d+)\.(\d+)", version)
    return found is not None and (int(found[1]), int(found[2])) >= ETCD_MIN


def etcd_versions(performance: str) -> str:
    """Returns the README's sentence about the versions of etcd, given the text of the performance page."""
    subjects: dict[str, list[str]] = {}
    for name, subject in README_SUBJECTS.items():
        content = performance.partition(f"<!-- bench: {name} -->")[2].partition("<!-- /bench -->")[0]
        if found := re.search(r"(?m)Setup: .*, etcd (\S+)\.$", content):
            subjects.setdefault(found[1], []).append(subject)
    versions = [f"etcd {version}" + (f" ({', '.join(names)})" if len(subjects) > 1 else "")
                for version, names in subjects.items()]
    return f"These figures are against {' and '.join(versions)}."


def with_row(text: str, name: str, row: str) -> str:
    """Returns the text of a page with a new line for the table row whose first cell is `name`."""
    changed, found = re.subn(rf"(?m)^\| {re.escape(name)} \|.*$", lambda _: row, text)
    if found != 1:
        raise ValueError(f"expected one table row named {name!r}, found {found}")
    return changed


def with_block(text: str, name: str, content: str) -> str:
    """Returns the text of a page with new content between the markers of one block."""
    begin, end = f"<!-- bench: {name} -->", "<!-- /bench -->"
    changed, found = re.subn(rf"(?ms)^{begin}\n.*?^{end}$", lambda _: f"{begin}\n\n{content}\n\n{end}", text)
    if found != 1:
        raise ValueError(f"expected one pair of the lines {begin} and {end}, found {found}")
    return changed


def show(page: str, part: PartReport, content: str, out: Path) -> None:
    print(f"{page}, {part.name} ({part.seconds:.0f} s):\n\n{content}\n", flush=True)
    (out / f"{Path(page).stem}-{part.name}.md").write_text(content + "\n", encoding="utf-8")


def publish(report: Report, part: PartReport, out: Path, tree: Path | None) -> None:
    """Prints a part's Markdown and saves it in `out`. If `tree` is given, also rewrites the pages in it."""
    content = block(report, part)
    show(PERFORMANCE, part, content, out)
    if rows := readme_rows(part):
        show(README, part, "\n".join(rows.values()), out)
    if tree is None:
        return
    pages = {page: (tree / page).read_text(encoding="utf-8") for page in (PERFORMANCE, README)}
    pages[PERFORMANCE] = with_block(pages[PERFORMANCE], part.name, content)
    for name, row in rows.items():
        pages[README] = with_row(pages[README], name, row)
    pages[README] = with_block(pages[README], "etcd", etcd_versions(pages[PERFORMANCE]))
    for page, text in pages.items():
        (tree / page).write_text(text, encoding="utf-8")
