#!/usr/bin/env python3
"""Checks the structure of the source tree: include dependencies, directory sizes, and references to files.

    script/structure.py rooms       includes follow the layers in the table ROOMS
    script/structure.py libraries   no file includes a header that the table FORBIDDEN denies to its directory
    script/structure.py circles     there are no include cycles between directories or import cycles between .ts files
    script/structure.py folders     no directory has more than 30 .h files or more than 30 .cpp files
    script/structure.py names       every path that a source file or script mentions exists
    script/structure.py switches    consensus/rules.cpp lists exactly the rule switches that the sources use
    script/structure.py waits       no source outside tests/ uses a timed wait that may follow the wall clock
    script/structure.py links       every link in a Markdown file points to an existing file and heading

Prints each violation, and exits with 1 if there is any. docs/internals/architecture.md describes the layers.
"""
import collections
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator

# The layers ("rooms") from the bottom up, each with the directories that it may include. A subdirectory may include
# whatever its top-level directory may, plus the sibling directories listed for it. Files directly in a top-level
# directory may include all of its subdirectories.
ROOMS = """
base                :
crypto              : base
consensus           : base crypto
consensus/core      : consensus
net                 : base crypto consensus
config              : base crypto consensus net
kvstore             : base crypto consensus
kvstore/operation   :
kvstore/journal     : kvstore/operation
kvstore/store       :
kvstore/tables      : kvstore/operation kvstore/store
kvstore/tree        : kvstore/operation kvstore/store kvstore/tables
kvstore/checkpoint  : kvstore/operation kvstore/store kvstore/tables kvstore/tree
kvstore/state       : kvstore/operation kvstore/store kvstore/tables kvstore/checkpoint kvstore/tree kvstore/journal
kvstore/log         : kvstore/store
kvstore/transfer    : kvstore/operation kvstore/store kvstore/tables kvstore/checkpoint kvstore/tree
kvstore/format2     : kvstore/operation kvstore/store kvstore/tables kvstore/checkpoint kvstore/state kvstore/transfer
kvstore/format3     : kvstore/operation kvstore/store kvstore/tables kvstore/checkpoint kvstore/state kvstore/tree
wire                : base crypto consensus kvstore
faults              : base crypto consensus kvstore wire
faults/traitors     : faults
faults/mutation     : faults faults/traitors
health              : base crypto consensus kvstore faults client
client              : base crypto consensus kvstore wire net config
client/membership   : client client/proposals client/recipes health
gateway             : base crypto consensus kvstore net config client health
gateway/transport   :
gateway/quorum      :
gateway/etcd        : gateway/transport gateway/quorum
replica             : base crypto consensus kvstore wire net config faults
replica/node        :
replica/activity    : replica/node
replica/state       :
replica/faults      : replica/node
replica/disk        : replica/state replica/faults
replica/shares      :
replica/links       : replica/shares
replica/workers     : replica/node replica/state replica/disk replica/shares
replica/operations  : replica/node replica/state replica/disk replica/links
sim                 : base crypto consensus kvstore wire faults client replica/node replica/state replica/activity
lab                 : base crypto consensus config faults health client sim
lab/plan            :
lab/verdict         : lab/plan
lab/run             : lab/plan lab/verdict
lab/report          : lab/plan lab/verdict
lab/live            : lab/plan lab/verdict lab/run lab/report
lab/attack          : kvstore wire lab/plan lab/verdict lab/run lab/report
lab/sweep           : lab/plan lab/verdict lab/run lab/report
cli                 : base crypto consensus kvstore net config faults health client lab
cli/terminal        :
cli/formats         : cli/terminal
cli/data            : cli cli/terminal cli/formats
cli/cluster         : cli cli/terminal cli/data
cli/keyring         : cli cli/terminal
cli/lock            : cli cli/terminal
cli/members         : cli cli/terminal cli/data cli/cluster
cli/bench           : cli cli/terminal
cli/experiment      : cli cli/terminal cli/cluster cli/bench
cli/console         : cli cli/terminal cli/data cli/cluster cli/members cli/bench cli/experiment
cli/shell           : cli cli/terminal cli/formats
cli/demo            : cli cli/terminal cli/cluster cli/console cli/experiment cli/shell
"""

# Layers that may be included only from within their parent directory.
PRIVATE = ("consensus/core",)

