"""`loyal cluster check-restore`: a member reproduces a restore, and finds what a dishonest restorer has changed."""
import contextlib
import json
import shutil
import tomllib

import pytest
from format_2 import cluster_id
from rig import Cluster, run
from test_governed import notes_of, start
from test_members import ORGS, Party, assemble
from test_restore_from_data import everything, settle

PARAMETERS = "restore-parameters.json"
DATA = "--from-data old/data/replica-0 --from-data old/data/replica-3"
OWN = "--own-data old/data/replica-0"
NEW_CLIENTS = "--accept clients_dropped,client_added"


def run_and_stop(directory, replicas):
    """Creates the cluster `old`. The copy `early` and early.lkv lack its last write, which late.lkv has."""
    with contextlib.ExitStack() as at_end:
        cluster = Cluster(directory / "old", at_end, f"--replicas {replicas}")
        cluster.loyal("put payment 500")
        cluster.loyal("backup early.lkv")
        settle(cluster)
        cluster.loyal("cluster down")
        run("cp -a old early", cwd=directory)
        cluster.loyal("cluster up")
        cluster.loyal("put invoice 12")
        cluster.loyal("backup late.lkv")
        settle(cluster)
    return directory


@pytest.fixture(scope="module")
def stopped_once(tmp_path_factory):
    return run_and_stop(tmp_path_factory.mktemp("stopped"), 4)


@pytest.fixture
def stopped(stopped_once, tmp_path, monkeypatch):
    run(f"cp -a {stopped_once}/. {tmp_path}")
    monkeypatch.chdir(tmp_path)
    return tmp_path


def restore(options, target="new"):
    run(f"loyal restore {options} {target} --base-port 0")


def check(options=f"{OWN} {DATA}", code=0):
    said = run(f"loyal cluster check-restore new --old-cluster old {options} -w json", code)
    return said if code else json.loads(said)


def codes(findings):
    return {each["code"] for each in findings}


@pytest.mark.parametrize("source, given",
                         [(DATA, f"{OWN} {DATA}"), ("late.lkv", f"--from-file late.lkv {NEW_CLIENTS}")],
                         ids=["data", "backup"])
def test_a_restored_cluster_runs_on_data_directories_created_by_check_restore(stopped, at_end, source, given):
    restore(source)
    for number in range(4):
        options = f"{given} --key new/keys/replica-{number}.key --create-data new/data/replica-{number}"
        assert "not an empty directory" in check(options, 2)
        shutil.rmtree(f"new/data/replica-{number}")
        assert codes(check(options)["unproven"]) - {"uncertified_blocks"} == {"member_keys", "completeness"}
    check(f"{given} --key old/keys/replica-0.key --create-data other", 5)
    new = Cluster(stopped / "new", at_end)
    assert [each[:2] for each in everything(new)] == [("invoice", "12"), ("payment", "500")]
    new.loyal("put after 1")


def test_restore_verification_fails_for_a_cluster_restored_from_a_modified_copy_of_the_original_data(stopped, at_end):
    restore(DATA, "private")
    private = Cluster(stopped / "private", at_end)
    private.loyal("put payment 500000")
    settle(private)
    private.loyal("cluster down")
    restore(DATA.replace("old/", "private/"))
    assert "but your old cluster is" in check(code=6)
    shutil.copy(f"private/{PARAMETERS}", "new")
    assert "state differs" in check(f"{OWN} {DATA} --key new/keys/replica-0.key --create-data mine", 6)
    assert not (stopped / "mine").exists()
    assert "belongs to cluster" in check(DATA.replace("old/", "private/"), 2)


def test_check_restore_detects_outdated_source_data_only_if_given_the_data_directory_of_the_verifier(stopped):
    outdated = DATA.replace("old/", "early/")
    restore(outdated)
    assert "completeness" in codes(check(outdated)["unproven"])
    assert "may have dropped writes" in check(f"{OWN} {outdated}", 6)


