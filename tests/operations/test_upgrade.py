"""Upgrades from earlier releases, with their real programs (tests/released/build). Each release takes minutes to
compile, so the programs of the first one run only with LOYAL_LONG=1."""
import contextlib
import json
import os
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
FIRST = "0.1.0"  # its log is in LMDB, and it knows no membership changes
# The last release may have the current feature version, and then an upgrade activates nothing. 0.4.0 has an older one.
RECENT = ["0.4.0", PREVIOUS]
LIES = "byzantine lie-to-clients"  # it votes: the others need it while one of them is replaced
long = pytest.mark.skipif(not os.environ.get("LOYAL_LONG"), reason="compiles another release: runs with LOYAL_LONG=1")
from_each_release = pytest.mark.parametrize(
    "old_version", [pytest.param(version, marks=long if version == FIRST else ()) for version in reversed(COMMITS)])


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
    """Each replica runs whichever release it is told to. `new` and `old` are the cluster as these clients see it."""

    def __init__(self, folder, at_end, old):
        self.folder, self.at_end, self.running, self.starts = folder, at_end, {}, 0
        self.old = rig.Cluster(folder, at_end, "--replicas 4 --experiments --checkpoint-interval 32", False, old)
        self.new = rig.Cluster(folder, at_end, up=False)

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
        assert self.running[number].stop() == 0

    def await_all(self, what, holds):
        def rows():
            found = self.new.status()
            return all(found[number]["reachable"] and holds(found[number]) for number in self.running) and found
        return rig.soon(rows, what)

    def await_health(self):
        """Everybody has executed what anybody had, and those that are asked at one height have one digest."""
        top = max(row["executed"] or 0 for row in self.new.status().values())
        rows = self.await_all("health", lambda row: row["role"] in ("primary", "backup") and row["executed"] >= top)
        digests = {}
        for row in rows.values():
            assert digests.setdefault(row["executed"], row["state_digest"]) == row["state_digest"]
        return rows

    def await_switch(self):
        return self.await_all("the new rules", lambda row: row["execution_rules_in_force"] == row["execution_rules"])


class GovernedMachines(Machines):
    """The governed cluster that a release stored. Its clients act as the admin of org-a."""

    def __init__(self, folder, at_end, version):
        super().__init__(unpack(f"governed/{COMMITS[version]}", folder), at_end, programs_of(version))
        self.environment = f"env LOYAL_PASSPHRASE_FILE={folder}/passphrase"
        self.old.command = self.new.command = f"{self.environment} {self.new.command} --as org-a-admin"

    def command(self, number):
        name = "abcd"[number]
        return (f"{self.environment} loyald --config {self.folder}/cluster.toml --key {self.folder}/org-{name}.key "
                f"--data {self.folder}/data-{name}")


def assert_lost_nothing(replica):
    found = re.findall(r".*event=(?:recovery |state_lost|log_repaired|recovering why=\"(?!fell behind)).*",
                       replica.log.read_text())
    assert not found


def content_of(folder):
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in folder.rglob("*")}


def use(cluster, name, backup_options=""):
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
    cluster.loyal(f"backup {files}/backup {backup_options}")
    cluster.loyal(f"backup verify {files}/backup")
    rig.soon(lambda: cluster.json("status", None)["healthy"], "health")
    return files


