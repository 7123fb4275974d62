"""Traitor files, on real processes and in the lab's simulator."""
import json
import re
import shutil
import urllib.error
import urllib.request

import pytest
import rig

EXAMPLES = rig.ROOT / "faults/examples"
DROP_VOTES = '[[rule]]\nkind = "vote"\ndrop = true\n'


def scenario(fault, expect=""):
    return (f'title = "t"\nparagraph = "p"\nstep = [{{at = 0.5, fault = "{fault}"}}]\n[workload]\nrate = 40\n'
            f'[times]\nbefore = 0.5\nduring = 2\nafter = 1\n[expect]\n{expect}\n')


def manual(number):
    return re.findall(r"```toml\n(.*?)```", (rig.ROOT / "docs/experiments/traitor-files.md").read_text(), re.S)[number]


def convicted_after_a_write(cluster):
    cluster.loyal("--timeout 60s put key hello")
    return cluster.json("status", None)["convicted"]


@pytest.mark.parametrize("example", sorted(EXAMPLES.iterdir()), ids=lambda path: path.stem)
def test_a_simulated_cluster_tolerates_each_example_byzantine_fault_script(example, tmp_path):
    assert len(example.read_text().splitlines()) <= 20
    shutil.copy(example, tmp_path)
    equivocates = example.stem == "two-blocks"
    text = scenario(f"0 {example.name}", 'evidence = ["E1"]') if equivocates else scenario(f"3 script={example.name}")
    (tmp_path / "s.toml").write_text(text, encoding="utf-8-sig", newline="\r\n")
    rig.run(f"loyal lab run {tmp_path}/s.toml --sim --seed 1 --out {tmp_path}/out")
    assert f"byzantine script={example.name}" in (tmp_path / "out/report.html").read_text()
    (tmp_path / example.name).unlink()
    rig.run("loyal lab run out/scenario.toml --sim --seed 1", cwd=tmp_path)
    assert "s.toml: line 3: traitor file" in rig.run("loyal lab run s.toml --sim", 2, tmp_path)


def test_the_byzantine_fault_script_in_the_manual_produces_evidence_against_the_replica_that_runs_it(cluster, tmp_path):
    (tmp_path / "my.toml").write_text(manual(0))
    (tmp_path / "try.toml").write_text(manual(1) + '[workload]\nrate = 40\n[expect]\nevidence = ["E2"]\n')
    rig.run("loyal lab run try.toml --sim --seed 1", cwd=tmp_path)
    assert cluster.loyal("traitor 3 my.toml") == "replica 3: byzantine script=my.toml\n"
    assert rig.soon(lambda: convicted_after_a_write(cluster), "a conviction") == [3]


def test_the_example_equivocation_script_produces_evidence_against_the_primary_that_runs_it(cluster):
    def convicted():  # Repeated, because the primary may change before it proposes.
        cluster.loyal("fault clear")
        cluster.loyal(f"traitor primary script={EXAMPLES}/two-blocks.toml", None)
        return convicted_after_a_write(cluster)

    rig.soon(convicted, "a conviction")
    assert "E1" in cluster.loyal("-w json evidence list", None)


def test_clients_get_correct_results_while_a_replica_runs_the_example_scripts_for_bad_votes_or_replies(cluster):
    for example in ("unreliable-voter", "wrong-replies"):
        cluster.loyal(f"fault set 3 byzantine script={EXAMPLES}/{example}.toml")
        for _ in range(3):
            assert not convicted_after_a_write(cluster)
        assert cluster.loyal("--timeout 60s get key") == "hello"
    rig.soon(lambda: "jello" in cluster.loyal("get key --responses", None), "a wrong reply")


