"""Runs loyal-flood beside an honest client, against clusters that it starts itself. The tests in this directory and
`script/bench floods` share it. It also works with programs that lack a metric, stall or crash."""
import contextlib
import json
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import rig
from versus.machine import cpu_seconds, memory_of
from versus.metrics import scrape

MODES = ("one", "many", "reconnect", "deaf", "primary")
TOOL = rig.PROGRAMS / "loyal-flood"
HONEST_RATE = 200
STEADY = f"--rate {HONEST_RATE} --mix 50/50 --keys 100"
SATURATING = "--clients 64 --mix write"
TENURE_S = 30  # the default of tenure_ms
RECOVERY_ROTATION_S = 10  # the default of recovery_rotation_ms
ARRIVAL_S = 15  # Within this time, the traffic of idle replicas stays below what Flood.arrives() waits for.
RETURNED_MIB = 16  # The wait for memory ends when at most this much of the growth is left. Twice as much still passes.
RETURN_S = 3
ALONE_S = 0.25
LONG_BLOCKS_S = 4  # Replaces ALONE_S for a flood whose blocks take longer than that, and are charged afterwards.
OWN_WORK_S = 0.02  # Covers a replica's own work within ALONE_S, and the rounding of its CPU time to clock ticks.
JOURNAL = "rule set d/journal/ creator-only --journal --journal-share 1TiB"
APPROVED = "rule set d/approved/ approved --approvals 2 --parties admin,flood"
SETUP = {  # The admin commands that floods need.
    **{f"submit.journal_{what}": JOURNAL for what in ("batch", "keys", "values")},
    "state_proof_ask.journal": JOURNAL,
    "submit.rules": "auth grant flood admin",
    "submit.encryption": "auth grant flood admin",
    "read.shares": JOURNAL,
    **dict.fromkeys(("read.approvals", "read.proposals", "submit.rejections"), APPROVED),
}
INVALID_FRAMES = ["loyal_links_expelled_total"] + [  # The prefixes of the metrics that count them.
    f'loyal_rejected_total{{reason="{sender}: {code}'
    for sender in ("peer", "client")
    for code in ("invalid", "not auth", "corrupt")
]

Metrics = dict[str, float]


def floods(tool: Path = TOOL) -> dict[str, str]:
    """Returns the name of each flood and the kind of its sender, which is `replica` or `client`."""
    return {name: kind for name, kind in map(str.split, rig.run(f"{tool} list").splitlines())}


def total(metrics: Metrics, *prefixes: str) -> float:
    return sum(value for name, value in metrics.items() if name.startswith(prefixes))


def activity(port: int) -> Metrics:
    """Returns the metrics that show why a replica does not respond to a client. They are empty if it is down."""
    words = ("client", "queue", "throttled", "reads", "rejected", "paused")
    return {name: value for name, value in scrape(port).items() if value and any(word in name for word in words)}


