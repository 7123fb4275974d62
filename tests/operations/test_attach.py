"""`loyal lab run --attach` on a cluster that holds somebody else's data."""
import json
import signal

import pytest
import rig


def scenario(steps, rest="", during=2):
    return (f"title = 't'\nparagraph = 'p'\ntimes = {{before = 0.5, during = {during}, after = 1}}\n"
            f"step = [{steps}]\n{rest}\n")


def faults(cluster):
    return [each["fault"] for each in cluster.json("fault list")["faults"]]


def revision(cluster):
    """Writes a key, and returns the revision of that write."""
    return cluster.json("put probe x")["revision"]


def run(cluster, text, code=0, options=""):
    """Returns the output, and the directory with the results."""
    (cluster.folder.parent / "s.toml").write_text(text)
    return cluster.loyal(f"lab run s.toml --attach --out out {options}", code), cluster.folder.parent / "out"


def test_the_lab_writes_only_under_its_own_prefix_and_deletes_that(cluster, at_end):
    cluster.loyal("put key-000 mine")
    cluster.loyal("put loyal-lab/other mine")
    first = revision(cluster)
    run(cluster, scenario("{at = 0.5, pause-holder = '10ms'}",
                          "runners = ['real']\nworkload = {cas_by = 'fenced-lock', reads = 50, cas = 50}", 0.5))
    _, out = run(cluster, scenario("{at = 0.5, fault = '0 censor=key:key-001'}", "cluster = {geography = 'lan'}"))
    assert dict(json.loads((out / "record.json").read_text())["actions"])[0] > 0
    assert cluster.loyal("get --prefix '' --keys-only").split() == ["key-000", "loyal-lab/other", "probe"]
    assert faults(cluster) == ["none"] * 4

    cluster.loyal("put zzz end")
    watch = rig.Running(f"{cluster.command} -w json watch --prefix '' --rev {first + 1}", out / "watch.log", at_end)
    watch.says("zzz")
    *changes, _ = [json.loads(line)["key"] for line in watch.log.read_text().splitlines() if '"key"' in line]
    assert len({key.rpartition("/")[0] for key in changes}) == 2
    assert all(key.startswith("loyal-lab/") and key != "loyal-lab/other" for key in changes)


def test_a_verdict_does_not_count_what_an_earlier_run_did(cluster):
    run(cluster, scenario("{at = 0.5, fault = '0 silent'}"))
    # Replica 0 has been replaced, and must be the primary again to equivocate.
    run(cluster, scenario("{at = 0.5, fault = '0 equivocate'}", "expect = {evidence = ['E1', 'E2', 'E3']}"))
    assert min(each["view"] for each in cluster.status().values()) >= 8
    _, out = run(cluster, scenario("", "expect = {view_changes = {max = 3}}", 0.5))
    record = json.loads((out / "record.json").read_text())
    assert record["evidence"] == [] and not record["actions"]
    assert not [event for event in record["events"] if event["kind"] == "evidence"]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["int", "term"])
def test_ctrl_c_clears_the_faults_and_deletes_the_keys(cluster, at_end, number):
    (cluster.folder.parent / "s.toml").write_text(scenario(
        "{at = 0.5, fault = '3 silent'}, {at = 0.5, clock = '1 offset=-5s'}, {at = 0.5, disk = '2 slow=5ms'}, "
        "{at = 0.5, net = '0 -> 1,2 cut'}", during=600))
    lab = rig.Running(f"{cluster.command} lab run s.toml --attach", cluster.folder.parent / "lab.log", at_end)
    rig.soon(lambda: not {"none", None} & set(faults(cluster)), "a fault at each replica")
    lab.process.send_signal(number)
    assert lab.wait() == 1 and "interrupted" in lab.log.read_text()
    assert faults(cluster) == ["none"] * 4
    assert cluster.loyal("get --prefix '' --count") == "0\n"


