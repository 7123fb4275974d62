"""A governed cluster of four organizations on real processes, as docs/operate/governance.md describes it."""
import json
import re
import shutil
import subprocess

import pytest
from rig import Cluster, Running, approval_of, environment, free_ports, run, soon
from test_members import ORGS, Party, assemble


@pytest.fixture
def parties(tmp_path, at_end):
    return [Party(tmp_path, name, at_end) for name in ORGS]


def start(tmp_path, parties):
    for each in parties:
        each.start(tmp_path / "shared/cluster.toml")
    soon(lambda: "OK" in parties[0].loyal("put a/first 1", None), "a first write")


def agree(approvers, line):
    """The first party proposes, and the other two approve. Returns what the proposer saw."""
    shown = approvers[0].loyal(f"{line} --no-wait", 4)
    approvers[1].loyal(f"{approval_of(shown)} --no-wait", 4)
    approvers[2].loyal(approval_of(shown))
    return shown


def new_client(party, name):
    return json.loads(run(f"loyal key new {name} --client -w json", cwd=party.folder))["public_key"]


def as_client(party, name, line, code=0):
    return run(f"loyal --as {name} --timeout 60s {line}", code, party.folder)


def notes_of(*words):
    return subprocess.run(["loyal", *words], env=environment(), capture_output=True, text=True, check=True).stderr


def check_gateway(d, at_end):
    """The party owns d/ with a quota of 1 KiB, and another one has written b/ledger."""
    address = f"127.0.0.1:{free_ports()[0]}"
    line = f"loyal-gateway --cluster . --as org-d-admin --listen {address}"
    Running(line, d.folder / "gateway", at_end).says("event=listening")
    etcdctl = f"etcdctl --endpoints={address} --command-timeout=60s"
    lease = run(f"{etcdctl} lease grant 600").split()[1]
    run(f"{etcdctl} put d/x 1 --lease={lease}")
    assert run(f"{etcdctl} get d/ --prefix").split() == ["d/x", "1"]
    for line in ("get b/ledger", "get a --from-key --keys-only", "put b/ledger 0", "del b/ --prefix", "compact 3"):
        assert "permission denied" in run(f"{etcdctl} {line}", 1)
    assert "ResourceExhausted" in run(f"{etcdctl} put d/large {'x' * 1024}", 1)
    # An import from a pipe cannot compare its count with that of a first pass.
    imported = run("loyal --as org-d-admin import - --exact", 1, d.folder, stdin=f"d/large\t{'x' * 1024}\n")
    assert "0 records were imported" in imported and "quota" in imported


def check_guest(a, b, c):
    """b-app becomes a guest of org-a. It ends with one key there, a limit of 1 KiB and a suspended grant."""
    grant = "b-app write --prefix a/inbox/"
    agree([a, b, c], f"propose grant {grant} --organization org-b")
    as_client(b, "b-app", "put a/inbox/1 x")
    assert re.search(r"org-b +org-a +275 B +2.0 GiB \(default\)", a.loyal("usage"))
    assert "no other organization" in a.loyal("auth limit org-x 1KiB", 1)
    a.loyal("auth limit org-b 1KiB")
    assert "loyal auth limit" in as_client(b, "b-app", f"put a/inbox/2 {'x' * 1024}", 1)
    a.loyal(f"auth suspend {grant}")
    assert "(suspended: write)" in a.loyal("auth list")
    b.loyal(f"auth resume {grant}", 5)


