"""The package's backup service, and restores that keep the clients."""
import json
import shutil
import time

import pytest
from backup_service import BackupService
from rig import Cluster, run, soon
from test_members import ORGS, Party, assemble

LAST_SUCCESS = "loyal_backup_last_success_timestamp_seconds"


def add_clients(cluster):
    for line in ("auth add-client alice --rights rw --prefix alice/", "auth add-client reader --rights read",
                 "auth add-client saver --rights backup", "auth remove-client default",
                 "--as alice put alice/a MARKER"):
        cluster.loyal(line)
    return cluster.json("auth list")["clients"]


def check_restored(old, new, clients):
    def client(name):
        return f"--key {old.folder}/keys/client-{name}.key"

    new.loyal(f"{client('admin')} cluster up")
    assert new.json(f"{client('admin')} auth list")["clients"] == clients
    assert new.loyal(f"{client('alice')} get alice/a") == "MARKER"
    new.loyal(f"{client('alice')} put alice/b 1")
    new.loyal(f"{client('alice')} put bob/b 1", 5)
    new.loyal(f"{client('reader')} put alice/b 1", 5)
    new.loyal(f"{client('saver')} get alice/a", 5)
    new.loyal(f"{client('default')} get alice/a", 5)


def test_an_encrypted_scheduled_backup_is_restored_with_its_permissions(tmp_path, at_end, cluster):
    clients = add_clients(cluster)
    service = BackupService(tmp_path / "root")
    (tmp_path / "words").touch(0o600)
    (tmp_path / "words").write_text("correct horse\n")
    run("loyal key new recovery --client --passphrase-file words", cwd=tmp_path)
    second = json.loads(run("loyal -w json key new second --client", cwd=tmp_path))["public_key"]
    shutil.copy(tmp_path / "recovery.toml", service.settings)
    shutil.copy(cluster.folder / "cluster.toml", service.settings)
    (service.settings / "backup.env").write_text(f'LOYAL_BACKUP_KEEP=2\nLOYAL_BACKUP_OPTIONS="--encrypt-to {second}"\n')

    assert "backup.key" in service.start(2)
    assert service.metrics()[LAST_SUCCESS] == 0
    shutil.copy(cluster.folder / "keys/client-saver.key", service.settings / "backup.key")
    began = time.time()
    service.start()
    [oldest] = service.backups()
    service.start()
    assert f"deleted the old backup {oldest}" in service.start()
    backups, metrics = service.backups(), service.metrics()
    assert len(backups) == 2 and oldest not in backups
    assert began - 2 < metrics[LAST_SUCCESS] < time.time() + 1
    assert metrics["loyal_backup_last_success_bytes"] == backups[-1].stat().st_size

    cluster.loyal("cluster down")
    service.start(3)
    assert (service.backups(), service.metrics()) == (backups, metrics)

    assert second in cluster.loyal(f"backup verify {backups[-1]}", 5)
    assert cluster.json(f"backup verify {backups[-1]} --decrypt-with second.key")["encrypted_to"][1] == second
    (tmp_path / "cut.lkv").write_bytes(backups[-1].read_bytes()[:-1])
    cluster.loyal("restore cut.lkv new --decrypt-with second.key", 6)
    assert not (tmp_path / "new").exists()
    assert "4 clients keep" in run(f"env LOYAL_PASSPHRASE_FILE=words loyal restore {backups[-1]} new --base-port 0 "
                                   "--decrypt-with recovery.key --keep-clients", cwd=tmp_path)
    check_restored(cluster, Cluster(tmp_path / "new", at_end, up=False), clients)


def test_a_governed_cluster_is_restored_with_its_policy(tmp_path, at_end):
    _, b, _, d = parties = [Party(tmp_path, name, at_end) for name in ORGS]
    service = BackupService(tmp_path / "root")
    for name in ("backup", "recovery"):
        run(f"loyal key new {name} --client", cwd=service.settings)
    assemble(tmp_path / "shared", parties, f"--governed --client {service.settings}/backup.toml=backup")
    for each in parties:
        each.start(tmp_path / "shared/cluster.toml")
    soon(lambda: "OK" in b.loyal("put b/ledger 100", None), "a first write")
    b.loyal("auth add-client b-app --rights read --prefix b/")
    clients, members = b.json("auth list")["clients"], b.json("members")
    shutil.copy(tmp_path / "shared/cluster.toml", service.settings)
    service.start()
    for each in parties:
        each.replica.stop()

    restore = f"loyal restore {service.backups()[0]} --decrypt-with {service.settings}/recovery.key --keep-clients"
    printed = run(f"{restore} new --base-port 0", cwd=tmp_path)
    assert "6 clients keep" in printed and "loyal cluster up new --key" in printed
    new = Cluster(tmp_path / "new", at_end, up=False)
    admin, app = f"--key {b.folder}/org-b-admin.key", f"--key {b.folder}/keys/client-b-app.key"
    new.loyal(f"{admin} cluster up")
    assert new.json(f"{admin} auth list")["clients"] == clients
    assert new.json(f"{admin} members")["approvals"] == members["approvals"] == 3
    assert new.loyal(f"{app} get b/ledger") == "100"
    new.loyal(f"{app} put b/ledger 0", 5)
    new.loyal(f"--key {d.folder}/org-d-admin.key get b/ledger", 5)

    # The admin keys of new members replace the old ones.
    (tmp_path / "next").mkdir()
    successors = " ".join(f"--member {Party(tmp_path / 'next', name, at_end).description}" for name in ORGS)
    assert "2 clients keep" in run(f"{restore} other {successors}", cwd=tmp_path)


def test_a_state_format_2_backup_keeps_its_registered_clients_when_restored(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "", state_format=2)
    clients = add_clients(cluster)
    cluster.loyal("--as admin backup b.lkv")
    cluster.loyal("cluster down")
    cluster.loyal("restore b.lkv new --base-port 0 --keep-clients")
    check_restored(cluster, Cluster(tmp_path / "new", at_end, up=False), clients)


@pytest.mark.parametrize("options, complaint", [
    ("b.lkv --encrypt-to missing.toml", "--encrypt-to"),
    ("b.lkv --encrypt-to ''", "--encrypt-to"),
    ("b.lkv --keep 2", "--directory"),
    ("--directory d --keep 0", "--keep"),
    ("b.lkv --metrics-file cluster.toml", ".prom"),
])
def test_backup_rejects_invalid_options_before_writing_any_file(tmp_path, options, complaint):
    assert complaint in run(f"loyal backup {options}", 2, tmp_path)
    assert not list(tmp_path.iterdir())
