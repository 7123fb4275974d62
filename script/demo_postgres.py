#!/usr/bin/env python3
"""`script/demo postgres`: a failover between two PostgreSQL nodes under Patroni, which uses a LoyalKV cluster with a
Byzantine replica in place of etcd. Exits with 0 if the standby took over, the two nodes never accepted writes at the
same time, and no acknowledged row was lost."""
import contextlib
import itertools
import json
import os
import secrets
import shutil
import signal
import subprocess
import sys
import threading
from pathlib import Path

from demo_common import Cluster, hold_port, run_demo, tell, wait_for

USER = "postgres" if os.geteuid() == 0 else None  # PostgreSQL does not run as root
PASSWORD = secrets.token_hex()


class Node:
    """A Patroni process and the PostgreSQL server that it manages."""

    def __init__(self, name: str, stage: Path, gateway: str, at_end: contextlib.ExitStack) -> None:
        self.name, self.folder = name, stage / name
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        self.port, rest_port = (hold_port(at_end) for _ in range(2))
        rest, address = f"127.0.0.1:{rest_port}", f"127.0.0.1:{self.port}"
        settings = {
            "scope": "demo",
            "name": name,
            "etcd3": {"host": gateway.removeprefix("http://")},
            "restapi": {"listen": rest, "connect_address": rest,
                        "authentication": {"username": "demo", "password": PASSWORD}},
            "bootstrap": {"dcs": {"ttl": 20, "loop_wait": 2, "retry_timeout": 8, "synchronous_mode": True},
                          "initdb": ["data-checksums", "no-sync", {"auth": "scram-sha-256"}]},
            "postgresql": {
                "listen": address, "connect_address": address, "use_pg_rewind": True, "bin_dir": str(self.programs),
                "data_dir": str(self.folder / "data"), "pgpass": str(self.folder / "pgpass"),
                "parameters": {"unix_socket_directories": ""},
                "authentication": {role: {"username": role, "password": PASSWORD}
                                   for role in ("superuser", "replication")}},
            "watchdog": {"mode": "off"},
        }
        self.folder.mkdir(0o700)
        (self.folder / "patroni.yml").write_text(json.dumps(settings))
        if USER:
            for path in (self.folder, self.folder / "patroni.yml"):
                shutil.chown(path, USER)
        self.start()
        at_end.callback(self.kill)

    def start(self) -> None:
        with open(self.folder / "log", "ab") as log:
            self.patroni = subprocess.Popen(["patroni", "patroni.yml"], cwd=self.folder, user=USER, stdout=log,
                                            stderr=log, env={"PATH": "/usr/bin"}, start_new_session=True)

    def kill(self) -> None:
        """Kills Patroni and PostgreSQL without a clean shutdown, as in a crash."""
        if self.patroni.poll() is None:
            os.killpg(self.patroni.pid, signal.SIGKILL)
            self.patroni.wait()
        subprocess.run([self.programs / "pg_ctl", "stop", "-D", "data", "-m", "immediate"], cwd=self.folder, user=USER,
                       capture_output=True, check=False)

    def sql(self, text: str) -> list[str]:
        """Runs a statement and returns its rows, or an empty list if it fails."""
        url = f"postgresql://superuser@127.0.0.1:{self.port}/postgres"
        done = subprocess.run([self.programs / "psql", "-XqAtc", text, url], env={"PGPASSWORD": PASSWORD},
                              capture_output=True, text=True, check=False)
        return done.stdout.split() if done.returncode == 0 else []

    def has_standby(self) -> bool:
        return bool(self.sql("select 1 from pg_stat_replication where sync_state = 'sync'"))


class Writer(threading.Thread):
    """Continuously tries to insert rows on both nodes, in turn."""

    def __init__(self, nodes: list[Node]) -> None:
        super().__init__(daemon=True)
        self.nodes = nodes
        self.rows: list[tuple[str, str]] = []  # each acknowledged row, and the node that acknowledged it
        self.over = threading.Event()

    def run(self) -> None:
        for number, node in enumerate(itertools.cycle(self.nodes)):
            self.rows += [(row, node.name) for row in node.sql(f"insert into ticks values ({number}) returning n")]
            if self.over.wait(0.1):
                return

    def count(self, node: Node) -> int:
        return sum(name == node.name for _, name in self.rows)


def show(stage: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(stage, at_end, "patroni", "/service/", account=USER)
    first = Node("pg1", stage, cluster.gateway, at_end)
    wait_for("pg1 to become the leader", lambda: first.sql("select 1 from pg_roles where rolname = 'replication'"))
    second = Node("pg2", stage, cluster.gateway, at_end)
    wait_for("pg2 to become the standby", first.has_standby)
    first.sql("create table ticks (n int)")
    writer = Writer([first, second])
    writer.start()
    at_end.callback(writer.over.set)
    tell("Patroni has made pg1 the leader and pg2 its synchronous standby. A client keeps trying to write to both.")

    cluster.betray()
    wait_for("rows on pg1", lambda: writer.count(first) >= 20)
    victim = cluster.kill_primary()
    first.kill()
    tell(f"Killed pg1, its Patroni, and the LoyalKV primary, replica {victim}. pg1's leader lease expires within 20 s.")
    wait_for("pg2 to take over", lambda: writer.count(second))
    tell("pg2 has taken over and accepts writes. Restarting pg1.")
    first.start()
    wait_for("pg1 to become the standby", second.has_standby)
    writer.over.set()
    writer.join()

    turns = [name for name, _ in itertools.groupby(name for _, name in writer.rows)]
    lost = {row for row, _ in writer.rows} - set(second.sql("select n from ticks"))
    tell(f"pg1 is now the standby. Writes were accepted by {', then '.join(turns)}: "
         f"{len(writer.rows)} rows, {len(lost)} lost.")
    if turns != ["pg1", "pg2"] or lost:
        sys.exit("the failover failed: expected writes on pg1 and then only on pg2, with no row lost")
    tell("No split brain.")


if __name__ == "__main__":
    run_demo(show, "pg?/log")
