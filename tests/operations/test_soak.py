"""The soak in its short form."""
import os
import signal
import subprocess
from pathlib import Path

import pytest

import network
import rig

pytestmark = pytest.mark.skipif(bool(network.why_not()), reason=str(network.why_not()))


def soak(options, tmp_path, at_end):
    process = subprocess.Popen([rig.ROOT / "tests/operations/soak", "--seed", str(rig.SEED), *options.split()],
                               stdout=subprocess.PIPE, text=True, env=os.environ | {"TMPDIR": str(tmp_path)})
    at_end.callback(process.wait)
    at_end.callback(process.terminate)
    return process


def test_a_short_soak_test_with_every_kind_of_fault_and_maintenance_event_passes(tmp_path, at_end):
    # Another test runs beside this one. `script/bench upkeep` enforces the limits without slack.
    process = soak("--short --rate 100 --slack 10", tmp_path, at_end)
    print(process.stdout.read())
    assert process.wait() == 0


def test_the_soak_cleans_up_after_sigterm(tmp_path, at_end):
    process = soak("--assemble --rate 100", tmp_path, at_end)
    rig.soon(lambda: len(list(tmp_path.glob("*/load/*.jsonl"))) == 2, "the load")
    children = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
    namespaces = {rig.run(f"ip netns identify {child}").strip() for child in children}
    assert len(children) == 6 and len(namespaces) == 5
    process.terminate()
    assert process.wait() == 128 + signal.SIGTERM
    assert not [child for child in children if Path(f"/proc/{child}").exists()]
    assert min(namespaces).rsplit("-", 1)[0] not in rig.run("ip netns list")
