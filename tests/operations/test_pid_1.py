"""The programs as PID 1 of a container, for which the kernel discards every signal that has no handler."""
import os
import signal
from pathlib import Path

import pytest

import network
from rig import Running
from test_keys import PIN, QUIRKY, Token, needs_softhsm, stopped_cluster

STUCK_KEY = f"--key pkcs11:token=office?{QUIRKY}&pin-value={PIN}"


@needs_softhsm
@pytest.mark.skipif(bool(network.why_not()), reason=str(network.why_not()))
@pytest.mark.parametrize("line, started, number", [
    ("loyald --config cluster --id 0 --start-after 10m", "event=down", signal.SIGTERM),
    (f"loyal-gateway --cluster cluster --listen 127.0.0.1:0 {STUCK_KEY}", "is stuck", signal.SIGTERM),
    (f"loyal --cluster cluster {STUCK_KEY} get a", "is stuck", signal.SIGINT),
], ids=["loyald", "gateway", "loyal"])
def test_a_signal_terminates_a_program_that_is_still_starting_as_pid_1(tmp_path, at_end, line, started, number):
    stopped_cluster(tmp_path)
    settings = f"--default-signal TOKEN_QUIRK=stuck SOFTHSM2_CONF={Token(tmp_path).settings}"
    parent = Running(f"unshare --pid --kill-child env {settings} {line}", tmp_path / "log", at_end)
    parent.says(started)
    os.kill(int(Path(f"/proc/{parent.process.pid}/task/{parent.process.pid}/children").read_text()), number)
    assert parent.wait() == 128 + number