def check_restores(tmp_path, parties, backup, at_end):
    old = shutil.copy(parties[0].folder / "cluster.toml", tmp_path / "old-cluster.toml")

    def restore(name, *options):
        done = subprocess.run(["loyal", "restore", backup, tmp_path / name, *options], env=environment(),
                              cwd=tmp_path, capture_output=True, text=True, check=True)
        skipped = re.search(r"--skipped .*", done.stdout)[0]
        run(f"loyal backup verify {backup} --cluster {old} --restored {tmp_path / name} {skipped}")
        return done.stderr
    restore("ungoverned", "--ungoverned", "--base-port=0")
    members = [*parties[:3], Party(tmp_path, "org-e", at_end)]
    notes = restore("handed-on", "--keep-clients", *(f"--member={each.description}" for each in members))
    assert "org-d has no admin" in notes and "org-b-admin" not in notes
    assert "reuse a replica key of the old cluster: org-a, org-b, org-c." in notes
    assert "org-e-admin manages no organization" in notes and "prefixes.org-e=PREFIX admin.org-e=org-e-admin" in notes
    new = tmp_path / "handed-on"
    for each in members:
        Running(f"loyald --config cluster.toml --key {each.folder}/{each.name}.key --data data/{each.name}",
                new / f"{each.name}.log", at_end)
    listed = soon(lambda: run(f"loyal --cluster {new} --key {parties[0].folder}/audit.key auth list", None), "a list")
    assert "org-e-admin" in listed and "org-d-admin" not in listed
    for each in members:
        shutil.copy(new / "cluster.toml", each.folder)
    e = members[3]
    e.loyal("put e/first 1", 5)
    agree([e, *members[:2]], "members set prefixes.org-e=e/ admin.org-e=org-e-admin")
    e.loyal("put e/first 1")

    assert "warning" not in restore("kept", "--keep-clients", "--base-port=0")
    kept = Cluster(tmp_path / "kept", at_end)
    b, d = parties[1], parties[3]
    assert kept.loyal(f"--timeout 60s --key {b.folder}/b-app.key get b/ledger").strip() == "100"
    kept.loyal(f"--key {d.folder}/org-d-admin.key get b/ledger", 5)
    assert "storage quota" in kept.loyal(f"--key {d.folder}/org-d-admin.key put d/large {'x' * 1024}", 1)
    usage = kept.json(f"--key {b.folder}/org-b-admin.key usage")
    assert usage["organizations"][0]["data_bytes"] == len("b/ledger100") + 128
    owner = f"--key {parties[0].folder}/org-a-admin.key"
    assert kept.json(f"{owner} usage")["guests"] == [
        {"name": "org-b", "owner": "org-a", "used_bytes": 275, "limit_bytes": 1024, "default_limit": False}]
    kept.loyal(f"--key {b.folder}/b-app.key put a/inbox/2 x", 5)
    kept.loyal(f"{owner} auth resume b-app write --prefix a/inbox/")
    kept.loyal(f"--key {b.folder}/b-app.key put a/inbox/2 x")


def test_cluster_assemble_validates_the_governance_policy_and_binds_it_to_the_cluster_id(tmp_path, parties):
    def notes(folder, *options):
        return notes_of("cluster", "assemble", folder, *(each.description for each in parties), *options)
    plain = f"loyal cluster assemble {tmp_path}/plain {' '.join(str(each.description) for each in parties)}"
    assert "--ungoverned" in run(plain, 2) and "excludes" in run(f"{plain} --governed --ungoverned", 2)
    assert not (tmp_path / "plain").exists()
    assert notes(tmp_path / "plain", "--ungoverned") == ""
    for options, says in (("--set prefixes.org-a=b/x", "overlaps"), ("--approvals 1", "at least 2 approvals"),
                          ("--set quota=1GB", "not a valid quota"), ("--set quota.org-x=1GiB", "no organization org-x"),
                          ("--set admin.org-a=nobody", "not an approver"), ("--experiments", "fault injection")):
        assert says in assemble(tmp_path / "wrong", parties, f"--governed {options}", 2)
    assert notes(tmp_path / "x", "--governed", "--set", "retention=7d") == ""
    file = tmp_path / "x/cluster.toml"
    assert "history is kept for 7d" in run(f"loyal cluster check {file}")
    file.write_text(file.read_text().replace('["d/"]', '["d/", "e/"]'))
    run(f"loyal cluster check {file}", 6)


