"""The text of both verifiers claims no more than a valid proof shows, whatever keys and values it has."""
import json
import random
import re

import pytest

import signed_proofs as signed
from signed_proofs import HLC, KEY, RANGE, sized, u


@pytest.fixture(params=["cpp", "typescript"])
def either(request):
    return request.getfixturevalue(request.param)


@pytest.mark.parametrize("key, shown", [
    (b"k ", '"k "'), ("k\u200b".encode(), r'"k\u{200b}"'), (b"k\n\x1b\\", r'"k\n\u{1b}\\"'), (b'"k"', r'"\"k\""'),
    (b"k\xff", "0x6bff (binary)"), ("k\u0430".encode(), '"k\\u{430}"'),
    ("k\u00e4".encode(), '"k\u00e4" (not ASCII: "k\\u{e4}")'), (b"k    k", r'"k\s{4}k"'),
    (b"(no lower bound)", '"(no lower bound)"')])
def test_verifier_output_quotes_keys_and_range_bounds_that_could_mislead_the_reader(either, key, shown):
    assert shown in either(signed.state(key=key))
    assert either(signed.state(key=key, bounds=(key, b""))).count(shown) >= 2
    assert shown in either(signed.receipt([u(1, 2, 1), sized(2, b"!"), sized(2, key)]))


def test_the_verify_command_quotes_a_value_only_if_it_could_be_misread_or_has_control_characters(cpp):
    for value in "1200 EUR", '{"a": "\\n"}', "gr\u00f6\u00dfe", "":
        assert f"  state of   k\n  value      {value}\n" in cpp(signed.state(value=value.encode()))
    for value in "none: the key was absent", "(unchanged)", "v ":
        assert f'  value      "{value}"\n' in cpp(signed.state(value=value.encode()))
    text = cpp(signed.state(value="\x1b[2J\u202e".encode(), bounds=(b"a", b"z")))
    assert "  keys from  a\n  up to      z\n" in text and '    k\t"\\u{1b}[2J\\u{202e}"\n' in text


def test_the_verify_command_prints_plain_ascii_keys_and_values_unquoted_when_piped(cpp):
    assert "  state of   k(1),2.\n  value      a   b\n" in cpp(signed.state(key=b"k(1),2.", value=b"a   b"))


def test_the_verifier_warns_that_a_read_at_a_future_timestamp_proves_only_the_state_at_execution_time(either):
    for hlc in HLC - 1, HLC, HLC + 1:
        text = either(signed.receipt([u(1, 4, 32), KEY, u(4, 0), u(8, hlc)]))
        assert ("only the time of execution" in text) == (hlc >= HLC)


def test_verifier_output_names_the_write_protection_rules_of_a_record_and_its_last_approver(either):
    text = either(signed.state(author=b"app\0\2\1A" + bytes(16)))
    assert "rules at that time: creator-only" in text or "when this version was written" in text
    assert "last approver" not in text.lower()
    assert "last approver" in either(signed.state(author=b"app\0\5\1A\2\1A\1B")).lower()
    text = either(signed.state(value=b"", author=b"app\0\x09\0", version=0))
    assert "last approver" in text.lower() and "stays in the history" in text


def test_the_verifier_reports_a_key_as_having_no_write_protection_only_if_the_proof_shows_that(typescript):
    for author, has_rule, has_approvals in (0, False, False), (1, False, False), (2, True, False), (3, True, True):
        text = typescript(signed.state(author=signed.AUTHORS[author]))
        assert ("Rule: None" not in text, "Approvals: None" not in text) == (has_rule, has_approvals)
    assert "None" not in typescript(signed.state(version=0))  # An approved erasure can leave a plain tombstone.
    unsealed = [u(1, 0), u(8, 1), u(4, 1), KEY, signed.VALUE, u(8, 2, 2, 1, HLC, 0)]
    text = typescript(signed.receipt(signed.OPERATIONS[5], page=unsealed))
    assert "Rule: This receipt shows none" in text and "Approvals: This receipt shows none" in text


def test_the_verifier_summary_of_a_range_proof_states_the_number_of_erased_records(either):
    contents = {b"k1": signed.content(), b"k2": signed.content(b"", version=0),
                b"k3": signed.content(b"", b"app\0\x09\0", 0)}
    assert "1 erased" in either(signed.many(contents, (b"a", b"z"))).split("k1")[0]


