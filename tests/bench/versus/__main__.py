"""The command line of script/bench, which runs this module as `python3 -m versus`. See --help."""
import argparse
import json
import shlex
import shutil
import signal
import sys
import tempfile
import textwrap
import time
import traceback
from dataclasses import replace
from pathlib import Path

from versus.headlines import table
from versus.page import page
from versus.parts.catalogue import PARTS, PUBLISHED, QUICK
from versus.parts.effort import Effort
from versus.parts.jobs import JOB_CASES
from versus.progress import say
from versus.published import is_recent_etcd, publish
from versus.report import PartReport, Report, etcd_version, new_report, part_text
from versus.systems import BUILT, TREE, Place
from versus.wan.cases import CASES

PROGRAMS = ("loyal", "loyald", "loyal-gateway", "loyal-sim")
WORDS = (*PARTS, "quick", "published")  # the positional arguments
# The parts that can compare two builds.
COMPARING = [name for name, part in PARTS.items() if part.beside_etcd and not part.needs_etcd]


def directory(text: str) -> Path:
    return Path(text).resolve()


def arguments(words: list[str]) -> argparse.Namespace:
    listed = "\n".join(f"  {name:14} {part.what}" for name, part in PARTS.items())
    choices = [f"rows of the part {name}: {', '.join(part.rows)}" for name, part in PARTS.items() if part.rows]
    choices.append(f"cases of the part jobs: {', '.join(JOB_CASES)}")
    choices.append(f"cases of the part wan: {', '.join(CASES)}")
    parser = argparse.ArgumentParser(
        prog="script/bench",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Benchmark LoyalKV and etcd alternately on this machine, and measure LoyalKV under faults.",
        epilog=f"parts:\n{listed}\n  quick          short versions of {', '.join(QUICK)}; takes under three minutes\n"
        "                 (if you also name parts, runs short versions of those instead)\n"
        "  published      the figures of README.md and docs/reference/performance.md; takes over an hour\n"
        f"                 (runs {', '.join(PUBLISHED)}, or those of them that you name)\n\n"
        + "\n".join(textwrap.fill(line, 100, subsequent_indent="  ", break_on_hyphens=False) for line in choices),
    )
    parser.add_argument("part", nargs="*", choices=[*WORDS, []], metavar="PART", help="default: all parts")
    parser.add_argument("--rounds", type=int, help="number of times to measure each system")
    parser.add_argument("--seconds", type=float, help="duration of each measurement, in seconds")
    parser.add_argument(
        "--only",
        nargs="+",
        default=[],
        metavar="NAME",
        help="rows (listed below), cases (parts jobs, state and wan), behaviors and the roles primary or backup "
        "(part traitors), fast paths (part paths), or messages, variants, senders and modes (part floods) to measure, "
        "separated by spaces or commas",
    )
    parser.add_argument(
        "--shrink", type=int, default=1, metavar="N",
        help="divide the numbers of keys by N (parts keys, state, upkeep, journal, jobs, independent)",
    )
    parser.add_argument(
        "--write-docs",
        action="store_true",
        help="with `published`: replace the figures in README.md and docs/reference/performance.md",
    )
    parser.add_argument("--bin", type=directory, help="directory of the programs to measure (default: this tree's)")
    parser.add_argument(
        "--against",
        type=directory,
        metavar="DIR",
        help=f"compare with the programs in DIR instead of etcd (parts {', '.join(COMPARING)}; default: clients)",
    )
    parser.add_argument(
        "--release",
        type=directory,
        metavar="DIR",
        help="in the parts independent and jobs, also measure the programs in DIR",
    )
    parser.add_argument("--no-etcd", action="store_true", help="measure only LoyalKV")
    parser.add_argument(
        "--tools",
        type=directory,
        metavar="DIR",
        help="directory of the load generators for etcd, loyal-wan-relay and loyal-flood "
        "(default: this tree's, even with --bin)",
    )
    parser.add_argument(
        "--out", type=directory, default=TREE / "build/bench", help="directory for bench.json, bench.html and logs"
    )
    # Only checks the prerequisites, and prints the CMake targets that script/bench must build.
    parser.add_argument("--check", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--scratch", type=directory, help="directory for cluster data; use a real disk, not a tmpfs")
    chosen = parser.parse_intermixed_args(words)
    listed_only = [name for word in chosen.only for name in word.split(",") if name]
    chosen.part = [*chosen.part, *(name for name in listed_only if name in WORDS)]  # may follow --only
    chosen.only = [name for name in listed_only if name not in chosen.part]
    chosen.with_etcd = not (chosen.no_etcd or chosen.against)
    if (
        chosen.rounds is not None
        and chosen.rounds < 1
        or chosen.seconds is not None
        and not 0.1 <= chosen.seconds <= 3600
    ):
        parser.error("--rounds must be at least 1, and --seconds must be between 0.1 and 3600")
    if not 1 <= chosen.shrink <= 1_000:
        parser.error("--shrink must be between 1 and 1000")
    chosen.published = "published" in chosen.part
    # Each size of the part jobs is published with all its jobs, so leaving one out hides no result of the others.
    omits_rows = chosen.only and set(chosen.part) != {"published", "jobs"}
    if chosen.published and (not chosen.with_etcd or omits_rows or "quick" in chosen.part):
        parser.error("`published` has fixed cases: remove quick, --no-etcd, --against and --only (allowed for jobs)")
    if chosen.write_docs and not chosen.published:
        parser.error("--write-docs needs the part `published`")
    return chosen


def obstacle(name: str, chosen: argparse.Namespace) -> str | None:
    """Returns why a part cannot run on this machine or with these options, or None if it can."""
    if chosen.against and name not in COMPARING:
        return f"cannot compare two builds; --against works with {', '.join(COMPARING)}"
    if PARTS[name].needs_etcd and not chosen.with_etcd:
        return "cannot run with --no-etcd"
    if chosen.published and name not in PUBLISHED:
        return f"has no published figures; `published` works with {', '.join(PUBLISHED)}"
    if chosen.only and (rows := PARTS[name].rows) and not set(rows) & set(chosen.only):
        return f"has no row that --only names; choose from {', '.join(rows)}"
    missing = PARTS[name].missing()
    return f"needs {missing}" if missing else None


def parts_to_run(chosen: argparse.Namespace) -> list[str]:
    """Exits if a part that was named cannot run. Skips any other such part."""
    named = [name for name in PARTS if name in chosen.part]
    selection = PUBLISHED if chosen.published else QUICK if "quick" in chosen.part else tuple(PARTS)
    default = ["clients"] if chosen.against else list(selection)
    names = []
    for name in named or default:
        reason = obstacle(name, chosen)
        if reason is None:
            names.append(name)
        elif named:
            sys.exit(f"the part {name} {reason}")
        elif not chosen.check:
            say(f"skipping the part {name}, which {reason}")
    return names


def tools_of(names: list[str], chosen: argparse.Namespace) -> list[str]:
    tools = {tool for name in names for tool in PARTS[name].tools}
    if chosen.with_etcd:
        tools |= {PARTS[name].etcd_load for name in names if PARTS[name].beside_etcd}
    return sorted(tools)


def check_directories(names: list[str], chosen: argparse.Namespace) -> None:
    has_gateway = {"gateway", "gateway-floods", "jobs", "state", "wan"} & set(names)
    servers = ["loyal", "loyald", *(["loyal-gateway"] if has_gateway else [])]
    released = servers if "jobs" in names else ["loyal", "loyald"]
    needed = {"bin": servers, "against": servers, "release": released, "tools": tools_of(names, chosen)}
    for option, programs in needed.items():
        given: Path | None = getattr(chosen, option)
        for program in programs:
            if given is not None and not (given / program).is_file():
                sys.exit(f"--{option}: {given} does not contain {program}")


def check_etcd(names: list[str], is_published: bool) -> None:
    if not any(PARTS[name].beside_etcd for name in names):
        return
    needed = {"etcd": "etcd-server", "etcdctl": "etcd-client"}
    missing = [package for program, package in needed.items() if shutil.which(program) is None]
    if missing:
        sys.exit(
            f"the comparison with etcd needs {' and '.join(missing)}. Installing etcd-server starts a system service, "
            "so etcd is not installed automatically: run `script/bootstrap bench`. You can stop that service, "
            "because script/bench starts its own etcd. To measure only LoyalKV, pass --no-etcd"
        )
    if is_published and not is_recent_etcd(version := etcd_version()):
        sys.exit(
            f"`published` needs etcd 3.5 or later, because earlier versions read much more slowly, but the etcd in "
            f"PATH has version {version}. Put a directory with a newer etcd, etcdctl and etcdutl first in PATH; "
            "tests/bench/README.md shows how to unpack those of Debian 13"
        )


def effort_of(name: str, chosen: argparse.Namespace) -> Effort:
    part = PARTS[name]
    effort = part.quick if "quick" in chosen.part else part.effort
    if chosen.published and part.published:
        effort = part.published
    effort = replace(effort, rounds=chosen.rounds or effort.rounds, seconds=chosen.seconds or effort.seconds)
    foreign = {row for other in chosen.part if other in PARTS for row in PARTS[other].rows} - set(part.rows)
    only = tuple(each for each in chosen.only if each not in foreign)
    return replace(effort, only=only or effort.only, shrink=chosen.shrink)


def run_part(name: str, place: Place, effort: Effort) -> PartReport:
    part = PARTS[name]
    say(f"{name}: {part.what}")
    begin = time.monotonic()
    figures = part.run(place, effort)
    return PartReport(name, part.what, effort, time.monotonic() - begin, figures)


def write(report: Report, folder: Path) -> None:
    """After each part, so that an interrupted run leaves what it has."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "bench.json").write_text(
        json.dumps(report.document(), indent=1, ensure_ascii=False) + "\n", encoding="utf-8"
    )
    (folder / "bench.html").write_text(page(report), encoding="utf-8")


def run_parts(names: list[str], place: Place, chosen: argparse.Namespace, report: Report) -> list[str]:
    """Saves and prints each part's results as soon as it is complete. Returns the parts that failed."""
    failed = []
    for name in names:
        try:
            part = run_part(name, place, effort_of(name, chosen))
            report.parts.append(part)
            write(report, chosen.out)
            if chosen.published:
                publish(report, part, chosen.out, TREE if chosen.write_docs else None)
            else:
                print(part_text(part), flush=True)
            if part.figures.failed:
                failed.append(name)
        except Exception:  # The remaining parts are still worth measuring.
            traceback.print_exc()
            failed.append(name)
    return failed


def main() -> int:
    chosen = arguments(sys.argv[1:])
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):  # clusters are stopped on the way out
        signal.signal(number, lambda caught, _: sys.exit(128 + caught))
    names = parts_to_run(chosen)
    check_directories(names, chosen)
    if chosen.with_etcd:
        check_etcd(names, chosen.published)
    if chosen.check:
        print(*(() if chosen.bin else PROGRAMS), *(() if chosen.tools else tools_of(names, chosen)))
        return 0
    report = new_report(shlex.join(["script/bench", *sys.argv[1:]]), TREE)
    with tempfile.TemporaryDirectory(prefix="loyal-bench-", dir=chosen.scratch) as scratch:
        place = Place(
            chosen.bin or BUILT, Path(scratch), chosen.tools or BUILT, chosen.out, chosen.against, chosen.with_etcd
        )
        place = replace(place, release=chosen.release)
        failed = run_parts(names, place, chosen, report)
    print(table(report.parts))
    print(f"{chosen.out / 'bench.json'}\n{chosen.out / 'bench.html'}")
    if failed:
        say(f"these parts failed, with the errors above: {' '.join(failed)}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
