"""Each alarm is raised by the fault that it is for, and ended by the commands of its runbook. One organisation's
Prometheus looks at that organisation's replica, number 0, and at no other. With LOYAL_LONG=1 the slow ones run, too,
and every runbook is also followed on a governed cluster."""
import contextlib
import json
import os
import random
import re
import shlex
import shutil
import time

import pytest

import network
import rig
from backup_service import BackupService
from consortium import Consortium, Desk, Machine, Site
from monitor import MONITORING, Monitor
from runbook import Operators, commands
from test_upgrade import PREVIOUS, has_older_feature_version, programs_of

MIB = 2**20
lacking = network.why_not() or (not shutil.which("prometheus") and "prometheus is not installed")
pytestmark = pytest.mark.skipif(bool(lacking), reason=str(lacking))
long = pytest.mark.skipif(not os.environ.get("LOYAL_LONG"), reason="slow: runs with LOYAL_LONG=1")
KINDS = [pytest.param("", id="plain"), pytest.param("--governed", id="governed", marks=long)]


class Watched(Consortium):
    def __init__(self, folder, at_end, release=None, options="", launcher=""):
        super().__init__(folder, at_end, f"--checkpoint-interval 32 {options}", release)
        self.own = self.members[0]
        rig.run(f"mount -t tmpfs -o size=10G disk {self.own.data.parent}")
        at_end.callback(rig.run, f"umount --lazy {self.own.data.parent}")
        self.own.run(f"{self.own.loyald} --init", programs=self.own.programs)
        self.monitor = Monitor(Site("prometheus", folder, self.office), self.own, at_end)
        self.raises, self.follow = self.monitor.raises, Operators(self).follow
        self.app_name = self.app.name
        for machine in self.members.values():
            machine.line = launcher and f"{launcher} {machine.loyald}"
        self.start()

    def adds_application(self):
        """In a governed cluster, the client `app` is only an auditor."""
        self.becomes_whole()
        self.app_name, self.app.key = "org-a-app", self.app.folder / "org-a-app.key"
        public = json.loads(self.app.run(f"loyal -w json key new {self.app_name} --client"))["public_key"]
        self.admin.loyal(f"--timeout 60s auth add-client {self.app_name} --public-key {public} --rights rw --prefix a/")

    def is_well(self):
        self.becomes_whole()
        self.app.loyal("--timeout 60s put a/well yes")
        self.monitor.falls_silent()

    def writes(self):
        """Somebody writes until the end of the `with`."""
        stack = contextlib.ExitStack()
        rig.Running(f"{self.app.command} bench --clients 2 --rate 20 --keys 100 --seconds 600 --prefix a/bench/",
                    self.app.folder / "bench.log", stack)
        return stack

    def replaces(self, number):
        new = self.machine()
        assert "done" in self.follow("replace.md", "Replace the replica", new=[new], N=number, NEW=new.name)
        self.members[number] = new


@pytest.fixture(scope="module", params=KINDS)
def kept(request):
    with contextlib.ExitStack() as at_end:
        yield at_end, [], request.param


@pytest.fixture
def cluster(kept, request, tmp_path_factory):
    """One for all tests, as long as they pass: each begins and ends without an alarm."""
    at_end, clusters, options = kept
    cluster = clusters.pop() if clusters else None
    if cluster is None or cluster.failures != request.session.testsfailed:
        at_end.close()
        cluster = Watched(tmp_path_factory.mktemp("watched"), at_end, options=options)
        if cluster.governed:
            cluster.adds_application()
        cluster.failures = request.session.testsfailed
        cluster.is_well()
    clusters.append(cluster)
    return cluster


@pytest.fixture
def faulty(cluster):
    """For the tests that inject a fault."""
    if cluster.governed:
        pytest.skip("a governed cluster refuses fault injection; see test_the_runbooks_for_injected_faults_*")
    return cluster


def test_mismatched_replica_settings_raise_an_alert_that_the_runbook_clears(cluster):
    peer = cluster.members[3]
    file = peer.folder / "cluster.toml"
    right = shutil.copy(file, peer.folder / "right")
    peer.stop()
    file.write_text(re.sub(r"history_revisions = \d+", "history_revisions = 1000", file.read_text()))
    peer.start()
    cluster.raises("LoyalSettingsDiffer")
    assert "history_revisions 1000" in cluster.follow("settings-differ.md", "Diagnose")
    cluster.follow("settings-differ.md", "Correct the file", peer=[peer], RIGHT=right)
    cluster.is_well()