def test_verifying_a_restore_against_a_lagging_replica_fails_until_data_from_up_to_date_replicas_is_added(stopped):
    restore(DATA)
    assert "Add the directories" in check("--own-data early/data/replica-1", 6)
    assert check(f"--own-data early/data/replica-1 {DATA}")["changed"] == []


def test_a_restore_from_an_outdated_backup_is_detected(stopped):
    restore("early.lkv --keep-clients")
    assert "restored from a backup, but you gave data directories" in check(code=6)
    assert "another backup" in check("--from-file late.lkv", 6)
    assert check("--from-file early.lkv")["changed"] == []
    options = f"--from-file early.lkv {OWN} --key new/keys/replica-0.key --create-data mine"
    assert "--accept blocks_lost" in check(f"{options} --accept time", 1)
    assert list(stopped.glob("mine/*")) == []
    assert codes(check(f"{options} --accept blocks_lost")["changed"]) == {"blocks_lost"}
    assert (stopped / "mine/birth").exists()


def test_check_restore_accepts_uncertified_state_from_other_members_only_with_the_trust_option(tmp_path, monkeypatch):
    """Both directories look sound, but their states are ahead of their logs, so they could hold anything."""
    monkeypatch.chdir(run_and_stop(tmp_path, 6))  # Two of six are f+1, but too few to rule out later blocks.
    for number in (0, 3):
        shutil.rmtree(f"old/data/replica-{number}/log")
        run(f"cp -a early/data/replica-{number}/log old/data/replica-{number}/")
    restore(f"{DATA} --may-lose-writes")
    assert "--trust-folders" in check(DATA, 6)
    assert "trusted_state" in codes(check(f"{DATA} --trust-folders --accept setting")["unproven"])
    assert "own_state" in codes(check(f"{OWN} {DATA} --accept setting,blocks_lost")["unproven"])


def test_every_setting_and_client_changed_by_a_restore_is_reported(stopped):
    restore(f"{DATA} --new-clients --client spy=read --replicas 3 --fault-model crash --experiments "
            "--history-revisions 5000 --checkpoint-interval 64")
    file = stopped / "new/cluster.toml"
    file.write_text(file.read_text().replace("tenure_ms = 30000", "tenure_ms = 0"))
    shown = run(f"loyal cluster check-restore new --old-cluster old {DATA}", 1)
    accepted = shown.split("--accept ")[1].split()[0]
    check(f"{DATA} --accept {accepted}")
    for name in ("setting:fault_model", "client_added:spy"):
        assert f"--accept {name}" in check(f"{DATA} --accept {accepted.replace(name + ',', '')}", 1)
    for name in "replicas fault_model experiments history_revisions checkpoint_interval tenure_ms".split():
        assert f"CHANGED: {name} was" in shown
    for text in ("the old clients", "the restorer added the client spy (read)", "the restorer added the client admin"):
        assert f"CHANGED: {text}" in shown
    assert "check-restore" in run("loyal cluster check new")


def test_check_restore_rejects_a_tampered_cluster_toml_even_if_its_cluster_id_was_recomputed(stopped):
    restore(DATA)
    file = stopped / "new/cluster.toml"
    honest = file.read_text()
    head = tomllib.loads(honest)["cluster"]
    for old, new, error in [('["read", "write"]', '["read", "write", "admin"]', "permissions of the client default"),
                            ('name = "default"', 'name = "other"', "lacks the client default"),
                            ("epoch = 0", "epoch = 0\napprovals = 1", "approvals = 1"),
                            (head["genesis_cluster"], "ab" * 32, "misstates the origin"),
                            (head["instance"], "ab" * 16, "a restore produces format 3")]:
        forged = honest.replace(old, new)
        file.write_text(forged.replace(head["id"], cluster_id(forged)))
        assert error in check(code=6)