@from_each_release
def test_a_rolling_upgrade_with_downgrades_and_a_byzantine_replica_loses_no_write(tmp_path, at_end, old_version):
    machines = Machines(tmp_path / "cluster", at_end, programs_of(old_version))
    new, old = machines.new, machines.old
    version = rig.run("loyald --version").split()[1]
    for number in range(4):
        machines.start(number, old)
    machines.await_health()
    assert new.json("status", None)["upgrade"] is None
    load = Load(tmp_path / "load", f"loyal --cluster {new.folder}", at_end, rate=40)
    rig.soon(lambda: new.status()[0]["stable_checkpoint"], "a checkpoint")
    if old_version == FIRST:  # It takes no snapshots.
        assert "--checkpoint" in new.loyal("backup current.lkv", 3)
    use(new, "new-client-old-replicas", "--checkpoint" if old_version == FIRST else "")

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
    assert [row["version"] for row in rows.values()] == [version, version, old_version, old_version]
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
    replace(2, old)
    replace(2, new)
    replace(3, new, f"--fault '{LIES}'")
    assert not any(row["can_go_back"] for row in machines.await_switch().values())
    assert new.json("status", None)["upgrade"] is None
    assert new.metrics(0)["loyal_upgrade_pending_seconds"] == 0

    # After a switch there is no way back, neither before a log in LMDB is converted nor afterwards.
    for earlier_log in [True] * (old_version == FIRST) + [False] * switches:
        assert new.status()[2]["earlier_log"] == earlier_log
        machines.stop(2)
        before = content_of(machines.data(2))
        assert machines.start(2, old).wait() == 66
        assert content_of(machines.data(2)) == before
        replica = machines.start(2, new)
        machines.await_health()
        assert_lost_nothing(replica)
    if not switches:  # The old release can return even after every replica has run the new one.
        replace(2, old)
        replace(2, new)
    new.loyal(f"backup verify {use(old, 'old-client-new-rules')}/backup")

    end = load.goes_on()
    history = load.finish()
    print(f"{load.verdict}; longest pause {history.longest_pause(begin, end):.1f} s")
    assert history.errors(begin, end) == 0


@pytest.mark.parametrize("old_version", ["0.5.0", PREVIOUS])  # 0.5.0 measures the time of leases differently.
def test_a_rolling_upgrade_shortens_no_running_lease(tmp_path, at_end, old_version):
    machines = Machines(tmp_path / "cluster", at_end, programs_of(old_version))
    for number in range(4):
        machines.start(number, machines.old)
    machines.await_health()
    began = time.monotonic()
    short, deferred = (machines.old.loyal(f"lease grant {ttl}").strip() for ttl in ("20s", "1h"))
    machines.old.loyal(f"put held 1 --lease {short}")

    def assert_not_early():
        used_ms = 3_600_000 - machines.new.json(f"lease ttl {deferred} --timeout 60s")["left_ms"]
        assert used_ms <= (time.monotonic() - began) * 1_000 + 250
        return used_ms

    for number in range(4):
        machines.stop(number)
        machines.start(number, machines.new)
        machines.await_health()
        assert_not_early()
    machines.await_switch()
    rig.soon(lambda: not machines.new.json("get --prefix held --count --timeout 60s")["count"], "the expiry")
    assert time.monotonic() - began >= 20
    assert assert_not_early() >= 20_000


@from_each_release
def test_state_transfer_works_between_releases(tmp_path, at_end, old_version):
    machines = Machines(tmp_path / "cluster", at_end, programs_of(old_version))
    new, old = machines.new, machines.old
    for number in range(4):
        machines.start(number, old)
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


@pytest.mark.parametrize("old_version", ["0.3.0", *RECENT])
def test_a_governed_cluster_stays_available_in_a_rolling_upgrade_with_one_downgrade(tmp_path, at_end, old_version):
    machines = GovernedMachines(tmp_path / "cluster", at_end, old_version)
    new, old = machines.new, machines.old
    switches = has_older_feature_version(old.programs)
    has_journal = old_version not in ("0.3.0", "0.4.0")

    def write_and_read(value):
        for writer, reader in ((old, new), (new, old)):
            writer.loyal(f"put a/written {value} --timeout 90s")
            assert reader.loyal("get a/written --timeout 90s").strip() == value
            assert reader.loyal("get b/prices/7").strip() == "7", "by an approved grant"
            reader.loyal("put b/prices/7 8", 5)
            if has_journal:  # Both clients continue from the position that the release saved.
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

    for number in range(4):
        machines.start(number, old)
    machines.await_health()
    for step, (number, release) in enumerate([(0, new), (1, new), (2, new), (1, old), (1, new), (3, new)]):
        assert all(row["can_go_back"] == switches for row in new.status().values() if row["version"] != old_version)
        replace(number, release, f"step-{step}")
    assert not any(row["can_go_back"] for row in machines.await_switch().values())
    write_and_read("upgraded")
    if switches:
        machines.stop(2)
        assert machines.start(2, old).wait() == 66
    else:
        replace(2, old, "rolled-back")


