"""Runs programs at five sites of an emulated wide-area network (tests/bench/wan/relay.cpp)."""
import ctypes
import itertools
import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Container, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from versus.etcd_cluster import ETCDCTL
from versus.metrics import scrape
from versus.systems import Place

MEMBERS = range(4)  # the sites that have a member of the cluster
OUTSIDE = 4  # the site of a remote client or a new member
SITES = range(OUTSIDE + 1)
JITTER_MS = 2
POLL_S = 0.2
TUN = Path("/dev/net/tun")

# Set when the benchmark is interrupted. Every wait then raises Failed, so that each thread removes its network.
interrupted = threading.Event()


class Failed(Exception):
    """A measurement could not be completed."""


@dataclass(frozen=True)
class Geography:
    round_trips_ms: Mapping[tuple[int, int], float]  # by pair of sites, the lower number first
    mbit: float  # of each site's uplink and downlink; 0 means no limit


def geography(round_trip_ms: Callable[[tuple[int, int]], float], mbit: float = 50) -> Geography:
    return Geography({pair: round_trip_ms(pair) for pair in itertools.combinations(SITES, 2)}, mbit)


def missing_prerequisite() -> str | None:
    """Returns what this machine lacks to create the network, or None."""
    if os.geteuid() != 0:
        return "root, to create network namespaces"
    if not TUN.is_char_device():
        return f"{TUN} (run `modprobe tun`, or give the container this device)"
    if not all(map(shutil.which, ("nsenter", "setpriv", "unshare"))):
        return "nsenter, setpriv and unshare (package util-linux)"
    if subprocess.run(["unshare", "--net", "true"], stderr=subprocess.DEVNULL, check=False).returncode != 0:
        return "the capability CAP_SYS_ADMIN, to create network namespaces"
    return None


def sleep(seconds: float) -> None:
    if interrupted.wait(seconds):
        raise Failed("interrupted")


def wait_until(condition: Callable[[], object], seconds: float, what: str) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise Failed(f"waited {seconds:.0f} s for {what}")
        sleep(POLL_S)


def output_of(process: "subprocess.Popen[str]", name: str, seconds: float, codes: Container[int] = (0,)) -> str:
    """Waits for a process and returns its standard output. Raises Failed unless it exits in time, with one of
    `codes`."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        sleep(0)
        try:
            output, errors = process.communicate(timeout=POLL_S)
        except subprocess.TimeoutExpired:
            continue
        if process.returncode not in codes:
            raise Failed(f"{name} exited with code {process.returncode}: {' '.join(errors.split())[:300]}")
        return output
    raise Failed(f"{name} did not exit within {seconds:.0f} s")


class Network:
    """Owns every process that it starts at a site. All of them share one working directory."""

    def __init__(self, relay: "subprocess.Popen[str]", directory: Path, shape: Geography) -> None:
        assert relay.stdin is not None and relay.stdout is not None
        self.commands, self.replies = relay.stdin, relay.stdout
        self.directory = directory
        self.geography = shape
        self.processes: list["subprocess.Popen[str]"] = []
        sites = [line.split() for line in itertools.takewhile(lambda line: line != "ready\n", self.replies)]
        if len(sites) != len(SITES):
            raise Failed("loyal-wan-relay did not start")
        self.addresses = [address for address, _ in sites]
        self.namespaces = [namespace for _, namespace in sites]
        self.apply(shape, JITTER_MS)

    def command(self, line: str) -> str:
        print(line, file=self.commands, flush=True)
        reply = self.replies.readline()
        if not reply:
            raise Failed("loyal-wan-relay has exited")
        return reply

    def apply(self, shape: Geography, jitter_ms: float) -> None:
        trips = [f"rtt {a} {b} {ms}" for (a, b), ms in shape.round_trips_ms.items()]
        for line in (*trips, f"rate {shape.mbit}", f"jitter {jitter_ms}"):
            if (reply := self.command(line).strip()) != "ok":
                raise Failed(f"loyal-wan-relay: {reply}")

    @contextmanager
    def without_limits(self) -> Iterator[None]:
        """Removes the delays and the rate limit for a while, to store data quickly."""
        self.apply(geography(lambda _: 0, mbit=0), 0)
        yield
        self.apply(self.geography, JITTER_MS)

    def bytes_sent(self, site: int) -> int:
        """Returns how much the site has sent to other sites, including IP and TCP headers."""
        return int(sum(json.loads(self.command("stats"))["bytes"][site]))

    def bytes_received(self, site: int) -> int:
        """Returns how much other sites have sent to the site, including headers and packets that its downlink drops."""
        return int(sum(row[site] for row in json.loads(self.command("stats"))["bytes"]))

    def lateness_ms(self) -> float:
        """Returns the mean delay that the relay has added unintentionally, for lack of CPU time."""
        return float(json.loads(self.command("stats"))["lateness_ms"])

    def start(self, site: int, *words: str, log: str = "") -> "subprocess.Popen[str]":
        """Starts a program. Its output goes to the file `log` if that is given, and otherwise to pipes."""
        # With setpriv, the program exits even if the benchmark is killed.
        command = ["setpriv", "--pdeathsig", "KILL", "nsenter", f"--net={self.namespaces[site]}", *words]
        with open(self.directory / log if log else os.devnull, "a", encoding="utf-8") as file:
            output = file.fileno() if log else subprocess.PIPE
            process = subprocess.Popen(
                command,
                cwd=self.directory,
                env=ETCDCTL,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                text=True,
                start_new_session=True,
            )
        self.processes.append(process)
        return process

    def run(self, site: int, *words: str, seconds: float = 60, codes: Container[int] = (0,)) -> str:
        return output_of(self.start(site, *words), Path(words[0]).name, seconds, codes)

    def enter_and_scrape(self, site: int, port: int) -> dict[str, float]:
        with open(self.namespaces[site], "rb") as namespace:
            if ctypes.CDLL(None).setns(namespace.fileno(), 0) != 0:
                raise Failed(f"cannot enter the network namespace of site {site}")
        return scrape(port)

    def metrics(self, site: int, port: int) -> dict[str, float]:
        """Returns the metrics at a port of the site's loopback interface."""
        with ThreadPoolExecutor(1) as thread:  # setns() moves the calling thread, so this uses a temporary one
            return thread.submit(self.enter_and_scrape, site, port).result()

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
        for process in self.processes:
            with process:  # closes its pipes and waits
                pass


@contextmanager
def network(place: Place, shape: Geography, logs: Path) -> Iterator[Network]:
    """Creates a network. At the end, stops its processes, copies their logs to `logs` and removes everything else."""
    with tempfile.TemporaryDirectory(prefix="wan-", dir=place.scratch) as directory, subprocess.Popen(
        [place.tool("loyal-wan-relay"), str(len(SITES))],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as relay:
        net = Network(relay, Path(directory), shape)
        try:
            yield net
        finally:
            net.stop()
            logs.mkdir(parents=True, exist_ok=True)
            for log in net.directory.glob("*.log"):
                shutil.copy(log, logs)