def test_a_range_proof_notes_that_deleted_keys_may_have_been_erased(either):
    for count, text in (1, "1 deleted key"), (2, "2 deleted keys"):
        contents = {b"k%d" % i: signed.content(b"", version=0) for i in range(count)}
        assert f"{text}, which may have been erased" in either(signed.many(contents, (b"a", b"z")))


def test_a_tombstone_proof_notes_that_the_key_may_have_been_erased(either):
    assert re.search("may have been erased|erasure .* looks the same", either(signed.state(version=0)))


def test_the_verifier_warns_that_an_empty_key_history_may_mean_that_changes_were_not_recorded(either):
    for begin in b"!loyal/kept/k\0", b"a":
        text = either(signed.many({b"k": signed.content()}, (begin, begin + b"\xff")))
        assert ("not show that a journal exists, so changes may have gone unrecorded" in text) == (begin != b"a")


def test_verifier_output_states_whether_a_record_was_written_before_or_after_a_cluster_restore(either):
    def text(revision, restored_after):
        contents = {b"k": signed.content(author=b"app\0\1\1A", revision=revision)}
        return either(signed.many(contents, (b"k", None), restored_after), cluster=signed.RESTORED).lower()
    older, newer = text(7, 7), text(signed.SKIP + 8, 7)
    assert "older than the restore" in older and "newer than the restore" not in older
    assert "newer than the restore" in newer and "older than the restore" not in newer
    assert signed.CRASH.id.hex()[:8] in newer
    assert "older than the last restore, but" in text(signed.SKIP + 8, signed.SKIP + 8)
    assert "restored" in either(signed.receipt(signed.PUT, cluster=signed.RESTORED), cluster=signed.RESTORED)
    assert "restored" not in either(signed.state())


def test_the_verifier_rejects_a_proof_from_before_a_cluster_restore_and_explains_why(either):
    assert "from whose data" in either(signed.state(), cluster=signed.RESTORED, code=6)
    assert "from whose data" not in either(signed.state(cluster=signed.BYZANTINE), cluster=signed.RESTORED, code=6)


def test_cpp_and_typescript_verifiers_quote_every_character_identically(cpp, typescript):
    rng, points = random.Random(1), [*range(0xD800), *range(0xE000, 0x20100), *range(0x2A600, 0x2A800)]
    # The three contexts tell all kinds of character apart.
    texts = ["".join(f"a{c}a 1{c} {c} " for c in map(chr, points[i:i + 256])) + "\u0436"
             for i in range(0, len(points), 256)]
    texts += ["".join(rng.choices('a1   "\\\n\u0301\u0430\u0436\u05d0\u2013\u4e00', k=6)) for _ in range(1000)]
    proof = signed.many({b"k%04d" % i: signed.content(b" " + t.encode()) for i, t in enumerate(texts)}, (b"", b""))
    ours, theirs = re.findall(r"(?m)^  Value: (.*)", typescript(proof)), re.findall(r"(?m)^    k\d+\t(.*)", cpp(proof))
    assert len(ours) == len(theirs) == len(texts)
    assert [ascii(text[:12]) for text, a, b in zip(texts, ours, theirs) if a != b] == []


def test_verifier_output_includes_caveats_about_refused_requests_and_trust_in_the_cluster_config(typescript):
    for status in 3, 4, 7, 8:
        text = typescript(signed.receipt(signed.PUT, status=status))
        assert ("only one attempt" in text) == (status in (4, 7)) != ("did not take effect" in text)
    assert "admins' keys alone" in text and "cluster ID does not authenticate" in text


COUNT = signed.receipt([u(1, 4, 9), RANGE, u(4, 0)],
                       page=[u(1, 1), u(8, 5), u(4, 1), sized(2, b"k-cursor"), sized(4, b""), bytes(40)])


def test_verifier_output_for_a_count_only_read_lists_no_keys(either):
    assert "k-cursor" not in either(COUNT)


def test_the_json_of_loyal_verify_lists_the_proven_items(cpp):
    assert json.loads(cpp(COUNT, "-w", "json"))["items"] == []
    for read in [u(1, 4, 192), KEY, u(4, 0)], [u(1, 4, 128), KEY, u(4, 0), u(1, 0), u(8, 1, 2, 1, 2)]:
        proven = json.loads(cpp(signed.receipt(read), "-w", "json"))
        assert proven["value"] == "v" and [proven["item"]] == proven["items"]
