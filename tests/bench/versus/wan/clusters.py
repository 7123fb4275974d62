"""Clusters of LoyalKV and of etcd with one member at each of four sites. In both, the member at site 0 leads first, and
an application reaches the etcd API on port 2379 of its own site."""
import json
import re
import signal
import time
from abc import ABC, abstractmethod
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from subprocess import Popen

from versus.history import Answered, answered
from versus.load import Load
from versus.machine import listens_at
from versus.systems import Place
from versus.wan.network import MEMBERS, OUTSIDE, Failed, Network, output_of, wait_until

API_PORT = 2379
LOYAL_HTTP_PORT = 7600
START_S = 60
FINISH_S = 300  # for a load to store its keys, and to wait for its last operations
EXIT_PENDING = 4  # of `loyal members --no-wait`, if the change has not taken effect yet
KEY_PREFIX = "wan/"


@dataclass(frozen=True)
class Outcome:
    operations: list[Answered]
    errors: int
    begin_ns: int  # the start of the first successful operation
    end_ns: int  # the time after which no operation was started


class RunningLoad:
    def __init__(self, net: Network, site: int, command: list[str], load: Load) -> None:
        self.load = load
        self.history = net.directory / f"history{len(net.processes)}"
        options = [*load.options(), "--prefix", KEY_PREFIX, "--history", str(self.history)]
        self.process = net.start(site, *command, *options)
        self.end_ns = time.monotonic_ns() + int(load.seconds * 1e9)

    def stop(self) -> Outcome:
        """Stops the load early, and waits for its operations in flight."""
        self.end_ns = min(self.end_ns, time.monotonic_ns())
        self.process.send_signal(signal.SIGINT)
        return self.finish()

    def finish(self) -> Outcome:
        report = json.loads(output_of(self.process, "the load generator", self.load.seconds + FINISH_S))
        operations = answered(self.history)
        if not operations:
            raise Failed(f"no operation succeeded: {report['last_error']}")
        return Outcome(operations, int(report["errors"]), min(each.begun_ns for each in operations), self.end_ns)


class Cluster(ABC):
    def __init__(self, place: Place, net: Network) -> None:
        self.place = place
        self.net = net
        self.members: dict[int, "Popen[str]"] = {}

    @abstractmethod
    def start(self, site: int) -> None:
        """Starts or restarts a member."""

    @abstractmethod
    def serve(self, site: int) -> None:
        """Makes the etcd API available at a site."""

    @abstractmethod
    def client(self, site: int) -> list[str]:
        """Returns the command-line client for a site, to which a command such as `put` can be appended."""

    @abstractmethod
    def is_primary(self, site: int) -> bool:
        ...

    @abstractmethod
    def view(self) -> int:
        """Returns a number that grows whenever the primary changes."""

    @abstractmethod
    def unplanned_changes(self) -> int:
        """Returns the number of changes of primary since the cluster was ready, other than planned rotations."""

    @abstractmethod
    def position(self, site: int) -> float:
        """Returns how many blocks or revisions a member has applied, or -1 if it does not respond."""

    @abstractmethod
    def replace(self, site: int) -> None:
        """Starts to replace a dead member by a new one at the site OUTSIDE."""

    def has_replaced(self) -> bool:
        """Returns whether the membership change of replace() has taken effect."""
        return True

    def kill(self, site: int) -> None:
        self.members[site].kill()
        self.members[site].wait()

    def load_generator(self, site: int) -> list[str]:
        self.serve(site)
        return [self.place.tool("loyal-etcd-load"), "--ports", str(API_PORT)]

    def load(self, site: int, load: Load) -> RunningLoad:
        """Starts a load on the etcd API."""
        return RunningLoad(self.net, site, self.load_generator(site), load)

    def native_load(self, site: int, load: Load) -> RunningLoad:
        """Starts a load on the system's own API."""
        return self.load(site, load)

    def store(self, site: int, keys: int, value_bytes: int) -> None:
        """Writes each of `keys` new keys once, as the load generator does before it measures reads."""
        load = Load(mix="read", seconds=0.1, keys=keys, value_bytes=value_bytes)
        self.net.run(site, *self.load_generator(site), *load.options(), seconds=FINISH_S)


