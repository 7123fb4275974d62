"""No timed wait follows the wall clock. suspended_clock.cpp sets that clock back for the processes that load it."""
import json
import subprocess

import pytest
from rig import PATIENCE_S, PROGRAMS, Cluster, run, soon

PRELOAD = f"env LD_PRELOAD={PROGRAMS}/loyal_suspended_clock.so"


@pytest.fixture
def wall_clock_waiters(tmp_path):
    """Returns a function that names the programs that have waited on the wall clock, even if no step hit the wait."""
    record = tmp_path / "wall_clock_waits"
    record.touch()
    return lambda: set(record.read_text().split())


def test_holders_keep_their_locks_and_notice_a_suspend_after_the_wall_clock_is_set_back(jobs, wall_clock_waiters):
    lines = {"cli": "loyal lock cli --ttl 5s", "library": f"loyal-lock-holder {jobs.cluster.folder} library 5000"}
    holders = [jobs.start(f"{PRELOAD} {line}", stdout=subprocess.PIPE) for line in lines.values()]
    assert all(holder.stdout.readline() for holder in holders), jobs.errors()

    (jobs.directory / "set_back").touch()
    rivals = [jobs.start(f"loyal lock {name} --wait 6s --conflict-exit-code 75 -- true") for name in lines]
    assert [rival.wait(PATIENCE_S) for rival in rivals] == [75, 75], jobs.errors()
    assert [holder.poll() for holder in holders] == [None, None], jobs.errors()

    (jobs.directory / "resumed").touch()
    assert [holder.wait(PATIENCE_S) for holder in holders] == [1, 1], jobs.errors()
    assert not wall_clock_waiters()


def test_replicas_and_the_gateway_keep_serving_after_the_wall_clock_is_set_back(tmp_path, at_end, wall_clock_waiters):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    up = f"{PRELOAD} {cluster.command} -w json cluster up --gateway --gateway-listen 127.0.0.1:0"
    url = json.loads(run(up, cwd=tmp_path))["gateway"]["url"]

    def put_and_prove(value):
        """A proof starts a thread of the gateway that then waits for more work."""
        run(f"""curl --silent --fail {url}/v3/kv/put --data '{{"key": "aw==", "value": "{value}"}}'""")
        run(f"""curl --silent --fail {url}/v3/loyal/proof --data '{{"key": "aw=="}}' --output {tmp_path}/proof""")

    put_and_prove("MQ==")
    (tmp_path / "set_back").touch()
    soon(lambda: all(cluster.metrics(number)["loyal_clock_steps_total"] for number in range(4)), "the step")
    put_and_prove("Mg==")
    assert cluster.loyal("get k").strip() == "2"
    assert not wall_clock_waiters()