def test_a_cloned_replica_raises_an_alert_that_the_runbook_clears(cluster):
    original, copy = cluster.members[3], cluster.machine()
    shutil.copy(original.key, copy.key)
    settings = (original.folder / "cluster.toml").read_text()
    listen = rf'(?m)^(listen *= *)"{re.escape(original.host.address)}"'
    (copy.folder / "cluster.toml").write_text(re.sub(listen, r'\1"0.0.0.0"', settings))
    copy.start()
    cluster.raises("LoyalCloneFound")
    assert copy.host.address in cluster.follow("clone.md", "Diagnose")
    cluster.follow("clone.md", "Stop the copy", peer=[copy])
    cluster.is_well()


def test_a_rollback_of_all_replicas_raises_an_alert_that_the_runbook_clears(cluster, tmp_path, at_end):
    app, address = cluster.app, "127.0.0.1:2379"  # In the test's own network namespace, where Prometheus scrapes it.
    key = "YS9yb2xsZWQ="  # "a/rolled" in base64

    def restart_all(while_stopped):
        for machine in cluster.members.values():
            machine.stop()
        for machine in cluster.members.values():
            while_stopped(machine.data, tmp_path / machine.name)
        cluster.start()
        cluster.becomes_whole()

    def restore(data, snapshot):
        shutil.rmtree(data)
        rig.run(f"cp -a {snapshot} {data}")

    def curl(path, **request):
        return f"curl --silent --no-buffer --data '{json.dumps(request)}' http://{address}/v3/{path}"

    def put():
        return int(json.loads(app.run(curl("kv/put", key=key)))["header"]["revision"])

    def start(name, line):
        return rig.Running(line, tmp_path / f"{name}.log", at_end)

    options = f"--cluster {app.folder} --key {app.key} --listen {address}"
    gateway = start("gateway", f"{app.host.run} loyal-gateway {options}")
    gateway.says("event=listening")
    kept = put()  # The gateway's revisions are one above the store's.
    watch = start("watch", f"{app.command} watch a/rolled --rev {kept - 1}")
    stream = start("stream", f"{app.host.run} {curl('watch', create_request={'key': key, 'start_revision': kept})}")
    watch.says("PUT")
    stream.says("events")

    restart_all(lambda data, snapshot: rig.run(f"cp -a {data} {snapshot}"))
    rig.soon(lambda: "revision" in app.run(curl("kv/range", key=key)), "the gateway's reconnection")
    lost = [put() for _ in range(3)]
    rig.soon(lambda: watch.log.read_text().count("PUT") == 4 and stream.log.read_text().count("mod_revision") == 4,
             "watches that survive an ordinary restart")
    assert "event=rollback" not in gateway.log.read_text()

    restart_all(restore)
    assert watch.wait() == 6
    watch.says(f"rolled back from revision {lost[-1] - 1} to {kept - 1}")
    gateway.says(f"event=rollback from={lost[-1] - 1} to={kept - 1}")
    ended = rig.soon(lambda: re.search(r".*compact_revision.*\n", stream.log.read_text()), "the end of the etcd watch")
    result = json.loads(ended[0])["result"]
    assert result["canceled"] and int(result["compact_revision"]) == kept + 1
    cluster.raises("LoyalRolledBack")
    assert put() == kept + 1
    stream.kill()

    def follow(heading):
        """Stands in for the service manager of the gateway."""
        nonlocal gateway
        [(_, line)] = commands("rollback.md", heading)
        match line.split():
            case ["journalctl", "-u", "loyal-gateway", "--grep", pattern]:
                return re.findall(f"{pattern}.*", gateway.log.read_text())
            case ["systemctl", "restart", "loyal-gateway"]:
                assert gateway.stop() == 0
                gateway = start("restarted", f"{app.host.run} loyal-gateway {options}")
                return gateway.says("event=listening")
        raise AssertionError(f"no stand-in for: {line}")

    [logged] = follow("Diagnose")
    assert f"from={lost[-1] - 1} to={kept - 1}" in logged
    follow("Clear the alert")
    rig.soon(lambda: cluster.monitor.query("loyal_gateway_rollbacks_total == 0"), "a scrape of the new gateway")
    cluster.is_well()
    assert gateway.stop() == 0


