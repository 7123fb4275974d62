"""`loyal journal`, `history` and `verify`, as docs/develop/journal.md describes them."""
import json
import re
import sqlite3
import sys

import pytest
from rig import ROOT, Cluster, Running, run, soon


@pytest.fixture
def journaled(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end)
    cluster.loyal("auth add-client audit --rights auditor")
    cluster.loyal("rule set j/ creator-only --journal")
    return cluster


def entries(cluster, options=""):
    return [json.loads(line) for line in cluster.into_file(f"journal j/ {options}").splitlines()]


def changes(listed):
    return [(each["change"], each.get("value")) for each in listed]


def erase(cluster, key):
    cluster.loyal(f"propose erase {key}")
    cluster.loyal(f"compact {cluster.json('put other x')['revision']} --as admin")


def restore(cluster, backup, at_end):
    cluster.loyal("cluster down")
    cluster.loyal(f"restore {backup}.lkv {backup} --base-port 0")
    return Cluster(cluster.folder.parent / backup, at_end)


def test_the_journaled_history_of_a_key_still_verifies_after_erasing_another_key_and_restoring_twice(journaled, at_end):
    cluster = journaled
    cluster.loyal("rule set pay/ approved --approvals 2 --parties default,admin --journal")
    for line in "put pay/1 500", "put pay/1 50", "del pay/1":
        cluster.loyal(f"propose {line} --no-wait --as admin", 4)
        cluster.loyal(f"propose {line} --as default")
    retained = cluster.json("history pay/1 --proof receipt.proof")["versions"]
    cluster.loyal("put j/1 secret")
    erase(cluster, "j/1")
    assert changes(cluster.json("history pay/1 --keys-only --as audit")["versions"]) == [
        ("del", None), ("put", None), ("put", None)]
    cluster.loyal("history pay/1 --proof-state denied.proof --as audit", 5)
    for backup in "first", "second":
        cluster.loyal(f"backup {backup}.lkv")
        cluster = restore(cluster, backup, at_end)
    listed = cluster.json("history pay/1 --authors")
    assert [{name: each[name] for name in retained[0]} for each in listed["versions"]] == retained
    assert cluster.json("history pay/1 --authors --proof-state pay.proof") == listed
    page = cluster.json(f"history pay/1 --authors --limit 1 --rev {retained[1]['revision']}")
    assert page["more"] and page["versions"] == listed["versions"][1:2]
    assert re.findall(r"Z\t(.*)", cluster.loyal("history j/1")) == ["erase\t", "put-erased\t"]
    assert "has none" in cluster.loyal("history other --proof-state none.proof", 1)
    cluster.loyal("put j/2 x")
    cluster.loyal("rule remove j/")
    cluster.loyal("put j/3 x")
    cluster.loyal("rule set pay/ approved --approvals 2 --parties default,admin")  # These clients have new keys.
    cluster.loyal("propose put pay/2 1 --no-wait --as default", 4)
    cluster.loyal("propose put pay/2 1 --as admin")
    assert len(entries(cluster)) == 6 and len(cluster.loyal("journal pay/").splitlines()) == 6
    cluster.loyal("cluster down")
    [proven] = cluster.json("verify pay.proof")["journal"]
    assert proven["from_start"] and proven["to_end"]
    assert changes(proven["entries"]) == [("put", "500"), ("put", "50"), ("del", None)]
    assert cluster.loyal("verify pay.proof").count("by admin; approved by admin, default; older than the restore") == 3