class Loyal(Cluster):
    """A cluster of four organizations, assembled as in docs/operate/deploy.md."""

    def __init__(self, place: Place, net: Network, timers: Mapping[str, int], options: list[str]) -> None:
        """`timers` replace settings in cluster.toml, and `options` are those of `loyal cluster assemble`."""
        super().__init__(place, net)
        self.loyal, self.loyald = place.program("loyal"), place.program("loyald")
        self.gateways: set[int] = set()
        for site in MEMBERS:
            self.create_keys(site)
        descriptions = [f"org{site}.toml" for site in MEMBERS]
        net.run(0, self.loyal, "cluster", "assemble", ".", *descriptions, "--ungoverned", *options)
        file = net.directory / "cluster.toml"
        text = with_settings(file.read_text(encoding="utf-8"), timers)
        file.write_text(text, encoding="utf-8")
        self.tenure_s = int(re.findall(r"(?m)^tenure_ms = (\d+)", text)[0]) / 1000
        for site in MEMBERS:
            net.run(site, *self.replica(site), "--init")
        self.started = time.monotonic()
        for site in MEMBERS:
            self.start(site)
        wait_until(
            lambda: all(self.metrics(site).get("loyal_links_up") == len(MEMBERS) - 1 for site in MEMBERS),
            START_S,
            "the replicas to connect",
        )

    def create_keys(self, site: int) -> None:
        self.net.run(site, self.loyal, "key", "new", f"org{site}", "--host", self.net.addresses[site])

    def replica(self, site: int) -> list[str]:
        return [self.loyald, "--config", "cluster.toml", "--key", f"org{site}.key", "--data", f"data{site}"]

    def metrics(self, site: int) -> dict[str, float]:
        return self.net.metrics(site, LOYAL_HTTP_PORT)

    def start(self, site: int) -> None:
        join = ["--join", f"org{site}.toml"] if site == OUTSIDE else []
        self.members[site] = self.net.start(site, *self.replica(site), *join, log=f"member{site}.log")

    @staticmethod
    def client_name(site: int) -> str:
        return f"org{site if site in MEMBERS else 0}-admin"

    def serve(self, site: int) -> None:
        if site in self.gateways:
            return
        self.gateways.add(site)
        gateway = [self.place.program("loyal-gateway"), "--cluster", ".", "--key", f"{self.client_name(site)}.key"]
        self.net.start(site, *gateway, log=f"gateway{site}.log")
        running = sum(member.poll() is None for member in self.members.values())
        wait_until(
            lambda: self.net.metrics(site, API_PORT).get("loyal_gateway_replicas_connected", 0) >= running,
            START_S,
            "the gateway to connect",
        )

    def client(self, site: int) -> list[str]:
        return [self.loyal, "--cluster", ".", "--as", self.client_name(site)]

    def native_load(self, site: int, load: Load) -> RunningLoad:
        return RunningLoad(self.net, site, [*self.client(site), "-w", "json", "bench"], load)

    def is_primary(self, site: int) -> bool:
        return self.metrics(site).get("loyal_is_primary") == 1

    def view(self) -> int:
        return int(max(self.metrics(site).get("loyal_view", 0) for site in MEMBERS))

    def unplanned_changes(self) -> int:
        deposed = max(
            sum(count for name, count in self.metrics(site).items() if name.startswith("loyal_deposed_total"))
            for site in MEMBERS
        )
        return unplanned_changes(self.view(), int(deposed), time.monotonic() - self.started, self.tenure_s)

    def position(self, site: int) -> float:
        return self.metrics(site).get("loyal_executed_height", -1)

    def replace(self, site: int) -> None:
        self.create_keys(OUTSIDE)
        self.start(OUTSIDE)
        for approver in MEMBERS:
            if approver != site:
                change = ["members", "replace", str(site), f"org{OUTSIDE}.toml", "--no-wait", "--timeout", "30s"]
                self.net.run(approver, *self.client(approver), *change, codes=(0, EXIT_PENDING))

    def has_replaced(self) -> bool:
        return self.metrics(0).get("loyal_epoch", 0) > 0


def with_settings(text: str, settings: Mapping[str, int]) -> str:
    for name, value in settings.items():
        text, found = re.subn(rf"(?m)^{name} = \S+", f"{name} = {value}", text)
        if found != 1:
            raise Failed(f"cluster.toml has no setting {name}")
    return text