NETWORK = r"boost/|asio|sys/socket|netinet/|netdb\.h"
THREADS = (r"(thread|mutex|shared_mutex|condition_variable|future|atomic|semaphore|latch|barrier|stop_token)$|pthread|"
           r"base/sync/")
FILES = r"(fstream|filesystem|cstdio|unistd\.h|fcntl\.h)$|sys/"
CHANCE = r"(random|chrono|ctime|time\.h)$"
LMDB = r"lmdb"
PROTOBUF = r"google/|.*\.pb\.h$"
ARGUMENTS = r"CLI/"
TEXT = r"nlohmann/|spdlog/|fmt/|toml"
TESTS = r"gtest|gmock|rapidcheck|tests/"

# Pairs of (files, headers that those files must not include). Both are regular expressions that match the start of a
# path.
FORBIDDEN = (
    (r"(?!tests/|client/examples/service_test\.cpp)", TESTS),
    # The protocol must be a deterministic function of its inputs.
    (r"consensus/", "|".join((NETWORK, THREADS, FILES, CHANCE, PROTOBUF, ARGUMENTS, TEXT, "sodium"))),
    (r"consensus/", r"base/(?!(limits|bytes|assert|result|overloaded|connection_estimate)\.h)"),
    (r"consensus/", r"crypto/(?!(digest|signature|canonical|verified)\.h)"),
    (r"(crypto|kvstore)/", "|".join((NETWORK, PROTOBUF, ARGUMENTS))),
    # The storage code may use the block and message types, but not the protocol logic.
    (r"kvstore/",
     r"consensus/(?!(types|envelope|messages|input_effect|quorum|checkpoint_grid|state_format|governance|"
     r"policy|principal|gap_mark|elapsed_time)\.h)"),
    # Other code reaches state format 2 through the ports. The exceptions take and restore backups of that format.
    (r"(?!kvstore/format2/|client/backup/(founding\.cpp|linked_download\.cpp|spool\.h)|tests/)", r"kvstore/format2/"),
    (r"wire/", "|".join((NETWORK, ARGUMENTS))),
    (r"(?!gateway/transport/|tests/)", r"nghttp2/"),
    (r"(?!gateway/transport/|net/tls\.cpp|crypto/openssl_cipher\.cpp|replica/links/http_server\.cpp|tests/)",
     r"openssl/|boost/asio/ssl"),
    (r"(net|config)/", "|".join((PROTOBUF, ARGUMENTS))),
    # This code receives the time as an argument and does no I/O, so that the simulator can run it.
    (r"replica/(node|state)/", "|".join((NETWORK, THREADS, CHANCE))),
    (r"sim/(?!program/main\.cpp|swarm\.(h|cpp))", "|".join((NETWORK, THREADS, CHANCE))),
    # `loyal version` prints LMDB's version.
    (r"(?!kvstore/store/((free_pages|lmdb_\w+|store_check)\.cpp|lmdb_environment\.h)|cli/version_command\.cpp|tests/)",
     LMDB),
)

# Three cycles are accepted. The fault parser looks up the Byzantine behaviors, which implement an interface in faults/.
# The simulated world owns its clients, which use its scenario, scheduler and random numbers. It also starts the
# round-by-round schedules, which drive it.
ACCEPTED_CIRCLES = {"faults -> faults/traitors -> faults", "sim -> sim/clients -> sim", "sim -> sim/rounds -> sim"}

FILES_OF_A_KIND_MAX = 30

# Waits that follow the wall clock, always or with some builds of libstdc++. Futures, semaphores and sleeps do so only
# if their deadline is a time of that clock, which high_resolution_clock is too.
WALL_CLOCK_WAITS = "|".join((
    r"\bstd::condition_variable|<condition_variable>|timed_mutex\b",
    r"\b(pthread|sem|mq|cnd|mtx)_\w*timed\w+|\bFUTEX_CLOCK_REALTIME",
    r"\b(system_timer|deadline_timer|high_resolution_(clock|timer))\b|_until\([^;]*\bsystem_clock\b",
    r"spdlog/async|\bflush_every\b"))


def tree() -> list[str]:
    """Returns all tracked files, and all untracked files that are not ignored."""
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                            stdout=subprocess.PIPE, text=True, check=True)
    return sorted({name for name in listed.stdout.split("\0") if os.path.isfile(name)})