def test_an_auditor_can_prove_a_journal_complete_and_detect_an_entry_lost_in_a_restore(journaled, tmp_path, at_end):
    journaled.loyal("put j/1 secret")
    assert "--keys-only" in journaled.into_file("journal j/ --as audit --position saved", 5)
    assert not (tmp_path / "saved").exists()
    first = entries(journaled, "--as audit --keys-only --full-proof all.proof")
    assert changes(first) == [("rule", None), ("put", None)] and b"secret" not in (tmp_path / "all.proof").read_bytes()
    assert "entries 1 to 2 of j/, with 0 erasures (complete" in journaled.loyal("verify all.proof")
    assert entries(journaled, "--limit 1 --full-proof part.proof")[0]["hash"] == first[1]["previous"]
    assert "later ones may exist" in journaled.loyal("verify part.proof")
    journaled.loyal("backup old.lkv")
    journaled.loyal("put j/2 1200")
    [lost] = entries(journaled, "--as audit --keys-only --after all.proof --proof lost.proof")
    restored = restore(journaled, "old", at_end)
    assert "entry 3 is missing" in restored.loyal("journal j/ --after lost.proof", 6)
    restored.loyal("put j/2 12")
    assert restored.json(f"journal j/ --after {lost['position']}", 6)["error"]["code"] == "journal_diverged"
    assert changes(entries(restored, "--after all.proof")) == [("put", "12")]
    (tmp_path / "saved").write_text(first[1]["position"])
    for is_first in True, False:
        notes = run(f"sh -c '{restored.command} journal j/ --position saved 2>&1 > lines'", cwd=tmp_path)
        assert ("values match" in notes) == is_first
    assert "earlier cluster" in restored.loyal("verify lost.proof", 6)
    restored.loyal("get --prefix j/ --proof-state now.proof --snapshot")
    assert [each["before_restore"] for each in restored.json("verify now.proof")["items"]] == [True, False]
    assert "restored cluster" in journaled.loyal("verify now.proof", 6)


def test_journal_follow_resumes_from_its_saved_position_and_survives_a_restart(journaled, tmp_path, at_end):
    journaled.loyal("put j/1 a")
    assert len(entries(journaled, "--position saved")) == 2 and entries(journaled, "--position saved") == []
    follower = Running(f"{journaled.command} journal j/ --position saved --follow --limit 2", tmp_path / "log", at_end)
    journaled.loyal("put j/1 b")
    soon(lambda: (tmp_path / "saved").read_text().startswith("3-"), "the saved position")
    journaled.loyal("cluster down")
    follower.says("waiting for the cluster")
    journaled.loyal("cluster up")
    journaled.loyal("del j/1")
    assert follower.wait() == 0 and re.findall(r'"number":(\d+)', follower.log.read_text()) == ["3", "4"]
    journaled.loyal("put j/1 c")
    run(f"sh -c '{journaled.command} journal j/ --position saved > /dev/full'", 7, tmp_path)
    assert changes(entries(journaled, "--position saved")) == [("put", "c")]
    assert "one position per prefix" in journaled.into_file("journal k/ --position saved", 2)
    for options in "--after ''", "--after 3", "--after missing.proof", "--position log", "--follow --proof p":
        journaled.into_file(f"journal j/ {options}", 2)
    assert "has no journal" in journaled.loyal("journal k/", 1) and "part of" in journaled.loyal("journal j/1", 1)


def test_a_position_file_is_refused_if_the_output_is_a_pipe(journaled, tmp_path):
    for options in "", "-w json --follow --limit 1":
        error = journaled.loyal(f"journal j/ --position saved {options}", 2)
        assert ">> FILE" in error and "--after" in error and '"number"' not in error
    assert not (tmp_path / "saved").exists() and len(entries(journaled, "--position saved")) == 1


def sqlite_copy(tmp_path, options=""):
    script = re.search(r"```python\n(.*?)```", (ROOT / "docs/develop/journal.md").read_text(), re.S)[1]
    (tmp_path / "copy_journal.py").write_text(script)
    run(f"{sys.executable} copy_journal.py j.db j/ --cluster cluster {options}", cwd=tmp_path)
    return sqlite3.connect(tmp_path / "j.db")


