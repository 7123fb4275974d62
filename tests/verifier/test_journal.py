"""What the TypeScript verifier accepts as a journal, and what it says about one."""
import re

import pytest

import signed_journals as journals
import signed_proofs as signed
from signed_journals import ENTRIES, HISTORY, numbered, proof

GOOD = journals.records()


def without(*keys):
    return {key: value for key, value in GOOD.items() if key not in keys}


def changed(key, old, new):
    assert old in GOOD[key]
    return GOOD | {key: GOOD[key].replace(old, new)}


def test_the_history_of_a_key_has_its_values_authors_and_approvers(typescript):
    text = typescript(proof(GOOD, HISTORY))
    summary, *events = text.split("\n  Entry ")
    assert 'The history of "pay/17"' in summary and "3 writes, 1 deletion, 1 erasure" in summary
    assert [e.splitlines()[0] for e in events] == ["2: created", "3: erased", "4: created", "6: changed", "8: deleted"]
    assert "Value: Erased later" in events[0] and "Approvals: None" in events[4] and "Record:" not in text
    for row in 'Value: "50 EUR"', 'Proposed by: "a-app"', 'Last approver: "b-app"', 'Approved by: "org-a", "org-b"':
        assert row in events[3]


def test_verifier_output_for_a_journal_proof_shows_the_hash_of_the_newest_entry_but_no_values(typescript):
    text = typescript(proof(GOOD, ENTRIES))
    head = signed.digest("journal-entry", GOOD[numbered(ENTRIES, 8)]).hex()
    assert f"Entry 8 was the newest, and has the hash {head}" in text and "EUR" not in text
    assert 'needs 2 of "org-a", "org-b"' in text and "Entry 7: rule removed" in text


def test_the_verifier_summary_counts_a_change_once_if_it_is_in_both_the_journal_and_the_key_history(typescript):
    text = typescript(proof(GOOD, (b"", b"")))
    assert "below: 4 writes, 1 deletion, 1 erasure, 1 rule change, 1 rule removal." in text


@pytest.mark.parametrize("whole", [ENTRIES, HISTORY], ids=["entries", "history"])
def test_the_verifier_warns_when_a_proof_covers_only_part_of_the_journal(typescript, whole):
    for bounds, hidden in (((whole[0], numbered(whole, 5)), "after"), ((numbered(whole, 4), whole[1]), "before"),
                           ((numbered(whole, 4), None), "after")):
        text = typescript(proof(GOOD, bounds))
        assert "Part of the" in text and f"does not cover what came {hidden} entry 4" in text
        assert "from the start" not in text and "Entry 4 was the newest" not in text


def test_verifier_output_shows_a_cluster_restore_in_a_key_history_only_if_its_position_is_proven(typescript):
    def events(bounds):
        twice = proof(journals.records(restored_after=3), bounds, restored_after=signed.SKIP + 8)
        text = typescript(twice, cluster=signed.RESTORED)
        return " ".join(re.findall(r"(?m)^  (?:Entry )?(\d(?=:)|Restore$)", text))
    assert events(HISTORY) == "2 3 Restore 4 6 8 Restore"
    assert events((numbered(HISTORY, 4), numbered(HISTORY, 7))) == "4 6"


def test_journal_keys_forged_by_a_client_are_not_shown_as_history(typescript):
    text = typescript(proof(GOOD, HISTORY, dict.fromkeys(GOOD, b"d-app")))
    assert "A client wrote this key" in text and "holds no journal entry" in text and "Approved by" not in text


@pytest.mark.parametrize("reason, values, bounds", [
    ("entry 1 is missing", without(numbered(ENTRIES, 1)), ENTRIES),
    ("entry 4 is missing", without(numbered(ENTRIES, 4)), ENTRIES),
    ("entry 5 does not continue", changed(numbered(ENTRIES, 4), b"org-a", b"org-c"), ENTRIES),
    ("wrong key", changed(numbered(HISTORY, 4), b"pay/17", b"pay/18"), HISTORY),
    ("does not match journal entry 4", changed(numbered(HISTORY, 4), b"500", b"900"), HISTORY),
    ("before journal entry 6 is missing", without(numbered(HISTORY, 4)), HISTORY),
    ("without an erasure", GOOD | {numbered(HISTORY, 4): signed.sized(2, GOOD[numbered(ENTRIES, 4)])}, HISTORY),
    ("despite its erasure", GOOD | journals.records(journals.PAYMENTS[:2]), HISTORY)])
def test_a_signed_but_inconsistent_journal_is_invalid(typescript, cpp, reason, values, bounds):
    assert reason in typescript(proof(values, bounds), code=6)
    cpp(proof(values, bounds), code=6)
