"""Formats the results of `script/bench published` as Markdown, and puts them into the pages that show them. A page
marks the place of a part's results with the lines `<!-- bench: PART -->` and `<!-- /bench -->`."""
import re
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from statistics import median

from versus import words
from versus.figures import Figure, Figures, spread_of
from versus.load import Load
from versus.parts import failover, independent, size
from versus.parts.gateway import LISTS, gateway_points
from versus.parts.gateway_floods import KEEP_ALIVE_TAIL
from versus.report import PartReport, Report
from versus.systems import ETCD, LOYAL
from versus.turns import BUSIEST_CPU, MEDIAN, RATE, TOTAL_CPU
from versus.wan import cases

PERFORMANCE, README = "docs/reference/performance.md", "README.md"
SETUP = "setup"  # the block that describes the machine, and belongs to no part
# The parts that name their machine themselves, and so can be measured on another.
OWN_SETUP = ("independent", "gateway", "gateway-floods")


def table(heading: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in (heading, *rows)]
    return "\n".join([lines[0], "|---" * len(heading) + "|", *lines[1:]])


def capitalized(text: str) -> str:
    return text[0].upper() + text[1:]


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
    for group in (independent.SCALING, independent.OVERLOAD, independent.SIGNATURES):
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


def native_summary(figures: Figures) -> str:
    rows = [
        [
            f"{rate.point},{what.removeprefix('writes').removeprefix(' of') or ' 256 bytes'}",
            median_ratio(rate),
            median_ratio(figures.all[what.replace("writes", "reads") + RATE, rate.point]),
        ]
        for what, rate in rates(figures)
        if what.startswith("writes")
    ]
    return table(["Load and value size", "Writes", "Linearizable reads"], rows)


def gateway_summary(figures: Figures) -> str:
    points = gateway_points(1)

    def ratio(row: str) -> str:
        return median_ratio(figures.all[points[row].what + RATE, points[row].label])

    return (
        f"Through the gateway, {Load(clients=64).who()} reach {ratio('read-cold')} of etcd's throughput for cold "
        f"(uncached) small reads, {ratio('read-16k-cold')} for cold reads of 16 KiB, and {ratio('write-64-in-64')} for "
        f"small writes. One caller reaches {ratio('list-cold')} for cold {LISTS}, {ratio('update-4k')} for guarded "
        f"updates of 4 KiB, and {ratio('watch')} for writes to 1,000 watchers. With every read cached, which is rare, "
        f"those reads and lists reach {ratio('read-repeated')}, {ratio('read-16k-repeated')} and "
        f"{ratio('list-repeated')}."
    )


def failover_summary(figures: Figures) -> str:
    killed, slow = (cell(figures.groups()[event][0], LOYAL) for event in (failover.KILLED, failover.SLOW))
    return (
        f"After `kill -9` of the primary, writes resume in {killed} s. A deliberately slow primary is replaced in "
        f"{slow} s."
    )


def wide_area_summary(figures: Figures) -> str:
    lone, small, large = (figures.groups()[row.what][0] for row in (cases.LONE_ROW, cases.SMALL_ROW, cases.LARGE_ROW))
    return (
        f"With members on three continents, a write takes {cell(lone, LOYAL)} ms against etcd's {cell(lone, ETCD)} ms. "
        f"There, {Load().who()} reach {median_ratio(small)} of etcd's write throughput with small values, and "
        f"{median_ratio(large)} with values of 16 KiB."
    )


BLOCKS: dict[str, dict[str, Callable[[Figures], str]]] = {
    PERFORMANCE: {
        "clients": comparison,
        "independent": independent_clients,
        "gateway": cold_first,
        "gateway-floods": flooded_gateway,
        "state": comparison,
        "keys": sizes,
        "failover": failover_times,
        "wan": wide_area,
    },
    README: {
        "clients": native_summary,
        "gateway": gateway_summary,
        "failover": failover_summary,
        "wan": wide_area_summary,
    },
}


def block(page: str, part: PartReport) -> str:
    """Returns a part's Markdown for a page. The performance page also says how long it ran, and what failed."""
    text = BLOCKS[page][part.name](part.figures)
    if page != PERFORMANCE:
        return text
    runs = "One run" if part.effort.rounds == 1 else f"Medians of {part.effort.rounds} rounds"
    # The duration of a failover is the result, and not a setting.
    length = "" if part.name == "failover" else f" of {part.effort.seconds:g} s"
    return f"{text}\n\n" + " ".join([f"{runs}{length}.", *part.figures.notes])


def with_block(text: str, name: str, content: str) -> str:
    """Returns the text of a page with new content between the markers of one block."""
    begin, end = f"<!-- bench: {name} -->", "<!-- /bench -->"
    changed, found = re.subn(rf"(?ms)^{begin}\n.*?^{end}$", lambda _: f"{begin}\n\n{content}\n\n{end}", text)
    if found != 1:
        raise ValueError(f"expected one pair of the lines {begin} and {end}, found {found}")
    return changed


def rewrite(page: Path, name: str, content: str) -> None:
    page.write_text(with_block(page.read_text(encoding="utf-8"), name, content), encoding="utf-8")


def publish(report: Report, part: PartReport, out: Path, tree: Path | None) -> None:
    """Prints a part's Markdown and saves it in `out`. If `tree` is given, also rewrites the pages in it."""
    setup = f"Measured with etcd {report.etcd}, on a machine with {report.machine}."
    for page in BLOCKS:
        if part.name not in BLOCKS[page]:
            continue
        content = block(page, part) + (f" {setup}" if part.name in OWN_SETUP else "")
        print(f"{page}, {part.name} ({part.seconds:.0f} s):\n\n{content}\n", flush=True)
        (out / f"{Path(page).stem}-{part.name}.md").write_text(content + "\n", encoding="utf-8")
        if tree is not None:
            rewrite(tree / page, part.name, content)
            if part.name not in OWN_SETUP:
                rewrite(tree / page, SETUP, setup)