def test_the_sqlite_example_mirrors_journaled_keys_and_removes_erased_values_from_its_database(journaled, tmp_path):
    def records():
        return dict(sqlite_copy(tmp_path).execute("SELECT * FROM records"))
    for line in "put j/1 personal", "put j/2 a", "put j/2 b", "put --hex 6a2fff 00ff":
        journaled.loyal(line)
    binary = {'{"base64":"ai//"}': '{"base64":"AP8="}'}
    assert records() == records() == {"j/1": "personal", "j/2": "b", **binary}
    salt = entries(journaled, "--verifiable")[1]["salt"]
    journaled.loyal("del j/2")
    erase(journaled, "j/1")
    assert records() == binary and not re.search(f"personal|{salt}".encode(), (tmp_path / "j.db").read_bytes())

    with sqlite_copy(tmp_path, "--proof now.proof") as db:
        def verify(code):
            lines = "\n".join(line for line, in db.execute("SELECT line FROM changes ORDER BY number"))
            return journaled.loyal("verify now.proof --journal -", code, lines)
        assert "3 checked, 1 erased" in verify(0)
        db.execute("UPDATE changes SET line = json_set(line, '$.value', 'c') WHERE value = 'b'")
        assert "line 4 of the copy was altered" in verify(6)


def test_the_sqlite_example_copies_an_auditors_entries_without_values(journaled, tmp_path):
    journaled.loyal("put j/1 personal")
    assert list(sqlite_copy(tmp_path, "--as audit --keys-only").execute("SELECT * FROM records")) == [("j/1", None)]


def test_partial_erasures_are_not_reported_as_complete(journaled, tmp_path):
    (tmp_path / "value").write_text("x" * 1_400_000)
    for _ in range(7):
        journaled.loyal("put j/1 --value-file value")
    sqlite_copy(tmp_path)
    journaled.loyal("propose erase j/1")
    through = [each["erased_through"] for each in entries(journaled)[8:]]
    history = journaled.loyal("history j/1 --proof-state a.proof")
    assert re.findall(r"\t(erase.*)\t", history) == ["erase", "erase-partial", "erase-partial"]
    assert [each.get("erased_through") for each in journaled.json("history j/1")["versions"][:3]] == through[::-1]
    assert "1 erasure, 2 partial erasures" in journaled.loyal("verify a.proof")
    assert "(0 erasures, 1 partial erasure)" in run(f"sh -c '{journaled.command} journal j/ --limit 9 2>&1'")
    kept = sqlite_copy(tmp_path, "--limit 1").execute("SELECT number FROM changes WHERE value IS NOT NULL")
    assert [number for number, in kept] == list(range(through[0] + 1, 9))


def test_journal_values_are_decrypted_with_a_keyring_and_otherwise_stay_encrypted(journaled):
    journaled.loyal("keyring new j/ --keyring ring")
    journaled.loyal("put j/1 secret --keyring ring")
    assert entries(journaled, "--keyring ring")[1]["value"] == "secret"
    assert '"stored_value":{"base64"' in journaled.loyal("journal j/", 1)
    assert "secret" in journaled.loyal("history j/1 --keyring ring --proof-state a.proof")
    assert "6 bytes encrypted" in journaled.loyal("verify a.proof")
    assert "secret" in journaled.loyal("verify a.proof --keyring ring")


def test_a_value_that_only_looks_encrypted_is_not_reported_as_a_forged_journal(journaled):
    journaled.loyal("keyring new j/ --keyring ring")
    journaled.loyal("put --hex 6a2f31 894c4b56454e43 --raw-values")
    journaled.loyal("history j/1 --raw-values -w json --proof-state a.proof")
    for line in "journal j/", "history j/1", "verify a.proof --keyring ring":
        assert '"cannot_decrypt"' in journaled.loyal(f"-w json {line}", 1)


