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
REPLICA_UNIT, GATEWAY_UNIT = ((ROOT / "script/debian" / name).read_text() for name in (
    "loyalkv-server.loyald@.service", "loyalkv-gateway.loyal-gateway.service"))
(UNIT_OPTION,) = re.findall(r"(?m)^ExecStart=.* (--oom-exit-code \d+)", REPLICA_UNIT)


def assert_out_of_memory(daemon, code):
    assert daemon.wait() == code
    (time,) = re.findall(rf"(?m)^time=(\S+) fatal: system \(exit {code}\): cannot allocate", daemon.log.read_text())
    assert abs(datetime.now(timezone.utc) - datetime.fromisoformat(time)) < timedelta(hours=1)


def restarts_after(unit, code):
    prevented = re.findall(r"(?m)^RestartPreventExitStatus=(.*)", unit)[0].split()
    return "\nRestart=on-failure\n" in unit and str(code) not in prevented


def deny_more_memory(daemon):
    resource.prlimit(daemon.process.pid, resource.RLIMIT_DATA, (MIB, MIB))


@pytest.mark.parametrize(("option", "code"), [("", 71), (UNIT_OPTION, 73)], ids=["default", "service"])
def test_a_replica_that_runs_out_of_memory_says_so_and_can_restart(cluster, tmp_path, at_end, option, code):
    cluster.loyal("cluster down --only 3")
    # Without a limit at its start, the replica reserves 1 GiB.
    line = f"prlimit --core=0 --data={1000 * MIB} loyald --config cluster --id 3 {option}"
    replica = Running(line, tmp_path / "log", at_end)
    soon(lambda: cluster.status()[3].get("role") in ("primary", "backup"))
    deny_more_memory(replica)
    (tmp_path / "value").write_bytes(bytes(MIB))
    for number in range(200):
        if replica.process.poll() is None:
            cluster.loyal(f"put --timeout 60s large/{number} --value-file value")
    assert_out_of_memory(replica, code)
    assert restarts_after(REPLICA_UNIT, code) == bool(option)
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
    assert_out_of_memory(gateway, 71)
    assert restarts_after(GATEWAY_UNIT, 71)


@pytest.mark.parametrize("line", [f"loyald --config cluster --id 0 {UNIT_OPTION}",
                                  "loyal-gateway --cluster cluster --listen 127.0.0.1:0"], ids=["loyald", "gateway"])
@pytest.mark.parametrize("limit_mib", [16, 400, 900], ids=["heap", "first-stack", "second-stack"])
def test_a_daemon_that_has_too_little_memory_to_start_says_so(tmp_path, at_end, line, limit_mib):
    Cluster(tmp_path / "cluster", at_end, up=False)
    limits = f"--core=0 --stack={512 * MIB} --data={limit_mib * MIB}"
    assert_out_of_memory(Running(f"prlimit {limits} {line}", tmp_path / "log", at_end), 71)