def test_a_closed_pipe_does_not_keep_the_lab_from_clearing_its_faults(cluster):
    (cluster.folder.parent / "s.toml").write_text(scenario("{at = 0.5, fault = '3 silent'}", during=0.5))
    rig.run(f"sh -c '{cluster.command} lab run s.toml --attach 2>&1 | head -n 1'", cwd=cluster.folder.parent)
    assert faults(cluster) == ["none"] * 4 and cluster.loyal("get --prefix '' --count") == "0\n"


def test_the_lab_never_attaches_without_the_option(shared_cluster, tmp_path):
    before = revision(shared_cluster)
    (tmp_path / "s.toml").write_text(scenario("{at = 0.5, fault = '3 silent'}", during=0.5))
    rig.run(f"env LOYAL_CLUSTER={shared_cluster.folder} loyal lab run s.toml", cwd=tmp_path)
    assert revision(shared_cluster) == before + 1
    assert "fault_set" not in shared_cluster.loyal("cluster logs 3 --lines 1000")


@pytest.mark.parametrize("step, rest, cause", [
    ("kill = 1", "", "--ssh"), ("power-cut = true", "", "--ssh"), ("fault = '1 crash-stop'", "", "--ssh"),
    ("disk = '1 fail-sync'", "", "--ssh"), ("lose-disk = 1", "", "stored data"),
    ("disk = '1 rot=1'", "", "stored data"), ("fault = '1 amnesia'", "", "stored data"),
    ("replace = 1", "", "on this machine"), ("fault = '1 censor=client:lab'", "", "names a client"),
    ("fault = '0,1 silent'", "expect = {beyond_model = true}", "more traitors"),
    ("clock = 'all offset=1h'", "", "clocks"), ("clock = '0,1 jump=1h'", "", "clocks"),
    ("heal = true", "cluster = {replicas = 7}", "needs 7 replicas"),
    ("heal = true", "cluster = {fault_model = 'crash'}", "fault model"),
    ("heal = true", "timers = {heartbeat_ms = 20}", "[timers]"),
    ("ask = 'ada put k v'", "workload = {people = ['Ada']}", "people")])
def test_a_scenario_that_cannot_run_there_is_refused_before_anything_changes(shared_cluster, step, rest, cause):
    before = revision(shared_cluster)
    error, out = run(shared_cluster, scenario(f"{{at = 0.5, net = '0 -> 1 cut'}}, {{at = 1, {step}}}", rest), 2)
    assert cause in error and "--attach" in error and not out.exists()
    assert revision(shared_cluster) == before + 1
    assert "event=net_" not in shared_cluster.loyal("cluster logs 0 --lines 1000")


def test_the_lab_refuses_a_cluster_that_is_not_ready_and_keeps_the_faults_of_others(cluster):
    text = scenario("{at = 0.5, fault = '3 silent'}")
    assert "admin permission" in run(cluster, text, 5, "--as default")[0]
    cluster.loyal("clock 1 offset 1s")
    assert "loyal fault clear" in run(cluster, text, 2)[0] and faults(cluster)[1] != "none"
    cluster.loyal("cluster down --only 1")
    assert "replica 1 does not respond" in run(cluster, text, 3)[0]


def test_a_second_run_is_refused_and_a_run_without_steps_keeps_the_faults_of_others(cluster, at_end):
    (cluster.folder.parent / "first.toml").write_text(scenario("", during=600))
    first = rig.Running(f"{cluster.command} lab run first.toml --attach", cluster.folder.parent / "lab.log", at_end)
    rig.soon(lambda: cluster.loyal("get --prefix loyal-lab/ --count") != "0\n", "the first run's keys")
    assert "another run" in run(cluster, scenario(""), 2)[0]
    cluster.loyal("clock 1 offset 1s")
    first.stop()
    assert faults(cluster)[1] != "none"
    cluster.loyal("fault clear")
    run(cluster, scenario("", during=0.5))
