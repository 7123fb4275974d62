"""The load under which `archive` kills a cluster, and the record of what the cluster has acknowledged."""
import json
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from archived_cluster import Cluster

LEASE_TTL = "300d"
# The operations that contain Load.name(WORD) of their own round, and can therefore be found in a log.
NAMED_OPERATIONS = ("put", "txn", "cas", "receipt", "ttl", "leased", "lock", "client", "granted")


@dataclass
class Acknowledged:
    """The state that the acknowledged operations have left. It omits whatever an unacknowledged one may change."""

    keys: dict[str, str | None] = field(default_factory=dict)  # None for a deleted key
    leases: dict[str, bool] = field(default_factory=dict)  # whether the lease is live, by its ID
    clients: dict[str, bool] = field(default_factory=dict)  # whether the client exists
    grants: dict[str, str] = field(default_factory=dict)  # the client that may read each prefix
    fencing_tokens: dict[str, int] = field(default_factory=dict)  # by the name of the lock
    receipts: list[str] = field(default_factory=list)  # file names
    compacted: int = 0
    revision: int = 0
    height: int = 0


class Unacknowledged(Exception):
    pass


class Load:
    """Runs rounds of one operation of each kind. The operations of a round are concurrent, and those that remove
    something take it from the previous round."""

    def __init__(self, cluster: Cluster, acknowledged: Acknowledged) -> None:
        self.cluster = cluster
        self.acknowledged = acknowledged
        self.lock = threading.Lock()
        self.round = 0
        self.threads: list[threading.Thread] = []
        self.completed: list[str] = []  # the kinds that the current round has completed
        self.failures: list[str] = []
        self.revocable: dict[int, str] = {}  # a lease of each round
        self.live_lease = self.grant_lease()
        self.reader = self.name("reader")
        self.submit("auth", "add-client", self.reader)
        self.kinds: list[Callable[[], None]] = [
            self.put, self.delete, self.delete_range, self.transaction, self.compare_and_swap, self.put_with_receipt,
            self.put_with_ttl, self.put_with_lease, self.lease_grant, self.lease_renewal, self.lease_revocation,
            self.lock_acquisition, self.compaction, self.client_addition, self.permission_grant, self.client_removal]

    def name(self, word: str, rounds_ago: int = 0) -> str:
        return f"{self.cluster.source.commit}-{self.round - rounds_ago}-{word}"

    def submit(self, *words: str, stdin: str = "") -> Any:
        done = self.cluster.run("--as", "admin", "-w", "json", "--timeout", "10s", *words, stdin=stdin)
        if done.returncode != 0:
            raise Unacknowledged(f"{' '.join(words)}: {done.stderr}{done.stdout}")
        response = json.loads(done.stdout.splitlines()[-1])
        if isinstance(response, dict):
            with self.lock:
                self.acknowledged.height = max(self.acknowledged.height, response.get("sequence") or 0)
                self.acknowledged.revision = max(self.acknowledged.revision, response.get("revision") or 0)
        return response

    def write(self, keys: dict[str, str | None], *words: str, stdin: str = "") -> None:
        for key in keys:
            self.acknowledged.keys.pop(key, None)
        self.submit(*words, stdin=stdin)
        self.acknowledged.keys.update(keys)

    def put_value(self, key: str, *options: str) -> None:
        self.write({key: f"value of {key}"}, "put", key, f"value of {key}", *options)

    def grant_lease(self) -> str:
        lease = str(self.submit("lease", "grant", LEASE_TTL)["lease"])
        self.acknowledged.leases[lease] = True
        return lease

    def put(self) -> None:
        self.put_value(self.name("put"))

    def delete(self) -> None:
        if self.round > 1:
            self.write({self.name("txn/single", 1): None}, "del", self.name("txn/single", 1))

    def delete_range(self) -> None:
        if self.round > 1:
            prefix = self.name("txn/range/", 1)
            self.write({prefix + "a": None, prefix + "b": None}, "del", "--prefix", prefix)

    def transaction(self) -> None:
        keys = [self.name(f"txn/{word}") for word in ("kept", "single", "range/a", "range/b")]
        script = f'version("{keys[0]}") = "0"\n\n' + "".join(f"put {key} 1\n" for key in keys)
        self.write(dict.fromkeys(keys, "1"), "txn", stdin=script)

    def compare_and_swap(self) -> None:
        self.write({self.name("cas"): "1"}, "cas", self.name("cas"), "--absent", "1")

    def put_with_receipt(self) -> None:
        self.put_value(self.name("receipt"), "--proof", self.name("receipt.bin"))
        self.acknowledged.receipts.append(self.name("receipt.bin"))

    def put_with_ttl(self) -> None:
        self.submit("put", self.name("ttl"), "1", "--ttl", "2s")

    def put_with_lease(self) -> None:
        self.put_value(self.name("leased"), "--lease", self.live_lease)

    def lease_grant(self) -> None:
        self.revocable[self.round] = self.grant_lease()

    def lease_renewal(self) -> None:
        self.submit("lease", "keep-alive", self.live_lease, "--once")

    def lease_revocation(self) -> None:
        if self.round > 1:
            lease = self.revocable[self.round - 1]
            del self.acknowledged.leases[lease]
            self.submit("lease", "revoke", lease)
            self.acknowledged.leases[lease] = False

    def lock_acquisition(self) -> None:
        token = self.submit("lock", self.name("lock"), "--", "printenv", "LOYAL_FENCING_TOKEN")
        self.acknowledged.fencing_tokens[self.name("lock")] = token

    def compaction(self) -> None:
        revision = self.acknowledged.revision - 5
        if revision > max(self.acknowledged.compacted, 2):
            self.submit("compact", str(revision))
            self.acknowledged.compacted = revision

    def client_addition(self) -> None:
        self.submit("auth", "add-client", self.name("client"))
        self.acknowledged.clients[self.name("client")] = True

    def permission_grant(self) -> None:
        self.submit("auth", "grant", self.reader, "read", "--prefix", self.name("granted/"))
        self.acknowledged.grants[self.name("granted/")] = self.reader

    def client_removal(self) -> None:
        if self.round > 2:
            client = self.name("client", 2)
            del self.acknowledged.clients[client]
            self.submit("auth", "remove-client", client)
            self.acknowledged.clients[client] = False

    def perform(self, kind: Callable[[], None]) -> None:
        try:
            kind()
            self.completed.append(kind.__name__)
        except Unacknowledged as failure:
            self.failures.append(str(failure))

    def begin_round(self) -> None:
        self.round += 1
        self.completed = []
        self.threads = [threading.Thread(target=self.perform, args=(kind,)) for kind in self.kinds]
        for thread in self.threads:
            thread.start()

    def abort(self) -> None:
        """Kills the commands that still wait for the killed cluster."""
        while any(thread.is_alive() for thread in self.threads):
            for process in self.cluster.processes:
                self.cluster.end(process)

    def finish_round(self) -> None:
        for thread in self.threads:
            thread.join()
        if len(self.completed) != len(self.kinds):
            raise Unacknowledged("; ".join(self.failures))

    def run_rounds(self, count: int) -> None:
        for _ in range(count):
            self.begin_round()
            self.finish_round()
