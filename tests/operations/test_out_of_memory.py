"""A daemon that cannot allocate memory says so, and exits with a code after which its service restarts it."""
import base64
import contextlib
import json
import re
import resource
import urllib.request
from datetime import datetime, timedelta, timezone

import pytest
from rig import PATIENCE_S, ROOT, Cluster, Running, soon

MIB = 1 << 20
UNITS = {"loyald": "loyalkv-server.loyald@.service", "loyal-gateway": "loyalkv-gateway.loyal-gateway.service"}


def assert_out_of_memory(daemon, program):
    assert daemon.wait() == 73
    (time,) = re.findall(r"(?m)^time=(\S+) fatal: out_of_memory \(exit 73\): cannot allocate", daemon.log.read_text())
    assert abs(datetime.now(timezone.utc) - datetime.fromisoformat(time)) < timedelta(hours=1)
    unit = (ROOT / "script/debian" / UNITS[program]).read_text()
    assert "\nRestart=on-failure\n" in unit
    assert "73" not in re.findall(r"(?m)^RestartPreventExitStatus=(.*)", unit)[0].split()


def deny_more_memory(daemon):
    resource.prlimit(daemon.process.pid, resource.RLIMIT_DATA, (MIB, MIB))


def test_a_replica_that_runs_out_of_memory_says_so_and_can_restart(cluster, tmp_path, at_end):
    cluster.loyal("cluster down --only 3")
    # Without a limit at its start, the replica reserves 1 GiB.
    replica = Running(f"prlimit --core=0 --data={1000 * MIB} loyald --config cluster --id 3", tmp_path / "log", at_end)
    replica.says("event=start")
    deny_more_memory(replica)
    (tmp_path / "value").write_bytes(bytes(MIB))
    for number in range(200):
        if replica.process.poll() is None:
            cluster.loyal(f"put --timeout 60s large/{number} @value")
    assert_out_of_memory(replica, "loyald")
    cluster.loyal("cluster up")


def test_a_gateway_that_runs_out_of_memory_says_so(cluster, tmp_path, at_end):
    gateway = Running("prlimit --core=0 loyal-gateway --cluster cluster --listen 127.0.0.1:0", tmp_path / "log", at_end)
    url = soon(lambda: re.search(r"event=listening url=(\S+)", gateway.log.read_text()))[1]
    deny_more_memory(gateway)

    def call(method, **fields):
        body = json.dumps({name: base64.b64encode(value).decode() for name, value in fields.items()})
        urllib.request.urlopen(f"{url}/v3/kv/{method}", body.encode(), PATIENCE_S).read()

    with contextlib.suppress(OSError):
        for number in range(100):
            call("put", key=b"large/%d" % number, value=bytes(MIB))
            call("range", key=b"large/", range_end=b"large0")
    assert_out_of_memory(gateway, "loyal-gateway")


@pytest.mark.parametrize("line", ["loyald --config cluster --id 0",
                                  "loyal-gateway --cluster cluster --listen 127.0.0.1:0"], ids=UNITS)
@pytest.mark.parametrize("limit_mib", [16, 400, 900], ids=["heap", "first-stack", "second-stack"])
def test_a_daemon_that_has_too_little_memory_to_start_says_so(tmp_path, at_end, line, limit_mib):
    Cluster(tmp_path / "cluster", at_end, up=False)
    limits = f"--core=0 --stack={512 * MIB} --data={limit_mib * MIB}"
    assert_out_of_memory(Running(f"prlimit {limits} {line}", tmp_path / "log", at_end), line.split()[0])
