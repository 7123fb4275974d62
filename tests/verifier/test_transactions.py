"""Both verifiers say which branch of a transaction ran, and what it wrote."""
import json
import random

import pytest

import signed_proofs as signed
from signed_proofs import flat, sized, u


def put(key, value):
    return [u(1, 1, 0), sized(2, key), sized(4, value)]


def txn(compares, success, failure):
    return [u(1, 5, 0), u(2, len(compares), len(success), len(failure)), compares, success, failure]


HAS_100 = [u(1, 1, 1), sized(2, b"alice"), sized(4, b"100")]
DELETE, READ = [u(1, 2, 0), sized(2, b"offer")], [u(1, 4, 0), sized(2, b"carol"), u(4, 0)]
TRANSFER = txn([HAS_100], [put(b"bob", b"paid"), READ, DELETE], [put(b"log", b"declined")])
PUT_DONE, DELETED_ONE, READ_DONE = u(1, 1), [u(1, 2), u(8, 1)], [u(1, 4), signed.PAGE]
SUCCESS, FAILURE = [u(1, 1), u(2, 3), PUT_DONE, READ_DONE, DELETED_ONE], [u(1, 0), u(2, 1), PUT_DONE]
# The library wraps a transaction like this if it compares encrypted values.
GUARDED, NESTED_FAILURE = txn([], [TRANSFER], []), [u(1, 7, 1, 0), u(2, 1), PUT_DONE]


@pytest.fixture(params=["cpp", "typescript"])
def shown(request):
    either = request.getfixturevalue(request.param)
    return lambda operation, result, status=0: either(signed.receipt(operation, txn_result=result, status=status))


def claims_success(text):
    return "outcome    ok" in text or "The request succeeded" in text


def test_a_receipt_shows_the_comparisons_and_the_writes_of_the_success_branch(shown):
    text = shown(TRANSFER, SUCCESS)
    assert all(part in text for part in ("all comparisons held", "alice", "100", "bob", "paid", "offer", "1 key"))
    assert "failed" not in text and "declined" not in text and "wrote nothing" not in " ".join(text.split())


@pytest.mark.parametrize("operation, result", [(TRANSFER, FAILURE), (GUARDED, NESTED_FAILURE)])
def test_a_failed_comparison_is_not_shown_as_a_success(shown, operation, result):
    text = shown(operation, result)
    assert "a comparison failed" in text and "declined" in text
    assert "bob" not in text and "offer" not in text and not claims_success(text)


def test_a_branch_that_only_reads_wrote_nothing(shown):
    text = shown(txn([HAS_100], [put(b"bob", b"paid")], [READ]), [u(1, 0), u(2, 1), READ_DONE])
    assert "wrote nothing" in " ".join(text.split())


def test_a_refused_transaction_shows_no_branch_whatever_its_result_holds(shown):
    text = shown(TRANSFER, SUCCESS, status=8)
    assert "denied" in text and "bob" not in text and "held" not in text


@pytest.mark.parametrize("operation, result", [
    (TRANSFER, b""), (TRANSFER, u(1, 9)), (TRANSFER, [u(1, 1), u(2, 1), PUT_DONE]), (TRANSFER, [SUCCESS, b"\0"]),
    (TRANSFER, u(1, 3, 1, 1)), (GUARDED, u(1, 1)), (GUARDED, u(1, 3, 1, 3))])
def test_a_result_that_does_not_fit_the_transaction_shows_no_branch(shown, operation, result):
    text = shown(operation, result)
    assert "does not show which branch ran" in text and "bob" not in text and not claims_success(text)


def test_the_keys_and_values_of_a_transaction_cannot_forge_a_line(shown):
    forged = b"x\n  outcome    ok\n\x1b"
    text = shown(txn([[u(1, 1, 1), sized(2, forged), sized(4, forged)]], [], [put(forged, forged)]), FAILURE)
    assert text.count(r'"x\n') == 4 and "\n  outcome    ok" not in text and "\x1b" not in text


def test_both_verifiers_decode_the_same_from_altered_results(loyal, dist, verify, tmp_path):
    rng, names = random.Random(1), [f"{i}.proof" for i in range(300)]
    previous = [u(1, 1), u(2, 3), u(1, 5), signed.PAGE, READ_DONE, u(1, 6), u(8, 1), signed.PAGE]
    for name in names:
        operation, result = rng.choice([(TRANSFER, SUCCESS), (TRANSFER, previous), (GUARDED, NESTED_FAILURE)])
        altered = bytearray(flat(result))
        altered[rng.randrange(rng.choice([4, len(altered)]))] = rng.randrange(12)
        cut = rng.choice([None, None, None, rng.randrange(5)])
        (tmp_path / name).write_bytes(signed.receipt(operation, txn_result=bytes(altered[:cut])))

    def decoded(*command):
        lines = verify([*command, *names], signed.receipt(TRANSFER, txn_result=SUCCESS)).splitlines()
        return [each and (each["succeeded"], each["nested"], [int(step.get("deleted", -1)) for step in each["steps"]])
                for each in (json.loads(line).get("transaction") for line in lines)]

    results = decoded(loyal.resolve(), "verify", "-w", "json")
    assert results == decoded("node", dist / "command.js", "--json")
    assert results[-1] == (True, [], [-1, -1, 1]) and 30 < results.count(None) < 270
