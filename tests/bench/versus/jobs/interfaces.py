"""The everyday jobs through `loyal`, through the gateway, and on etcd. Each job checks its result, outside of the
measured time, and raises JobFailed if it is wrong."""
import base64
import json
import shutil
import subprocess
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from versus.etcd_cluster import ETCDCTL, EtcdCluster, etcd_cluster
from versus.jobs import etcd_load
from versus.jobs.data import PREFIX, Dataset, JobFailed, Record, expect
from versus.jobs.timing import COMMAND_S, Cost, measuring, run
from versus.loyal_cluster import LoyalCluster, loyal_cluster
from versus.parts.gateway import kill_and_wait
from versus.systems import Place

LOAD, LIST, COUNT, EXPORT, REPLAY, DELETE = "load", "list", "count", "export", "replay by a watch", "delete"
BACKUP, VERIFY, RESTORE, RESTART = "back up", "verify a backup", "restore", "restart"
JOBS = (LOAD, LIST, COUNT, EXPORT, REPLAY, DELETE, BACKUP, VERIFY, RESTORE, RESTART)
GATEWAY_RESPONSE_MAX = 256 * 2**20
OTHER_RECORD = ("restarted", "yes")  # outside of PREFIX

# Yields each job's name, and a function that must run it before the next one is taken.
Jobs = Generator[tuple[str, Callable[[], Cost]], None, None]


class Files:
    """The input of the load, in both formats, and the outputs of the other jobs."""

    def __init__(self, directory: Path, data: Dataset) -> None:
        self.data = data
        self.table, self.requests = directory / "records.tsv", directory / "requests"
        self.output, self.backup = directory / "output", directory / "backup"
        with self.table.open("wb") as table:
            table.writelines(b"%s\t%s\n" % record for record in data.records())
        etcd_load.write_requests(data.records(), self.requests)

    def timed(self, servers: list[int], *commands: Sequence[str], until_bytes: int | None = None) -> Cost:
        self.output.unlink(missing_ok=True)  # Truncating a large file takes time.
        with measuring(servers) as cost:
            cost.command_mib = max(run(command, self.output, until_bytes) for command in commands)
        return cost

    def json(self, command: Sequence[str] = ()) -> Any:
        """Returns the output of `command`, or else of the last command."""
        if command:
            run(command, self.output)
        return json.loads(self.output.read_bytes())

    def records(self, fields: int) -> Iterator[Record]:
        """Parses an output in which each record has this many words, and ends with its key and value."""
        with self.output.open("rb") as lines:
            words = (word for line in lines for word in line.split())
            yield from ((record[-2], record[-1]) for record in zip(*[words] * fields))


class EtcdApi:
    """The jobs of an etcd client. The gateway and etcd get the same commands."""

    def __init__(self, files: Files, port: int, servers: list[int]) -> None:
        self.files, self.data, self.port, self.servers = files, files.data, port, servers

    def etcdctl(self, *words: str) -> list[str]:
        return ["etcdctl", f"--endpoints=http://127.0.0.1:{self.port}", f"--command-timeout={COMMAND_S}s", *words]

    def count_command(self) -> list[str]:
        return self.etcdctl("get", "--prefix", PREFIX, "--limit=1", "--keys-only", "-w", "json")

    def expect_keys(self, count: int) -> None:
        expect("the number of keys", self.files.json(self.count_command()).get("count", 0), count)

    def load(self) -> Cost:
        command = [sys.executable, "-I", etcd_load.__file__, str(self.port), str(self.files.requests)]
        cost = self.files.timed(self.servers, command)
        self.expect_keys(self.data.keys)
        return cost

    def list_keys(self) -> Cost:
        cost = self.files.timed(self.servers, self.etcdctl("get", "--prefix", PREFIX))
        self.data.check(self.files.records(2))
        return cost

    def count(self) -> Cost:
        cost = self.files.timed(self.servers, self.count_command())
        expect("the count", self.files.json().get("count", 0), self.data.keys)
        return cost

    def export(self) -> Cost:
        cost = self.files.timed(self.servers, self.etcdctl("get", "--prefix", PREFIX, "-w", "json"))
        items = self.files.json().get("kvs", [])
        self.data.check((base64.b64decode(item["key"]), base64.b64decode(item["value"])) for item in items)
        return cost

    def replay(self) -> Cost:
        size = self.data.size + self.data.keys * len("PUT\n\n\n")
        cost = self.files.timed(self.servers, self.etcdctl("watch", "--prefix", PREFIX, "--rev=1"), until_bytes=size)
        self.data.check(self.files.records(3), in_key_order=False)
        return cost

    def save(self) -> Cost:
        self.files.backup.unlink(missing_ok=True)
        return self.files.timed(self.servers, self.etcdctl("snapshot", "save", str(self.files.backup)))

    def delete(self) -> Cost:
        cost = self.files.timed(self.servers, self.etcdctl("del", "--prefix", PREFIX))
        expect("the number of deleted keys", self.files.json(), self.data.keys)
        self.expect_keys(0)
        return cost