def is_below(path: str, folder: str) -> bool:
    return path == folder or path.startswith(folder + "/")


def prose(name: str) -> str:
    """Returns a Markdown file without its code blocks."""
    with open(name, encoding="utf-8") as file:
        return re.sub(r"```.*?```", "", file.read(), flags=re.S)


def anchors(name: str) -> set[str]:
    """Returns the anchors that GitHub derives from the headings of a Markdown file."""
    headings = re.findall(r"^#+ (.*)$", prose(name), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def circles(known: dict[str, set[str]]) -> Iterator[str]:
    """Yields, for each node of a dependency graph, the shortest cycle through it that is not in ACCEPTED_CIRCLES."""
    for start in sorted(known):
        way = {start: start}  # maps each node to the one from which it was reached
        found = [start]
        for node in found:
            for other in sorted(known.get(node, set()) - set(way)):
                way[other] = node
                found.append(other)
            if start in known.get(node, set()) and node != start:
                path = [node]
                while path[-1] != start:
                    path.append(way[path[-1]])
                path.reverse()
                first = path.index(min(path))  # rotate, so that each cycle is reported only once
                circle = " -> ".join([*path[first:], *path[:first], path[first]])
                if circle not in ACCEPTED_CIRCLES:
                    yield circle
                    break


class Structure:
    def __init__(self) -> None:
        self.files = tree()
        self.sources = [name for name in self.files if name.endswith((".h", ".cpp"))]
        self.tops = {name.split("/")[0] for name in self.files if "/" in name}
        self.rooms: dict[str, list[str]] = {}
        for line in ROOMS.strip().splitlines():
            room, known = line.split(":")
            self.rooms[room.strip()] = known.split()

    def includes(self) -> Iterator[tuple[str, str]]:
        """Yields (file, header) for every #include in the C++ sources."""
        directive = re.compile(r'^\s*#\s*include\s*[<"]([^>"]+)[>"]', re.MULTILINE)
        for name in self.sources:
            with open(name, encoding="utf-8") as file:
                for header in directive.findall(file.read()):
                    yield name, header

    def imports(self) -> Iterator[tuple[str, str]]:
        """Yields (file, imported file) for every relative import or re-export in TypeScript, even of types only."""
        specifier = re.compile(r"""\b(?:from|import)[\s(]*['"](\.\.?/[^'"]+?)(?:\.[jt]s)?['"]""")
        for name in self.files:
            if name.endswith(".ts"):
                with open(name, encoding="utf-8") as file:
                    for module in specifier.findall(file.read()):
                        yield name, os.path.normpath(os.path.join(os.path.dirname(name), module + ".ts"))

    def room_of(self, folder: str) -> str:
        """Returns the innermost layer that contains a directory, or an empty string if none does (as for tests)."""
        return max((room for room in self.rooms if is_below(folder, room)), key=len, default="")

    def may_include(self, room: str, folder: str) -> bool:
        """Returns whether the files of a layer may include headers from a directory."""
        if is_below(folder, room):
            return True
        for known in self.rooms[room]:
            # A layer that lists its parent directory may include the files directly in it, but not its siblings.
            if folder == known or is_below(folder, known) and not is_below(room, known):
                return True
        top = room.split("/")[0]
        return room != top and not is_below(folder, top) and self.may_include(top, folder)

    def check_rooms(self) -> Iterator[str]:
        for room in [*self.rooms, *(known for rooms in self.rooms.values() for known in rooms)]:
            if not os.path.isdir(room):
                yield f"the table ROOMS in script/structure.py lists {room}/, which does not exist"
        for folder in sorted({os.path.dirname(name) for name in self.sources if not is_below(name, "tests")}):
            if not self.room_of(folder):
                yield f"{folder}/ is missing from the table ROOMS in script/structure.py"
        for name, header in self.includes():
            room, folder = self.room_of(os.path.dirname(name)), os.path.dirname(header)
            if not room or folder.split("/")[0] not in self.tops:
                continue
            if not self.may_include(room, folder):
                yield f"{name} includes {header}, but {room}/ may not depend on {folder}/"
            for private in PRIVATE:
                if is_below(folder, private) and not is_below(name, os.path.dirname(private)):
                    yield f"{name} includes {header}, which is private to {os.path.dirname(private)}/"

    def check_libraries(self) -> Iterator[str]:
        for name, header in self.includes():
            for files, headers in FORBIDDEN:
                if re.match(files, name) and re.match(headers, header):
                    yield f"{name} includes {header}, which the table FORBIDDEN in script/structure.py denies"

    def check_circles(self) -> Iterator[str]:
        known = collections.defaultdict(set)
        for name, header in self.includes():
            folder, other = os.path.dirname(name), os.path.dirname(header)
            if folder != other and other.split("/")[0] in self.tops:
                known[folder].add(other)
        for name, module in self.imports():
            known[name].add(module)
        return circles(known)

    def check_folders(self) -> Iterator[str]:
        kinds = collections.Counter((os.path.dirname(name), os.path.splitext(name)[1]) for name in self.sources)
        for (folder, kind), count in sorted(kinds.items()):
            if count > FILES_OF_A_KIND_MAX:
                yield f"{folder}/ has {count} {kind} files (limit: {FILES_OF_A_KIND_MAX}); split it into subdirectories"

    def check_names(self) -> Iterator[str]:
        mentioned = re.compile(rf'(?<![\w./{{}}\-"$<])(?:{"|".join(map(re.escape, sorted(self.tops)))})/[\w./\-]*')
        for name in self.files:
            if not re.search(r"\.(h|cpp|proto|txt|cmake|bash|py)$|^(script|\.ci|\.github)/", name):
                continue
            with open(name, encoding="utf-8") as file:
                for number, line in enumerate(file, 1):
                    for path in mentioned.findall(line):
                        path = path.rstrip("./-")  # drop punctuation; a prefix of an existing path is accepted too
                        if not any(known.startswith(path) for known in self.files):
                            yield f"{name}:{number}: the path {path} does not exist"

    def check_switches(self) -> Iterator[str]:
        tested = re.compile(r'(?:(?:rules_?|rules_off\))\.has|rule_off|has_rule|is_off)\((?:[\w.]+, )?"([^"]+)"\)')
        used: set[str] = set()
        for name in self.sources:
            with open(name, encoding="utf-8") as file:
                used.update(() if is_below(name, "tests") else tested.findall(file.read()))
        with open("consensus/rules.cpp", encoding="utf-8") as file:
            listed = set(re.findall(r'"([\w-]+)"', file.read()))
        yield from (f"the rule switch {rule} is missing from consensus/rules.cpp" for rule in used - listed)
        yield from (f"consensus/rules.cpp lists {rule}, which no source tests" for rule in listed - used)

    def check_waits(self) -> Iterator[str]:
        for name in self.sources:
            if is_below(name, "tests") or name == "base/sync/condition_variable.cpp":
                continue
            with open(name, encoding="utf-8") as file:
                for wait in re.finditer(WALL_CLOCK_WAITS, re.sub(r"//.*", "", file.read())):
                    yield (f"{name} uses {wait[0]}, which may wait on the wall clock; use steady_clock, with "
                           "base/sync/condition_variable.h or a steady_timer")

    def check_links(self) -> Iterator[str]:
        for name in self.files:
            for link in re.findall(r"\]\(([^)\s]+)\)", prose(name)) if name.endswith(".md") else ():
                if "://" in link or link.startswith("mailto:"):
                    continue
                path, _, anchor = link.partition("#")
                target = os.path.join(os.path.dirname(name), path) if path else name
                if not os.path.exists(target):
                    yield f"{name}: the link to {link} is broken: there is no such file"
                elif anchor and target.endswith(".md") and anchor not in anchors(target):
                    yield f"{name}: the link to {link} is broken: there is no such heading"


def main() -> int:
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
    structure = Structure()
    checks: dict[str, Callable[[], Iterator[str]]] = {
        "rooms": structure.check_rooms, "libraries": structure.check_libraries, "circles": structure.check_circles,
        "folders": structure.check_folders, "names": structure.check_names, "switches": structure.check_switches,
        "waits": structure.check_waits, "links": structure.check_links}
    if len(sys.argv) != 2 or sys.argv[1] not in checks:
        print(__doc__, file=sys.stderr)
        return 2
    wrong = sorted(set(checks[sys.argv[1]]()))
    for line in wrong:
        print(line, file=sys.stderr)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
