"""Starts a LoyalKV cluster in a temporary directory, on ports that the kernel chooses."""
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import Any

from versus.history import Answered, answered
from versus.load import Load, Loader, LoadFailed, Measured
from versus.progress import say
from versus.systems import Contender, Place

START_S = 60


@dataclass
class Writes:
    """The outcome of LoyalCluster.writing(), which is filled in when the load stops."""

    operations: list[Answered] = field(default_factory=list)
    errors: int = 0
    end_ns: int = 0  # when the load was told to stop


class LoyalCluster:
    def __init__(self, place: Place, folder: Path, replicas: list[dict[str, Any]]) -> None:
        self.program = place.program("loyal")
        self.compared_builds = [build for build in (place.programs, place.against) if build]
        self.folder = folder
        self.replicas = replicas
        self.pids = [int(replica["pid"]) for replica in replicas]
        self.loader = Loader(self.pids)

    def command(self, *arguments: str) -> list[str]:
        return [self.program, "--cluster", str(self.folder), *arguments]

    def run(self, *arguments: str) -> str:
        return subprocess.run(
            self.command(*arguments), stdout=subprocess.PIPE, text=True, timeout=START_S, check=True
        ).stdout

    def bench(self, load: Load) -> Measured:
        self.loader.warms_connections = all(map(has_warm_up, self.compared_builds))
        return self.loader.run(self.command("-w", "json", "bench"), load)

    @contextmanager
    def writing(self, load: Load) -> Iterator[Writes]:
        """Runs a load in the background until the block is left. It has a client key that no other load of one client
        uses, because the replicas give each key its own share of their queues."""
        history = self.folder.parent / "history"
        options = replace(load, seconds=86_400, history=str(history)).options()
        command = self.command("--as", "bench1", "-w", "json", "bench", *options)
        writes = Writes()
        with subprocess.Popen(command, stdout=subprocess.PIPE) as client:
            try:
                yield writes
            finally:
                writes.end_ns = time.monotonic_ns()
                client.terminate()
            report = client.communicate()[0]
        if client.returncode != 0 or not (operations := answered(history)):
            raise LoadFailed(f"the load in the background had no response, and exited with code {client.returncode}")
        writes.operations, writes.errors = operations, int(json.loads(report)["errors"])

    def status(self) -> dict[str, Any]:
        """Also of a cluster that is not well, of which the exit code speaks."""
        done = subprocess.run(
            self.command("-w", "json", "status"), stdout=subprocess.PIPE, text=True, timeout=START_S, check=False
        )
        document: dict[str, Any] = json.loads(done.stdout)
        return document

    def settings(self, name: str) -> list[int]:
        """Returns every value of a numeric setting in cluster.toml."""
        text = (self.folder / "cluster.toml").read_text(encoding="utf-8")
        return [int(value) for value in re.findall(rf"(?m)^{name} = (\d+)", text)]

    def http_ports(self) -> list[int]:
        """Returns the replicas' HTTP ports, in the order of their IDs."""
        return self.settings("http_port")

    def primary(self) -> int:
        return next(
            (int(replica["id"]) for replica in self.status()["replicas"] if replica.get("role") == "primary"), 0
        )


def end_at_once(pids: list[int]) -> None:
    """Those that `cluster down` has left; a number that somebody else has by now is left alone."""
    for pid in pids:
        try:
            if os.readlink(f"/proc/{pid}/exe").endswith("/loyald"):
                os.kill(pid, signal.SIGKILL)
        except OSError:
            pass  # it has ended


@cache
def has_warm_up(programs: Path) -> bool:
    """`loyal bench` up to 0.4.0 lacks the option."""
    found = b"--warm-up" in subprocess.check_output([programs / "loyal", "bench", "--help"], timeout=START_S)
    if not found:
        say(f"  {programs / 'loyal'} has no `bench --warm-up`, so all builds are measured on new connections")
    return found


@contextmanager
def loyal_cluster(
    place: Place,
    replicas: int = 4,
    model: str = "byzantine",
    experiments: bool = False,
    clients: int = 64,
    local_file: str = "",
) -> Iterator[LoyalCluster]:
    """`local_file` is the text of every replica's local settings."""
    folder = Path(tempfile.mkdtemp(prefix="loyal-", dir=place.scratch))
    program = place.program("loyal")
    data = folder / "cluster"
    options = [
        "--replicas",
        str(replicas),
        "--fault-model",
        model,
        "--base-port",
        "0",
        *(["--experiments"] if experiments else []),
        *(word for number in range(1, clients) for word in ("--client", f"bench{number}=read,write")),
    ]
    pids: list[int] = []
    try:
        subprocess.run(
            [program, "cluster", "init", str(data), *options], stdout=subprocess.DEVNULL, timeout=START_S, check=True
        )
        for number in range(replicas if local_file else 0):
            (data / f"replica-{number}.local.toml").write_text(local_file, encoding="utf-8")
        done = subprocess.run(
            [program, "-w", "json", "cluster", "up", str(data)],
            stdout=subprocess.PIPE,
            text=True,
            timeout=START_S,
            check=True,
        )
        document = json.loads(done.stdout)
        cluster = LoyalCluster(place, data, document["replicas"])
        pids = cluster.pids
        yield cluster
    finally:
        subprocess.run(
            [program, "cluster", "down", str(data)],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            check=False,
        )
        end_at_once(pids)
        shutil.rmtree(folder, ignore_errors=True)


def loyal(place: Place, name: str = "LoyalKV", replicas: int = 4, model: str = "byzantine") -> Contender:
    return Contender(name, lambda: loyal_cluster(place, replicas, model))
