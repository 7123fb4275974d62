"""Commands that end an access or approve a change are safe without any option."""
import concurrent.futures
import json

import pytest
from rig import Cluster, approval_of, run, soon
from test_governed import agree, as_client
from test_shared_records import orgs  # noqa: F401

PARTIES = "a", "b", "c", "d"


def test_a_replaced_approver_loses_its_permissions_unless_the_change_keeps_them(tmp_path, cluster):
    for name in "anna", "ben":
        run(f"loyal key new {name} --client", cwd=tmp_path)
    anna, ben = (f"--key {tmp_path}/{name}.key get k" for name in ("anna", "ben"))
    cluster.loyal("put k v")
    assert "removes no approver" in cluster.loyal("members set window=16 --keep-permissions", 2)
    cluster.loyal(f"members set approvers=admin,{tmp_path}/anna.toml")
    soon(lambda: cluster.loyal(anna, None) == "v", "the new approver's access")
    assert "is removed with all its permissions" in cluster.loyal(f"members set approvers=admin,{tmp_path}/ben.toml")
    cluster.loyal(anna, 5)
    assert "but keeps its permissions" in cluster.loyal("members set approvers=admin --keep-permissions")
    cluster.loyal("put k w")
    assert cluster.loyal(ben) == "w"
    # A later change does not inherit the choice, and an idle cluster executes the removal too.
    cluster.loyal("members set approvers=admin,ben")
    cluster.loyal("members set approvers=admin")
    cluster.loyal(ben, 5)


def test_a_revoke_fails_while_another_grant_gives_the_access_and_an_empty_prefix_grants_nothing(cluster):
    def grants():
        return {each["prefix"] for client in cluster.json("auth list")["clients"] if client["name"] == "app"
                for each in client["grants"]}
    assert "--all" in cluster.loyal("auth add-client app --rights rw --prefix ''", 2)
    assert "--rights" in cluster.loyal("auth add-client app --prefix shop/", 2)
    cluster.loyal("auth add-client app --rights w --prefix shop/")
    for words in "--prefix ''", "--prefix= --hex", "--prefix a --all":
        assert "--all" in cluster.loyal(f"auth grant app w {words}", 2)
    cluster.loyal("auth add-client owner --rights admin --prefix shop/")

    for caller in "admin", "owner":  # Only an operator may list the grants.
        for revoked, left in ("shop/a/", "shop/"), ("shop/", "shop/a/"):
            for option, code in ("", 1), ("--narrow", 0):
                for prefix in revoked, left:
                    cluster.loyal(f"auth grant app w --prefix {prefix}")
                shown = cluster.loyal(f"auth revoke app w --prefix {revoked} --as {caller} {option}", code)
                assert (f"gives app write on keys that begin with {left}." in shown) == bool(code)
                assert grants() == {left}
        cluster.loyal("auth grant app r --prefix shop/")
        cluster.loyal(f"auth revoke app w --prefix shop/a/ --as {caller}")
        cluster.loyal(f"auth revoke app r --prefix shop/ --as {caller}")

    cluster.loyal("auth grant app admin,backup --all")
    assert "admin on all keys" in cluster.loyal("auth revoke app backup", 1)


def test_suspensions_proposals_and_former_approvers_end_an_access_in_a_governed_cluster(orgs):  # noqa: F811
    a, b, c, d = orgs
    assert "--all" in a.loyal("propose grant org-a-admin read --prefix ''", 2)
    assert "--all" in a.loyal("""propose batch 'grant org-a-admin read --prefix ""'""", 2)
    run("loyal key new ex --client", cwd=a.folder)
    approvers = "members set approvers=" + ",".join(f"org-{name}-admin" for name in PARTIES)
    agree(orgs, f"{approvers},ex.toml")
    agree(orgs, "propose batch " + " ".join(f"'grant ex read --prefix {each}'" for each in ("a/", "a/f", "a/fi")))
    assert "begin with a/;" in a.loyal("auth suspend ex read --prefix a/fi", 1)

    shown = a.loyal("propose revoke ex read --prefix a/f --no-wait", 1)
    assert "gives ex read on keys that begin with a/." in shown
    assert "--yes needs the ID" in b.loyal("members approve --yes", 2)
    assert "gives ex read" in b.loyal(f"{approval_of(shown)} --no-wait", 1)
    b.loyal(f"{approval_of(shown)} --narrow --no-wait", 4)
    a.loyal("propose revoke ex read --prefix a/f --narrow --no-wait", 4)
    assert "has taken effect" in c.loyal("propose revoke ex read --prefix a/f", 1)

    assert as_client(a, "ex", "get a/first").strip() == "1"
    agree(orgs, approvers)
    as_client(a, "ex", "get a/first", 5)


@pytest.fixture
def payments(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, " ".join(f"--client {name}=read,write" for name in PARTIES))
    cluster.loyal(f"rule set p/ approved --approvals 2 --parties {','.join(PARTIES)} --journal")
    return cluster


def test_parties_that_all_propose_the_same_change_apply_it_once(payments):
    def changes():
        return [json.loads(line)["change"] for line in payments.loyal("journal p/").splitlines()][1:]

    def all_propose(line):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: payments.loyal(f"propose {line} --timeout 60s --as {name}"), PARTIES))
    for line in "put p/1 x", "put p/1 y":
        all_propose(line)
    payments.loyal(f"compact {payments.json('put other 1')['revision']}")
    assert "--repeat" in payments.loyal("propose put p/1 y --no-wait --as d")
    assert payments.json("propose put p/1 y --no-wait --as d")["state"] == "done"
    assert changes() == ["put", "put"]

    payments.loyal("propose put p/1 y --repeat --no-wait --as a", 4)
    payments.loyal("propose put p/1 y --repeat --as b")
    all_propose("del p/1")
    assert "--repeat" in payments.loyal("propose put p/1 x --no-wait --as d", 1)
    assert "not found" in payments.loyal("propose del p/2 --as d", 1)
    assert changes() == ["put", "put", "put", "del"]
