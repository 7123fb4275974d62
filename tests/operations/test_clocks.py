"""Wall clocks that are set together, as in docs/operate/runbooks/clock.md."""
from rig import soon

HOUR_S = 3600


def alarms(cluster):
    return [str(each.get("alarms")) for each in cluster.status().values()]


def lags_s(cluster):
    return [cluster.metrics(number)["loyal_clock_behind_wall_seconds"] for number in range(4)]


def test_replicas_adopt_a_wall_clock_jump_only_if_a_quorum_sees_it_and_a_large_jump_only_on_an_admin_command(cluster):
    cluster.loyal("--timeout 60s put leased kept --ttl 30m")

    cluster.loyal("clock 0 jump 3h")
    soon(lambda: "s ahead of this replica's clock" in alarms(cluster)[0], "the alarm of replica 0")
    refused = cluster.json("step-clocks", 1)["replicas"][0]
    assert "no quorum of wall clocks" in refused["why"]

    for number in (1, 2, 3):
        cluster.loyal(f"clock {number} jump 3h")
    asks = "if that time is correct, run `loyal step-clocks`"
    soon(lambda: all(asks in each for each in alarms(cluster)), "alarms that name the command")
    assert min(lags_s(cluster)) > 2 * HOUR_S
    soon(lambda: cluster.json("step-clocks", None)["complete"], "a step of every replica")
    soon(lambda: max(lags_s(cluster)) < 1, "clocks that follow their wall clocks")
    soon(lambda: "OK" in cluster.loyal("put after 1", None), "a write after the step")

    cluster.loyal("clock all jump 1h")
    logs = [cluster.folder / f"run/replica-{number}.log" for number in range(4)]
    soon(lambda: all(log.read_text().count("event=clock_stepped") == 2 for log in logs), "the automatic step")
    soon(lambda: "OK" in cluster.loyal("put after 2", None), "a write after the automatic step")
    soon(lambda: not any("clock" in each for each in alarms(cluster)), "the end of the clock alarms")
    assert "kept" in cluster.loyal("--timeout 60s get leased")
    audited = [log.read_text().count('"order":"step-clock"') for log in logs]
    assert max(audited) == 1 and sum(audited) >= 2, "only a step is audited, and the others follow two replicas"


def test_replicas_follow_wall_clocks_back_after_a_forward_jump_and_status_warns_that_timestamps_stand_still(cluster):
    cluster.loyal("--timeout 60s put before 1")
    cluster.loyal("clock all jump 1h")
    logs = [cluster.folder / f"run/replica-{number}.log" for number in range(4)]
    soon(lambda: all("event=clock_stepped" in log.read_text() for log in logs), "the step forward")
    soon(lambda: "OK" in cluster.loyal("put future 1", None), "a write in the future")

    cluster.loyal("clock all mend")
    cluster.loyal("cluster down --only 1")
    cluster.loyal("cluster up --only 1")
    soon(lambda: all("event=clock_stepped by_ms=-" in log.read_text() for log in logs), "the step back")
    cluster.loyal("--timeout 60s put after 1")
    warning = "stands still; writes continue, but erasures and the end of the retention will be up to 3"
    soon(lambda: warning in " ".join(cluster.loyal("status", None).split()), "the warning")


def test_replica_clocks_ignore_a_wall_clock_jump_that_no_quorum_shares(cluster):
    cluster.loyal("clock 0,1 jump -1h")
    soon(lambda: "no quorum of wall clocks agrees" in alarms(cluster)[0], "the alarm of replica 0")
    before = cluster.metrics(0)
    probes = "loyal_clock_probes_total"
    soon(lambda: cluster.metrics(0)[probes] > before[probes] + 36, "several seconds of probes")
    assert abs(lags_s(cluster)[0] - before["loyal_clock_behind_wall_seconds"]) < 0.05
