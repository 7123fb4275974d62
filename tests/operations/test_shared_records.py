"""Prefix rules and proposals that start no epoch, as docs/develop/shared-records.md describes them."""
import json
import re
import shutil

import pytest
from rig import Running, run, soon
from test_governed import agree, as_client, new_client, start
from test_members import ORGS, WAIT, Party, assemble
from test_upgrade import programs_of

PAYMENTS = "shared/payments/"


@pytest.fixture
def orgs(tmp_path, at_end):
    """A governed cluster with the prefix shared/. The first party also holds the key of the auditor `audit`."""
    parties = [Party(tmp_path, name, at_end) for name in ORGS]
    new_client(parties[0], "audit")
    assemble(tmp_path / "shared", parties,
             f"--governed --set prefixes.shared=shared/ --client {parties[0].folder}/audit.toml=auditor")
    start(tmp_path, parties)
    return parties


def change_in(shown):
    """Returns the 32 digits that an approval needs. The first line of release 0.6.0 has only 16."""
    return (re.search(r"^change (\w{32})\b", shown, re.M) or re.search(r"loyal members wait (\w{32})", shown))[1]


def propose(party, line):
    return change_in(party.loyal(f"{line} --no-wait", 4))


def propose_as_epoch(party, line):
    """Returns the output of release 0.6.0, which stores the proposal as a membership change."""
    return run(f"loyal --as {party.name}-admin {WAIT} {line} --new-epoch --no-wait", 4, party.folder,
               programs=programs_of("0.6.0"))


def approve(change, first, last):
    first.loyal(f"members approve {change} --yes --no-wait", 4)
    return last.loyal(f"members approve {change} --yes")


def share(orgs, *rules):
    """Gives A, B and C a client each that may write shared/, and sets the rules in the same proposal."""
    for party, name in zip(orgs, "abc"):
        party.loyal(f"auth add-client {name}-app --public-key {new_client(party, f'{name}-app')}")
    grants = [f"grant {name}-app rw --prefix shared/ --organization org-{name}" for name in "abc"]
    return agree(orgs, "propose batch " + " ".join(f"'{each}'" for each in [*grants, *rules]))


def outcomes(listed):
    return {each["change"]: each["state"] for each in json.loads(listed)["proposals"]}


def test_prefix_rules_apply_without_approvals_in_an_ungoverned_cluster(cluster):
    for line in ("r/ once", "r/ approved", "r/ write-once,creator-only", "r/ write-once --approvals 1", "! write-once"):
        cluster.loyal(f"rule set {line}", 2)
    cluster.loyal("rule set r/ write-once --as default", 5)
    assert cluster.json("rule set r/ write-once")["state"] == "done"
    cluster.loyal("put r/1 x")
    assert "write-once" in cluster.loyal("put r/1 y", 5)
    assert "overlaps" in cluster.loyal("rule set r/x creator-only", 1)
    assert "unknown" in cluster.loyal("rule set p/ approved --approvals 1 --parties nobody", 1)
    cluster.loyal("rule set p/ approved --approvals 2 --parties default,admin")
    assert cluster.json("rule list --as default")["rules"][0] == {
        "prefix": "p/", "rules": ["approved"], "approvals": 2, "parties": ["admin", "default"]}
    cluster.loyal("propose put p/1 x --no-wait", 4)
    cluster.loyal("propose put p/1 x --as default")
    assert cluster.loyal("get p/1").strip() == "x"
    cluster.loyal("rule remove r/")
    assert "stay protected" in cluster.loyal("rule list")
    cluster.loyal("rule remove r/", 1)
    cluster.loyal("del r/1", 5)
    cluster.loyal("propose erase r/1")
    cluster.loyal("get r/1", 1)
    assert cluster.json("members")["epoch"] == 0