class Flood:
    """A running loyal-flood. `ports` are the HTTP ports of the replicas that it floods."""

    def __init__(self, words: Sequence[object], kind: str, ports: Sequence[int], at_end: contextlib.ExitStack) -> None:
        self.kind, self.ports = kind, ports
        self.process = at_end.enter_context(
            subprocess.Popen(list(map(str, words)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )
        at_end.callback(self.process.kill)
        assert self.process.stdout is not None
        prepared = self.process.stdout.readline()
        assert prepared, f"loyal-flood could not prepare its messages; the replicas report {list(map(activity, ports))}"
        self.frame_bytes = int(json.loads(prepared)["frame_bytes"])
        self.before = [scrape(port) for port in ports]
        print(file=self.process.stdin, flush=True)  # starts the flood

    def growth(self, *prefixes: str) -> list[float]:
        """Returns how much these counters have grown on each replica since the flood began."""
        return [total(scrape(port), *prefixes) - total(old, *prefixes) for port, old in zip(self.ports, self.before)]

    def arrives(self, targets: int | None = None) -> bool:
        """Waits until every replica, or each of the first `targets`, has counted frames that only the flood can
        explain. Other clients must be idle."""
        wanted = min(max((64 << 10) // self.frame_bytes, 4), 1000 if self.kind == "replica" else 8)
        counter = "loyal_peer" if self.kind == "replica" else "loyal_client"
        end = time.monotonic() + ARRIVAL_S
        while time.monotonic() < end:
            if (
                min(self.growth(f"{counter}_frames_in_total")[:targets]) >= wanted
                and min(self.growth(f"{counter}_bytes_in_total")[:targets]) >= wanted * self.frame_bytes / 2
            ):
                return True
            time.sleep(0.05)
        return False

    def await_rejection(self) -> None:
        """Waits until a replica has rejected a frame as invalid. A sender that spends its CPU share on handshakes has
        its frames verified slowly, so this can happen after the honest client has finished."""
        end = time.monotonic() + ARRIVAL_S
        while max(self.growth(*INVALID_FRAMES)) <= 0 and time.monotonic() < end:
            time.sleep(0.05)

    def stop(self) -> dict[str, int]:
        assert self.process.poll() is None, "the flood ended too early"
        sent: dict[str, int] = json.loads(self.process.communicate(timeout=rig.PATIENCE_S)[0].splitlines()[-1])
        return sent


@dataclass
class Outcome:
    """What one flood did. A figure of the replicas is that of the worst one."""

    frame_bytes: int = 0
    arrived: bool = False
    invalid: int = 0  # frames that a replica rejected as malformed or not authentic
    view_changes: int = 0
    planned_view_changes: int = 0  # the most that the timers can explain
    failures: int = 0  # of the honest client at its steady rate
    p99_ms: float = 0
    per_second: float = 0  # the honest client's writes at saturation
    baseline_per_second: float = 0
    grown_mib: float = 0
    left_mib: float = 0  # of that growth, after the flood
    queued_bytes: float = 0
    charged_s: float = 0  # of the replica that charged the least to senders of the flood's kind
    charged_share: float = 0  # see Arena.charged_share()
    sent_bytes_per_s: float = 0
    sender_cores: float = 0
    crashed: bool = False

    def is_harmless(self) -> bool:
        return not (self.crashed or self.failures or self.view_changes or self.left_mib > 2 * RETURNED_MIB)


class Arena:
    """A cluster of four replicas. For floods by a replica, the first primary is stopped and loyal-flood takes its
    place. The others have then signed a view change that it can replay, and its own next turn is the furthest away."""

    def __init__(
        self, folder: Path, at_end: contextlib.ExitStack, kind: str, programs: Path, tool: Path, pools: Sequence[int]
    ) -> None:
        """`pools` has each replica's number of verifier threads, or is empty for the default."""
        self.kind, self.tool, self.began = kind, tool, time.monotonic()
        at_end.callback(shutil.rmtree, folder, ignore_errors=True)
        self.cluster = rig.Cluster(folder, at_end, "--client flood=read,write,auditor,backup", False, programs)
        for number, threads in enumerate(pools):
            (folder / f"replica-{number}.local.toml").write_text(f"[cpu]\nverifier_threads = {threads}\n")
        self.pids = [int(replica["pid"]) for replica in self.cluster.json("cluster up")["replicas"]]
        self.ports = [int(self.cluster.founder(number)["http_port"]) for number in range(4)]
        self.keys = [folder / "keys/client-flood.key"]
        rig.run(f"{tool} seed {folder} {self.keys[0]}")
        if kind == "replica":
            self.cluster.loyal("cluster down --only 0")
            del self.pids[0], self.ports[0]
            self.keys.append(folder / "keys/replica-0.key")
            self.cluster.loyal(f"put in-view 1 --timeout {rig.PATIENCE_S}s")
        self.baseline_per_second = 0.0

    def age_s(self) -> float:
        return time.monotonic() - self.began

    def memory_mib(self) -> list[float]:
        """Returns the anonymous memory of each replica, which is 0 if it has crashed."""
        return [memory_of([pid]).own if Path(f"/proc/{pid}").exists() else 0 for pid in self.pids]

    def honest(self, load: str, seconds: float, outcome: Outcome, memory_before: Sequence[float]) -> Any:
        """Runs the honest client, and meanwhile samples memory and queues. Returns None if the client got nowhere."""
        line = f"{self.cluster.command} -w json bench {load} --prefix honest/ --seconds {seconds}"
        queued = f'loyal_queued_input_bytes{{kind="{self.kind}"}}'
        environment = rig.environment(self.cluster.programs)
        with subprocess.Popen(line.split(), stdout=subprocess.PIPE, text=True, env=environment) as client:
            try:
                while client.poll() is None:
                    grown = max(now - old for now, old in zip(self.memory_mib(), memory_before))
                    outcome.grown_mib = max(outcome.grown_mib, grown)
                    outcome.queued_bytes = max(outcome.queued_bytes, *(total(scrape(p), queued) for p in self.ports))
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        client.wait(0.25)
                report = client.communicate()[0]
            finally:
                client.kill()
        return json.loads(report) if client.returncode == 0 else None

    def charged_share(self, *kinds: str, seconds: float = ALONE_S) -> float:
        """Returns the fraction of a flood's work that the replicas charge to senders of these kinds. Other clients
        must be idle. The work is the replicas' CPU time as the kernel counts it, without their own work and without
        what they charge to other kinds. A busy machine or a stalled flood only reduces it, and no work gives 1."""
        def charged(labels: str) -> float:
            name = "loyal_charged_cpu_seconds_total" + labels
            return sum(total(new, name) - total(old, name) for new, old in zip(after, before))

        before = [scrape(port) for port in self.ports]
        began_s = cpu_seconds(self.pids)
        time.sleep(seconds)
        used_s = cpu_seconds(self.pids) - began_s
        after = [scrape(port) for port in self.ports]
        assert all(before + after), "a replica did not serve its metrics"
        to_kinds_s = sum(charged(f'{{kind="{kind}"}}') for kind in kinds)
        work_s = used_s - OWN_WORK_S * len(self.pids) - (charged("") - to_kinds_s)
        return to_kinds_s / work_s if work_s > to_kinds_s else 1

    def measure(self, name: str, mode: str, seconds: float, with_times: bool) -> Outcome:
        """`with_times` adds the throughput at saturation, waits for the memory to return, and omits `charged_share`."""
        if name in SETUP:
            self.cluster.loyal(f"--as admin {SETUP[name]}")
        if with_times and not self.baseline_per_second:
            self.baseline_per_second = self.honest(SATURATING, seconds, Outcome(), self.memory_mib())["ops_per_s"]
        outcome, memory = Outcome(baseline_per_second=self.baseline_per_second), self.memory_mib()
        with contextlib.ExitStack() as at_end:
            words = [self.tool, name, self.cluster.folder, mode, seconds * (1 + with_times), *self.keys]
            flood = Flood(words, self.kind, self.ports, at_end)
            began = time.monotonic()
            outcome.frame_bytes, outcome.arrived = flood.frame_bytes, flood.arrives(1 if mode == "primary" else None)
            arrived, cpu_s = time.monotonic(), cpu_seconds([flood.process.pid])
            steady = self.honest(STEADY, seconds, outcome, memory)
            outcome.failures = steady["errors"] if steady else int(HONEST_RATE * seconds)
            outcome.p99_ms = steady["p99_ms"] if steady and steady["ops"] else float("inf")
            if with_times and not outcome.failures:
                outcome.per_second = (self.honest(SATURATING, seconds, outcome, memory) or {}).get("ops_per_s", 0)
            outcome.sender_cores = (cpu_seconds([flood.process.pid]) - cpu_s) / (time.monotonic() - arrived)
            if not with_times:
                alone_s = LONG_BLOCKS_S if name == "submit.rejections" else ALONE_S
                # Invalid frames get the key banned, and a banned caller's handshakes are charged to its address.
                kinds = [self.kind, "unauthenticated"] if name.endswith(".invalid") else [self.kind]
                outcome.charged_share = self.charged_share(*kinds, seconds=alone_s)
            if name.endswith(".invalid"):
                flood.await_rejection()
            outcome.sent_bytes_per_s = flood.stop()["bytes"] / (time.monotonic() - began)
        end = time.monotonic() + RETURN_S * with_times
        while True:
            outcome.left_mib = max(0, *(now - old for now, old in zip(self.memory_mib(), memory)))
            if outcome.left_mib <= RETURNED_MIB or time.monotonic() >= end:
                break
            time.sleep(0.1)
        self.count(flood, name, outcome)
        return outcome

    def count(self, flood: Flood, name: str, outcome: Outcome) -> None:
        after = [scrape(port) for port in self.ports]

        def growth(*prefixes: str) -> list[float]:
            return [max(0, total(new, *prefixes) - total(old, *prefixes)) for new, old in zip(after, flood.before)]

        outcome.invalid = int(max(growth(*INVALID_FRAMES)))
        outcome.view_changes = int(max(growth("loyal_view_changes_total")))
        rotation_s = RECOVERY_ROTATION_S if name == "recover.amnesiac" else TENURE_S
        outcome.planned_view_changes = int(self.age_s() // rotation_s)
        outcome.charged_s = min(growth(f'loyal_charged_cpu_seconds_total{{kind="{self.kind}"}}'))
        outcome.crashed = not all(self.memory_mib())


class Arenas:
    """Reuses a cluster for the next flood, unless it was harmed or its first planned rotation is near."""

    def __init__(self, scratch: Path, programs: Path, tool: Path, pools: Sequence[int]) -> None:
        self.folder, self.programs, self.tool, self.kinds = scratch / "flooded", programs, tool, floods(tool)
        self.pools = pools
        self.at_end = contextlib.ExitStack()
        self.arena: Arena | None = None

    def measure(self, name: str, mode: str, seconds: float, with_times: bool = False) -> Outcome:
        # These floods fetch block 1, and the writes of an earlier flood can trigger a checkpoint that truncates it.
        arena, self.arena = None if name in ("fetch.large", "blocks.large") else self.arena, None
        if arena is None or arena.kind != self.kinds[name] or arena.age_s() + 2 * seconds + 3 > TENURE_S:
            self.at_end.close()
            arena = Arena(self.folder, self.at_end, self.kinds[name], self.programs, self.tool, self.pools)
        outcome = arena.measure(name, mode, seconds, with_times)
        # A claim to recover, a spent fetch budget, pending scans, a ban and a rule would distort the next flood.
        has_aftermath = name in ("recover.amnesiac", "fetch.large", "submit.scans") or name.endswith(".invalid")
        self.arena = arena if outcome.is_harmless() and not has_aftermath and name not in SETUP else None
        return outcome


@contextlib.contextmanager
def arenas(
    scratch: Path, programs: Path = rig.PROGRAMS, tool: Path = TOOL, pools: Sequence[int] = ()
) -> Iterator[Arenas]:
    made = Arenas(scratch, programs, tool, pools)
    with made.at_end:
        yield made
