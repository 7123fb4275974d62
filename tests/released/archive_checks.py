"""What `check` expects of each kind of archive."""
import json
import re
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from archived_cluster import (COMMAND_SECONDS_MAX, PORTS, Cluster, Replica, Source, digests_file, digests_in, is_since,
                              wait_until)

ARCHIVE_SECONDS_MAX = 120
FIRST_WITH_SHARED_RECORDS = "05988a0"
FIRST_WITH_JOURNALS = "a79ddca"


def contains(new: Any, old: Any) -> bool:
    """Whether everything in `old` is in `new` with the same value. New fields of objects are allowed."""
    if isinstance(old, dict):
        return isinstance(new, dict) and all(key in new and contains(new[key], value) for key, value in old.items())
    if isinstance(old, list):
        return isinstance(new, list) and len(new) == len(old) and all(map(contains, new, old))
    return bool(new == old)


class Check:
    """The expectations that every archived cluster must meet."""

    def __init__(self, source: Source, programs: Path) -> None:
        self.source = source
        self.cluster = Cluster(source, programs)
        self.passed = 0
        self.failed = 0
        self.lines: list[str] = []
        self.deadline = 0.0

    def expect(self, what: str, good: bool, detail: str = "") -> None:
        if good:
            self.passed += 1
            self.lines.append(f"  ok      {self.source.name}: {what}")
        else:
            self.failed += 1
            self.lines.append(f"  failed  {self.source.name}: {what}: {' '.join(detail.split())[:300]}")

    def seconds_left(self) -> float:
        return max(1.0, min(COMMAND_SECONDS_MAX, self.deadline - time.monotonic()))

    def loyal(self, *words: str) -> subprocess.CompletedProcess[str]:
        return self.cluster.run(*words, seconds=self.seconds_left())

    def succeeds(self, *words: str, prints: str | None = None) -> None:
        done = self.loyal(*words)
        good = done.returncode == 0 and (prints is None or done.stdout.strip() == prints)
        self.expect(" ".join(words), good, f"exit {done.returncode} {done.stderr} {done.stdout}")

    def answer(self, *words: str) -> Any:
        """Returns what a command prints with -w json, or its error message."""
        done = self.loyal(*words, "-w", "json")
        try:
            return json.loads(done.stdout) if done.returncode == 0 else done.stderr
        except ValueError:
            return done.stdout

    def released(self, file: str) -> Any:
        return json.loads((self.cluster.root / file).read_text(encoding="utf-8"))

    def await_status(self, what: str, condition: Callable[[Any], bool]) -> None:
        status: Any = None

        def holds() -> bool:
            nonlocal status
            status = self.cluster.status()
            return condition(status)

        good = wait_until(holds, self.seconds_left())
        rows = [{key: row.get(key) for key in ("id", "role", "executed")} for row in status["replicas"]]
        self.expect(what, good, f"{status.get('summary') or status.get('error')} {rows}")

    def await_agreement(self, what: str, **fields: Any) -> None:
        """Waits until all members vote, have the same height and digest, and the status has these fields."""
        def agree(status: Any) -> bool:
            states = {(row.get("executed"), row.get("state_digest")) for row in status["replicas"]}
            return len(states) == 1 and contains(status, {"taking_part": len(self.cluster.replicas), **fields})

        self.await_status(what, agree)

    def start(self) -> None:
        """Starts the cluster and compares its digests. The replica with the most blocks starts alone, because a
        replica reports only the last digest of the blocks that it has replayed."""
        recorded = json.loads(digests_file(self.source.commit).read_text(encoding="utf-8"))[self.source.name]
        expected = {int(height): digest for height, digest in recorded["digests"].items()}
        reported: set[tuple[int, str]] = set()

        def collect(status: Any) -> None:
            for row in status["replicas"]:
                if row.get("executed") is not None:
                    reported.update(digests_in(row).items())

        def reaches(height: int) -> Callable[[Any], bool]:
            def condition(status: Any) -> bool:
                collect(status)
                return any(each == height for each, _ in reported)
            return condition

        height = max(recorded["heights"])
        self.cluster.start(self.cluster.replicas[recorded["heights"].index(height)])
        self.await_status(f"a replica alone replays its log up to height {height}", reaches(height))
        self.cluster.start_others()
        self.await_status(f"the cluster reaches height {max(expected)}", reaches(max(expected)))
        self.await_agreement("the cluster feature version is upgraded, and the replicas agree", upgrade=None,
                             healthy=True)
        collect(self.cluster.status())
        differing = sorted((height, digest) for height, digest in reported if expected.get(height, digest) != digest)
        self.expect("the execution digests are those of the release", not differing, str(differing))
        # A replica that replaced its state with that of its peers would agree with them too.
        logs = "".join(map(self.cluster.log_of, self.cluster.running))
        losses = re.findall(r"event=(?:recovery|state_lost|state_damaged|log_unreadable) .*", logs)
        self.expect("no replica reports lost or corrupt data", not losses, str(losses))
        self.expect("no log remains in LMDB format",
                    not any((replica.data / "log/data.mdb").exists() for replica in self.cluster.running))

    def replace_member(self, *approvers: str) -> None:
        """Replaces replica 1, as the runbook does."""
        cluster = self.cluster
        epoch = cluster.status().get("epoch", 0)
        self.succeeds("key", "new", "newcomer", "--host", "127.0.0.1", "--base-port", str(PORTS.base_port()),
                      "--no-admin-key")
        cluster.replicas[1] = Replica(cluster.root / "newcomer.key", cluster.root / "newcomer",
                                      ("--join", "newcomer.toml"))
        cluster.start(cluster.replicas[1])
        replace = ("members", "replace", "1", "newcomer.toml", "--as", cluster.admin)
        if approvers:
            change = json.loads(self.loyal(*replace, "--no-wait", "-w", "json").stdout)["change"]
            for approver in approvers[:-1]:
                self.loyal("members", "approve", change, "--yes", "--no-wait", "--as", approver)
            self.succeeds("members", "approve", change, "--yes", "--as", approvers[-1])
        else:
            self.succeeds(*replace)
        self.succeeds("put", "a/replaced", "1", "--as", cluster.admin)
        self.await_agreement("the new member votes, and agrees with the others", epoch=epoch + 1, healthy=True)

    def check_contents(self) -> None:
        raise NotImplementedError

    def run(self) -> None:
        self.deadline = time.monotonic() + ARCHIVE_SECONDS_MAX
        self.cluster.move_to_free_ports()
        self.start()
        self.check_contents()


