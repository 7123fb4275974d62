"""`loyal-verify` looks at the start and the size of a file before it loads the file."""
import os
import subprocess

import pytest

from signed_proofs import CRASH


# Node.js cannot load a file of this size, and would report that instead.
@pytest.mark.parametrize(("start", "code", "cause"), [(b"LKVBACK1", 2, "not a LoyalKV proof"),
                                                      (b"LKVPROOF\x03", 6, "too large")], ids=["backup", "proof"])
def test_a_large_file_is_refused_without_being_loaded(tmp_path, dist, start, code, cause):
    (tmp_path / "cluster.toml").write_text(CRASH.toml)
    (tmp_path / "large").write_bytes(start)
    os.truncate(tmp_path / "large", 4 << 30)
    done = subprocess.run(["node", dist / "command.js", "large", "--cluster", "cluster.toml"], cwd=tmp_path, timeout=60,
                          capture_output=True, text=True)
    assert done.returncode == code and cause in done.stderr, done.stderr
