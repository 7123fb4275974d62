"""A cluster in a temporary directory, with the processes that run on it. `archive` and `check` share this module."""
import contextlib
import json
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
COMMAND_SECONDS_MAX = 30
PORT_OFFSETS = {"peer": 0, "client": 100, "http": 200}  # as for the option --base-port
FIRST_GOVERNED = "59fab4e"
FIRST_WITH_HOLD = "9ec6c4c"
FIRST_WITH_LOG_FILES = "9ec6c4c"
FIRST_WITH_FORMAT_3 = "59fab4e"
FIRST_WITH_KILLED_PUTS = "9b7b728"


def releases() -> list[str]:
    """Returns the commits of the releases, oldest first."""
    return re.findall(r"^\w+", (HERE / "releases").read_text(encoding="utf-8"), re.MULTILINE)


def is_since(commit: str, first: str) -> bool:
    return releases().index(commit) >= releases().index(first)


@dataclass(frozen=True)
class Source:
    """The place of an archived cluster."""

    commit: str
    kind: str  # "stopped", "governed", "killed-puts", or one of killed_cases()
    archive: str  # relative to this directory, without the extension
    directory: str = "cluster"  # the directory of cluster.toml in the archive

    @property
    def name(self) -> str:
        return f"{self.archive}/{self.directory}" if self.kind == "killed-puts" else self.archive

    @property
    def path(self) -> Path:
        return HERE / f"{self.archive}.tar.zst"


def killed_cases(commit: str) -> list[str]:
    return ["byzantine", "crash-recovery", *["held"] * is_since(commit, FIRST_WITH_HOLD),
            *["converting"] * is_since(commit, FIRST_WITH_LOG_FILES)]


def killed_source(commit: str, case: str) -> Source:
    return Source(commit, case, f"killed/{commit}-{case}")


def sources_of(commit: str) -> list[Source]:
    """Returns every cluster that must be archived for a release."""
    sources = [Source(commit, "stopped", commit)]
    if is_since(commit, FIRST_GOVERNED):
        sources.append(Source(commit, "governed", f"governed/{commit}", "."))
    if is_since(commit, FIRST_WITH_KILLED_PUTS):
        sources += [Source(commit, "killed-puts", f"killed/{commit}", name) for name in ("byzantine", "crash-recovery")]
    return sources + [killed_source(commit, case) for case in killed_cases(commit)]


def digests_file(commit: str) -> Path:
    return HERE / f"{commit}.digests.json"


def wait_until(condition: Callable[[], object], seconds: float = COMMAND_SECONDS_MAX, pause: float = 0.1) -> bool:
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(pause)
    return True