class StoppedCheck(Check):
    """A cluster that was stopped cleanly, with the responses, backups and proofs of its release."""

    def compare_answers(self) -> None:
        for file, words in (("all.json", ("get", "--prefix", "")), ("history-a.json", ("history", "a")),
                            ("auth.json", ("auth", "list"))):
            old = self.released(file)
            for varying in ("replicas", "path"):  # who answered, and how
                old.pop(varying, None)
            new = self.answer(*words)
            self.expect(f"{' '.join(words)} returns the same response as the release", contains(new, old), str(new))
        leases = self.released("leases.json")["leases"]
        lasting = [{key: lease[key] for key in ("lease", "keys", "owner")} for lease in leases]  # not the time left
        new = self.answer("lease", "list")
        self.expect("lease list returns the same response as the release", contains(new, {"leases": lasting}), str(new))

    def check_contents(self) -> None:
        self.compare_answers()
        self.cluster.stop(*self.cluster.running, number=signal.SIGTERM)
        self.succeeds("cluster", "up")
        self.compare_answers()
        if not contains(self.answer("members"), {"settings": {"state_format": 3}}):
            self.succeeds("members", "set", "state_format=3")
        self.expect("the state has format 3", contains(self.answer("members"), {"settings": {"state_format": 3}}))
        self.compare_answers()
        self.succeeds("get", "a", "--rev", "405")
        self.succeeds("put", "new", "1")
        self.succeeds("lock", "worker", "--", "printenv", "LOYAL_FENCING_TOKEN", prints="3")  # its third fencing token
        self.succeeds("backup", "verify", "b.lkv")
        for proof in sorted({path.name for path in self.cluster.root.glob("*.bin")} - {"evidence.bin"}):
            self.succeeds("verify", proof)
        self.succeeds("evidence", "verify", "evidence.bin")
        self.succeeds("import", "all.jsonl")
        self.replace_member()
        restored = self.answer("restore", "b.lkv", "restored", "--replicas", "4", "--base-port", "0")
        self.expect("the backup restores into format 3", contains(restored, {"state_format": 3}), str(restored))


