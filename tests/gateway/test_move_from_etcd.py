"""`loyal restore` of snapshots that a real etcd writes during the test."""
import base64
import json
import random
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

import pytest
from rig import ENVIRONMENT, PATIENCE_S, ROOT, SEED, Cluster, Endpoint, b64, init_on_reserved_ports, run, soon

sys.path.append(str(ROOT / "tests/bench"))
from versus.machine import free_ports, listens_at  # noqa: E402

pytestmark = pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed (package etcd-server)")
EVERYTHING = {"key": b64("\0"), "range_end": b64("\0")}


class Etcd(Endpoint):
    """One etcd member. It starts again on other ports if a concurrent test has taken one."""

    def __init__(self, folder, at_end, *options):
        for _ in range(5):
            self.data = Path(tempfile.mkdtemp(dir=folder))
            port, peer = free_ports(2)
            super().__init__(f"http://127.0.0.1:{port}")
            peers = f"http://127.0.0.1:{peer}"
            self.process = at_end.enter_context(subprocess.Popen(
                [shutil.which("etcd"), f"--data-dir={self.data}", f"--listen-client-urls={self.url}",
                 f"--advertise-client-urls={self.url}", f"--listen-peer-urls={peers}",
                 f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}", *options],
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=ENVIRONMENT))
            at_end.callback(self.process.kill)
            soon(lambda: self.process.poll() is not None or listens_at(self.process.pid, self.port))
            if self.process.poll() is None:
                self.etcdctl("get none")
                return
        raise AssertionError("etcd did not start")

    def snapshot(self, options=""):
        file = self.data.parent / "snapshot.db"
        self.etcdctl(f"snapshot save {file} {options}")
        return file

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE_S)


class Moved(Cluster):
    """A running cluster that was restored from `source`."""

    def __init__(self, source, at_end, options=""):
        self.folder, self.at_end = source.parent / "cluster", at_end

        def restore():
            self.report = json.loads(self.loyal(f"restore {source} {self.folder} --base-port 0 -w json {options}"))

        init_on_reserved_ports(restore, self.folder, at_end)
        self.loyal(f"cluster check-restore {self.folder} --from-file {source} --accept client_added,above_revision")
        at_end.callback(self.loyal, "cluster down")
        self.loyal("cluster up")


@pytest.fixture
def folder(tmp_path, monkeypatch, at_end):
    monkeypatch.chdir(tmp_path)  # A ./loyal-cluster in the checkout would be the selected cluster.
    at_end.callback(shutil.rmtree, tmp_path)
    return tmp_path


@pytest.fixture
def old(folder, at_end):
    return Etcd(folder, at_end)


def refused(source, options="", code=2):
    """Returns the error of a restore that must fail without leaving a file."""
    before = set(source.parent.iterdir())
    said = run("loyal", "restore", source, source.parent / "new", *options.split(), code=code)
    assert set(source.parent.iterdir()) == before
    return said


def contents(endpoint):
    """Returns every field of every key, and each lease's TTL and keys."""
    leases = {}
    for each in endpoint.post("lease/leases").get("leases", []):
        lease = endpoint.post("lease/timetolive", ID=each["ID"], keys=True)
        assert int(lease["grantedTTL"]) - 10 * PATIENCE_S < int(lease["TTL"]) <= int(lease["grantedTTL"])
        leases[each["ID"]] = lease["grantedTTL"], sorted(lease.get("keys", []))
    return endpoint.post("kv/range", **EVERYTHING).get("kvs", []), leases


def revision_of(endpoint):
    return int(endpoint.post("kv/range", key=b64("none"))["header"]["revision"])


def random_steps(chance, count):
    """Yields requests. The keys are few, so that they are overwritten, deleted and created again."""
    keys = [f"k/{i}" for i in range(150)] + ["\0", "\xff", "\xff\xff", "k" * 4096, "k" * 4095 + "j", "k" * 600]
    leases = [1, 2, 2**63 - 1, *(chance.getrandbits(62) for _ in range(5))]

    def put(key):
        value = chance.randbytes(chance.choice([0, 1, 30, 30, 300, 5_000, 70_000]))
        return {"key": b64(key), "value": base64.b64encode(value).decode(), "lease": chance.choice([0] * 8 + leases)}

    for _ in range(count):
        kind, (low, high) = chance.random(), sorted(chance.sample(keys[:150], 2))
        if kind < 0.5:
            yield "kv/put", put(chance.choice(keys))
        elif kind < 0.7:
            yield "kv/txn", {"success": [{"request_put": put(key) | {"lease": 0}} for key in chance.sample(keys, 5)]}
        elif kind < 0.8:
            yield "kv/deleterange", {"key": b64(chance.choice(keys))}
        elif kind < 0.81:
            yield "kv/deleterange", {"key": b64(low), "range_end": b64(high)}
        elif kind < 0.96:
            yield "lease/grant", {"ID": chance.choice(leases), "TTL": chance.randrange(3_600, 30_000_000)}
        else:
            yield "lease/revoke", {"ID": chance.choice(leases)}


