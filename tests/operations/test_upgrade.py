"""Upgrades from earlier releases (docs/operate/upgrade.md). The previous release and 0.6.0 run their real programs,
which take minutes to compile (tests/released/build). Older releases take part only through their archives."""
import contextlib
import json
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

import rig
from load import Load

RELEASED = rig.ROOT / "tests/released"
COMMITS = {line.split()[1]: line.split()[0] for line in (RELEASED / "releases").read_text().splitlines()[1:]}
*_, PREVIOUS = COMMITS
REFUSED = "0.6.0"  # The newest release whose replicas are refused as peers.
TOO_OLD = "older than 0.7.0"  # what `loyal status` concludes
IGNORED = "reports a feature version below 10"  # what a replica says of a peer that it refuses
LIES = "byzantine lie-to-clients"  # it votes: the others need it while one of them is replaced


def programs_of(version: str) -> Path:
    built = subprocess.run([RELEASED / "build", COMMITS[version]], stdout=subprocess.PIPE, text=True, check=True)
    return Path(built.stdout.strip())


def has_older_feature_version(programs: Path) -> bool:
    def feature_version(programs: Path) -> int:
        with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as at_end:
            cluster = rig.Cluster(Path(directory) / "cluster", at_end, up=False, programs=programs)
            cluster.loyal("cluster up --only 0")
            return rig.soon(lambda: cluster.status()[0].get("execution_rules"), "a status")
    return feature_version(programs) < feature_version(rig.PROGRAMS)


def unpack(archive: str, into: Path) -> Path:
    """Returns the directory of a stored cluster, which gets free ports."""
    into.mkdir(exist_ok=True)
    subprocess.run(["tar", "--zstd", "-xSf", RELEASED / f"{archive}.tar.zst", "-C", into], check=True)
    [file] = into.rglob("cluster.toml")
    ports = iter(rig.free_ports(12))
    file.write_text(re.sub(r"(?m)^((?:peer|client|http)_port = )\d+", lambda found: f"{found[1]}{next(ports)}",
                           file.read_text()))
    return file.parent


class Machines:
    """Each replica runs whichever release it is told to. `new` and `old` are the cluster as these clients see it.
    `observer` is the one of them that waits for the replicas."""

    def __init__(self, folder, at_end, old):
        self.folder, self.at_end, self.running, self.starts = folder, at_end, {}, 0
        self.old = rig.Cluster(folder, at_end, "--replicas 4 --experiments --checkpoint-interval 32", False, old)
        self.new = self.observer = rig.Cluster(folder, at_end, up=False)

    def data(self, number):
        return self.folder / "data" / f"replica-{number}"

    def command(self, number):
        return f"loyald --config {self.folder} --id {number}"

    def start(self, number, release, options=""):
        self.starts += 1
        self.running[number] = rig.Running(f"{self.command(number)} {options}",
                                           self.folder.parent / f"start-{self.starts}-of-{number}.log", self.at_end,
                                           release.programs)
        return self.running[number]

    def stop(self, number):
        assert self.running.pop(number).stop() == 0

    def start_all(self, release):
        for number in range(4):
            self.start(number, release)
        return self.await_health()

    def stop_all(self):
        for number in list(self.running):
            self.stop(number)

    def upgrade_in_turn(self):
        for number in range(4):
            self.stop(number)
            self.start(number, self.new)
            self.await_health()
        self.await_switch()

    def await_all(self, what, holds):
        def rows():
            found = self.observer.status()
            return all(found[number]["reachable"] and holds(found[number]) for number in self.running) and found
        return rig.soon(rows, what)

    def await_health(self):
        """Everybody has executed what anybody had, and those that are asked at one height have one digest."""
        top = max(row["executed"] or 0 for row in self.observer.status().values())
        rows = self.await_all("health", lambda row: row["role"] in ("primary", "backup") and row["executed"] >= top)
        digests = {}
        for row in (rows[number] for number in self.running):
            assert digests.setdefault(row["executed"], row["state_digest"]) == row["state_digest"]
        return rows

    def await_switch(self):
        return self.await_all("the new rules", lambda row: row["execution_rules_in_force"] == row["execution_rules"])

    def await_every_turn(self, witness):
        """Waits until the views of replica `witness` have passed a whole turn of each replica as primary."""
        first = self.observer.status()[witness]["view"]
        rig.soon(lambda: (self.observer.status()[witness].get("view") or 0) > first + 4, "a turn of each replica")


