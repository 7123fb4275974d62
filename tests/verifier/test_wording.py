"""The text of both verifiers claims no more than a valid proof shows, whatever keys and values it has."""
import json
import os
import subprocess

import pytest

import signed_proofs as signed
from signed_proofs import HLC, KEY, RANGE, sized, u


@pytest.fixture
def verify(tmp_path):
    def run(command, proof):
        (tmp_path / "proof").write_bytes(proof)
        (tmp_path / "cluster.toml").write_text(signed.CLUSTER_TOML)
        return subprocess.check_output([*command, "proof", "--cluster", "cluster.toml"], cwd=tmp_path, timeout=60,
                                       env={"HOME": str(tmp_path), "PATH": os.environ["PATH"]}).decode()
    return run


@pytest.fixture
def cpp(verify, loyal):
    return lambda proof, *options: verify([loyal.resolve(), "verify", *options], proof)


@pytest.fixture
def typescript(verify, dist):
    return lambda proof: verify(["node", dist / "command.js"], proof)


@pytest.fixture(params=["cpp", "typescript"])
def either(request):
    return request.getfixturevalue(request.param)


@pytest.mark.parametrize("key, shown", [
    (b"k ", '"k "'), ("k\u200b".encode(), r'"k\u{200b}"'), (b"k\n\x1b\\", r'"k\n\u{1b}\\"'), (b'"k"', r'"\"k\""'),
    (b"k\xff", "0x6bff (binary)"), ("k\u0430".encode(), '"k\u0430" (not ASCII: "k\\u{430}")'),
    (b"(no lower bound)", '"(no lower bound)"')])
def test_misleading_keys_and_bounds_are_quoted(either, key, shown):
    assert shown in either(signed.state(key=key))
    assert either(signed.state(key=key, bounds=(key, b""))).count(shown) >= 2
    assert shown in either(signed.receipt([u(1, 2, 1), sized(2, b"!"), sized(2, key)]))


def test_loyal_quotes_only_misleading_values(cpp):
    for value in "1200 EUR", '{"a": "\\n"}', "gr\u00f6\u00dfe", "":
        assert f"  state of   k\n  value      {value}\n" in cpp(signed.state(value=value.encode()))
    for value in "none: the key was absent", "(unchanged)", "v ":
        assert f'  value      "{value}"\n' in cpp(signed.state(value=value.encode()))
    text = cpp(signed.state(value="\x1b[2J\u202e".encode(), bounds=(b"a", b"z")))
    assert "  keys from  a\n  up to      z\n" in text and '    k\t"\\u{1b}[2J\\u{202e}"\n' in text


def test_a_read_at_a_future_time(either):
    for hlc in HLC - 1, HLC, HLC + 1:
        text = either(signed.receipt([u(1, 4, 32), KEY, u(4, 0), u(8, hlc)]))
        assert ("only the time of execution" in text) == (hlc >= HLC)


def test_rules_and_approvers(either):
    text = either(signed.state(author=b"app\0\2\1A" + bytes(16)))
    assert "rules at that time: creator-only" in text or "when this version was written" in text
    assert "last approver" not in text.lower()
    assert "last approver" in either(signed.state(author=b"app\0\5\1A\2\1A\1B")).lower()
    text = either(signed.state(value=b"", author=b"app\0\x09\0", version=0))
    assert "last approver" in text.lower() and "stays in the history" in text


def test_a_refused_attempt_and_the_limits_of_trust(typescript):
    for status in 3, 4, 7, 8:
        text = typescript(signed.receipt(signed.PUT, status=status))
        assert ("only one attempt" in text) == (status in (4, 7)) != ("did not take effect" in text)
    assert "admins' keys alone" in text and "cluster ID does not authenticate" in text


COUNT = signed.receipt([u(1, 4, 9), RANGE, u(4, 0)],
                       page=[u(1, 1), u(8, 5), u(4, 1), sized(2, b"k-cursor"), sized(4, b""), bytes(40)])


def test_a_count_has_no_records(either):
    assert "k-cursor" not in either(COUNT)


def test_the_json_of_loyal(cpp):
    assert json.loads(cpp(COUNT, "-w", "json"))["items"] == []
    for read in [u(1, 4, 192), KEY, u(4, 0)], [u(1, 4, 128), KEY, u(4, 0), u(1, 0), u(8, 1, 2, 1, 2)]:
        proven = json.loads(cpp(signed.receipt(read), "-w", "json"))
        assert proven["value"] == "v" and [proven["item"]] == proven["items"]