def test_parties_approve_reject_withdraw_and_wait_with_loyal_proposals(cluster, at_end):
    cluster.loyal("rule set p/ approved --approvals 2 --parties default,admin")

    def proposed(key):
        printed = cluster.loyal(f"propose put {key} x --no-wait --as default", 4)
        return re.search(r"loyal members approve (\w{64})", printed)[1]

    approved, rejected, withdrawn = map(proposed, ("p/1", "p/2", "p/3"))
    waiting = Running(f"{cluster.command} proposals wait {rejected}", cluster.folder.parent / "terminal", at_end)
    waiting.says("approvals 1 of 2")
    for command in "approve", "reject", "withdraw", "wait":
        cluster.loyal(f"proposals {command} ''", 2)
    assert list(outcomes(cluster.loyal("-w json proposals --prefix p/2"))) == [rejected[:32]]

    assert "rejected; approved by default; rejected by admin" in cluster.loyal(f"proposals reject {rejected}")
    assert waiting.wait() == 1 and cluster.json(f"proposals reject {rejected}")["rejected_by"] == ["admin"]
    assert "was rejected" in cluster.loyal(f"proposals approve {rejected} --yes", 1)
    assert "was rejected" in cluster.loyal("propose put p/2 x --once --as default", 1)
    assert "is withdrawn" in cluster.loyal(f"proposals withdraw {withdrawn} --as default")
    assert "done" in cluster.loyal(f"proposals approve {approved} --yes")
    assert cluster.loyal(f"proposals wait {approved}")
    assert '"too_late"' in cluster.loyal(f"-w json proposals reject {approved}", 1)
    assert outcomes(cluster.loyal("-w json proposals")) == {rejected[:32]: "rejected"}


def test_nobody_joins_a_proposal_that_a_withdrawal_has_ended(cluster):
    cluster.loyal("auth add-client app --rights read,write --prefix p/")
    cluster.loyal("rule set p/ approved --approvals 3 --parties admin,app,default")

    def proposed(party):
        return change_in(cluster.loyal(f"propose put p/1 x --no-wait --as {party}", 4))

    dead = proposed("app")
    assert proposed("default") == dead
    assert cluster.json(f"proposals withdraw {dead} --as app")["state"] == "withdrawn"
    assert "was withdrawn" in cluster.loyal(f"proposals wait {dead} --as default", 1)
    assert "not pending" in cluster.loyal(f"proposals approve {dead} --yes", 1)
    assert cluster.json("proposals")["proposals"] == []
    assert proposed("app") == proposed("default") != dead
    assert cluster.json("propose put p/1 x")["state"] == "done"
    assert outcomes(cluster.loyal("-w json proposals --past"))[dead] == "withdrawn"


def test_a_proposal_stays_stale_when_the_approvers_change_back(orgs):
    a, b, c, d = orgs
    line = "rule set shared/invoices/ write-once"
    stale = propose(a, line)
    assert propose(b, line) == stale
    agree(orgs, "members set approvals=4")
    back = propose(a, "members set approvals=3")
    b.loyal(f"members approve {back} --yes --no-wait", 4)
    approve(back, c, d)
    assert outcomes(d.loyal("-w json proposals")) == {stale: "stale"}
    assert "is stale" in d.loyal(f"members approve {stale} --yes", 1)
    assert "no longer has your approval, and is stale" in b.loyal(f"members withdraw {stale}")
    again = propose(d, line)
    assert again != stale and "done" in approve(again, b, c)


def test_an_erasure_with_the_gateways_revision_fails_when_it_is_proposed_and_a_full_quota_names_journals(orgs):
    a = orgs[0]
    share(orgs, "rule shared/invoices/ write-once --journal")
    revision = json.loads(as_client(a, "a-app", "-w json put shared/invoices/1 x"))["revision"]
    assert "one less than the mod_revision" in a.loyal(f"propose erase shared/invoices/1 --revision {revision + 1}", 1)
    agree(orgs, "members set quota.shared=2KiB")
    assert re.search("quota.ORG=SIZE.* journal .* stay charged", as_client(a, "a-app", "put shared/invoices/2 x", 1))
    a.loyal(f"propose erase shared/invoices/1 --revision {revision} --no-wait", 4)