class GovernedMachines(Machines):
    """The governed cluster that a release stored. Its clients act as the admin of org-a."""

    def __init__(self, folder, at_end, version, old=rig.PROGRAMS):
        super().__init__(unpack(f"governed/{COMMITS[version]}", folder), at_end, old)
        self.environment = f"env LOYAL_PASSPHRASE_FILE={folder}/passphrase"
        self.old.command = self.new.command = f"{self.environment} {self.new.command} --as org-a-admin"

    def command(self, number):
        name = "abcd"[number]
        return (f"{self.environment} loyald --config {self.folder}/cluster.toml --key {self.folder}/org-{name}.key "
                f"--data {self.folder}/data-{name}")


class Leases:
    """A lease of 20 s and one of an hour, each with a key."""

    def __init__(self, cluster):
        self.began = time.monotonic()
        short, self.long = (cluster.loyal(f"lease grant {ttl}").strip() for ttl in ("20s", "1h"))
        cluster.loyal(f"put leased/short 1 --lease {short}")
        cluster.loyal(f"put leased/long 1 --lease {self.long}")

    def assert_not_early(self, cluster):
        used_ms = 3_600_000 - cluster.json(f"lease ttl {self.long} --timeout 60s")["left_ms"]
        assert used_ms <= (time.monotonic() - self.began) * 1_000 + 250
        return used_ms

    def await_first_expiry(self, cluster):
        rig.soon(lambda: not cluster.json("get --prefix leased/short --count --timeout 60s")["count"], "the expiry")
        assert time.monotonic() - self.began >= 20
        assert self.assert_not_early(cluster) >= 20_000
        assert cluster.loyal("get leased/long").strip() == "1"


def assert_lost_nothing(replica):
    found = re.findall(r".*event=(?:recovery |state_lost|log_repaired|recovering why=\"(?!fell behind)).*",
                       replica.log.read_text())
    assert not found


def assert_same_records(now, then):
    """A newer release may add fields."""
    assert then and len(now) == len(then) and all(old.items() <= new.items() for old, new in zip(then, now))


def content_of(folder):
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in folder.rglob("*")}


def use(cluster, name):
    """What applications and operators do, with the client of `cluster`."""
    files = cluster.folder.parent / name
    files.mkdir()
    revision = cluster.json(f"put {name} 1 --proof {files}/receipt")["revision"]
    assert cluster.loyal(f"get {name}").strip() == "1"
    cluster.loyal(f"verify {files}/receipt")
    with contextlib.ExitStack() as at_end:
        watch = rig.Running(f"loyal --cluster {cluster.folder} watch {name} --rev {revision}", files / "watch", at_end,
                            cluster.programs)
        cluster.loyal(f"cas {name} 1 second")
        watch.says("second")
    assert len(cluster.json(f"history {name}")["versions"]) == 2
    cluster.loyal(f"get {name} --proof {files}/read")
    cluster.loyal(f"verify {files}/read")
    cluster.loyal(f"lock {name} -- true")
    cluster.loyal(f"backup {files}/backup")
    cluster.loyal(f"backup verify {files}/backup")
    rig.soon(lambda: cluster.json("status", None)["healthy"], "health")
    return files


def require_two_approvals(cluster):
    cluster.loyal("rule set p/ approved --approvals 2 --parties default,admin --journal --timeout 90s")


def proposed(cluster, key):
    """Returns the ID of a proposal to write `key`, which still needs the approval of the admin."""
    return re.search(r"\w{64}", cluster.loyal(f"propose put {key} x --no-wait --as default", 4))[0]


# ---- The previous release