def test_new_clients_keep_working_without_version_7_features_until_the_cluster_activates_them(tmp_path, at_end):
    machines = GovernedMachines(tmp_path / "cluster", at_end, "0.3.0")
    new, old, folder = machines.new, machines.old, machines.folder

    def as_client(release, name, line, code=0):
        return rig.run(f"{machines.environment} loyal --cluster {folder} --as {name} --timeout 90s {line}", code,
                       folder, programs=release.programs)

    def agree_with_old_approvers(operation):
        shown = as_client(new, "org-a-admin", f"propose {operation} --no-wait", 4)
        change = re.search(r"^change (\w+)", shown, re.M)[1]
        as_client(old, "org-b-admin", f"members approve {change} --yes --no-wait", 4)
        as_client(old, "org-c-admin", f"members approve {change} --yes")

    def upgrade(*numbers):
        for number in numbers:
            machines.stop(number)
            machines.start(number, new)
            machines.await_health()

    def last_author(options=""):
        line = f"history a/written --authors --limit 1 -w table {options}"
        return re.split(r" {2,}", as_client(new, "org-a-admin", line).splitlines()[1])[0]

    def check_fallbacks(stage):
        assert last_author() == last_author(f"--proof {stage}.receipt") == "org-a-admin"  # read without seals
        assert '"upgrade_needed"' in as_client(new, "org-a-admin", f"-w json {rule}", 1)

    for number in range(4):
        machines.start(number, old)
    machines.await_health()
    revision = new.json("put a/written 1 --timeout 90s")["revision"]
    watch = f"watch a/written --keys-only --rev {revision} --limit 1"
    rule = "rule set a/records/ write-once --no-wait"
    rig.run("loyal key new audit --client", cwd=folder)
    agree_with_old_approvers("add-client audit.toml --rights auditor")  # The proposal falls back to an epoch.
    check_fallbacks("old")
    assert "needs cluster feature version 7" in as_client(new, "audit", watch, 5)
    upgrade(0, 1, 2)
    check_fallbacks("mixed")

    upgrade(3)
    machines.await_switch()
    new.loyal("put a/written 2 --timeout 90s")
    assert last_author() == "org-a-admin (org-a)"
    assert "a/written" in as_client(new, "audit", watch)
    new.loyal("get b/other", 5)
    agree_with_old_approvers("grant org-a-admin read --prefix b/other --new-epoch")
    assert "not found" in new.loyal("get b/other --timeout 90s", 1)
    as_client(new, "org-a-admin", rule, 4)


def test_proposals_of_release_0_5_complete_after_the_upgrade_and_its_clients_see_a_rejection(tmp_path, at_end):
    machines = Machines(tmp_path / "cluster", at_end, programs_of("0.5.0"))
    old, new = machines.old, machines.new
    for number in range(4):
        machines.start(number, old)
    machines.await_health()
    old.loyal("rule set p/ approved --approvals 2 --parties default,admin --journal")

    def proposed(cluster, key):
        return re.search(r"\w{64}", cluster.loyal(f"propose put {key} x --no-wait --as default", 4))[0]

    joined, stale, rejected = (proposed(old, key) for key in ("p/1", "p/2", "p/3"))
    assert proposed(new, "p/1") == joined and len(new.json("proposals --prefix p/")["proposals"]) == 3
    assert '"upgrade_needed"' in new.loyal(f"-w json proposals reject {rejected}", 1)
    assert new.json("rule list")["journal_shares"] == []
    for number in range(4):
        machines.stop(number)
        machines.start(number, new)
        machines.await_health()
    machines.await_switch()

    assert new.json("propose put p/1 x --timeout 90s")["id"] == joined
    for line in "put p/2 y", "del p/2":
        new.loyal(f"propose {line} --no-wait --as default", 4)
        new.loyal(f"propose {line}")
    old.loyal(f"members approve {stale} --yes", 1)
    new.loyal("get p/2", 1)
    new.loyal(f"proposals reject {rejected}")
    assert "withdrawn by admin" in old.loyal("proposals")
    new.loyal("rule set p/ approved --approvals 2 --parties default,admin --journal --journal-share 1MiB")
    assert len(old.loyal("journal p/").splitlines()) == 5 and "approved by 2" in old.loyal("rule list")