class Ports:
    """Hands out free ports of 127.0.0.1, each only once, so that the clusters of this process never share one."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.taken: set[int] = set()

    def reserve(self, ports: set[int]) -> None:
        with self.lock:
            self.taken |= ports

    def base_port(self) -> int:
        """Returns a base port whose three ports lie below those that the kernel gives to outgoing connections."""
        end = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
        with self.lock:
            for base in random.sample(range(10240, end - max(PORT_OFFSETS.values())), 100):
                ports = {base + offset for offset in PORT_OFFSETS.values()}
                if not ports & self.taken and all(map(self.is_free, ports)):
                    self.taken |= ports
                    return base
        raise RuntimeError("could not find free ports")

    @staticmethod
    def is_free(port: int) -> bool:
        with socket.socket() as listener:
            try:
                listener.bind(("127.0.0.1", port))
            except OSError:
                return False
        return True


PORTS = Ports()


@dataclass(frozen=True)
class Replica:
    key: Path
    data: Path
    identity: tuple[str, str]  # the option of `loyald` that selects the member


class Cluster:
    """Runs the programs of one release on the files under `root`. Any thread may call close()."""

    def __init__(self, source: Source, programs: Path) -> None:
        self.source = source
        self.programs = programs
        self.temporary = Path(tempfile.mkdtemp(prefix="loyal-released-"))
        self.root = self.temporary / "archive"
        self.root.mkdir()
        self.directory = self.root / source.directory
        self.file = self.directory / "cluster.toml"
        self.admin = "org-a-admin" if source.kind == "governed" else "admin"
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("LOYAL_")}
        self.environment["LOYAL_CLUSTER"] = str(self.directory)
        if source.kind == "governed":
            self.environment["LOYAL_PASSPHRASE_FILE"] = str(self.root / "passphrase")
        self.replicas: dict[int, Replica] = {}
        self.running: dict[Replica, subprocess.Popen[str]] = {}
        self.processes: list[subprocess.Popen[str]] = []
        self.lock = threading.Lock()
        self.closed = False

    def unpack(self, archive: Path) -> None:
        with subprocess.Popen(["zstd", "-dcq", archive], stdout=subprocess.PIPE) as unpacked:
            subprocess.run(["tar", "-xSf", "-", "-C", self.root], stdin=unpacked.stdout, check=True)
        self.find_replicas()

    def find_replicas(self) -> None:
        if self.source.kind == "governed":
            self.replicas = {number: Replica(self.root / f"org-{name}.key", self.root / f"data-{name}",
                                             ("--id", str(number))) for number, name in enumerate("abcd")}
            return
        for key in sorted(self.directory.glob("keys/replica-*.key"), key=lambda path: path.stem):
            number = int(re.findall(r"\d+", key.stem)[0])  # replica-2.1 has replaced replica-2
            self.replicas[number] = Replica(key, self.directory / "data" / key.stem, ("--id", str(number)))
        for description in self.directory.glob("data/*.toml"):
            PORTS.reserve({int(port) for port in re.findall(r"_port = (\d+)", description.read_text(encoding="utf-8"))})

    def move_to_free_ports(self) -> None:
        """The archive's ports may be taken on this machine. The founders' ports are not part of a cluster's identity.
        Those of a member that joined later are signed, and stay."""
        head, *entries = self.file.read_text(encoding="utf-8").split("[[replica]]")
        for index, entry in enumerate(entries):
            base = PORTS.base_port()
            for name, offset in PORT_OFFSETS.items():
                entry = re.sub(rf"^{name}_port = \d+", f"{name}_port = {base + offset}", entry, flags=re.MULTILINE)
            entries[index] = entry
        self.file.write_text("[[replica]]".join([head, *entries]), encoding="utf-8")

    def spawn(self, program: str, *words: str | Path, output: Any = subprocess.PIPE) -> subprocess.Popen[str]:
        with self.lock:
            if self.closed:
                raise RuntimeError("the cluster is closed")
            process = subprocess.Popen([self.programs / program, *words], cwd=self.root, env=self.environment,
                                       stdin=subprocess.PIPE, stdout=output, stderr=output, text=True,
                                       errors="replace", start_new_session=True)
            self.processes.append(process)
        return process

    @staticmethod
    def end(process: subprocess.Popen[str], number: int = signal.SIGKILL) -> None:
        """Signals the process and its children, and waits until it has exited."""
        if process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, number)
        process.wait(COMMAND_SECONDS_MAX)

    def run(self, *words: str, stdin: str = "",
            seconds: float = COMMAND_SECONDS_MAX) -> subprocess.CompletedProcess[str]:
        """Runs `loyal`. A command that takes too long is killed and returns like one that failed."""
        with self.spawn("loyal", *words) as process:
            try:
                output, errors = process.communicate(stdin, timeout=seconds)
            except subprocess.TimeoutExpired:
                self.end(process)
                return subprocess.CompletedProcess(words, -1, "", f"timed out after {seconds:.0f} s")
        return subprocess.CompletedProcess(words, process.returncode, output, errors)

    def status(self) -> Any:
        """Returns the output of `loyal status`, which an unhealthy cluster has too."""
        done = self.run("status", "--as", self.admin, "-w", "json")
        try:
            return {"replicas": [], **json.loads(done.stdout)}
        except ValueError:
            return {"replicas": [], "error": done.stderr}

    def reports(self) -> dict[int, Any]:
        """Returns the status of each replica that responds, by its ID."""
        return {row["id"]: row for row in self.status()["replicas"] if row.get("executed") is not None}

    def log_file(self, replica: Replica) -> Path:
        return self.temporary / f"{replica.data.name}.log"

    def log_of(self, replica: Replica) -> str:
        return self.log_file(replica).read_text(encoding="utf-8", errors="replace")

    def start(self, replica: Replica, *options: str) -> None:
        with self.log_file(replica).open("w") as log:
            self.running[replica] = self.spawn("loyald", "--config", self.file, "--key", replica.key,
                                               "--data", replica.data, *replica.identity, *options, output=log)

    def start_others(self, *options: str) -> None:
        """Starts every replica that is not running."""
        for replica in self.replicas.values():
            if replica not in self.running:
                self.start(replica, *options)

    def stop(self, *replicas: Replica, number: int = signal.SIGKILL) -> None:
        """Signals these replicas at the same moment, and waits until they have exited."""
        for replica in replicas:
            self.running[replica].send_signal(number)
        for replica in replicas:
            self.running.pop(replica).wait(COMMAND_SECONDS_MAX)

    def close(self) -> None:
        """Kills the processes, also the replicas that `loyal cluster up` has detached, and removes the files."""
        with self.lock:
            self.closed = True
        for process in self.processes:
            self.end(process)
        for entry in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # The process has exited meanwhile.
                if os.fsencode(self.temporary) in (entry / "cmdline").read_bytes():
                    os.kill(int(entry.name), signal.SIGKILL)
        shutil.rmtree(self.temporary, ignore_errors=True)


def digests_in(report: Any) -> dict[int, str]:
    """Returns the execution digests in a replica's status, by height."""
    recent = {int(height): digest for height, digest in report.get("recent_digests", {}).items()}
    return {**recent, report["executed"]: report["state_digest"]}