def test_a_gateway_without_its_keyring_raises_an_alert_that_the_runbook_clears(cluster, tmp_path, at_end):
    app, address = cluster.app, "127.0.0.1:2379"  # In the test's own network namespace, where Prometheus scrapes it.
    keyring = f"--keyring {tmp_path}/keyring"
    app.loyal(f"keyring new a/secret/ {keyring} --no-record")
    app.loyal(f"--timeout 60s put a/secret/k v {keyring}")

    def list_through(name, options=""):
        line = f"{app.host.run} loyal-gateway --cluster {app.folder} --key {app.key} --listen {address} {options}"
        gateway = rig.Running(line, tmp_path / f"{name}.log", at_end)
        gateway.says("event=listening")
        request = json.dumps({"key": "YS9zZWNyZXQv", "range_end": "YS9zZWNyZXQw"})  # The prefix "a/secret/"
        assert "kvs" in app.run(f"curl --silent --data '{request}' http://{address}/v3/kv/range")
        return gateway

    gateway = list_through("gateway")
    cluster.raises("LoyalPlaceholders")
    [(_, diagnose)] = commands("placeholders.md", "Diagnose")
    gateway.says(diagnose.split()[-1])
    assert gateway.stop() == 0
    gateway = list_through("restarted", keyring)
    rig.soon(lambda: cluster.monitor.query("loyal_gateway_placeholders_total == 0"), "a scrape of the new gateway")
    app.loyal("--timeout 60s del a/secret/k")
    cluster.is_well()
    assert gateway.stop() == 0


def dashboard_queries():
    """Returns the queries of each panel, by its title."""
    return {panel["title"]: [target["expr"].replace("$instance", ".*").replace("$__rate_interval", "1m")
                             for target in panel["targets"]]
            for panel in json.loads((MONITORING / "dashboard.json").read_text())["panels"]}


def test_a_lost_quorum_raises_an_alert_and_the_dashboard_queries_return_data(cluster):
    tested_below = ("Throttled parties", "Storage quotas used")
    queries = {query for title, some in dashboard_queries().items() if title not in tested_below for query in some}

    def all_gave_numbers():
        queries.difference_update([query for query in queries
                                   if any(each["value"][1] != "NaN" for each in cluster.monitor.query(query))])
        return not queries

    with cluster.writes():
        rig.soon(lambda: cluster.monitor.query("rate(loyal_commits_total[5s]) > 1"))
        all_gave_numbers()
        peers = [cluster.members[1], cluster.members[2]]
        for peer in peers:
            peer.running.kill()
        cluster.raises("LoyalNoQuorum")
        with contextlib.suppress(AssertionError):
            rig.soon(all_gave_numbers)
        assert not queries
    assert "writes cannot commit" in cluster.follow("no-quorum.md", "Diagnose")
    cluster.follow("no-quorum.md", "Restart the missing replicas", peer=peers)
    cluster.is_well()


def test_a_dead_replica_raises_an_alert_that_the_runbook_clears(cluster):
    cluster.own.running.kill()
    cluster.raises("LoyalReplicaDown")
    assert "3 of 4 replicas take part" in cluster.follow("replica-down.md", "Diagnose")
    cluster.follow("replica-down.md", "Restart the replica")
    cluster.is_well()


@long
@pytest.mark.usefixtures("faulty")
def test_stalled_commits_raise_an_alert_that_the_runbook_clears(cluster):
    with cluster.writes():
        cluster.admin.loyal("disk 1,2 slow 60s")
        cluster.raises("LoyalNoCommit")
        assert "writes cannot commit" in cluster.follow("no-commit.md", "Diagnose")
        cluster.follow("no-commit.md", "Restart the affected replicas", peer=[cluster.members[1], cluster.members[2]])
    cluster.is_well()


@long
def test_a_replica_that_cannot_vote_raises_an_alert_that_the_runbook_clears(cluster):
    for machine in (cluster.own, cluster.members[1]):
        machine.stop()
    shutil.rmtree(cluster.own.data)
    cluster.own.start()
    cluster.raises("LoyalTakesNoPart")
    assert "amnesiac" in cluster.follow("takes-no-part.md", "Diagnose")
    cluster.follow("takes-no-part.md", "Restart the replicas that are down", peer=[cluster.members[1]])
    cluster.is_well()


