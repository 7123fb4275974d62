"""What proposers and approvers are shown, how they resume, and what a payment costs."""
import contextlib
import json
import os
import re
import shlex
import subprocess

import pytest
import rig
from test_governed import agree, as_client, new_client
from test_shared_records import PAYMENTS, orgs, propose_as_epoch, share  # noqa: F401


@pytest.fixture
def pay(cluster):
    """A cluster in which `admin` proposes changes below p/, and `default` completes them."""
    cluster.loyal("rule set p/ approved --approvals 2 --parties default,admin")
    return cluster


def printed_id(shown):
    return re.search(r"loyal members wait (\w{64})", shown)[1]


def propose(cluster, line):
    return printed_id(cluster.loyal(f"propose {line} --no-wait", 4))


def enact(cluster, line):
    repeat = "--repeat" if "--repeat" in line else ""
    return cluster.json(f"members approve {propose(cluster, line)} --yes {repeat} --as default")["revision"]


def on_terminal(cluster, line):
    screen, terminal = os.openpty()
    output = b""
    with open(screen, "rb", buffering=0) as source, contextlib.suppress(OSError), subprocess.Popen(
            shlex.split(f"{cluster.command} {line}"), stdout=terminal, env=rig.environment()):
        os.close(terminal)
        while part := source.read(4096):
            output += part
    return output.decode()


def test_invisible_characters_are_escaped_for_display_but_kept_in_piped_data_and_json(pay):
    key, value = "p/1\u200b", "Счёт 5\u041e EUR"
    shown_key, shown_value = r'"p/1\u{200b}"', r'"Счёт 5\u{41e} EUR"'
    change = propose(pay, f"put {key} '{value}'")
    [listed] = pay.json("proposals")["proposals"]
    assert listed["differences"] == [f"key {key} (new) is set to 16 bytes: {value}"]
    for line in ("proposals", "members", f"members approve {change} --yes --as default"):
        assert f"key {shown_key} (new) is set to 16 bytes: {shown_value}\n" in pay.loyal(line)
    for line in ("get --prefix p/", "get --prefix p/ -w table"):
        seen, piped = on_terminal(pay, line), pay.loyal(line)
        assert shown_key in seen and shown_value in seen and key in piped and value in piped
    assert shown_value in on_terminal(pay, f"history {key}")
    assert on_terminal(pay, f"get {key}").strip() == shown_value[1:-1]
    assert pay.loyal(f"get {key}") == value
    assert '"r/ "' in pay.loyal("rule set 'r/ ' write-once") and '"r/ "' in on_terminal(pay, "rule list")
    assert "(end of the 300 bytes for key p/long)" in pay.loyal(f"propose put p/long {'請' * 100} --no-wait", 4)
    assert f'begin with: "{"請" * 66}"' in pay.loyal("proposals")


def test_key_prefixes_with_invisible_characters_are_quoted_on_a_terminal_but_not_in_a_pipe(cluster):
    prefix, shown = "r(1)/\u200b", r'"r(1)/\u{200b}"'
    cluster.loyal(f"rule set {prefix} write-once")
    cluster.loyal("auth add-client app")
    for line in (f"auth grant app read --prefix {prefix}", "auth list", "rule list"):
        assert prefix in cluster.loyal(line).split() and shown in on_terminal(cluster, line)


def test_the_members_wait_command_waits_for_a_proposal_without_creating_or_approving_one(pay, at_end, tmp_path):
    change = propose(pay, "put p/1 x")
    assert "approvals 1 of 2" in pay.loyal(f"members wait {change} --no-wait --as default", 4)
    waiting = rig.Running(f"{pay.command} members wait {change}", tmp_path / "waiting", at_end)
    waiting.says("approvals 1 of 2")
    revision = pay.json(f"members approve {change} --yes --as default")["revision"]
    assert waiting.wait() == 0
    for digits in (64, 16):
        assert pay.json(f"members wait {change[:digits]}")["revision"] == revision
    assert pay.json("proposals")["proposals"] == []

    repeated = pay.loyal("propose put p/1 x --repeat --no-wait", 4)
    again = printed_id(repeated)
    assert "a second time" in pay.loyal(f"members approve {again} --as default", 2)
    for group in ("members", "proposals"):
        assert "pass --repeat" in pay.loyal(f"{group} approve {again} --yes --as default", 1)
    pay.loyal(f"members withdraw {again}")
    assert "was withdrawn" in pay.loyal(f"members wait {again}", 1)
    pay.loyal(f"members wait {'0' * 64}", 1)


def test_a_proposal_with_the_once_option_is_not_reapplied_after_later_writes(pay):
    pay.loyal("propose del p/1 --once", 2)
    assert propose(pay, "put p/1 x --once") == propose(pay, "put p/1 x --once")
    done, revision = {}, 0
    for change in ("put p/1 x", "put p/1 y", "put p/1 y", "del p/1"):
        line = f"{change} --once" + (f" --revision {revision}" if revision else "")
        line += " --repeat" if len(done) == 2 else ""
        done[line] = revision = enact(pay, line)
        assert {each: pay.json(f"propose {each} --no-wait")["revision"] for each in done} == done
    assert pay.json("proposals")["proposals"] == []
    enact(pay, "put p/1 z --once")
    assert "--revision" in pay.loyal("propose put p/1 other --once --no-wait", 1)


