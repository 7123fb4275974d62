"""What `loyal restore` and `loyal backup verify` refuse until an option chooses. The input is that of stored clusters,
so no replica runs."""
import json
import tomllib
from pathlib import Path

import pytest
from rig import run
from test_upgrade import COMMITS, unpack

NEW = "new --base-port 0"
DECRYPTED = "encrypted.lkv --decrypt-with recovery.key"


@pytest.fixture
def plain(tmp_path, monkeypatch):
    """The current directory has the cluster `cluster`, and its backup b.lkv."""
    monkeypatch.chdir(tmp_path)
    return unpack(COMMITS["0.6.0"], tmp_path)


@pytest.fixture
def governed(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    unpack(f"governed/{COMMITS['0.6.0']}", tmp_path)
    return lambda line, code=0: run(f"env LOYAL_PASSPHRASE_FILE=passphrase loyal {line}", code)


def members(directory, *names):
    for name in names:
        run(f"loyal key new {name} --host 127.0.0.1 --base-port 0 --out {directory}")
    return " ".join(f"--member {directory}/{name}.toml" for name in names)


def test_verify_reads_every_file_and_names_those_that_fail(plain):
    Path("cut.lkv").write_bytes(Path("b.lkv").read_bytes()[:-100])
    for files in "b.lkv cut.lkv", "cut.lkv b.lkv":
        said = run(f"loyal backup verify {files}", 6)
        assert "b.lkv: intact" in said and "1 of 2 files failed verification: cut.lkv" in said
    lines = run("loyal backup verify b.lkv ./b.lkv b.lkv -w json").splitlines()
    assert [json.loads(line)["file"] for line in lines] == ["b.lkv", "./b.lkv", "b.lkv"]


@pytest.mark.parametrize("selected, loyal", [("loyal-cluster", "loyal"), (".", "loyal"),
                                             ("other", "env LOYAL_CLUSTER=other loyal")])
def test_the_data_of_another_cluster_is_refused_until_that_cluster_is_named(plain, selected, loyal):
    origin = json.loads(run("loyal backup verify b.lkv -w json"))["cluster_id"]
    run("loyal restore b.lkv successor --base-port 0")
    Path(selected).mkdir(exist_ok=True)
    Path("successor/cluster.toml").rename(f"{selected}/cluster.toml")
    for line in "backup verify b.lkv", f"restore b.lkv {NEW}":
        assert "--from-cluster" in run(f"{loyal} {line}", 6)
        assert "does not belong" in run(f"{loyal} {line} --from-cluster {origin[::-1]}", 6)
    assert "--from-cluster" in run(f"{loyal} shell", 6, stdin="backup verify b.lkv\n")
    for line in "inspect cluster/data/replica-0", f"restore --from-data cluster/data/replica-0 --may-lose-writes {NEW}":
        assert "--cluster" in run(f"{loyal} {line}", 2)
    assert not Path("new").exists()
    run(f"{loyal} backup verify b.lkv --cluster cluster")
    run(f"{loyal} restore b.lkv {NEW} --from-cluster {origin}")


def test_a_mistyped_cluster_does_not_turn_off_the_check_of_a_backups_origin(plain):
    for loyal in "env LOYAL_CLUSTER=typo loyal", "loyal --cluster ./loyal-cluster":
        for line in "backup verify b.lkv", f"restore b.lkv {NEW}":
            assert "--from-cluster" in run(f"{loyal} {line}", 2)


@pytest.mark.parametrize("source, remedy", [(DECRYPTED, "--keep-clients"),
                                            ("--from-data data-a --from-data data-b --new-clients", "--new-clients")])
def test_a_restore_gives_up_governance_only_on_request(governed, source, remedy):
    said = governed(f"restore {source} {NEW}", 2)
    assert remedy in said and "--ungoverned" in said and not Path("new").exists()
    skipped = json.loads(governed(f"restore {source} {NEW} --ungoverned -w json"))["skipped"]
    if source == DECRYPTED:
        verify = f"backup verify {source} --restored new --skipped {skipped}"
        assert "--ungoverned" in governed(verify, 1)
        governed(f"{verify} --ungoverned")
        assert "needs new clients" in governed(f"restore {source} other --keep-clients --ungoverned", 2)


def test_a_restore_with_new_members_removes_the_former_approvers_unless_told_to_keep_them(plain):
    def restored(name, options="", accept="setting"):
        report = json.loads(run(f"loyal restore b.lkv {name} --keep-clients {described} {options} -w json"))
        run(f"loyal backup verify b.lkv --restored {name} --skipped {report['skipped']}")
        run(f"loyal cluster check-restore {name} --old-cluster cluster --from-file b.lkv --accept {accept}")
        return {each["name"] for each in tomllib.loads(Path(name, "cluster.toml").read_text())["client"]}

    described = members("keys", "org-a", "org-b", "org-c", "org-d")
    dropped, kept = restored("dropped"), restored("kept", "--keep-permissions", "setting,approver_kept")
    assert kept - dropped == {"admin"} and "default" in dropped
    check = "loyal cluster check-restore kept --old-cluster cluster --from-file b.lkv --accept setting"
    assert "--accept approver_kept:admin" in run(check, 1)


@pytest.mark.parametrize("option", ["", "--keep-permissions"])
def test_a_restore_never_keeps_the_former_admin_of_an_organization(governed, option):
    described = members("keys", "org-a", "org-b", "org-c", "org-e")
    data = "--from-data data-a --from-data data-b"
    governed(f"restore {data} {described} new {option}")
    governed(f"cluster check-restore new --old-cluster cluster.toml {data} --own-data data-a --accept setting,policy")
    assert "org-d-admin" not in Path("new/cluster.toml").read_text()
