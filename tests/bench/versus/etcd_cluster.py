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
    def __init__(self, program: str, folder: Path, ports: list[int], peer_ports: list[int]) -> None:
        self.program, self.folder, self.ports, self.peer_ports = program, folder, ports, peer_ports
        self.processes: list["subprocess.Popen[bytes]"] = []
        self.pids: list[int] = []
        self.loader = Loader(self.pids)

    def data_directory(self, number: int) -> Path:
        return self.folder / f"n{number}"

    def member_options(self, number: int) -> list[str]:
        """Returns the options that both `etcd` and `snapshot restore` need."""
        members = ",".join(f"n{i}=http://127.0.0.1:{port}" for i, port in enumerate(self.peer_ports))
        return [
            f"--name=n{number}",
            f"--data-dir={self.data_directory(number)}",
            f"--initial-advertise-peer-urls=http://127.0.0.1:{self.peer_ports[number]}",
            f"--initial-cluster={members}",
            f"--initial-cluster-token={self.folder.name}",
        ]

    def start_node(self, number: int) -> None:
        client = f"http://127.0.0.1:{self.ports[number]}"
        command = [
            "etcd",
            *self.member_options(number),
            f"--listen-client-urls={client}",
            f"--advertise-client-urls={client}",
            f"--listen-peer-urls=http://127.0.0.1:{self.peer_ports[number]}",
            "--initial-cluster-state=new",
            f"--quota-backend-bytes={8 * 2**30}",
            "--logger=zap",
            "--log-level=warn",
            "--log-outputs=stderr",
        ]
        with open(self.folder / f"n{number}.log", "wb") as log:
            self.processes.append(subprocess.Popen(command, stdout=log, stderr=log, env={"PATH": ETCDCTL["PATH"]}))
        self.pids.append(self.processes[-1].pid)

    def start(self) -> bool:
        """Waits for a leader. Returns False if a node exited, usually because its port was taken meanwhile."""
        for number in range(len(self.ports)):
            self.start_node(number)
        end = time.monotonic() + START_S
        while time.monotonic() < end:
            if any(process.poll() is not None for process in self.processes):
                return False
            if all(map(listens_at, self.pids, self.ports)) and self.leader_port() is not None:
                return True
            time.sleep(0.02)
        raise EtcdFailed(f"etcd did not elect a leader within {START_S:.0f} s")

    def start_again(self) -> None:
        if not self.start():
            raise EtcdFailed(f"etcd did not start again; its logs:\n{self.logs()}")

    def kill(self) -> None:
        """A leader that is stopped gracefully would look for a successor for 7 s."""
        for process in self.processes:
            process.kill()
            process.wait()
        self.processes.clear()
        self.pids.clear()

    def logs(self) -> str:
        return "\n".join(log.read_text(errors="replace") for log in self.folder.glob("*.log"))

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


@contextmanager
def etcd_cluster(place: Place, nodes: int = 3, generator: str = MINIMAL_LOAD) -> Iterator[EtcdCluster]:
    last_words = ""
    for _ in range(ATTEMPTS):
        folder = Path(tempfile.mkdtemp(prefix="etcd-", dir=place.scratch))
        ports = free_ports(2 * nodes)
        cluster = EtcdCluster(place.tool(generator), folder, ports[:nodes], ports[nodes:])
        try:
            if cluster.start():
                yield cluster
                return
            last_words = cluster.logs()
        finally:
            cluster.kill()
            shutil.rmtree(folder, ignore_errors=True)
    raise EtcdFailed(f"etcd did not start in {ATTEMPTS} attempts; its logs:\n{last_words}")


def etcd(place: Place, nodes: int = 3, generator: str = MINIMAL_LOAD) -> Contender:
    return Contender("etcd", lambda: etcd_cluster(place, nodes, generator))