@pytest.mark.parametrize("source", ["snapshot", "database", "data directory"])
def test_migration_preserves_all_keys_and_leases_after_random_operations(old, at_end, source):
    chance = random.Random(f"{SEED} {source}")
    for path, request in random_steps(chance, 600):
        old.post(path, **request)
        if chance.random() < 0.01:
            old.post("kv/compaction", revision=revision_of(old) - chance.choice([0, 1, 20]))
    expected, revision = contents(old), revision_of(old)
    if source == "snapshot":
        file = old.snapshot()
    else:
        old.stop()
        file = old.data if source == "data directory" else shutil.copy(old.data / "member/snap/db", old.data.parent)
    moved = Moved(Path(file), at_end, "--may-lose-writes" if source == "database" else "")
    gateway = moved.gateway()
    assert expected[0] and contents(gateway) == expected
    assert (moved.report["keys"], moved.report["leases"]) == tuple(map(len, expected))
    assert moved.report["from_etcd"]["revision"] == revision
    assert moved.report["from_etcd"]["checksum_verified"] == (source == "snapshot")
    assert revision_of(gateway) == moved.report["revision"] + 1 > revision + 10**12

    if source == "snapshot":  # Both go on alike, except for the revisions of new changes.
        def without_revisions(endpoint):
            keys, leases = contents(endpoint)
            return [{name: field for name, field in key.items() if not name.endswith("_revision") or
                     int(field) <= revision} for key in keys], leases

        for path, request in random_steps(chance, 150):
            assert gateway.post(path, **request).get("code") == old.post(path, **request).get("code")
        assert without_revisions(gateway) == without_revisions(old)
        backup = moved.folder.parent / "later.lkv"
        moved.loyal(f"backup {backup} --as admin")
        moved.loyal(f"restore {backup} {moved.folder.parent / 'again'}")


def test_a_members_database_is_restored_without_an_option_only_if_it_has_every_acknowledged_write(old, folder, at_end):
    def assert_refused(source, why):
        said = refused(source, code=1)
        assert why in said and "--may-lose-writes" in said

    def keys_in(source, *options):
        new = tempfile.mkdtemp(dir=folder)
        return json.loads(run("loyal", "restore", source, new, "-w", "json", *options))["keys"]

    database = old.data / "member/snap/db"
    old.put("saved")
    early = old.snapshot().read_bytes()[:-32]
    old.put("last")
    old.post("lease/grant", TTL=600)  # etcd 3.4 does not record the Raft index of these two requests.
    old.post("kv/deleterange", key=b64("none"))
    old.stop()
    assert keys_in(old.data) == keys_in(database) == 2
    assert_refused(Path(shutil.copy(database, folder)), "member/wal")
    database.write_bytes(early)
    assert_refused(old.data, "has writes that the database lacks")
    assert keys_in(old.data, "--may-lose-writes") == 1

    crashed = Etcd(folder, at_end)
    crashed.put("last")
    crashed.process.kill()
    crashed.process.wait()
    for source in crashed.data, crashed.data / "member/snap/db":
        assert_refused(source, "did not shut down cleanly")

    one_of_two = Etcd(folder, at_end)
    with socket.socket() as unanswered:
        unanswered.bind(("127.0.0.1", 0))
        one_of_two.etcdctl(f"member add other --learner --peer-urls=http://127.0.0.1:{unanswered.getsockname()[1]}")
        one_of_two.stop()
    assert_refused(one_of_two.data, "2 members")


