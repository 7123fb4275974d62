"""Starts a LoyalKV cluster in a temporary directory, on ports that the kernel chooses."""
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from versus.load import Load, Loader, Measured
from versus.systems import Contender, Place

START_S = 60


class LoyalCluster:
    def __init__(self, program: str, folder: Path, replicas: list[dict[str, Any]]) -> None:
        self.program = program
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
        return self.loader.run(self.command("-w", "json", "bench"), load)

    def status(self) -> dict[str, Any]:
        """Also of a cluster that is not well, of which the exit code speaks."""
        done = subprocess.run(
            self.command("-w", "json", "status"), stdout=subprocess.PIPE, text=True, timeout=START_S, check=False
        )
        document: dict[str, Any] = json.loads(done.stdout)
        return document

    def http_ports(self) -> list[int]:
        """Returns the replicas' HTTP ports, in the order of their IDs."""
        text = (self.folder / "cluster.toml").read_text(encoding="utf-8")
        return [int(port) for port in re.findall(r"(?m)^http_port = (\d+)", text)]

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


@contextmanager
def loyal_cluster(
    place: Place, replicas: int = 4, model: str = "byzantine", experiments: bool = False
) -> Iterator[LoyalCluster]:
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
        *(["--state-format", str(place.state_format)] if place.state_format else []),
        *(["--checkpoint-interval", str(place.checkpoint_interval)] if place.checkpoint_interval else []),
    ]
    pids: list[int] = []
    try:
        done = subprocess.run(
            [program, "-w", "json", "cluster", "up", str(data), *options],
            stdout=subprocess.PIPE,
            text=True,
            timeout=START_S,
            check=True,
        )
        document = json.loads(done.stdout)
        cluster = LoyalCluster(program, data, document["replicas"])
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