def test_a_fault_script_survives_file_deletion_a_restart_and_a_membership_change(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 5 --experiments")
    file = tmp_path / "my rules.toml"
    file.write_text(manual(0).replace("[0, 1]", '[0, 4]\nview = "1000000000.."'), "utf-8-sig", newline="\r\n")
    cluster.loyal("traitor 3 'my rules.toml' amnesia")
    file.unlink()
    cluster.loyal("cluster down --only 3")
    cluster.loyal("cluster up")
    cluster.loyal("--timeout 80s members remove 0")
    assert rig.soon(lambda: convicted_after_a_write(cluster), "a conviction") == [3]
    assert cluster.status()[3]["fault"] == "byzantine script=my_rules.toml amnesia"
    assert "byzantine script=my_rules.toml amnesia\n" in cluster.loyal("fault list")


def test_a_fault_script_must_be_valid_needs_admin_permission_and_can_be_cleared(cluster, tmp_path):
    (tmp_path / "bad.toml").write_text(DROP_VOTES + "to = 9\n")
    (tmp_path / "mute.toml").write_text('[[rule]]\ndrop = true\n[[rule]]\nto = "clients"\ndrop = true\n')
    assert "bad.toml, line 4: to: there is no replica 9" in cluster.loyal("traitor 1 bad.toml", 2)
    assert "missing.toml" in cluster.loyal("traitor 1 missing.toml", 2)
    refusal = cluster.loyal("--as default traitor 1 mute.toml", 5)
    assert "admin" in refusal and "base64" not in refusal
    assert "script" not in cluster.loyal("fault list")
    for replica in (2, 999):
        (tmp_path / f"as-{replica}.toml").write_text(f'[[rule]]\nkind = "welcome"\nset.replica = {replica}\n')
    for name in ("mute", "as-2", "as-999"):
        cluster.loyal(f"traitor 1 {name}.toml")
        assert cluster.loyal("traitor 1 none") == "replica 1: none\n"


def test_a_fault_script_is_refused_unless_experiments_are_enabled(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 4", up=False)
    assert "--experiments" in cluster.loyal(f"traitor 1 {EXAMPLES}/two-blocks.toml", 5)


def test_the_lab_web_server_rejects_a_submitted_scenario_that_refers_to_a_script_by_file_path(tmp_path, at_end):
    (tmp_path / "my.toml").write_text(DROP_VOTES)
    server = rig.Running("loyal lab live --no-open", tmp_path / "log", at_end)
    server.says("The lab is running")
    url, key = re.search(r"(http://127.0.0.1:\d+)/\S*#\S*?(\w+)\n", server.log.read_text()).groups()
    body = json.dumps({"name": "s", "scenario": scenario("3 script=my.toml")}).encode()
    with pytest.raises(urllib.error.HTTPError) as refusal:
        urllib.request.urlopen(urllib.request.Request(f"{url}/run", body, {"X-Lab-Key": key}))
    assert "a path is not accepted here" in refusal.value.read().decode()


def test_the_fault_fields_command_lists_every_message_field_documented_for_fault_scripts():
    text = (rig.ROOT / "docs/experiments/traitor-files.md").read_text().partition("## Kinds and fields")[2]
    rows = [re.findall("`(.*?)`", line) for line in text.splitlines() if line.startswith("| `")]
    assert rows
    for kind, *fields in rows:
        assert f"\n{kind} " in rig.run("loyal fault fields")
        listed = json.loads(rig.run(f"loyal -w json fault fields {kind}"))["fields"]
        assert set(fields) <= {each["field"] for each in listed}


@pytest.mark.parametrize("kind, field", [("propose", "block.header.execution_rules"), ("heartbeat", "execution_rules")])
def test_a_field_keeps_its_released_name_although_the_code_has_another(kind, field):
    assert field in {each["field"] for each in json.loads(rig.run(f"loyal -w json fault fields {kind}"))["fields"]}


@pytest.mark.parametrize("text", ["[\n", "to = [1, }\n", "a = 1979-05-27T:00\n"])
def test_malformed_toml_gives_a_syntax_error_instead_of_a_parser_assertion_failure(text, tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, up=False)
    (tmp_path / "bad.toml").write_text(text)
    for output in (cluster.loyal("traitor 1 bad.toml", 2), rig.run("loyal lab run bad.toml --sim", 2, tmp_path),
                   rig.run("loyald --config cluster --id 0 --fault bad.toml", 2, tmp_path)):
        assert re.search("line 1.* invalid TOML", output)
