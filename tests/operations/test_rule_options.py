"""Rules on occupied prefixes, journals and erasures, as the command line proposes them."""
from test_governed import as_client
from test_shared_records import approve, orgs, propose, share  # noqa: F401


def test_a_write_once_rule_proposal_without_the_delete_option_fails_if_keys_appear_under_its_prefix(orgs):  # noqa: F811
    a, b, c, _ = orgs
    share(orgs)
    plain = propose(a, "rule set shared/r/ write-once")
    deleting = propose(a, "propose batch 'rule shared/r/ write-once --delete-keys new --journal'")
    (c.folder / "large").write_bytes(b"v" * 1_100_000)  # Three of these take two steps.
    for number in range(3):
        as_client(c, "c-app", f"put shared/r/{number} --value-file large")
    b.loyal(f"members approve {plain} --yes --no-wait", 4)
    assert "the key shared/r/0 exists" in c.loyal(f"members approve {plain} --yes", 1)
    assert "the key shared/r/0 exists" in c.loyal("rule set shared/r/ write-once --no-wait", 1)
    shown = approve(deleting, b, c)
    assert "after this proposal are DELETED" in shown and "cannot be turned off" in shown
    as_client(a, "a-app", "get shared/r/2", 1)
    as_client(a, "a-app", "put shared/r/2 invoice")
    assert "write-once" in as_client(c, "c-app", "del shared/r/2", 5)
    assert "ANY revision" in approve(propose(a, "propose erase shared/r/2 --any-revision"), b, c)
    assert "erased" in as_client(a, "a-app", "put shared/r/2 again", 5)


def test_an_operator_manages_journals_and_erases_records(cluster):
    for line in ("j/ none --journal", "j! write-once --journal", "j/ write-once --delete-keys some"):
        cluster.loyal(f"rule set {line}", 2)
    for key in ("!loyal/rules", "!loyal/journals", "j/old"):
        cluster.loyal(f"put {key} x")
    assert cluster.json("rule list")["rules"] == []
    assert "j/old" in cluster.loyal("rule set j/ creator-only --journal --delete-keys new", 1)
    assert "ALL KEYS" in cluster.loyal("rule set j/ creator-only --journal --delete-keys all")
    cluster.loyal("rule set c/ creator-only")
    assert cluster.json("rule list --as default")["journals"] == ["j/"]
    assert "creator-only; journal" in cluster.loyal("rule list")

    for line in ("put j/1 personal", "del j/1", "put c/1 x"):
        cluster.loyal(f"{line} --as default")
    assert "personal" in cluster.loyal("history j/1")
    cluster.loyal("propose erase j/1 --any-revision --revision 1", 2)
    cluster.loyal(f"compact {cluster.json('propose erase j/1')['revision']}")
    assert "personal" not in cluster.loyal("history j/1")
    assert "nothing to erase" in cluster.loyal("propose erase j/1", 1)
    cluster.loyal("rule remove j/")
    assert "removed; journal" in cluster.loyal("rule list")
    assert "overlaps the journal of the prefix j/" in cluster.loyal("rule set j/x write-once", 1)

    assert "creator of the key c/1" in cluster.loyal("propose erase c/1", 1)
    cluster.loyal("auth remove-client default")
    cluster.loyal("propose erase c/1")
    cluster.loyal("put c/1 y --as admin")