def test_a_watch_resumed_from_a_revision_before_the_migration_is_canceled_as_compacted(old, at_end):
    first = old.put("a", "1")
    old.put("gone")
    last = int(old.post("kv/deleterange", key=b64("gone"))["header"]["revision"])
    old.post("kv/compaction", revision=last, physical=True)  # It leaves no change of the newest revision.
    moved = Moved(old.snapshot(), at_end)
    assert moved.report["from_etcd"]["revision"] == last
    gateway = moved.gateway()
    start = revision_of(gateway)
    for revision in first, last, last + 1, old.put("a", "lost") + 1, last + 10**9:
        request = {"create_request": {"key": b64("a"), "start_revision": revision}}
        with gateway.http("/v3/watch", json.dumps(request)) as watch:
            ended = next(each for each in (json.loads(line)["result"] for line in watch) if each.get("canceled"))
        assert int(ended["compact_revision"]) >= start
        assert "compacted" in gateway.post("kv/range", key=b64("a"), revision=revision)["message"]
    assert gateway.put("a", "2") == start + 1
    with gateway.http("/v3/watch", json.dumps(
            {"create_request": {"key": b64("a"), "start_revision": start + 1, "prev_kv": True}})) as watch:
        event = next(each for each in (json.loads(line)["result"] for line in watch) if "events" in each)["events"][0]
    assert (event["kv"]["version"], event["kv"]["create_revision"]) == ("2", str(first))
    assert (event["prev_kv"]["value"], event["prev_kv"]["mod_revision"]) == (b64("1"), str(first))


def test_migrated_leases_expire_and_only_their_owner_can_renew_them(old, at_end):
    kept = old.post("lease/grant", TTL=600)["ID"]
    old.put("kept", lease=kept)
    old.post("lease/grant", ID=77, TTL=600)
    old.put("lock/holder", lease=77)
    old.stop()
    # A TTL of 1 s could run out before a snapshot is saved, so it is patched in.
    database = old.data / "member/snap/db"
    database.write_bytes(database.read_bytes().replace(b"\x08\x4d\x10\xd8\x04", b"\x08\x4d\x10\x81\x00"))
    assert "no client app" in refused(old.data, "--lease-owner app")
    moved = Moved(old.data, at_end, "--client app=read,write --lease-owner app")
    assert moved.report["leases"] == 2
    gateway = moved.gateway("--as=app")
    soon(lambda: "kvs" not in gateway.post("kv/range", key=b64("lock/holder")))
    assert "TTL" in gateway.post("lease/keepalive", ID=kept)["result"]
    assert "TTL" not in moved.gateway().post("lease/keepalive", ID=kept)["result"]
    assert gateway.post("lease/revoke", ID=kept)["http"] == 200
    assert "kvs" not in gateway.post("kv/range", **EVERYTHING)


def test_restoring_an_empty_etcd_snapshot_creates_an_empty_writable_cluster(old, at_end):
    gateway = Moved(old.snapshot(), at_end).gateway()
    assert contents(gateway) == ([], {})
    assert gateway.put("a") > 10**12


def test_the_printed_auth_commands_recreate_the_permissions_of_etcd_users(old, at_end):
    for line in ["role add team", "role grant-permission team readwrite --prefix it's/", "role add viewer",
                 "role grant-permission viewer read --prefix public/", "role grant-permission viewer read single",
                 "user add alice:secret", "user grant-role alice team", "user grant-role alice viewer",
                 "user add root:secret", "user grant-role root root", "user add admin:secret", "user add a$b:secret",
                 "auth enable"]:
        old.etcdctl(line)
    moved = Moved(old.snapshot("--user root:secret"), at_end)
    commands = moved.report["from_etcd"]["auth_commands"]
    assert moved.report["from_etcd"]["auth_enabled"]
    for note in '"single", which is not a prefix', '"admin" is taken', '"a$b" is not valid':
        assert any(line.startswith("#") and note in line for line in commands)
    for words in filter(None, (shlex.split(line, comments=True) for line in commands)):
        run(*words)
    for line, code in [("put it's/a 1 --as alice", 0), ("put public/a 1 --as root", 0), ("get public/a --as alice", 0),
                       ("put public/a 2 --as alice", 5), ("get single2 --as alice", 5)]:
        moved.loyal(line, code=code)


def test_restore_rejects_an_etcd_snapshot_with_oversized_keys_values_or_leases_and_lists_each_one(folder, at_end):
    old = Etcd(folder, at_end, "--max-request-bytes=4000000")
    old.put("k" * 4097)
    old.put("k" * 4098)
    old.post("kv/put", key=b64("large"), value=b64("v" * (3 * 2**19 + 1)))
    old.post("lease/grant", ID=0xAB, TTL=367 * 86_400)
    old.post("lease/grant", ID=0xCD, TTL=3_600)
    old.fill([f"leased/{i}" for i in range(10_001)], lease=0xCD)
    said = refused(old.snapshot())
    for reason in ["4097 bytes", "4098 bytes", 'key "large": the value has 1572865', "lease ab has a TTL",
                   "lease cd has 10001 keys", "for 5 reasons"]:
        assert reason in said

    old.post("kv/deleterange", key=b64("k"), range_end=b64("l"))  # What only the history holds does not matter.
    old.post("kv/put", key=b64("large"), value=b64("v" * (3 * 2**19)))
    old.post("lease/revoke", ID=0xAB)
    old.put("leased/0")
    assert Moved(old.snapshot(), at_end).report["keys"] == 10_002