class Etcd:
    """The jobs of etcd's operator. Clients connect to the leader, where etcd is fastest."""

    def __init__(self, files: Files, cluster: EtcdCluster) -> None:
        self.files, self.cluster = files, cluster
        # etcdutl is new in 3.5, and etcdctl has lost these commands in 3.6.
        self.snapshot = ["etcdutl" if shutil.which("etcdutl") else "etcdctl", "snapshot"]

    def api(self) -> EtcdApi:
        if (port := self.cluster.leader_port()) is None:
            raise JobFailed("etcd has no leader")
        return EtcdApi(self.files, port, self.cluster.pids)

    def verify(self) -> Cost:
        cost = self.files.timed([], [*self.snapshot, "status", str(self.files.backup), "-w", "json"])
        # The first revision is that of the empty store.
        transactions = -(-self.files.data.keys // etcd_load.PUTS_PER_TXN)
        expect("the snapshot's revision", self.files.json()["revision"], 1 + transactions)
        return cost

    def back_up(self) -> Cost:
        cost = self.api().save()
        self.verify()
        return cost

    def restart(self) -> Cost:
        self.cluster.kill()
        with measuring(self.cluster.pids) as cost:
            self.cluster.start_again()
            api = self.api()
            run(api.etcdctl("put", *OTHER_RECORD), self.files.output)
            api.expect_keys(self.files.data.keys)
        return cost

    def restore(self) -> Cost:
        members = range(len(self.cluster.ports))
        for number in members:
            shutil.rmtree(self.cluster.data_directory(number))
        restore = [*self.snapshot, "restore", str(self.files.backup)]
        cost = self.files.timed([], *([*restore, *self.cluster.member_options(number)] for number in members))
        self.cluster.start_again()
        self.api().list_keys()
        return cost


class Loyal:
    """The jobs of `loyal`."""

    def __init__(self, files: Files, place: Place, cluster: LoyalCluster) -> None:
        self.files, self.data, self.place, self.cluster = files, files.data, place, cluster

    def timed(self, *words: str) -> Cost:
        return self.files.timed(self.cluster.pids, self.cluster.command(*words))

    def expect_keys(self, count: int, *options: str) -> None:
        command = self.cluster.command("get", "--prefix", PREFIX, "--count", *options)
        expect("the number of keys", self.files.json(command), count)

    def start(self) -> None:
        up = self.files.json(self.cluster.command("-w", "json", "--timeout", f"{COMMAND_S}s", "cluster", "up"))
        self.cluster.pids[:] = [replica["pid"] for replica in up["replicas"]]

    def kill(self) -> None:
        while self.cluster.pids:
            kill_and_wait(self.cluster.pids.pop())

    @contextmanager
    def gateway(self) -> Iterator[EtcdApi]:
        """Starts a new gateway, which has nothing in its cache, and waits until it has connected to the replicas."""
        command = [self.place.program("loyal-gateway"), "--cluster", str(self.cluster.folder), "--as=admin",
                   "--allow-snapshots", "--listen=127.0.0.1:0", "--url-file=/dev/stdout"]
        log = self.cluster.folder.parent / "gateway.log"
        environment = {**ETCDCTL, "TMPDIR": str(log.parent)}
        with log.open("wb") as errors, subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=errors, env=environment
        ) as process:
            try:
                if not (url := process.stdout and process.stdout.readline()):
                    raise JobFailed(f"the gateway did not start: {log.read_text(errors='replace').strip()}")
                api = EtcdApi(self.files, int(url.rpartition(b":")[2]), [*self.cluster.pids, process.pid])
                run(api.etcdctl("get", "none"), self.files.output)
                yield api
            finally:
                process.kill()

    def through_gateway(self, job: Callable[[EtcdApi], Cost]) -> Cost:
        with self.gateway() as api:
            return job(api)

    def load(self) -> Cost:
        cost = self.timed("import", "--exact", str(self.files.table))
        self.list_keys()
        return cost

    def list_keys(self) -> Cost:
        cost = self.timed("get", "--prefix", PREFIX)
        self.data.check(self.files.records(2))
        return cost

    def count(self) -> Cost:
        cost = self.timed("get", "--prefix", PREFIX, "--count")
        expect("the count", self.files.json(), self.data.keys)
        return cost

    def export(self) -> Cost:
        cost = self.timed("export", "--prefix", PREFIX, "--format", "jsonl")
        with self.files.output.open("rb") as lines:
            self.data.check((item["key"].encode(), item["value"].encode()) for item in map(json.loads, lines))
        return cost

    def replay(self) -> Cost:
        cost = self.timed("watch", "--prefix", PREFIX, "--rev", "1", "--limit", str(self.data.keys))
        self.data.check(self.files.records(3), in_key_order=False)
        return cost

    def delete(self) -> Cost:
        cost = self.timed("del", "--prefix", PREFIX)
        expect("the number of deleted keys", self.files.json(), self.data.keys)
        self.expect_keys(0)
        return cost

    def verify(self) -> Cost:
        cost = self.files.timed([], [self.cluster.program, "-w", "json", "backup", "verify", str(self.files.backup)])
        expect("the number of keys in the backup", self.files.json()["keys"], self.data.keys)
        return cost

    def back_up(self, is_through_gateway: bool = False) -> Cost:
        file = self.files.backup
        file.unlink(missing_ok=True)
        cost = self.through_gateway(EtcdApi.save) if is_through_gateway else self.timed("backup", str(file))
        self.verify()
        return cost

    def restart(self) -> Cost:
        self.kill()
        with measuring(self.cluster.pids) as cost:
            self.start()
            run(self.cluster.command("put", *OTHER_RECORD, "--timeout", f"{COMMAND_S}s"), self.files.output)
            self.expect_keys(self.data.keys)
        return cost

    def restore(self) -> Cost:
        shutil.rmtree(self.cluster.folder)
        restore = [self.cluster.program, "restore", str(self.files.backup), str(self.cluster.folder), "--base-port=0"]
        cost = self.files.timed([], restore)
        self.start()
        self.list_keys()
        return cost