def unplanned_changes(view: int, deposed: int, seconds: float, tenure_s: float) -> int:
    """Returns the number of primaries that timed out or, if larger, of the views that rotation cannot explain."""
    planned = int(seconds // tenure_s) if tenure_s > 0 else 0
    return max(deposed, view - planned)


class Etcd(Cluster):
    """Four members. As etcd's tuning guide advises, the heartbeat interval is the longest round trip, and the election
    timeout is ten intervals."""

    def __init__(self, place: Place, net: Network) -> None:
        super().__init__(place, net)
        self.has_proxy = False
        self.peer_urls = [f"http://{address}:2380" for address in net.addresses]
        self.sites = list(MEMBERS)
        for site in MEMBERS:
            self.start(site)
        wait_until(
            lambda: all(self.metrics(site).get("etcd_server_has_leader") for site in MEMBERS), START_S, "an election"
        )
        wait_until(self.move_leader, START_S, "the leader to move to site 0")
        self.first_view = self.view()

    def metrics(self, site: int) -> dict[str, float]:
        return self.net.metrics(site, API_PORT)

    def member_id(self, site: int) -> str:
        members = json.loads(self.net.run(0, "etcdctl", "member", "list", "-w", "json"))["members"]
        return next(f"{member['ID']:x}" for member in members if self.peer_urls[site] in member["peerURLs"])

    def move_leader(self) -> bool:
        """Returns whether site 0 leads. Otherwise, asks the leader to hand over."""
        if self.is_primary(0):
            return True
        for site in filter(self.is_primary, MEMBERS):
            with suppress(Failed):
                self.net.run(site, "etcdctl", "move-leader", self.member_id(0))
        return False

    def start(self, site: int) -> None:
        longest_ms = max(ms for pair, ms in self.net.geography.round_trips_ms.items() if OUTSIDE not in pair)
        heartbeat_ms = max(100, int(longest_ms))  # not below etcd's default
        client_url = f"http://{self.net.addresses[site]}:{API_PORT}"
        flags = {
            "name": site,
            "data-dir": f"data{site}",
            "listen-peer-urls": self.peer_urls[site],
            "initial-advertise-peer-urls": self.peer_urls[site],
            "listen-client-urls": f"http://127.0.0.1:{API_PORT},{client_url}",
            "advertise-client-urls": client_url,
            "heartbeat-interval": heartbeat_ms,
            "election-timeout": 10 * heartbeat_ms,
            "initial-cluster": ",".join(f"{each}={self.peer_urls[each]}" for each in self.sites),
            "initial-cluster-state": "existing" if site == OUTSIDE else "new",
        }
        words = [f"--{name}={value}" for name, value in flags.items()]
        self.members[site] = self.net.start(site, "etcd", *words, log=f"member{site}.log")

    def serve(self, site: int) -> None:
        """A site without a member gets etcd's TCP proxy, which forwards to site 0."""
        if site in self.members or self.has_proxy:
            return
        self.has_proxy = True
        options = [f"--endpoints={self.net.addresses[0]}:{API_PORT}", f"--listen-addr=127.0.0.1:{API_PORT}"]
        proxy = self.net.start(site, "etcd", "gateway", "start", *options, log=f"gateway{site}.log")
        wait_until(lambda: listens_at(proxy.pid, API_PORT), START_S, "etcd's proxy to listen")

    def client(self, site: int) -> list[str]:
        self.serve(site)
        return ["etcdctl"]

    def is_primary(self, site: int) -> bool:
        return self.metrics(site).get("etcd_server_is_leader") == 1

    def view(self) -> int:
        return int(self.metrics(0).get("etcd_server_leader_changes_seen_total", 0))

    def unplanned_changes(self) -> int:
        return self.view() - self.first_view

    def position(self, site: int) -> float:
        return self.metrics(site).get("etcd_debugging_mvcc_current_revision", -1)

    def replace(self, site: int) -> None:
        self.net.run(0, "etcdctl", "member", "remove", self.member_id(site))
        self.net.run(0, "etcdctl", "member", "add", str(OUTSIDE), f"--peer-urls={self.peer_urls[OUTSIDE]}")
        self.sites = [each for each in self.sites if each != site] + [OUTSIDE]
        self.start(OUTSIDE)