def test_a_rolling_upgrade_with_downgrades_and_a_byzantine_replica_loses_no_write(tmp_path, at_end):
    machines = Machines(tmp_path / "cluster", at_end, programs_of(PREVIOUS))
    new, old = machines.new, machines.old
    version = rig.run("loyald --version").split()[1]
    machines.start_all(old)
    assert new.json("status", None)["upgrade"] is None
    load = Load(tmp_path / "load", f"loyal --cluster {new.folder}", at_end, rate=40)
    rig.soon(lambda: new.status()[0]["stable_checkpoint"], "a checkpoint")
    use(new, "new-client-old-replicas")

    def replace(number, release, options="", crash=False):
        machines.running[number].kill() if crash else machines.stop(number)
        load.goes_on()
        if release is old:
            old.loyal(f"inspect {machines.data(number)}")
        replica = machines.start(number, release, options)
        stable = machines.await_health()[number]["stable_checkpoint"]
        rig.soon(lambda: new.status()[number]["stable_checkpoint"] > stable, "the next checkpoint")
        assert_lost_nothing(replica)

    begin = load.goes_on()
    old.loyal(f"fault set 3 {LIES}")
    replace(0, new)
    replace(1, new)
    rows = new.status()
    assert [row["version"] for row in rows.values()] == [version, version, PREVIOUS, PREVIOUS]
    assert "upgrade incomplete" in new.loyal("status", None)
    assert new.metrics(0)[f'loyal_build_info{{version="{version}"}}'] == 1
    # A release that brings no new execution rules has no switch to wait for, to hold or to be kept from undoing.
    switches = rows[0]["execution_rules"] > rows[3]["execution_rules"]
    if switches:
        rig.soon(lambda: new.status()[0]["upgrade"]["waits_for"] == [2, 3], "replica 0 to hear of 1's release")
        assert new.json("status", None)["upgrade"]["waits_for"] == [2, 3]
    assert (new.metrics(0)["loyal_upgrade_pending_seconds"] > 0) == switches
    replace(1, old, crash=True)
    replace(1, new)
    replace(2, new)
    use(old, "old-client-both-releases")

    replace(3, new, f"--fault '{LIES}' --hold-upgrade")
    if switches:
        assert new.json("status", None)["upgrade"]["waits_for"] == [3]
        assert all(row["can_go_back"] for row in new.status().values())
    assert {row["execution_rules_in_force"] for row in new.status().values()} == {rows[3]["execution_rules"]}
    replace(2, old)
    replace(2, new)
    replace(3, new, f"--fault '{LIES}'")
    assert not any(row["can_go_back"] for row in machines.await_switch().values())
    assert new.json("status", None)["upgrade"] is None
    assert new.metrics(0)["loyal_upgrade_pending_seconds"] == 0

    if switches:  # There is no way back.
        machines.stop(2)
        before = content_of(machines.data(2))
        assert machines.start(2, old).wait() == 66
        assert content_of(machines.data(2)) == before
        replica = machines.start(2, new)
        machines.await_health()
        assert_lost_nothing(replica)
    else:  # The old release can return even after every replica has run the new one.
        replace(2, old)
        replace(2, new)
    new.loyal(f"backup verify {use(old, 'old-client-new-rules')}/backup")

    end = load.goes_on()
    history = load.finish()
    print(f"{load.verdict}; longest pause {history.longest_pause(begin, end):.1f} s")
    assert history.errors(begin, end) == 0


def test_a_rolling_upgrade_shortens_no_running_lease(tmp_path, at_end):
    machines = Machines(tmp_path / "cluster", at_end, programs_of(PREVIOUS))
    machines.start_all(machines.old)
    leases = Leases(machines.old)
    for number in range(4):
        machines.stop(number)
        machines.start(number, machines.new)
        machines.await_health()
        leases.assert_not_early(machines.new)
    machines.await_switch()
    leases.await_first_expiry(machines.new)