def through_loyal(place: Place, files: Files) -> Jobs:
    # An import makes one revision per key, so the other jobs get a cluster with the same history as etcd's.
    with loyal_cluster(place, clients=1) as cluster:
        yield LOAD, Loyal(files, place, cluster).load
    with loyal_cluster(place, clients=1) as cluster:
        loyal = Loyal(files, place, cluster)
        loyal.through_gateway(EtcdApi.load)
        yield from ((LIST, loyal.list_keys), (COUNT, loyal.count), (EXPORT, loyal.export), (REPLAY, loyal.replay))
        yield BACKUP, loyal.back_up
        yield from ((RESTART, loyal.restart), (DELETE, loyal.delete))
        loyal.kill()
        yield from ((VERIFY, loyal.verify), (RESTORE, loyal.restore))


def fits_one_response(data: Dataset) -> bool:
    return data.size < GATEWAY_RESPONSE_MAX


def client_jobs(has_lists: bool = True) -> list[tuple[str, Callable[[EtcdApi], Cost]]]:
    jobs = [(LOAD, EtcdApi.load), (LIST, EtcdApi.list_keys), (COUNT, EtcdApi.count), (EXPORT, EtcdApi.export),
            (REPLAY, EtcdApi.replay)]
    return [(name, job) for name, job in jobs if has_lists or name not in (LIST, EXPORT)]


def through_gateway(place: Place, files: Files) -> Jobs:
    with loyal_cluster(place, clients=1) as cluster:
        loyal = Loyal(files, place, cluster)
        for name, job in client_jobs(fits_one_response(files.data)):
            yield name, partial(loyal.through_gateway, job)
        yield BACKUP, partial(loyal.back_up, is_through_gateway=True)
        loyal.restart()  # as before the other deletes
        yield DELETE, partial(loyal.through_gateway, EtcdApi.delete)


def on_etcd(place: Place, files: Files) -> Jobs:
    with etcd_cluster(place) as cluster:
        etcd = Etcd(files, cluster)
        for name, job in client_jobs():
            yield name, partial(job, etcd.api())
        yield from ((BACKUP, etcd.back_up), (RESTART, etcd.restart), (DELETE, lambda: etcd.api().delete()))
        cluster.kill()
        yield from ((VERIFY, etcd.verify), (RESTORE, etcd.restore))
