"""Starts an etcd cluster on 127.0.0.1. To avoid sending requests to any other etcd, this module verifies
before the first request that each client port belongs to the process that it started."""
import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from versus.load import Load, Loader, Measured
from versus.machine import free_ports, listens_at
from versus.systems import Contender, Place

# The load generators. The first also drives the gateway; the second uses etcd's official client library.
MINIMAL_LOAD, GO_LOAD = "loyal-etcd-load", "loyal-etcd-go-load"
ATTEMPTS = 5
START_S = 60.0
COMPACT_EVERY_S = 5.0


class EtcdFailed(Exception):
    """A node ended, or took too long to start."""


class EtcdCluster:
    def __init__(self, program: str, processes: list["subprocess.Popen[bytes]"], ports: list[int]) -> None:
        self.program = program
        self.ports = ports
        self.pids = [process.pid for process in processes]
        self.loader = Loader(self.pids)

    def endpoints(self) -> list[str]:
        return ["--endpoints", ",".join(f"http://127.0.0.1:{port}" for port in self.ports)]

    def leader_port(self) -> int | None:
        """None: none is elected yet."""
        done = subprocess.run(
            ["etcdctl", *self.endpoints(), "endpoint", "status", "-w", "json"],
            capture_output=True,
            text=True,
            env=ETCDCTL,
            check=False,
        )
        nodes: list[dict[str, Any]] = json.loads(done.stdout or "[]") or []
        for node in nodes:
            status = node["Status"]
            if len(nodes) == len(self.ports) and status.get("leader") == status["header"]["member_id"]:
                return int(node["Endpoint"].rpartition(":")[2])
        return None

    @contextmanager
    def compacting(self, kept_revisions: int) -> Iterator[None]:
        """Compacts every few seconds, because etcd's own compaction by revision runs only every five minutes."""
        def etcdctl(*words: str) -> str:
            command = ["etcdctl", *self.endpoints(), *words]
            return subprocess.run(command, capture_output=True, text=True, env=ETCDCTL, check=False).stdout

        def compact() -> None:
            while not over.wait(COMPACT_EVERY_S):
                header = json.loads(etcdctl("get", "none", "-w", "json") or "{}").get("header", {})
                if (oldest := header.get("revision", 0) - kept_revisions) > 0:
                    etcdctl("compaction", str(oldest))

        over = threading.Event()
        thread = threading.Thread(target=compact)
        thread.start()
        try:
            yield
        finally:
            over.set()
            thread.join()

    def bench(self, load: Load) -> Measured:
        """At the leader, where etcd is fastest."""
        port = self.leader_port()
        if port is None:
            raise EtcdFailed("etcd has no leader")
        return self.loader.run([self.program, "--ports", str(port)], load)


# Only PATH is inherited, because ETCD_* and ETCDCTL_* variables would change the settings and the endpoints.
ETCDCTL = {"ETCDCTL_API": "3", "PATH": os.environ.get("PATH", os.defpath)}


def start_node(folder: Path, number: int, client_port: int, peer_ports: list[int]) -> "subprocess.Popen[bytes]":
    client = f"http://127.0.0.1:{client_port}"
    peer = f"http://127.0.0.1:{peer_ports[number]}"
    members = ",".join(f"n{i}=http://127.0.0.1:{port}" for i, port in enumerate(peer_ports))
    command = [
        "etcd",
        "--name",
        f"n{number}",
        "--data-dir",
        str(folder / f"n{number}"),
        "--listen-client-urls",
        client,
        "--advertise-client-urls",
        client,
        "--listen-peer-urls",
        peer,
        "--initial-advertise-peer-urls",
        peer,
        "--initial-cluster",
        members,
        "--initial-cluster-token",
        folder.name,
        "--initial-cluster-state",
        "new",
        "--quota-backend-bytes",
        str(8 * 2**30),
        "--logger",
        "zap",
        "--log-level",
        "warn",
        "--log-outputs",
        "stderr",
    ]
    with open(folder / f"n{number}.log", "wb") as log:
        return subprocess.Popen(command, stdout=log, stderr=log, env={"PATH": ETCDCTL["PATH"]})


def is_up(processes: list["subprocess.Popen[bytes]"], cluster: EtcdCluster) -> bool:
    """False: one of them ended, as a rule because its port was taken meanwhile."""
    end = time.monotonic() + START_S
    while time.monotonic() < end:
        if any(process.poll() is not None for process in processes):
            return False
        if all(map(listens_at, cluster.pids, cluster.ports)) and cluster.leader_port() is not None:
            return True
        time.sleep(0.1)
    raise EtcdFailed(f"etcd did not elect a leader within {START_S:.0f} s")


def stop(processes: list["subprocess.Popen[bytes]"]) -> None:
    """At once: its data is not needed, and a leader would look for a successor for 7 s."""
    for process in processes:
        process.kill()
        process.wait()


@contextmanager
def etcd_cluster(place: Place, nodes: int = 3, generator: str = MINIMAL_LOAD) -> Iterator[EtcdCluster]:
    last_words = ""
    for _ in range(ATTEMPTS):
        folder = Path(tempfile.mkdtemp(prefix="etcd-", dir=place.scratch))
        ports = free_ports(2 * nodes)
        processes: list["subprocess.Popen[bytes]"] = []
        try:
            for number in range(nodes):
                processes.append(start_node(folder, number, ports[number], ports[nodes:]))
            cluster = EtcdCluster(place.tool(generator), processes, ports[:nodes])
            if is_up(processes, cluster):
                yield cluster
                return
            last_words = "\n".join(log.read_text(errors="replace") for log in folder.glob("*.log"))
        finally:
            stop(processes)
            shutil.rmtree(folder, ignore_errors=True)
    raise EtcdFailed(f"etcd did not start in {ATTEMPTS} attempts; its logs:\n{last_words}")


def etcd(place: Place, nodes: int = 3, generator: str = MINIMAL_LOAD) -> Contender:
    return Contender("etcd", lambda: etcd_cluster(place, nodes, generator))