def test_organizations_approve_proposed_writes_and_an_auditor_sees_the_outcomes(orgs, at_end):
    a, b, c, _ = orgs
    auditor = Running("loyal --as audit proposals --watch --past", a.folder / "audit.log", at_end)
    shown = share(orgs, f"rule {PAYMENTS} approved --approvals 2 --parties org-a,org-b")
    assert "BROAD GRANT (a whole prefix of shared)" in shown and "proposed by org-a-admin (org-a)" in shown
    key = f"{PAYMENTS}1"
    assert "loyal propose put" in as_client(a, "a-app", f"put {key} 500", 5)
    assert "not under the rule" in as_client(a, "a-app", "propose put shared/other 500", 1)
    assert "a party" in as_client(c, "c-app", f"propose put {key} 500", 5)
    as_client(a, "a-app", f"propose del {key}", 1)
    a.loyal(f"propose batch 'put {key} 500'", 2)

    waiting = Running(f"loyal --as a-app propose put {key} 500-EUR", a.folder / "terminal", at_end)
    waiting.says("approvals 1 of 2: org-a")
    [pending] = json.loads(as_client(b, "b-app", "-w json members"))["changes"]
    assert [pending[each] for each in ("key", "old_revision", "value", "proposer", "proposer_organization")] == [
        key, 0, "500-EUR", "a-app", "org-a"]
    rival = change_in(as_client(b, "b-app", f"propose put {key} 1-EUR --no-wait", 4))
    assert "is set to 7 bytes: 500-EUR" in as_client(b, "b-app", f"members approve {pending['change']} --yes")
    assert waiting.wait() == 0
    assert as_client(c, "c-app", f"get {key}").strip() == "500-EUR"
    assert outcomes(as_client(b, "b-app", "-w json proposals")) == {rival: "stale"}
    assert "stale" in as_client(a, "a-app", f"members approve {rival} --yes", 1)
    assert "is withdrawn" in as_client(b, "b-app", f"members withdraw {rival}")
    assert "expired" in as_client(a, "a-app", f"propose del {key} --within 3s", 1)

    as_client(a, "a-app", f"--keyring app.keyring keyring new {PAYMENTS}secret/ --no-record")
    shutil.copy(a.folder / "app.keyring", b.folder)
    line = f"--keyring app.keyring propose put {PAYMENTS}secret/1 900-EUR"
    secret = change_in(as_client(a, "a-app", f"{line} --no-wait", 4))
    assert "an encrypted value" in as_client(c, "c-app", "proposals")
    plain = change_in(as_client(b, "b-app", f"propose put {PAYMENTS}secret/1 900-EUR --no-wait", 4))
    other = change_in(as_client(b, "b-app", f"{line}O --no-wait", 4))
    assert len({secret, plain, other}) == 3
    assert "PLAINTEXT" in as_client(a, "a-app", f"--keyring app.keyring members approve {plain}", None)
    review = as_client(b, "b-app", f"--keyring app.keyring members approve {secret}", None)
    assert "7 encrypted bytes: 900-EUR" in review
    assert change_in(as_client(b, "b-app", line)) == secret
    assert "already has this value" in as_client(a, "a-app", f"{line} --no-wait")
    assert as_client(b, "b-app", f"--keyring app.keyring get {PAYMENTS}secret/1").strip() == "900-EUR"

    past = as_client(a, "audit", "-w json proposals --past")
    expected = {change_in(shown): "done", pending["change"]: "done", rival: "withdrawn", secret: "done"}
    assert expected.items() <= outcomes(past).items()
    auditor.says(secret)
    assert "EUR" not in past + auditor.log.read_text()
    assert a.json("members")["epoch"] == 0


def test_proposing_a_grant_or_rule_for_a_key_prefix_that_no_organization_owns_prints_a_warning(orgs):
    a, b, *_ = orgs
    assert "warning" not in share(orgs, "rule shared/invoices/ write-once")
    for operation in ("grant a-app rw --prefix shard/", "rule shard/ write-once"):
        shown = a.loyal(f"propose batch '{operation}' --no-wait", 4)
        assert "no organization owns shard/" in shown
        assert "no organization owns shard/" in b.loyal(f"members approve {change_in(shown)} --yes --no-wait", 4)


def test_erasure_needs_approvals_and_a_compaction(orgs):
    a, b, c, d = orgs
    share(orgs, "rule shared/invoices/ write-once")
    revision = json.loads(as_client(a, "a-app", "-w json put shared/invoices/1 personal"))["revision"]
    assert "permission" in d.loyal("get shared/invoices/1 --proof-state denied.proof --snapshot", 5)
    assert "--revision" in d.loyal("propose erase shared/invoices/1", 5)
    change = propose(d, f"propose erase shared/invoices/1 --revision {revision}")
    erased = re.search(r"done at revision (\d+)", approve(change, b, c))[1]
    assert "erased" in as_client(a, "a-app", "put shared/invoices/1 again", 5)
    assert "done" in a.loyal(f"members approve {change}")
    assert "already decided" in d.loyal(f"members withdraw {change}", 1)
    assert "personal" in as_client(a, "a-app", "history shared/invoices/1")
    agree(orgs, f"propose compact {erased} --erase")
    assert "personal" not in as_client(a, "a-app", "history shared/invoices/1", None)