def test_state_transfer_works_between_releases(tmp_path, at_end):
    machines = Machines(tmp_path / "cluster", at_end, programs_of(PREVIOUS))
    new, old = machines.new, machines.old
    for number in range(4):
        machines.start(number, old)
    machines.await_health()
    while (new.status()[3]["stable_checkpoint"] or 0) <= 96:  # below that, a log still has every block
        new.loyal("bench --clients 1 --seconds 1 --mix write")

    def fetch(release):
        machines.stop(3)
        for state in machines.data(3).glob("state.[0-9]*"):
            shutil.rmtree(state)
        machines.start(3, release).says("event=state_installed")
        machines.await_health()

    fetch(new)
    machines.stop(3)
    replica = machines.start(3, old)
    machines.await_health()
    assert_lost_nothing(replica)
    for number in range(3):
        machines.stop(number)
        machines.start(number, new)
        machines.await_health()
    fetch(old)
    assert len({row["executed"] for row in machines.await_health().values()}) == 1, "so their digests were compared"


def test_a_governed_cluster_stays_available_in_a_rolling_upgrade_with_one_downgrade(tmp_path, at_end):
    machines = GovernedMachines(tmp_path / "cluster", at_end, PREVIOUS, programs_of(PREVIOUS))
    new, old = machines.new, machines.old
    switches = has_older_feature_version(old.programs)

    def write_and_read(value):
        for writer, reader in ((old, new), (new, old)):
            writer.loyal(f"put a/written {value} --timeout 90s")
            assert reader.loyal("get a/written --timeout 90s").strip() == value
            assert reader.loyal("get b/prices/7").strip() == "7", "by an approved grant"
            reader.loyal("put b/prices/7 8", 5)
            # Both clients continue from the position that the release saved.
            writer.loyal(f"put shared/ledger/1 {value} --timeout 90s")
            position = new.folder / "ledger.position"
            entry = reader.into_file(f"journal shared/ledger/ --position {position} --timeout 90s")
            assert json.loads(entry)["value"] == value
            value += "-again"

    def replace(number, release, value):
        machines.stop(number)
        replica = machines.start(number, release)
        machines.await_health()
        write_and_read(value)
        assert_lost_nothing(replica)

    machines.start_all(old)
    for step, (number, release) in enumerate([(0, new), (1, new), (2, new), (1, old), (1, new), (3, new)]):
        assert all(row["can_go_back"] == switches for row in new.status().values() if row["version"] != PREVIOUS)
        replace(number, release, f"step-{step}")
    assert not any(row["can_go_back"] for row in machines.await_switch().values())
    write_and_read("upgraded")
    if switches:
        machines.stop(2)
        assert machines.start(2, old).wait() == 66
    else:
        replace(2, old, "rolled-back")


def test_clients_of_both_releases_decide_each_others_proposals_before_and_after_a_rolling_upgrade(tmp_path, at_end):
    machines = Machines(tmp_path / "cluster", at_end, programs_of(PREVIOUS))
    old, new = machines.old, machines.new
    machines.start_all(old)
    require_two_approvals(new)

    def decide_both_ways(stage):
        for name, proposer, approver in (("old", old, new), ("new", new, old)):
            key = f"p/{stage}/{name}"
            approver.loyal(f"proposals reject {proposed(proposer, f'{key}/rejected')}")
            proposer.loyal(f"get {key}/rejected", 1)
            approver.loyal(f"members approve {proposed(proposer, key)} --yes")
            assert proposer.loyal(f"get {key}").strip() == "x"

    decide_both_ways("before")
    joined, stale = proposed(old, "p/joined"), proposed(old, "p/stale")
    assert proposed(new, "p/joined") == joined
    machines.upgrade_in_turn()

    assert new.json("propose put p/joined x --timeout 90s")["id"] == joined
    for line in "put p/stale y", "del p/stale":
        new.loyal(f"propose {line} --no-wait --as default", 4)
        new.loyal(f"propose {line}")
    old.loyal(f"members approve {stale} --yes", 1)
    new.loyal("get p/stale", 1)
    decide_both_ways("after")
    assert len(old.loyal("journal p/").splitlines()) == len(new.loyal("journal p/").splitlines())