def test_check_restore_rejects_a_falsified_or_malformed_restore_parameters_file(stopped):
    restore(f"{DATA} --client spy=read")
    file = stopped / "new" / PARAMETERS
    honest = json.loads(file.read_text())
    assert codes(check(f"{DATA} --accept client_added:spy")["changed"]) == {"client_added"}
    for change in [{"added_clients": []}, {"added_clients": [], "member_admins": ["spy"]}, {"source": "etcd"},
                   {"time_ms": honest["time_ms"] + 1}, {"time_ms": 2**64 - 1}, {"last_block": "00" * 32},
                   {"last_height": honest["last_height"] + 1}]:
        file.write_text(json.dumps(honest | change))
        check(code=6)
    for change in [{"time_ms": 0}, {"format": 2}, {"added_clients": ["a\nb"]}, {"added_clients": ["spy", "spy"]},
                   *({name: value} for name in honest for value in (-1, "x"))]:
        file.write_text(json.dumps(honest | change))
        assert PARAMETERS in check(code=2)
    file.write_text('{"format":' + "[" * 400_000 + "]" * 400_000 + "}")
    check(code=2)
    file.unlink()
    assert "get it from the restorer" in check(code=2)


def test_check_restore_detects_changed_member_keys_and_governance_policy(tmp_path, at_end, monkeypatch):
    monkeypatch.chdir(tmp_path)
    old = [Party(tmp_path, name, at_end) for name in ORGS]
    assemble(tmp_path / "shared", old, "--governed")
    start(tmp_path, old)
    for each in old:
        each.replica.stop()
    (tmp_path / "shared").rename("old")
    (tmp_path / "keys").mkdir()
    new = [Party(tmp_path / "keys", name, at_end) for name in [*ORGS, "org-e"]]
    data = " ".join(f"--from-data {each.folder}/data" for each in old)

    def checked(members, options="", accept=""):
        described = " ".join(f"--member {each.description}" for each in members)
        shutil.rmtree("new", ignore_errors=True)
        run(f"loyal restore --cluster old {data} {described} {options} new")
        report = check(f"--own-data org-a/data {data} {described} {accept}")
        assert "member_keys" not in codes(report["unproven"])
        return "\n".join(each["text"] for each in report["changed"])

    assert checked(new[:4]) == ""
    assert "does not list org-b" in check(f"{data} --member {old[1].description}", 6)
    assert "governed was true, and is now false" in checked(new[:4], "--new-clients --ungoverned",
                                                            f"{NEW_CLIENTS},setting")
    assert "setting:governed" in check(f"--own-data org-a/data {data} {NEW_CLIENTS}", 1)
    changes = checked(new[1:], accept="--accept setting,policy")
    assert "approvers was" in changes and "org-a" in changes.splitlines()[-1]


def test_a_journal_continues_through_every_kind_of_restore(tmp_path, at_end, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = Cluster(tmp_path / "old", at_end, "--replicas 4", state_format=2)
    cluster.loyal("put before 1")
    cluster.loyal("members set state_format=3 --timeout 90s")
    cluster.loyal("rule set pay/ creator-only --journal")

    def entries(options=""):  # A position also names the cluster that it was read from.
        lines = cluster.into_file(f"journal pay/ {options}").splitlines()
        return [json.loads(line) | {"position": None} for line in lines]

    seen = []
    for step, source in enumerate([DATA, "2.lkv --keep-clients", f"{DATA} --new-clients", "4.lkv", None], 1):
        cluster.loyal(f"put pay/{step} value-{step}")
        seen += entries("--position position")
        assert entries() == seen and (seen[-1]["number"], seen[-1]["value"]) == (step + 1, f"value-{step}")
        cluster.loyal(f"backup {step}.lkv")
        cluster.loyal("cluster down")
        if source:
            restore(source)
            check((f"--from-file {step}.lkv" if ".lkv" in source else DATA) + f" {NEW_CLIENTS},setting")
            if "--keep-clients" in source:
                run("cp -p old/keys/client-admin.key old/keys/client-default.key new/keys")
            shutil.rmtree("old")
            shutil.move("new", "old")
            cluster = Cluster(tmp_path / "old", at_end)
    assert "will refuse puts" in notes_of("restore", "5.lkv", "crash", "--fault-model=crash", "--base-port=0")