@pytest.mark.parametrize("as_epoch", [False, True])
def test_a_member_withdraws_only_its_own_approval_and_approving_without_a_prompt_needs_the_id(orgs, as_epoch):
    def propose_first(line):
        return change_in(propose_as_epoch(d, line)) if as_epoch else propose(d, line)

    a, b, c, d = orgs
    harmless = "propose grant org-d-admin read --prefix a/public/ --organization org-d"
    change = propose_first(harmless)
    assert propose(a, harmless) == change
    assert f"change {change} of epoch 0, open until" in a.loyal(f"{harmless} --no-wait", 4)
    assert "stays pending with the approval of org-a-admin" in d.loyal("members withdraw")
    b.loyal(f"members approve {change} --yes --no-wait", 4)
    # Only a membership change can get the approvals of D and B again.
    assert ("stays pending" if as_epoch else "is withdrawn") in b.loyal("members withdraw")
    assert "is withdrawn" in a.loyal(f"members withdraw {change}")

    swapped = propose_first("propose grant org-d-admin read")
    for short in ("", swapped[:31]):
        assert "--yes needs the ID" in b.loyal(f"members approve {short} --yes", 2)
    assert c.json("members")["changes"][0]["approved_by"] == ["org-d-admin"]
    shown = b.loyal(f"members approve {swapped} --yes --no-wait", 4)
    assert "BROAD GRANT (all keys)" in shown and "proposed by org-d-admin (org-d)" in shown
    done = c.json(f"members approve {c.json('members')['changes'][0]['id']} --yes")
    assert (done["state"], done["new_epoch"], done["epoch"]) == ("done", as_epoch, int(as_epoch))
    assert d.loyal("get a/first").strip() == "1"


def test_a_new_epoch_discards_competing_configuration_proposals_but_keeps_pending_grants(orgs):
    a, b, c, d = orgs
    grants = [propose(d, f"propose grant org-d-admin read --prefix {name}/x") for name in "ab"]
    loser = d.begin("members set window=16")
    loser.says("approvals 1 of 3")
    shown = propose_as_epoch(a, "propose batch 'grant org-a-admin read --prefix b/x' "
                                "'grant org-a-admin read --prefix c/x'")
    assert "discards the competing configurations" in shown
    approve(change_in(shown), b, c)
    assert loser.wait() == 1 and "discards all competing ones" in loser.log.read_text()
    for change in grants:
        approve(change, a, b)
    for party, key in ((a, "b/x"), (a, "c/x"), (d, "a/x"), (d, "b/x")):
        assert "not found" in party.loyal(f"get {key}", 1)
    assert a.json("members")["epoch"] == 1


def test_removing_an_organization_lists_and_removes_its_sponsored_clients_and_leases(orgs):
    a, b, c, d = orgs
    assert "is reserved" in d.loyal("auth add-client org-a-billing", 1)
    d.loyal("auth add-client org-d-billing")
    new_client(d, "vault")
    agree([d, a, b], "propose batch 'add-client vault.toml --rights backup' 'grant org-d-admin rw --prefix a/in/' "
          f"'rule {PAYMENTS} approved --approvals 2 --parties org-a,org-d'")
    assert "(none; sponsor org-d)" in a.loyal("auth list")
    run("loyal --as org-d-admin put a/in/leased x --ttl 1h", cwd=d.folder)

    removal = "members set prefixes.org-d="
    change = propose(d, removal)
    shown = a.loyal(f"{removal} --no-wait", 4)
    for part in ("org-d sponsored are removed: vault", "the leases of org-d end", "too few parties remain"):
        assert part in shown
    assert "org-d-billing" in as_client(a, "audit", "members")
    d.loyal("members withdraw")
    approve(change, b, c)
    assert "vault" not in a.loyal("auth list")
    soon(lambda: not a.loyal("get a/in/leased", None), "the end of the lease")


def test_rule_and_proposal_lists_omit_system_keys_forged_by_a_client(cluster):
    def put(key, value, options=""):
        cluster.loyal(f"put --hex {key.encode().hex()} {value} {options}")

    put("!loyal/rules", "01" + "02" + b"x/".hex() + "01000000")  # A write-once rule on x/.
    assert cluster.json("rule list")["rules"] == []
    cluster.loyal("del !loyal/rules")

    cluster.loyal("rule set p/ approved --approvals 2 --parties default,admin")
    change = change_in(cluster.loyal("propose put p/1 x --no-wait", 4))
    key = cluster.loyal("get --prefix !loyal/changes/ --keys-only").split()[0]
    value = cluster.loyal(f"get --hex {key.encode().hex()}").strip()
    cluster.loyal(f"members approve {change} --yes --as default")
    put(key, value, "--ttl 1h")
    assert cluster.json("proposals")["proposals"] == cluster.json("members")["changes"] == []
    past = cluster.json("proposals --past")["proposals"]
    assert [each["state"] for each in past if each["change"] == change] == ["done"]