class GovernedCheck(Check):
    """A governed cluster of four organizations, with protected keys, encrypted values and an encrypted backup."""

    def is_denied(self, *words: str) -> None:
        done = self.loyal(*words)
        self.expect(f"{' '.join(words)} is denied", done.returncode == 5, f"exit {done.returncode} {done.stderr}")

    def expect_journal(self, what: str, entries: list[Any], *options: str) -> None:
        done = self.loyal("journal", "shared/ledger/", "--as", "org-a-admin", *options)
        good = done.returncode == 0 and contains([json.loads(line) for line in done.stdout.splitlines()], entries)
        self.expect(what, good, f"exit {done.returncode} {done.stderr} {done.stdout}")

    def check_journal(self) -> None:
        ledger = (self.cluster.root / "ledger.jsonl").read_text(encoding="utf-8")
        old = [json.loads(line) for line in ledger.splitlines()]
        self.expect_journal("the journal has the same entries as in the release", old)
        self.succeeds("verify", "history.proof")
        self.succeeds("put", "shared/ledger/1", "third", "--as", "org-a-admin")
        added = {"number": len(old) + 1, "previous": old[-1]["hash"], "key": "shared/ledger/1", "value": "third"}
        self.expect_journal("a reader continues from the release's position", [added], "--after", "ledger.position")
        self.expect_journal("a new entry extends the release's chain", [*old, added], "--full-proof", "ledger.proof")
        self.succeeds("verify", "ledger.proof")

    def check_contents(self) -> None:
        old = self.released("b.json")["items"]
        new = self.answer("get", "--prefix", "b/", "--as", "org-b-admin")
        self.expect("org-b has the same keys as in the release", bool(old) and contains(new, {"items": old}), str(new))
        self.succeeds("get", "b/prices/7", "--as", "org-a-admin", prints="7")  # by an approved grant
        self.is_denied("get", "b/prices/7", "--as", "org-d-admin")
        for key, value in (("a/secret/old", "under the first key"), ("a/secret/new", "under the second key")):
            self.succeeds("get", key, "--as", "org-a-admin", "--keyring", "app.keyring", prints=value)
        self.succeeds("put", "c/new", "1", "--as", "org-c-admin")
        self.is_denied("put", "c/new", "2", "--as", "org-d-admin")
        self.succeeds("verify", "range.bin")
        self.succeeds("backup", "verify", "encrypted.lkv", "--decrypt-with", "recovery.key")
        if is_since(self.source.commit, FIRST_WITH_SHARED_RECORDS):
            self.succeeds("verify", "invoice.proof")
            self.succeeds("get", "shared/payments/1", "--as", "org-b-admin", prints="500 EUR")
            self.succeeds("put", "shared/invoices/3", "x", "--as", "org-b-admin")
            for key in ("invoices/1", "invoices/2", "notes/1", "payments/1"):
                self.is_denied("put", f"shared/{key}", "x", "--as", "org-b-admin")
        if is_since(self.source.commit, FIRST_WITH_JOURNALS):
            self.check_journal()
        self.replace_member("org-c-admin", "org-d-admin")


class KilledPutsCheck(Check):
    """A cluster that was killed under a load of puts, with those that it had acknowledged."""

    def check_contents(self) -> None:
        file = self.cluster.root / f"{self.source.directory}.acknowledged.tsv"
        acknowledged = file.read_text(encoding="utf-8").splitlines()
        done = self.loyal("get", "--prefix", "w")
        missing = sorted(set(acknowledged) - set(done.stdout.splitlines()))
        self.expect(f"the cluster has all {len(acknowledged)} acknowledged writes", bool(acknowledged) and not missing,
                    f"{done.stderr} missing: {missing}")
        self.succeeds("put", "new", "1")
        self.replace_member()


class KilledCheck(Check):
    """A cluster that the program `archive` killed, with the state that its acknowledged operations had left."""

    def listed(self, field: str, *words: str) -> list[Any]:
        response = self.answer(*words, "--as", "admin")
        self.expect(" ".join(words), isinstance(response, dict), str(response))
        return list(response[field]) if isinstance(response, dict) else []

    def expect_all(self, what: str, acknowledged: dict[str, Any], matches: Callable[[str, Any], Any]) -> None:
        wrong = [name for name, value in acknowledged.items() if not matches(name, value)]
        self.expect(f"all {len(acknowledged)} {what} are as acknowledged", bool(acknowledged) and not wrong, str(wrong))

    def check_contents(self) -> None:
        acknowledged = self.released("record.json")["acknowledged"]
        values = {item["key"]: item["value"] for item in self.listed("items", "get", "--prefix", "")}
        self.expect_all("keys", acknowledged["keys"], lambda key, value: values.get(key) == value)
        leases = {str(lease["lease"]) for lease in self.listed("leases", "lease", "list")}
        self.expect_all("leases", acknowledged["leases"], lambda lease, is_live: (lease in leases) == is_live)
        clients = {client["name"]: client["grants"] for client in self.listed("clients", "auth", "list")}
        self.expect_all("clients", acknowledged["clients"], lambda name, exists: (name in clients) == exists)
        self.expect_all("grants", acknowledged["grants"],
                        lambda prefix, name: any(grant["prefix"] == prefix for grant in clients.get(name, [])))
        lock, token = acknowledged["fencing_tokens"].popitem()
        self.succeeds("lock", lock, "--", "printenv", "LOYAL_FENCING_TOKEN", prints=str(token + 1))
        done = self.loyal("get", "--prefix", "", "--count", "--rev", str(acknowledged["compacted"] - 1))
        self.expect("the history is still compacted", done.returncode != 0 and "compacted" in done.stderr, done.stderr)
        done = self.loyal("verify", *acknowledged["receipts"])
        self.expect(f"all {len(acknowledged['receipts'])} receipts are valid", done.returncode == 0, done.stderr)
        if "states" in self.released("record.json")["observed"]:
            self.await_status("every replica has finished the conversion to format 3", lambda status: contains(
                status["replicas"], [{"settings": {"state_format": 3}}] * len(self.cluster.replicas)))
        self.succeeds("put", "new", "1")
        self.replace_member()


def check_of(source: Source, programs: Path) -> Check:
    kinds = {"stopped": StoppedCheck, "governed": GovernedCheck, "killed-puts": KilledPutsCheck}
    return kinds.get(source.kind, KilledCheck)(source, programs)