def test_an_etcd_snapshot_with_reserved_journal_keys_is_rejected(old):
    keys = ["!loyal/journals", f"!loyal/journal/pay/!{1:020}", f"!loyal/kept/pay/1\0{2:020}"]
    for key in keys:
        old.put(key)
    assert refused(old.snapshot()).count("reserved for journals") == len(keys)


def test_an_etcd_snapshot_restores_into_a_governed_cluster_that_members_can_check(old, folder, at_end):
    lease = old.post("lease/grant", TTL=3_600)["ID"]
    old.put("a/mine", "v" * 2_000, lease=lease)
    old.put("shared/ours")
    file, keys = old.snapshot(), folder / "keys"
    members = " ".join(f"--member {keys}/org-{name}.toml" for name in "abcd") + " --governed"
    assert "--member" in refused(file, "--governed")

    def make_keys():
        shutil.rmtree(keys, ignore_errors=True)
        keys.mkdir()
        for words in ["app --client", *(f"org-{name} --host 127.0.0.1 --base-port 0" for name in "abcd")]:
            run("loyal", "key", "new", *words.split(), "--out", keys)

    make_keys()
    assert "--ungoverned" in refused(file, members.removesuffix(" --governed"))
    said = refused(file, f"{members} --set quota.org-a=1KiB")
    assert 'key "shared/ours": no organization' in said and "--lease-owner" in said and "quota.org-a=" in said
    assert "a/mine" not in said
    old.put("b/lock", lease=lease)
    assert 'key "b/lock": it has a lease' in refused(old.snapshot(), members)
    old.post("kv/deleterange", key=b64("b/lock"))
    file = old.snapshot()

    new = folder / "new"

    def restore():
        make_keys()
        run("loyal", "restore", file, new, *members.split(), "--set=prefixes.shared=shared/",
            f"--lease-owner={keys}/app.toml")

    init_on_reserved_ports(restore, new, at_end)
    check = ["loyal", "cluster", "check-restore", new, "--from-file", file, "--accept", "client_added"]
    for name in "abcd":
        shutil.rmtree(new / f"data/org-{name}")
        shown = run(*check, "--key", keys / f"org-{name}.key", "--create-data", new / f"data/org-{name}")
        assert public_key_in(keys / "app.toml") in shown and "etcd does not sign" in shown
    old.put("shared/ours", "changed")
    old.snapshot()
    assert "state differs" in run(*check, code=6)
    moved = Cluster.__new__(Cluster)
    moved.folder, moved.at_end = new, at_end
    for name in "abcd":
        replica = at_end.enter_context(subprocess.Popen(
            ["loyald", "--config", new, "--key", keys / f"org-{name}.key", "--data", new / f"data/org-{name}"],
            env=ENVIRONMENT))
        at_end.callback(replica.kill)
    admin = f"--key {keys}/org-a-admin.key --timeout 60s"
    soon(lambda: subprocess.run(["loyal", "--cluster", new, "status", *admin.split()], capture_output=True,
                                env=ENVIRONMENT).returncode == 0)
    moved.loyal(f"auth add-client app --public-key {public_key_in(keys / 'app.toml')} --rights rw --prefix a/ {admin}")
    gateway = moved.gateway(f"--key={keys}/app.key")
    assert gateway.post("lease/timetolive", ID=lease, keys=True)["keys"] == [b64("a/mine")]
    assert "permission denied" in gateway.post("kv/range", key=b64("shared/ours"))["message"]
    assert gateway.post("lease/revoke", ID=lease)["http"] == 200
    assert "kvs" not in gateway.post("kv/range", key=b64("a/mine"))


def public_key_in(description):
    return base64.b64decode(tomllib.loads(description.read_text())["public_key"]).hex()