def test_a_write_proposed_with_the_once_option_is_not_applied_twice_even_after_a_compaction(pay):
    pay.loyal("rule set j/ approved --approvals 2 --parties default,admin --journal")
    lines = ["put j/1 x --once", "put p/1 x --once", f"put p/2 y --once --revision {enact(pay, 'put p/2 x')}"]
    done = {line: enact(pay, line) for line in lines}
    revision = done[lines[0]]
    for change in ("put j/1 y", "del j/1"):
        line = f"{change} --once --revision {revision}"
        done[line] = revision = enact(pay, line)
    pay.loyal(f"compact {revision}")
    assert {line: pay.json(f"propose {line} --no-wait")["revision"] for line in done} == done
    pay.loyal(f"compact {pay.json('propose erase j/1')['revision']}")
    assert "is erased" in pay.loyal("propose put j/1 x --once --no-wait", 1)


def test_approving_a_proposal_by_an_id_prefix_shorter_than_128_bits_needs_a_prompt(pay):
    change = propose(pay, "put p/1 x")
    assert f"loyal members approve {change}" in pay.loyal("proposals")
    for group, digits in ("members", 16), ("proposals", 31):
        assert "at least 32 digits" in pay.loyal(f"{group} approve {change[:digits]} --yes --as default", 2)
    [listed] = pay.json("proposals")["proposals"]
    assert (listed["change"], listed["approved_by"]) == (change[:32], ["admin"])
    assert pay.json(f"proposals approve {listed['change']} --yes --as default")["state"] == "done"


def test_proposing_and_approving_a_write_needs_no_extra_read_per_unrelated_pending_proposal(pay):
    def reads():
        return sum(count for number in range(4) for name, count in pay.metrics(number).items()
                   if name.startswith("loyal_reads_total")) / 4

    def cost(key):
        before = reads()
        enact(pay, f"put {key} x")
        return reads() - before

    alone = cost("p/first")
    for number in range(20):
        propose(pay, f"put p/other/{number} x")
    assert 0 < cost("p/second") < alone + 15


def test_the_propose_command_downloads_the_values_of_other_pending_proposals_only_once(pay):
    def sent():
        return sum(count for number in range(4) for name, count in pay.metrics(number).items()
                   if name.startswith("loyal_client_bytes_out_total"))

    def cost(line, code):
        before = sent()
        pay.loyal(line, code)
        return sent() - before

    for number in range(4):
        propose(pay, f"put p/other/{number} {'v' * 100_000}")
    once = cost("get --prefix !loyal/changes/p/ -w json", 0)
    # A slow replica makes the client repeat a read, so one cheap attempt is enough.
    assert any(cost(f"propose put p/{number} x --no-wait", 4) < 1.5 * once for number in range(10))


def test_proposal_lists_separate_valid_void_and_withdrawn_approvals(orgs):  # noqa: F811
    a, b, c, _ = orgs
    share(orgs, f"rule {PAYMENTS} approved --approvals 2 --parties org-a,org-b,org-c")
    changes = one, two, three = [
        printed_id(as_client(b, "b-app", f"propose put {PAYMENTS}{number} x --no-wait", 4)) for number in range(3)]

    def expect(*rows):
        for client in ("a-app", "audit"):
            listed = json.loads(as_client(a, client, "-w json proposals --past"))["proposals"]
            assert tuple((each["state"], each["approved_by"], each["void_approvals"], each["withdrawals"])
                         for each in listed if each["id"] in changes) == rows

    b.loyal("auth remove-client b-app")
    expect(*[("proposed", [], ["org-b"], 0)] * 3)
    b.loyal(f"auth add-client b-new --public-key {new_client(b, 'b-new')}")
    agree(orgs, "propose grant b-new rw --prefix shared/ --organization org-b")
    assert "approvals 1 of 2: org-a; void" in as_client(a, "a-app", f"members approve {one} --yes --no-wait", 4)
    as_client(b, "b-new", f"members approve {two} --yes --no-wait", 4)
    as_client(b, "b-new", f"members withdraw {three}")
    expect(("proposed", ["org-a"], ["org-b"], 0), ("proposed", ["org-b"], [], 0), ("withdrawn", [], [], 1))
    for change in (one, two):
        as_client(c, "c-app", f"members approve {change} --yes")
    c.loyal("auth remove-client c-app")
    expect(("done", ["org-a", "org-c"], ["org-b"], 0), ("done", ["org-b", "org-c"], [], 0), ("withdrawn", [], [], 1))


def test_members_wait_escapes_invisible_characters_in_a_reconfiguration_and_reports_its_completion(orgs):  # noqa: F811
    a, b, c, _ = orgs
    change = printed_id(propose_as_epoch(a, "propose grant org-a-admin read --prefix b/\u200b"))
    assert r'"b/\u{200b}"' in b.loyal(f"members wait {change} --no-wait", 4)
    assert [(each["id"], each["approved_by"]) for each in c.json("members")["changes"]] == [(change, ["org-a-admin"])]
    b.loyal(f"members approve {change} --yes --no-wait", 4)
    c.loyal(f"members approve {change} --yes")
    assert a.json(f"members wait {change}")["state"] == "done"
    assert " b/\u200b " in a.loyal("auth list")