@pytest.mark.usefixtures("faulty")
def test_a_wrong_clock_raises_an_alert_that_the_runbook_clears(cluster):
    cluster.admin.loyal("clock 0 offset 1h")
    cluster.raises("LoyalClockOff")
    assert "clock differs" in cluster.follow("clock.md", "Diagnose")
    cluster.follow("clock.md", "Fix one wrong clock")
    cluster.is_well()


@long
@pytest.mark.usefixtures("faulty")
def test_the_clock_alert_fires_and_clears_by_itself_after_all_replica_clocks_are_set_back_to_the_correct_time(cluster):
    cluster.admin.loyal("clock all offset 25s")
    cluster.app.loyal("--timeout 60s put a/early yes")
    for machine in cluster.members.values():
        machine.stop()
    cluster.start()
    cluster.raises("LoyalClockOff")
    cluster.is_well()


def test_low_and_full_disks_raise_alerts_that_the_runbook_clears(cluster):
    disk = cluster.own.data.parent
    rig.run(f"mount -o remount,size=1G {disk}")
    cluster.raises("LoyalDiskLow")
    with contextlib.suppress(OSError), (disk / "core").open("wb", buffering=0) as other_file:
        for _ in range(1024):
            other_file.write(bytes(MIB))
    cluster.raises("LoyalDiskFull")
    assert re.search("writes are refused|disk writes are blocked", cluster.follow("disk-full.md", "Diagnose"))
    cluster.follow("disk-full.md", "Enlarge the disk", VOLUME=disk)
    cluster.is_well()
    (disk / "core").unlink()