def test_a_cluster_that_is_upgraded_before_its_first_write_keeps_its_feature_version(tmp_path, at_end):
    """Replica 3 is down and reports no version."""
    machines = Machines(tmp_path / "cluster", at_end, programs_of(PREVIOUS))
    new, old = machines.new, machines.old
    version = machines.start_all(old)[0]["execution_rules"]
    machines.stop_all()
    for number in range(3):
        machines.start(number, new)
    machines.await_health()
    new.loyal("put a 1 --timeout 90s")
    rows = machines.await_all("the first block", lambda row: row["executed"] > 0)
    assert [rows[number]["execution_rules_in_force"] for number in range(3)] == [version] * 3

    machines.start(3, old)
    machines.await_health()
    machines.stop(3)
    machines.start(3, new)
    machines.await_switch()


def test_a_release_refuses_the_directories_of_a_new_cluster_only_if_its_feature_version_is_older(tmp_path, at_end):
    rig.Cluster(tmp_path / "cluster", at_end, up=False)
    machines = Machines(tmp_path / "cluster", at_end, programs_of(PREVIOUS))
    replica = machines.start(0, machines.old)
    if has_older_feature_version(machines.old.programs):
        assert replica.wait() == 66
        replica.says("was written by a later release")
    else:
        for number in (1, 2):  # A quorum then needs the old replica.
            machines.start(number, machines.new)
        machines.await_all("the replicas' start", lambda row: True)
        machines.new.loyal("put a 1 --timeout 90s")
        machines.await_health()


def test_old_clients_follow_and_make_membership_changes(cluster, at_end):
    old = rig.Cluster(cluster.folder, at_end, up=False, programs=programs_of(PREVIOUS))
    cluster.loyal("put a 1")
    cluster.loyal("members replace 2 --timeout 90s")
    (cluster.folder / "cluster.epochs").unlink()  # so that the old client fetches the certificate itself
    assert old.loyal("get a --timeout 90s").strip() == "1"
    assert old.json("members set history_revisions=5000 --timeout 90s")["epoch"] == 2
    use(old, "old-client-new-cluster")


def test_new_clients_follow_and_make_membership_changes_of_old_replicas(tmp_path, at_end):
    old = rig.Cluster(tmp_path / "cluster", at_end, programs=programs_of(PREVIOUS))
    new = rig.Cluster(old.folder, at_end, up=False)
    old.loyal("put a 1")
    old.loyal("members replace 2 --timeout 90s")
    (old.folder / "cluster.epochs").unlink()  # so that the new client fetches the certificate itself
    assert new.loyal("get a --timeout 90s").strip() == "1"
    assert new.json("members set history_revisions=5000 --timeout 90s")["epoch"] == 2
    old.loyal(f"backup verify {use(new, 'new-client-old-cluster')}/backup")


def test_an_old_client_backs_up_and_proves_a_checkpoint_that_an_erasure_forced(tmp_path, at_end):
    new = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 4 --checkpoint-interval 200")
    old = rig.Cluster(new.folder, at_end, up=False, programs=programs_of(PREVIOUS))
    new.loyal("put k v")
    new.loyal("compact 1 --erase")
    for name, writer, reader in (("new", new, old), ("old", old, new)):
        assert writer.json(f"backup --checkpoint {name}.lkv")["height"] % 200 != 0
        reader.loyal(f"backup verify {name}.lkv")
        writer.loyal(f"get k --proof-state {name}.proof")
        assert reader.json(f"verify {name}.proof")["value"] == "v"
        writer.loyal(f"get k --proof-state {name}-extra.proof --checkpoint")
        assert reader.json(f"verify {name}-extra.proof")["sequence"] == new.status()[0]["stable_checkpoint"]


def test_a_held_replica_of_the_previous_release_catches_up_after_it_has_lost_its_data(tmp_path, at_end):
    """Until then, it reports a feature version for which the new release makes no blocks."""
    machines = Machines(tmp_path / "cluster", at_end, programs_of(PREVIOUS))
    machines.start_all(machines.new)
    machines.new.loyal("put a 1 --timeout 90s")
    machines.stop(3)
    shutil.rmtree(machines.data(3))
    machines.start(3, machines.old, "--hold-upgrade")
    machines.await_health()
    machines.stop(2)  # A quorum now needs the old replica.
    machines.new.loyal("put a 2 --timeout 90s")


# ---- Release 0.6.0, whose replicas are refused