@pytest.mark.parametrize("old_version", RECENT)
def test_a_cluster_that_is_upgraded_before_its_first_write_keeps_its_feature_version(tmp_path, at_end, old_version):
    """Replica 3 is down and reports no version. Version 0 would be too old for state format 3."""
    machines = Machines(tmp_path / "cluster", at_end, programs_of(old_version))
    new, old = machines.new, machines.old
    for number in range(4):
        machines.start(number, old)
    version = machines.await_health()[0]["execution_rules"]
    for number in range(4):
        machines.stop(number)
    del machines.running[3]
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


@pytest.mark.parametrize("old_version", RECENT)
def test_a_release_refuses_the_directories_of_a_new_cluster_only_if_its_feature_version_is_older(
        tmp_path, at_end, old_version):
    rig.Cluster(tmp_path / "cluster", at_end, up=False)
    machines = Machines(tmp_path / "cluster", at_end, programs_of(old_version))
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


@pytest.mark.parametrize("old_version", RECENT)
def test_clients_of_a_recent_release_follow_and_make_membership_changes(cluster, at_end, old_version):
    old = rig.Cluster(cluster.folder, at_end, up=False, programs=programs_of(old_version))
    cluster.loyal("put a 1")
    cluster.loyal("members replace 2 --timeout 90s")
    (cluster.folder / "cluster.epochs").unlink()  # so that the old client fetches the certificate itself
    assert old.loyal("get a --timeout 90s").strip() == "1"
    assert old.json("members set history_revisions=5000 --timeout 90s")["epoch"] == 2
    use(old, "old-client-new-cluster")


def test_timer_changes_require_upgraded_replicas_and_keep_old_clients_working(tmp_path, at_end):
    machines = Machines(tmp_path / "cluster", at_end, programs_of("0.2.0"))
    new, old = machines.new, machines.old
    for number in range(4):
        machines.start(number, old)
    machines.await_health()
    new.loyal("put a 1 --timeout 90s")
    for number in range(3):
        machines.stop(number)
        machines.start(number, new)
        machines.await_health()
    change = "members set progress_min_ms=800 --timeout 90s"
    assert "all replicas run release 0.3.0" in new.loyal(change, 1)
    machines.stop(3)
    machines.start(3, new)
    machines.await_switch()
    new.loyal(change)

    (new.folder / "cluster.epochs").unlink(missing_ok=True)  # so that the old client fetches the certificate itself
    assert old.loyal("get a --timeout 90s").strip() == "1"
    assert old.json("members set history_revisions=5000 --timeout 90s")["epoch"] == 2
    machines.await_all("epoch 2", lambda row: (row["epoch"], row["timers"]["progress_min_ms"]) == (2, 800))