def test_exported_lines_verify_offline_unless_any_field_or_line_was_changed(journaled):
    journaled.loyal("keyring new j/secret/ --keyring ring")
    for line in "put j/1 personal", "put j/2 100", "put j/secret/3 200 --keyring ring", "put j/4 x", "del j/4":
        journaled.loyal(line)
    journaled.loyal("journal j/ --keys-only --proof early.proof")
    journaled.loyal("propose erase j/1")
    lines = entries(journaled, "--verifiable --keyring ring --proof a.proof")
    without_salts, audited = entries(journaled, "--keyring ring"), entries(journaled, "--as audit --keys-only")
    journaled.loyal("cluster down")

    def verify(copy, code, options="a.proof --keyring ring"):
        text = "".join(f"{each if isinstance(each, str) else json.dumps(each)}\n" for each in copy)
        return journaled.loyal(f"verify {options} --journal -", code, text)

    def changed(index, *dropped, **fields):
        kept = {name: value for name, value in lines[index].items() if name not in dropped}
        return [*lines[:index], {**kept, **fields}, *lines[index + 1:]]

    shown = json.loads(verify(lines, 0, "a.proof --keyring ring -w json"))
    assert shown == {**shown, "first": 1, "last": 7, "to_end": True, "values_checked": 3, "values_erased": 1}
    assert "4 not in the copy" in verify(audited, 0) and verify(lines[:4] + lines[2:], 0)  # A crash repeats lines.
    assert verify(lines[3:], 1) and verify(lines[3:], 0, "a.proof --keyring ring --from 4")

    for index in 0, 2, 3, 6:
        for name, value in lines[index].items():
            other = (not value if isinstance(value, bool) else value + 1 if isinstance(value, int)
                     else [*value, "x"] if isinstance(value, list) else "1" * 64)
            assert "altered" in verify(changed(index, **{name: other}), 6), name
    for copy in (lines[:2] + lines[3:], changed(2, paid=True), changed(5, value="1"), changed(2, value=None),
                 changed(2, stored_value="100", value="1"), changed(3, "ciphertext"), changed(1, value="1", salt="")):
        verify(copy, 6)
    for copy in [], lines[:-1], lines + lines[2:3], changed(2, value=None, erased=True), changed(2, "value", "erased"):
        verify(copy, 1)
    verify(changed(2, "value", "erased")[:3] + lines[2:], 1)
    assert "readable value" in verify(changed(2, value=None, stored_value="100"), 2)
    assert "ends with entry 7" in verify(lines, 1, "early.proof --keyring ring")
    assert "--verifiable" in verify(without_salts, 2) and "--keyring" in verify(lines, 2, "a.proof")
    for text in "[]", "{", '{"value": "1", ' + json.dumps(lines[2])[1:], '{"hash":' + "[" * 100_000:
        assert "line 3" in verify([*lines[:2], text, *lines[3:]], 2)
    assert "cannot read" in journaled.loyal("verify a.proof --journal missing", 2)


def test_a_party_that_has_used_its_share_of_a_journal_does_not_stop_the_others(journaled):
    for share in "0B", "1", "''", "1GB":
        journaled.loyal(f"rule set j/ creator-only --journal --journal-share {share}", 2)
    journaled.loyal("rule set j/ creator-only --journal-share 2KiB", 2)
    assert "each party may add 2KiB" in journaled.loyal("rule set j/ creator-only --journal --journal-share 2KiB")
    journaled.loyal("put j/1 x")
    assert re.search('"j/" has a journal: .* larger --journal-share', journaled.loyal("put j/2 x", 5))
    journaled.loyal("put j/2 x --as admin")
    assert journaled.json("rule list --as default")["journal_shares"] == [
        {"prefix": "j/", "limit_bytes": 2048, "used_bytes": 1561}]
    assert "2KiB per party" in journaled.loyal("rule list")
    journaled.loyal("rule set j/ creator-only --journal --journal-share unlimited")
    journaled.loyal("put j/3 x")


def test_a_range_proof_is_printed_with_one_summary_that_counts_existing_and_erased_records(cluster, tmp_path):
    cluster.loyal("rule set r/ write-once")
    for number in range(4):
        cluster.loyal(f"put r/{number} x")
    cluster.loyal("propose erase r/3")
    notes = run(f"sh -c '{cluster.command} get --prefix r/ --proof-state a.proof 2>&1'", cwd=tmp_path)
    assert notes.count("note:") == 1 and "3 records and 1 erased" in notes
    assert "3 records and 1 erased" in cluster.loyal("verify a.proof").split("r/0")[0]