def test_an_organization_needs_approval_from_others_to_access_keys_outside_its_own_prefix(tmp_path, parties, at_end):
    a, b, c, d = parties
    new_client(a, "audit")
    assemble(tmp_path / "shared", parties, f"--governed --set quota.org-d=1KiB --client {a.folder}/audit.toml=auditor")
    start(tmp_path, parties)
    b.loyal(f"auth add-client b-app --public-key {new_client(b, 'b-app')} --rights rw --prefix b/")
    as_client(b, "b-app", "put b/ledger 100")
    for line in ("get b/ledger", "del --prefix b/", "watch b/ledger", "history b/ledger", "backup all.lkv",
                 "get b/ledger --proof-state proof.json", "auth remove-client b-app", "compact 1",
                 "auth add-client thief --rights r --prefix b/"):
        d.loyal(line, 5)
    assert [each["name"] for each in d.json("auth list")["clients"]] == ["audit", "org-d-admin"]
    assert "share one namespace" in d.loyal("auth add-client b-app", 1)
    assert "no client b-app in org-c" in d.loyal("propose grant b-app read --prefix d/ --organization org-c", 1)
    assert "storage quota of 1024 bytes" in d.loyal(f"put d/large {'x' * 1024}", 1)
    assert b.json("usage")["organizations"][0]["data_bytes"] == len("b/ledger100") + 128

    assert as_client(a, "audit", "history b/ledger --authors --keys-only").startswith("b-app\t")
    assert "b-app (org-b)" in as_client(a, "audit", "history b/ledger --authors --keys-only -w table")
    for line in ("history b/ledger", "watch b/ledger --rev 1 --limit 1"):
        done = subprocess.run(f"loyal --as audit --timeout 60s {line} --authors --keys-only".split(), cwd=a.folder,
                              env=environment(), capture_output=True, text=True, check=True)
        assert done.stdout.startswith("b-app\t") and "note: author b-app (org-b)" in done.stderr
    as_client(a, "audit", "evidence list")
    as_client(a, "audit", "get b/ledger", 5)
    as_client(a, "audit", "defragment", 5)
    check_gateway(d, at_end)
    check_guest(a, b, c)

    new_client(c, "vault")
    shown = agree([c, a, b], "propose add-client vault.toml --rights backup")
    assert "is granted backup on all keys" in shown and "tolerates" not in shown
    as_client(c, "vault", "backup all.lkv")
    b.loyal("--keyring app.keyring keyring new b/lock")  # The admin evicts without this keyring.
    Running("loyal --as b-app --keyring app.keyring elect b/lock secret --ttl 1h", b.folder / "holder", at_end)
    soon(lambda: b.loyal("--keyring app.keyring elect b/lock --query", None), "a holder of the lock")
    assert b.json("lock b/lock --evict") == {"evicted": 0, "remaining": 1}
    agree([d, a, c], "propose remove-client b-app --organization org-b")
    assert "b-app" not in b.loyal("auth list")
    refusal = as_client(b, "b-app", "get b/ledger", 5)
    assert "do not recognize this client's key" in refusal and "reachable" not in refusal
    d.loyal("lock b/lock --evict", 5)
    assert b.json("lock b/lock --evict") == {"evicted": 1, "remaining": 0}

    for each in parties:
        each.replica.stop()
    folders = " ".join(f"--from-data {each.folder}/data" for each in parties)
    run(f"loyal restore again {folders} --cluster {a.folder} --base-port 0", cwd=tmp_path)
    assert "governed" in run("loyal cluster check again", cwd=tmp_path)
    check_restores(tmp_path, parties, c.folder / "all.lkv", at_end)


def test_after_governance_is_enabled_replacing_an_organization_also_removes_its_approver_key(tmp_path, parties, at_end):
    a, b, c, d = parties
    assemble(tmp_path / "shared", parties)
    start(tmp_path, parties)
    c.loyal("put c/kept 1")
    a.loyal(f"auth add-client wide --public-key {new_client(a, 'wide')} --rights rw")
    assert "lose all permissions" in agree([a, b, d], "members set governed=true")
    d.loyal("get a/first", 5)
    as_client(a, "wide", "get a/first", 5)

    for name, options in (("org-c2", "--no-admin-key"), ("org-e", "")):
        newcomer = Party(tmp_path, name, at_end, f"--base-port 0 {options}")
        newcomer.start(tmp_path / "shared/cluster.toml", join=True)
        shutil.copy(newcomer.description, a.folder)
        takeover = "--set prefixes.org-e=c/" if name == "org-e" else ""
        shown = agree([a, b, d], f"members change --replace 2={newcomer.description.name} {takeover}")
    replica_key, admin_key = re.search(r"replica key (\w{16}), admin key (\w{16})\n", newcomer.printed).groups()
    assert f"key {replica_key}), replacing" in shown and f"org-e-admin (key {admin_key})" in shown
    a.loyal("members export now.toml")
    checked = run(f"loyal cluster check {a.folder}/now.toml --key {newcomer.folder}/org-e-admin.key")
    assert "this key belongs to client org-e-admin" in checked
    assert re.findall(r"^client +(\S+) +approver$", checked, re.M) == [f"org-{each}-admin" for each in "abde"]
    assert "org-c-admin" not in checked
    exported = json.loads(run(f"loyal cluster check {a.folder}/now.toml -w json"))
    assert exported["approvers"] == a.json("members")["approvers"]
    members = a.json("members")
    assert [each["approver"] for each in members["members"]] == [f"org-{each}-admin" for each in "abed"]
    assert len(members["approvers"]) == 4
    assert newcomer.loyal("get c/kept").strip() == "1"
    c.loyal("get c/kept", 5)