def of_the_refused_release(tmp_path, at_end):
    """Returns a running cluster. New clients need not work with its replicas, so an old client observes them."""
    machines = Machines(tmp_path / "cluster", at_end, programs_of(REFUSED))
    machines.observer = machines.old
    machines.start_all(machines.old)
    return machines


def shorten_turns(machines):
    machines.old.loyal("members set tenure_ms=3000 --timeout 90s")
    machines.await_all("epoch 1", lambda row: row["epoch"] == 1)
    machines.await_health()


def await_refusal(machines, number):
    """Waits until replica `number` has logged and reported that it refuses a peer. Returns the report."""
    machines.running[number].says(IGNORED)

    def reason():
        reasons = machines.new.status()[number].get("reasons") or []
        return next((each for each in reasons if IGNORED in each["text"]), None)
    return rig.soon(reason, f"a reason with '{IGNORED}'")


@pytest.mark.parametrize("upgraded", [[1], [1, 2]], ids=["one", "two"])
def test_a_rolling_upgrade_from_a_refused_release_names_the_remedy_and_can_be_rolled_back(tmp_path, at_end, upgraded):
    machines = of_the_refused_release(tmp_path, at_end)
    new, old = machines.new, machines.old
    shorten_turns(machines)
    load = Load(tmp_path / "load", old.command, at_end, rate=40, programs=old.programs)
    begin = load.goes_on()
    for number in upgraded:
        machines.stop(number)
        machines.start(number, new)
    for number in upgraded:
        assert "stop" in await_refusal(machines, number)["remedy"]

    if len(upgraded) == 1:
        machines.await_every_turn(witness=0)
        load.goes_on()
    else:  # Neither release has a quorum.
        for client in (old, new):
            assert "OK" not in client.loyal("put stalled 1 --timeout 5s", None)

    for number in upgraded:
        assert new.status()[number]["can_go_back"]
        machines.stop(number)
        old.loyal(f"inspect {machines.data(number)}")
    returned = [machines.start(number, old) for number in upgraded]
    machines.await_health()
    machines.stop(3)  # A quorum now needs the replicas that returned.
    end = load.goes_on()
    history = load.finish()
    for replica in returned:
        assert_lost_nothing(replica)
    assert old.json("evidence list")["evidence"] == []
    if len(upgraded) == 1:
        assert history.errors(begin, end) == 0


@pytest.mark.parametrize("started", [4, 3])
def test_a_cluster_of_a_refused_release_keeps_everything_when_it_stops_for_the_upgrade(tmp_path, at_end, started):
    machines = of_the_refused_release(tmp_path, at_end)
    new, old = machines.new, machines.old
    for line in "put kept/a 1", "del kept/a", "put kept/a 2 --proof receipt", "lock l -- true", "backup old.lkv":
        old.loyal(line)
    require_two_approvals(old)
    pending, rejected = proposed(old, "p/pending"), proposed(old, "p/rejected")
    leases = Leases(old)
    revision = old.json("put kept/b 1")["revision"]
    stored = {(line, field): old.json(line)[field]
              for line, field in (("get --prefix kept/", "items"), ("history kept/a", "versions"))}

    machines.stop_all()
    machines.observer = new
    replicas = [machines.start(number, new) for number in range(started)]
    machines.await_health()
    assert new.json("put other 1 --timeout 90s")["revision"] > revision
    leases.assert_not_early(new)
    machines.await_switch()

    for (line, field), then in stored.items():
        assert_same_records(new.json(line)[field], then)
    new.loyal("verify receipt")
    new.loyal("backup new.lkv")
    assert new.json("backup verify new.lkv")["cluster_id"] == old.json("backup verify old.lkv")["cluster_id"]
    assert new.loyal("lock l -- printenv LOYAL_FENCING_TOKEN").strip() == "2"
    assert new.json("propose put p/pending x --timeout 90s")["id"] == pending
    assert new.loyal("get p/pending").strip() == "x"
    new.loyal(f"proposals reject {rejected}")
    leases.await_first_expiry(new)

    replicas += [machines.start(number, new) for number in range(started, 4)]
    machines.await_health()
    for replica in replicas:
        assert_lost_nothing(replica)
    machines.stop(2)
    before = content_of(machines.data(2))
    assert machines.start(2, old).wait() == 66
    assert content_of(machines.data(2)) == before