def test_restore_rejects_a_corrupt_or_truncated_etcd_snapshot(old):
    old.fill([f"key/{i}" for i in range(300)], value=b64("v" * 100))
    file = old.snapshot()
    assert "running etcd" in refused(old.data)
    whole, chance = file.read_bytes(), random.Random(SEED)
    for damaged in [whole[:100], whole[:8192], whole[:-1], whole[:-4096], whole + b"\n",
                    *(whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:]
                      for at in chance.sample(range(20, len(whole)), 10))]:
        file.write_bytes(damaged)
        assert "damaged etcd snapshot" in refused(file, code=6)

    # Without a checksum, damage can go unnoticed, but it must not crash the command or leave half a cluster.
    new = file.parent / "new"
    for _ in range(40):
        damaged = bytearray(whole[:-32])
        damaged[chance.randrange(2, len(damaged) // 4096) * 4096 + chance.randrange(48)] = chance.randrange(256)
        file.write_bytes(damaged)
        done = subprocess.run(["loyal", "restore", file, new, "--may-lose-writes"], capture_output=True, text=True,
                              env=ENVIRONMENT)
        assert done.returncode in (0, 2, 6) and new.exists() == (done.returncode == 0), done
        if done.returncode == 0:
            assert "may be missing" in done.stderr
            shutil.rmtree(new)


def test_a_wrong_migration_command_option_or_path_gets_a_specific_error(old):
    file = old.snapshot()
    assert "loyal restore" in run("loyal", "import", file, "--dry-run", code=2)
    assert "do not apply to an etcd snapshot" in refused(file, "--keep-clients")
    assert "No such file" in refused(file.with_name("missing.db"), "--lease-owner app")
    assert "member/snap/db" in refused(old.data / "member", "--lease-owner app")
    selected = file.with_name("selected")
    run("loyal", "cluster", "init", selected, "--base-port=0")
    assert "--from-cluster etcd" in refused(file, f"--cluster {selected}", code=6)
    run("loyal", "restore", file, file.with_name("moved"), "--cluster", selected, "--from-cluster=etcd")
    file.write_text("something else")
    assert "need an etcd snapshot" in refused(file, "--lease-owner app")


def test_restore_starts_above_the_requested_revision_and_warns_if_revisions_exceed_14_digits(old, folder, at_end):
    def warns(line):
        done = subprocess.run(["loyal", *line.split()], capture_output=True, text=True, env=ENVIRONMENT, cwd=folder)
        assert done.returncode == 0, done
        return "10^14" in done.stderr

    file = old.snapshot()
    assert not warns(f"restore {file} first")
    assert warns(f"restore {file} second --above-revision {10**14}")
    assert warns(f"cluster check-restore second --from-file {file} --accept client_added,above_revision")
    assert "above_revision" in run("loyal", "cluster", "check-restore", folder / "second", "--from-file", file, code=1)
    recorded = folder / "second/restore-parameters.json"
    for forged, code in (10**14 + 1, 6), (2**64 - 1, 2), ("1", 2):
        recorded.write_text(json.dumps(json.loads(recorded.read_text()) | {"above_revision": forged}))
        run("loyal", "cluster", "check-restore", recorded.parent, "--from-file", file, code=code)
    assert "--above-revision" in refused(file, f"--above-revision {2**63}")

    moved = Moved(file, at_end, f"--above-revision {985 * 10**11}")
    assert 995 * 10**11 < moved.gateway().put("k") < 10**14
    moved.loyal(f"backup {folder}/backup")
    assert warns("restore backup third")
    assert "need an etcd snapshot" in refused(folder / "backup", "--above-revision 5")
    moved.loyal("cluster down")
    assert warns("restore fourth" + "".join(f" --from-data {each}" for each in (moved.folder / "data").iterdir()))


@pytest.mark.parametrize("pack", ["gzip -c", "zstd -c", "xz -c", "bzip2 -c", "lz4 -c", "pigz -zc", "zip -", "tar -c"])
def test_a_compressed_snapshot_is_rejected_with_the_command_to_unpack_it(old, folder, pack):
    tool = pack.split()[0]
    if not shutil.which(tool) or tool == "zip" and not shutil.which("unzip"):
        pytest.skip(f"{tool} is not installed")
    file, packed = old.snapshot(), folder / "elsewhere/FILE"
    packed.parent.mkdir()
    packed.write_bytes(subprocess.check_output([*pack.split(), file.name], cwd=folder))
    run("loyal", "restore", file, folder / "new")
    error = refused(packed)
    assert "corrupt" not in error
    assert error == refused(packed, "--lease-owner app") == run("loyal", "backup", "verify", packed, code=2)
    assert error == run("loyal", "cluster", "check-restore", folder / "new", "--from-file", packed, code=2)
    subprocess.run(error.split("`")[1], shell=True, cwd=packed.parent, check=True)
    assert [each.read_bytes() for each in packed.parent.iterdir() if each != packed] == [file.read_bytes()]