def test_an_old_release_cannot_join_a_newer_format_cluster(tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    """It would run the cluster in state format 2."""
    rig.Cluster(tmp_path / "cluster", at_end, up=False)
    machines = Machines(tmp_path / "cluster", at_end, programs_of("0.2.0"))
    new, old = machines.new, machines.old
    before = content_of(machines.data(0))
    assert machines.start(0, old).wait() == 66
    after = content_of(machines.data(0))
    assert {path: facts for path, facts in after.items() if path.name not in ("lock", "reserve")} == before

    shutil.rmtree(machines.data(0))
    rig.run(f"loyald --init --config {new.folder} --id 0")
    assert machines.start(0, old).wait() == 66

    shutil.rmtree(machines.data(0))
    rig.run(f"loyald --init --config {new.folder} --id 0", programs=old.programs)
    for number in range(4):
        machines.start(number, new if number else old)
    rig.soon(lambda: "replica 0 runs a release without state format 3" in new.loyal("status", None), "the alarm")
    new.loyal("put a 1 --timeout 90s")

    machines.stop(0)
    shutil.rmtree(machines.data(0))
    machines.start(0, new)
    machines.await_health()


def left_by_the_first_release(tmp_path: Path, at_end: contextlib.ExitStack, old: Path = rig.PROGRAMS) -> Machines:
    return Machines(unpack(COMMITS[FIRST], tmp_path), at_end, old)


def test_an_upgrade_waits_for_a_dead_replica_until_it_is_explicitly_excluded(tmp_path, at_end):
    released = left_by_the_first_release(tmp_path, at_end)
    new = released.new
    for wrong in ("4", "2,3"):
        assert "--upgrade-without" in rig.run(f"loyald --config {new.folder} --id 0 --upgrade-without {wrong}", 2)
    for number in range(3):
        released.start(number, new)
    released.await_all("waiting for 3", lambda row: row["upgrade"]["waits_for"] == [3])
    for number in range(3):
        new.loyal("--timeout 60s put a 1")
        assert new.status()[number]["can_go_back"]
        released.stop(number)
        released.start(number, new, "--upgrade-without 3")
    released.await_switch()


def test_a_new_cluster_has_no_pending_upgrade(cluster):
    for _ in range(2):  # before its first block, too
        assert cluster.json("status", None)["upgrade"] is None
        assert not any(row["can_go_back"] or row["earlier_log"] for row in cluster.status().values())
        cluster.loyal("put a 1")


@pytest.mark.parametrize("with_its_programs", [False, pytest.param(True, marks=long)])
def test_a_cluster_from_the_first_release_can_change_members_once_upgraded(tmp_path, at_end, with_its_programs):
    released = left_by_the_first_release(tmp_path, at_end, programs_of(FIRST) if with_its_programs else rig.PROGRAMS)
    new, old = released.new, released.old
    new.loyal("cluster up --only 0,1,2")
    if with_its_programs:
        released.start(3, old)
        released.await_health()
        assert "upgrade replica 3 first" in new.loyal("members replace 2", 1)
        released.stop(3)
    assert "--upgrade-without" in new.loyal("members replace 3", 1)
    released.start(3, new)
    released.await_switch()

    new.loyal("--timeout 80s members replace 2")
    rig.soon(lambda: all(row.get("epoch") == 1 for row in new.status().values()), "epoch 1")
    for client in (new, old):
        for file, line, field in (("all.json", "get --prefix ''", "items"), ("history-a.json", "history a", "versions"),
                                  ("auth.json", "auth list", "clients")):
            then, now = json.loads((new.folder.parent / file).read_text())[field], client.json(line)[field]
            assert len(now) == len(then) and all(a.items() <= b.items() for a, b in zip(then, now)), line
    old.loyal("put written in-epoch-1")
    assert old.loyal("get written").strip() == new.loyal("get written").strip() == "in-epoch-1"


def test_an_old_client_can_back_up_periodic_checkpoints_but_not_those_forced_by_an_erasure(tmp_path, at_end):
    new = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 4 --checkpoint-interval 200")
    old = rig.Cluster(new.folder, at_end, up=False, programs=programs_of("0.3.0"))
    new.loyal("put k v")
    new.loyal("compact 1 --erase")
    assert new.json("backup --checkpoint extra.lkv")["height"] % 200 != 0
    assert "does not verify" not in old.loyal("backup --checkpoint early.lkv", 3)
    assert "invalid proof" not in old.loyal("get k --proof-state early", 3)
    old.loyal("backup current.lkv")
    old.loyal("backup verify current.lkv")
    new.loyal("get k --proof-state snapshot")
    assert "use a newer release" in old.loyal("verify snapshot", 2)

    old.loyal("shell", stdin="put tick 1\n" * 280)
    assert old.json("backup --checkpoint regular.lkv")["height"] == 200
    old.loyal("get k --proof-state regular")
    assert old.json("verify regular")["value"] == "v"


def test_a_release_without_key_retirement_reads_and_accepts_a_keyring_with_a_retired_key(cluster, at_end):
    old = rig.Cluster(cluster.folder, at_end, up=False, programs=programs_of("0.3.0"))
    own = "--keyring app.keyring"
    retired = cluster.json(f"keyring new secret/ {own}")["active"]
    cluster.loyal(f"keyring rotate {own}")
    cluster.loyal(f"put secret/a 1 {own}")
    cluster.loyal(f"keyring retire {retired} --yes {own}")
    assert old.loyal(f"get secret/a {own}").strip() == "1"
    old.loyal(f"keyring add-prefix tokens/ {own}")
    assert cluster.json(f"keyring show {own}")["retired"] == [retired]

    recipient = json.loads(rig.run("loyal key new bob --client -w json", cwd=cluster.folder.parent))["public_key"]
    fingerprint = cluster.json(f"keyring share sealed --to {recipient} {own}")["fingerprint"]
    old.loyal(f"keyring accept sealed --fingerprint {fingerprint} --key bob.key --keyring bob.keyring")
    assert old.loyal("get secret/a --keyring bob.keyring").strip() == "1"