def test_a_replica_of_a_refused_release_is_named_by_the_status_and_harms_nothing(tmp_path, at_end):
    machines = of_the_refused_release(tmp_path, at_end)
    new = machines.new
    shorten_turns(machines)
    machines.old.loyal("put a 1")
    machines.stop_all()
    machines.observer = new
    machines.start(3, machines.old)
    refused = machines.running.pop(3)
    for number in range(3):
        machines.start(number, new)
    machines.await_health()
    load = Load(tmp_path / "load", new.command, at_end, rate=40)
    begin = load.goes_on()

    for number in range(3):
        assert "replica 3" in await_refusal(machines, number)["text"]
    assert any("replica 3" in line and TOO_OLD in line for line in new.loyal("status", None).splitlines())
    machines.await_every_turn(witness=0)
    machines.await_switch()
    assert new.loyal("get a").strip() == "1"

    refused.kill()
    replica = machines.start(3, new)
    machines.await_health()
    machines.await_switch()
    rig.soon(lambda: not re.search(f"{TOO_OLD}|{IGNORED}", new.loyal("status", None)), "the end of the alarm")
    end = load.goes_on()
    assert load.finish().errors(begin, end) == 0
    assert_lost_nothing(replica)
    assert new.json("evidence list")["evidence"] == []


# ---- Without the programs of an earlier release


@pytest.mark.parametrize("version", ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", REFUSED])
def test_hold_upgrade_refuses_a_directory_of_a_refused_release_and_changes_nothing(tmp_path, at_end, version):
    machines = Machines(unpack(COMMITS[version], tmp_path), at_end, rig.PROGRAMS)
    before = content_of(machines.data(0))
    replica = machines.start(0, machines.new, "--hold-upgrade")
    assert replica.wait() == 2
    for part in "--hold-upgrade", "no blocks below version 10", "restart the held replicas", "stop all replicas":
        assert part in replica.log.read_text()
    assert content_of(machines.data(0)) == before


def test_an_upgrade_with_a_stop_waits_for_a_quorum_but_not_for_a_dead_replica(tmp_path, at_end):
    machines = GovernedMachines(tmp_path / "cluster", at_end, REFUSED)
    assert "--upgrade-without" in rig.run(f"{machines.command(0)} --upgrade-without 2,3", 2)
    for number in range(2):
        machines.start(number, machines.new)
    machines.await_all("waiting for 2 and 3", lambda row: row["upgrade"]["waits_for"] == [2, 3] and row["can_go_back"])
    machines.start(2, machines.new)
    machines.new.loyal("--timeout 60s put a/written 1")
    rows = machines.await_switch()
    assert not any(rows[number]["can_go_back"] for number in range(3))


def test_a_new_cluster_has_no_pending_upgrade(cluster):
    for _ in range(2):  # before its first block, too
        assert cluster.json("status", None)["upgrade"] is None
        assert not any(row["can_go_back"] for row in cluster.status().values())
        cluster.loyal("put a 1")


def test_a_cluster_of_the_first_release_replaces_a_replica_that_was_lost_before_the_upgrade(tmp_path, at_end):
    """That release had no membership changes. Three replicas reach a feature version that has them."""
    cluster = rig.Cluster(unpack(COMMITS["0.1.0"], tmp_path), at_end, up=False)
    cluster.loyal("cluster up --only 0,1,2")
    cluster.loyal("--timeout 80s members replace 3")
    rig.soon(lambda: all(row.get("epoch") == 1 and row["execution_rules_in_force"] == row["execution_rules"]
                         for row in cluster.status().values()), "epoch 1 with the newest feature version")
    for file, line, field in (("all.json", "get --prefix ''", "items"), ("history-a.json", "history a", "versions"),
                              ("auth.json", "auth list", "clients")):
        assert_same_records(cluster.json(line)[field], json.loads((tmp_path / file).read_text())[field])
    cluster.loyal("put written in-epoch-1")
    assert cluster.loyal("get written").strip() == "in-epoch-1"
