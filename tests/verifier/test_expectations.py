"""Both verifiers can demand a key, a prefix and a maximum age."""
import time

import pytest

import signed_journals as journals
import signed_proofs as signed
from signed_proofs import HLC, KEY, PUT, RANGE, u

HOURS = int(time.time() - (HLC >> 16) / 1000) // 3600


@pytest.fixture(params=["cpp", "typescript"])
def either(request):
    return request.getfixturevalue(request.param)


def test_a_state_proof_must_cover_the_expected_key_or_prefix(either):
    single, ranged, rest = signed.state(), signed.state(bounds=(b"j", b"l")), signed.state(bounds=(b"k", b""))
    history = journals.proof(journals.records(), journals.HISTORY)
    for proof, option, met, unmet in [
            (single, "key", ["k"], ["j", "kk"]), (single, "prefix", [], ["k"]),
            (ranged, "key", ["j", "kz"], ["i", "l"]), (ranged, "prefix", ["j", "k"], ["i", "l"]),
            (rest, "prefix", ["z"], ["j"]), (history, "key", ["pay/17"], ["pay/1"])]:
        for name in met:
            either(proof, f"--expect-{option}", name)
        for name in unmet:
            assert "valid, but" in either(proof, f"--expect-{option}", name, code=1)


def test_a_receipt_shows_a_key_only_if_its_operation_succeeded_on_that_key_alone(either):
    either(signed.receipt(PUT), "--expect-key", "k")
    either(signed.receipt(PUT), "--expect-key", "j", code=1)
    either(signed.receipt(PUT), "--expect-prefix", "k", code=1)
    either(signed.receipt(PUT, status=8), "--expect-key", "k", code=1)
    either(signed.receipt([u(1, 2, 1), RANGE]), "--expect-key", "k", code=1)
    for flags, code in (0, 0), (4, 1), (8, 1), (64 + 4, 0):  # A value, only the key, a count, and a history
        either(signed.receipt([u(1, 4, flags), KEY, u(4, 0)]), "--expect-key", "k", code=code)


def test_a_new_proof_of_a_part_of_a_journal_does_not_pass_for_the_whole(either):
    records, recent = journals.records(), ("--max-age", f"{HOURS + 24}h")
    for (begin, end), expected in (journals.ENTRIES, ()), (journals.HISTORY, ("--expect-key", "pay/17")):
        last = max(key for key in records if begin <= key < end)
        either(journals.proof(records, (begin, end)), *expected, *recent)
        either(journals.proof(records, (begin, last)))
        assert "newest entries" in either(journals.proof(records, (begin, last)), *recent, code=1)
        either(journals.proof(records, (last, end)), *expected, *recent, code=1 if expected else 0)


def test_a_proof_must_not_be_older_than_the_maximum_age(either):
    for proof in signed.state(), signed.receipt(PUT):
        either(proof, "--max-age", f"{HOURS + 24}h")
        assert "clock" in either(proof, "--max-age", f"{HOURS - 1}h", code=1)
    old_read = signed.receipt([u(1, 4, 16), KEY, u(4, 0), u(8, 2)])
    assert "chosen revision" in either(old_read, "--max-age", f"{HOURS + 24}h", code=1)


@pytest.mark.parametrize("options", [
    ("--max-age", "5"), ("--max-age", ""), ("--expect-key", ""), ("--expect-prefix", ""), ("--key", "j"),
    ("--expect-key", "j", "--expect-key", "k"), ("--cluster", "other.toml")])
def test_a_malformed_demand_is_refused(either, options):
    either(signed.state(), *options, code=2)