@long
def test_deleting_keys_as_the_runbook_describes_clears_the_disk_full_alert(cluster):
    disk = cluster.own.data.parent
    (cluster.app.folder / "value").write_bytes(random.Random(rig.SEED).randbytes(MIB // 2))
    for number in range(64):
        cluster.app.loyal(f"--timeout 60s put a/logs/{number} --value-file value")
    rig.soon(lambda: cluster.monitor.query(f"loyal_db_bytes > {32 * MIB}"), "a state on disk")
    rig.run(f"mount -o remount,size=1G {disk}")

    def is_just_too_full():
        """The limit is an eighth, with what the replica holds back: up to 96 MiB since the test before."""
        free, held = shutil.disk_usage(disk).free, (cluster.own.data / "reserve").stat().st_blocks * 512
        with contextlib.suppress(OSError), (disk / "other").open("ab", buffering=0) as other_file:
            other_file.write(bytes(max(min(free + held - 126 * MIB, free), 0)))
        return free + held <= 126 * MIB

    # The replica frees some space by itself when it truncates its log, so the disk is filled until the alert fires.
    firing = 'ALERTS{alertname="LoyalDiskFull", alertstate="firing"}'
    rig.soon(lambda: is_just_too_full() and cluster.monitor.query(firing), "LoyalDiskFull")
    heading = "Delete keys and compact" + (" in a governed cluster" if cluster.governed else "")
    deleted = json.loads(cluster.follow("disk-full.md", heading, only=slice(1), PREFIX="a/logs/"))
    cluster.follow("disk-full.md", heading, only=slice(1, None), REVISION=deleted["revision"])
    rig.soon(lambda: cluster.monitor.query('up == 1 unless on () ALERTS{alertname="LoyalDiskFull"}'), "room")
    (disk / "other").unlink()
    cluster.follow("disk-full.md", "Enlarge the disk", VOLUME=disk)
    cluster.is_well()


def test_the_disk_full_runbook_commands_split_a_large_range_delete_into_batches(cluster):
    admin = cluster.admin
    (admin.folder / "keys.tsv").write_text("".join(f"a/parts/{number:04}\tvalue\n" for number in range(1100)))
    admin.loyal("--timeout 60s import keys.tsv --exact")

    def type_in(line, end=""):
        settings = f"LOYAL_CLUSTER={admin.folder} LOYAL_KEY={admin.key} PREFIX=a/parts/ END={end}"
        return admin.run(f"env {settings} bash -o pipefail -c {shlex.quote(line)}").strip()

    find, measure, delete = (line for _, line in commands("disk-full.md", "Split a large delete"))
    end = type_in(find).splitlines()[-1]
    assert end == "a/parts/0999"
    assert int(type_in(measure, end)) > 999 * len("value")
    assert json.loads(type_in(delete, end))["deleted"] == 999
    assert admin.json("del --prefix a/parts/")["deleted"] == 101


def test_a_steadily_filling_quota_raises_an_alert_in_advance_that_the_runbook_clears(tmp_path, at_end):
    cluster = Watched(tmp_path, at_end, options="--governed --set quota.org-a=1MiB",
                      launcher=f"env LD_PRELOAD={rig.PROGRAMS}/loyal_suspended_clock.so")
    cluster.becomes_whole()
    for minutes in range(5, 45, 5):  # 480 KiB per hour.
        cluster.admin.loyal(f"--timeout 60s put a/overwritten {'x' * 40 * 1024}")
        for machine in cluster.members.values():
            with (machine.folder / "skipped").open("ab") as skipped:
                skipped.truncate(minutes * 60)
    assert [labels["organization"] for labels in cluster.raises("LoyalQuotaFilling")] == ["org-a"]
    rig.soon(lambda: "org-a will be full in about 1 h" in cluster.follow("quota-full.md", "Diagnose"), "a forecast")
    assert "quota" not in cluster.admins[1].loyal("status")
    cluster.follow("quota-full.md", "Raise the quota", ORG="org-a", SIZE="16MiB")
    rig.soon(lambda: cluster.monitor.query('up == 1 unless on () ALERTS{alertname="LoyalQuotaFilling"}'), "no alert")


def test_low_and_full_quotas_raise_alerts_that_the_runbook_clears(tmp_path, at_end):
    cluster = Watched(tmp_path, at_end, options="--governed --set quota.org-a=4KiB")
    cluster.becomes_whole()
    cluster.admin.loyal(f"--timeout 60s put a/logs/1 {'x' * 3300}")
    assert [labels["organization"] for labels in cluster.raises("LoyalQuotaLow")] == ["org-a"]
    assert cluster.monitor.query(dashboard_queries()["Storage quotas used"][0])
    assert "org-a is nearly full" in cluster.follow("quota-full.md", "Diagnose")
    cluster.admin.loyal(f"put a/logs/2 {'x' * 400}")
    cluster.raises("LoyalQuotaFull")
    assert "quota" in cluster.admin.loyal("put a/more 1", 1)
    assert "org-a is full" in cluster.admin.loyal("status")
    assert "quota" not in cluster.admins[1].loyal("status")
    cluster.follow("quota-full.md", "Raise the quota", ORG="org-a", SIZE="4500B")
    rig.soon(lambda: cluster.monitor.query('ALERTS unless on () ALERTS{alertname="LoyalQuotaFull"}'), "free quota")
    deleted = json.loads(cluster.follow("quota-full.md", "Delete keys and compact", only=slice(1), PREFIX="a/logs/"))
    cluster.follow("quota-full.md", "Delete keys and compact", only=slice(1, None), REVISION=deleted["revision"])
    assert "storage quota" not in cluster.follow("quota-full.md", "Diagnose")
    cluster.monitor.falls_silent()

    cluster.agree("propose grant org-b-admin write --prefix a/inbox/ --organization org-b")
    cluster.admins[1].loyal(f"--timeout 60s put a/inbox/1 {'x' * 820}")  # Its default limit is a quarter of the quota.
    assert [labels["guest"] for labels in cluster.raises("LoyalQuotaFull")] == ["org-b"]
    assert "org-b on the prefixes of org-a is full" in cluster.follow("quota-full.md", "Diagnose")
    cluster.follow("quota-full.md", "Change a guest's limit", GUEST="org-b", SIZE="2KiB")
    cluster.monitor.falls_silent()


@pytest.mark.parametrize("governed", [False, pytest.param(True, marks=long)])
def test_a_throttled_client_or_organization_raises_an_alert_that_the_runbook_clears(governed, tmp_path, at_end):
    """One party holds all client connections, so each `loyal status` displaces one of them."""
    cluster = Watched(tmp_path, at_end, options="--governed" if governed else "")
    cluster.becomes_whole()
    for machine in cluster.members.values():
        machine.stop()
        machine.start(f"prlimit --nofile=80 {machine.loyald}")
    cluster.becomes_whole()
    admin = cluster.admins[3 if governed else 0]
    public = json.loads(admin.run("loyal -w json key new greedy --client"))["public_key"]
    admin.loyal(f"--timeout 60s auth add-client greedy --public-key {public} --rights rw --prefix d/")
    for number in range(24):
        rig.Running(f"{admin.host.run} loyal --cluster . --key greedy.key --timeout 600s watch d/key",
                    admin.folder / f"watch-{number}.log", at_end)
    kind, name = ("organization", "org-d") if governed else ("client", "greedy")
    rig.soon(lambda: f"sustained throttling of {kind} {name}" in cluster.follow("throttled.md", "Diagnose"), "f+1")
    # Those need not include the monitored replica, which throttles only while something displaces the connections.
    firing = f'ALERTS{{alertname="LoyalThrottled", alertstate="firing", name="{name}"}}'
    rig.soon(lambda: cluster.follow("throttled.md", "Diagnose") and cluster.monitor.query(firing), "LoyalThrottled")
    cluster.raises("LoyalThrottled")
    assert cluster.monitor.query(dashboard_queries()["Throttled parties"][0])
    assert "healthy: 4 replicas" in cluster.admin.loyal("status")
    cluster.follow("throttled.md", "Remove an organization" if governed else "Remove a client", ORG=name, CLIENT=name)
    cluster.monitor.falls_silent()


@long
@pytest.mark.usefixtures("faulty")
def test_a_corrupt_disk_raises_an_alert_that_the_runbook_clears(cluster):
    cluster.admin.loyal("disk 0 rot 20")
    cluster.app.loyal("get --prefix ''")
    cluster.raises("LoyalDiskDamaged")
    cluster.follow("disk-damaged.md", "Diagnose")
    cluster.follow("disk-damaged.md", "Replace the disk")
    shutil.rmtree(f"{cluster.own.data}.damaged")
    cluster.is_well()


def test_the_runbook_steps_for_replacing_a_slow_disk_and_truncating_the_log_work(cluster):
    if not cluster.governed:  # A governed cluster refuses fault injection.
        cluster.admin.loyal("disk 0 slow 150ms")
        with cluster.writes():
            rig.soon(lambda: "the disk is slow" in cluster.follow("slow-disk.md", "Diagnose"), "a slow disk")
    cluster.follow("slow-disk.md", "Move the data to another disk")
    shutil.rmtree(f"{cluster.own.data}.old")
    cluster.is_well()
    assert "the disk is slow" not in cluster.follow("slow-disk.md", "Diagnose", only=slice(1))
    if not cluster.governed:
        cluster.follow("disk-full.md", "Truncate the log")


def test_an_expiring_certificate_raises_an_alert_that_the_runbook_clears(cluster):
    cluster.monitor.issue("http.pem", "http-key.pem", days=13)
    cluster.follow("certificate-ends.md", "Renew the certificate", only=slice(-1, None))
    cluster.raises("LoyalCertificateEnds")
    cluster.monitor.issue("new.pem", "new-key.pem", days=90)
    cluster.follow("certificate-ends.md", "Renew the certificate", CERTIFICATE="http.pem",
                   CERTIFICATE_KEY="http-key.pem")
    cluster.is_well()


def test_a_failed_reload_raises_an_alert_that_the_runbook_clears(cluster):
    file = cluster.own.folder / f"{cluster.own.name}.local.toml"
    right = file.read_text()
    file.write_text(right + "[misspelled]\n")
    cluster.follow("reload-failed.md", "Clear the alert")
    cluster.raises("LoyalReloadFailed")
    cluster.own.running.says(commands("reload-failed.md", "Diagnose")[-1][1].split()[-1])
    file.write_text(right)
    cluster.follow("reload-failed.md", "Clear the alert")
    cluster.is_well()


def test_an_expiring_key_raises_an_alert_that_the_runbook_clears(cluster):
    made = time.time() - 360 * 86400
    os.utime(cluster.own.key, (made, made))
    cluster.raises("LoyalKeyEnds")
    assert "done" in cluster.follow("key-ends.md", "Rotate the key", N=0, NAME=cluster.own.name)
    cluster.own.running.says("event=key_replaced")
    cluster.follow("key-ends.md", "Update the cluster file")
    cluster.is_well()
    cluster.follow("disk-damaged.md", "Replace the disk")
    shutil.rmtree(f"{cluster.own.data}.damaged")
    cluster.is_well()


def test_an_old_backup_raises_an_alert_that_the_runbook_clears(cluster, tmp_path, at_end):
    """A file server in the office's network namespace stands in for the node exporter."""
    service = BackupService(tmp_path, cluster.office.run)
    shutil.copy(cluster.admin.folder / "cluster.toml", service.settings)
    shutil.copy(cluster.app.description, service.settings / "recovery.toml")
    shutil.copy(cluster.app.key, service.settings / "backup.key")
    (tmp_path / "metrics").symlink_to(service.state / "loyalkv-backup.prom")
    rig.Running(f"{cluster.office.run} python3 -m http.server --bind 127.0.0.1 9100", tmp_path / "exporter.log", at_end)

    def follow(heading):
        return "".join(service.stand_in(line) for _, line in commands("backup-old.md", heading))

    service.start(5)
    cluster.raises("LoyalBackupOld")
    assert "backup role" in follow("Diagnose")
    if cluster.governed:
        cluster.agree(f"propose grant {cluster.app_name} backup")
    else:
        cluster.admin.loyal("auth grant app backup")
    assert "the state after block" in follow("Take a backup now")
    cluster.is_well()


def test_a_stuck_membership_change_raises_an_alert_that_the_runbook_clears(cluster):
    cluster.admin.run("loyal key new typo --host 198.18.200.200 --no-admin-key")  # on the switch, nobody's
    approve = rig.approval_of(cluster.admin.loyal("members replace 2 typo.toml --no-wait", 4))
    for admin in cluster.admins[1:3]:
        admin.loyal(f"{approve} --no-wait", 4)
    cluster.raises("LoyalChangeWaits")
    assert "typo" in cluster.follow("change-waits.md", "Diagnose")
    assert "is withdrawn" in cluster.follow("change-waits.md", "Withdraw the change", code=None)
    assert "no membership change is pending" in cluster.follow("change-waits.md", "Diagnose")
    cluster.is_well()


@long
def test_a_missing_peer_raises_an_alert_until_it_is_replaced(cluster):
    cluster.discard(cluster.members[2])
    missing = [labels["peer"] for labels in cluster.raises("LoyalPeerMissing")]
    samples = cluster.monitor.query("loyal_peer_working[30s]")
    assert "2" in missing, f"{samples}\n{cluster.own.log.read_text()[-5000:]}"
    assert "3 of 4 replicas take part" in cluster.follow("peer-missing.md", "Diagnose")
    cluster.replaces(2)
    cluster.is_well()


@pytest.mark.usefixtures("faulty")
def test_a_byzantine_replica_raises_an_alert_until_it_is_replaced(cluster):
    liar = cluster.members[3]
    with cluster.writes():
        cluster.admin.loyal("traitor 3 double-vote")
        assert [labels["member"] for labels in cluster.raises("LoyalLiarFound")] == ["3"]
    proof = cluster.admin.json("evidence list")["evidence"][0]["id"]
    assert "replica 3" in cluster.follow("liar.md", "Share the evidence", ID=proof)
    # Neither its promise to behave nor another change ends the alarm.
    cluster.admin.loyal("fault clear 3")
    cluster.change("set window=4")
    epoch = cluster.admin.json("members")["epoch"]
    rig.soon(lambda: cluster.monitor.query(f"loyal_epoch == {epoch} and on () loyal_member_convicted == 1"))
    cluster.replaces(3)
    liar.retires()
    cluster.is_well()


def test_the_runbooks_for_injected_faults_also_work_under_governance(cluster):
    """A governed cluster refuses fault injection, so these runbooks are followed there without their alerts."""
    if not cluster.governed:
        pytest.skip("the tests of the alerts follow these runbooks")
    for page, remedy in (("no-commit.md", "Restart the affected replicas"), ("clock.md", "Fix one wrong clock"),
                         ("disk-damaged.md", "Replace the disk")):
        assert "healthy" in cluster.follow(page, "Diagnose")
        cluster.follow(page, remedy, peer=[cluster.members[1]])
        cluster.is_well()
    cluster.follow("liar.md", "Share the evidence", only=slice(1))  # There is no evidence to save.


@long
def test_the_runbook_for_leaked_admin_and_client_keys_works(cluster):
    old, kept = cluster.admin, ",".join(admin.name for admin in cluster.admins[1:])
    heading = "Replace an admin key" + (" in a governed cluster" if cluster.governed else "")
    with cluster.writes():  # The first block of the new epoch then locks the old key out at once.
        cluster.follow("leaked-key.md", heading, OLD=old.name, NEW="org-a-admin2", KEPT=kept, ORG="org-a")
    old.loyal("get a/well", 5)
    old.key = old.folder / "org-a-admin2.key"

    public = json.loads(cluster.app.run("loyal -w json key new org-a-app2 --client"))["public_key"]
    cluster.follow("leaked-key.md", "Replace a client's key", OLD=cluster.app_name, NEW="org-a-app2", PUBLIC=public,
                   PREFIX="a/")
    cluster.app.loyal("get a/well", 5)
    cluster.app.key = cluster.app.folder / "org-a-app2.key"
    cluster.is_well()


@long
@pytest.mark.parametrize("options", KINDS)
def test_an_incomplete_upgrade_raises_an_alert_that_the_runbook_clears(options, tmp_path, at_end):
    release = programs_of(PREVIOUS)
    cluster = Watched(tmp_path, at_end, release, options)
    if cluster.governed:
        cluster.adds_application()
    cluster.becomes_whole()
    cluster.app.loyal("--timeout 60s put a/old release")
    cluster.follow("upgrade-waits.md", "Finish the upgrade", peer=[cluster.own])
    if has_older_feature_version(release):  # Otherwise there is no activation to wait for.
        cluster.raises("LoyalUpgradeWaits")
    assert "upgrade" in cluster.follow("upgrade-waits.md", "Diagnose")
    for number in (1, 2, 3):
        cluster.follow("upgrade-waits.md", "Finish the upgrade", peer=[cluster.members[number]])
        cluster.becomes_whole()
    cluster.is_well()


@long
@pytest.mark.parametrize("options", KINDS)
def test_the_runbook_recovers_the_data_after_two_of_four_disks_are_lost(options, tmp_path, at_end):
    cluster = Consortium(tmp_path, at_end, options)
    follow = Operators(cluster).follow
    cluster.start()
    cluster.becomes_whole()
    cluster.admin.loyal("--timeout 60s put a/last word")
    for number in (0, 2):
        cluster.discard(cluster.members[number])
    left = [cluster.members[1], cluster.members[3]]
    (tmp_path / "new").mkdir()
    new = [Machine(old.name, tmp_path / "new", cluster.network.add(), at_end) if cluster.governed else cluster.machine()
           for old in cluster.members.values()]  # The organizations of a governed cluster keep their names.
    follow("majority-lost.md", "Stop the surviving replicas", peer=left)
    follow("majority-lost.md", "Create the new cluster", new=new, DATA1=left[0].data, DATA2=left[1].data,
           **{letter: machine.description.name for letter, machine in zip("ABCD", new)})
    restored, app = cluster.admin.folder / "restored", Desk("app-again", tmp_path, cluster.office)
    for machine in new:
        shutil.copy(restored / "restore-parameters.json", machine.folder)
    for site in [*new, app]:
        shutil.copy(restored / "cluster.toml", site.folder)
    old_file = f"{left[0].folder}/cluster.toml --accept setting"  # The operators agree to the new names and settings.
    for machine, own in zip(new, [None, left[0].data, None, left[1].data]):
        follow("majority-lost.md", "Check the restore", new=[machine], only=slice(0, 1) if own else slice(1, 2),
               OLD=old_file, OWN=own, DATA1=left[0].data, DATA2=left[1].data)
    follow("majority-lost.md", "Start the new cluster", new=new)
    app.key = new[0].folder / "org-a-admin.key" if cluster.governed else cluster.app.key
    rig.soon(lambda: "healthy: 4 replicas" in app.loyal("status", None))
    assert app.loyal("--timeout 60s get a/last") == "word"
