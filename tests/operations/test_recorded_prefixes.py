"""The record of encrypted prefixes among organizations, and with the previous release (docs/develop/encryption.md)."""
import shutil

from rig import Cluster, soon
from test_governed import agree, as_client
from test_shared_records import orgs, share  # noqa: F401
from test_upgrade import PREVIOUS, Machines, programs_of

KEYRING = "--keyring app.keyring"


def recorded(party):
    return {each["prefix"]: each["several_writers"] for each in party.json("keyring recorded")["prefixes"]}


def test_an_organization_records_its_own_prefix_and_the_approvers_record_a_shared_one(orgs):  # noqa: F811
    a, b, c, d = orgs
    share(orgs)
    a.loyal("keyring new a/secret/ --keyring own.keyring")
    for line in "keyring unrecord a/secret/", f"keyring new a/other/ {KEYRING}":
        assert "only the admin of the prefix" in b.loyal(line, 5)
    assert "loyal propose encryption" in a.loyal(f"keyring new shared/secret/ {KEYRING}", 5)
    assert recorded(d) == {"a/secret/": False}

    assert "must be encrypted" in agree(orgs, "propose encryption shared/secret/")
    soon(lambda: recorded(d) == {"a/secret/": False, "shared/secret/": True}, "the record")
    # Once a quorum announces the record, the command needs no admin.
    soon(lambda: as_client(a, "a-app", f"keyring new shared/secret/ {KEYRING}", None), "a keyring")
    shutil.copy(a.folder / "app.keyring", b.folder)
    as_client(a, "a-app", f"put shared/secret/1 hidden {KEYRING}")
    assert "nothing was sent" in as_client(c, "c-app", "put shared/secret/2 plain", 5)
    assert "shared/secret/1" in as_client(c, "c-app", "watch --prefix shared/ --rev 1 --limit 1", 6)

    as_client(c, "c-app", f"put --raw-values --hex {b'shared/secret/0'.hex()} 894c4b56454e43")
    assert "hidden" in as_client(b, "b-app", f"get --prefix shared/ {KEYRING}", 6), "one party blocks no other"

    a.loyal("keyring unrecord shared/secret/", 5)
    assert "no longer recorded" in agree(orgs, "propose batch 'encryption shared/secret/ --remove'")
    soon(lambda: "OK" in as_client(c, "c-app", "put shared/secret/2 plain", None), "a plaintext write")
    assert recorded(d) == {"a/secret/": False}


def test_a_client_of_the_previous_release_obeys_and_restores_a_recorded_prefix(cluster, at_end):
    old = Cluster(cluster.folder, at_end, up=False, programs=programs_of(PREVIOUS))
    cluster.loyal(f"keyring new secret/ {KEYRING}")
    old.loyal("put public 1")
    old.loyal(f"put secret/a hidden {KEYRING}")
    old.loyal("put secret/a plain", 5)
    assert old.loyal(f"export {KEYRING}") == "public\t1\nsecret/a\thidden\n"
    old.loyal("backup all.lkv")
    old.loyal("backup verify all.lkv")

    cluster.loyal("cluster down")
    old.loyal("restore all.lkv restored --base-port 0")
    restored = Cluster(cluster.folder.parent / "restored", at_end)
    assert "is encrypted" in restored.loyal("put secret/a plain", 5)


def test_a_held_cluster_of_the_previous_release_records_a_prefix_only_after_the_upgrade(tmp_path, at_end):
    machines = Machines(tmp_path / "cluster", at_end, programs_of(PREVIOUS))
    old, new = machines.old, machines.new
    for number in range(4):
        machines.start(number, old, "--hold-upgrade")
    machines.await_health()
    old.loyal(f"keyring new secret/ {KEYRING} --no-record")
    old.loyal(f"put secret/a hidden {KEYRING} --timeout 60s")
    assert '"upgrade_needed"' in new.loyal(f"-w json keyring record {KEYRING} --timeout 60s", 1)
    machines.stop_all()
    machines.start_all(new)
    soon(lambda: new.loyal(f"keyring record {KEYRING}", None), "feature version 10")
    assert recorded(new) == {"secret/": False}
    new.loyal("put secret/a plain", 5)
    assert new.loyal(f"get secret/a {KEYRING}").strip() == "hidden"
