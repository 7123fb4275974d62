"""Builds the TypeScript verifier for the tests of this directory."""
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from signed_proofs import CRASH, Cluster

ROOT = Path(__file__).resolve().parents[2]
Verifier = Callable[..., str]


@pytest.fixture(scope="session")
def tarball(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Packs a copy of the package, so that parallel test processes do not share dist/."""
    source, copy = ROOT / "client/verifier", tmp_path_factory.mktemp("source")
    assert (source / "node_modules").is_dir(), "run `npm ci` in client/verifier, or use script/test"
    shutil.copytree(source, copy, dirs_exist_ok=True, ignore=shutil.ignore_patterns("node_modules", "dist", "*.tgz"))
    (copy / "node_modules").symlink_to(source / "node_modules")
    subprocess.run(["npm", "pack", "--silent"], cwd=copy, check=True)
    return next(copy.glob("*.tgz"))


@pytest.fixture(scope="session")
def dist(tarball: Path) -> Path:
    return tarball.parent / "dist"


@pytest.fixture(scope="session")
def loyal() -> Path:
    return Path(os.environ.get("LOYAL_BIN", ROOT / "build/release/bin")) / "loyal"


@pytest.fixture
def verify(tmp_path: Path) -> Verifier:
    def run(command: list[str | Path], proof: bytes, cluster: Cluster = CRASH, code: int = 0) -> str:
        (tmp_path / "proof").write_bytes(proof)
        (tmp_path / "cluster.toml").write_text(cluster.toml)
        done = subprocess.run([*command, "proof", "--cluster", "cluster.toml"], cwd=tmp_path, timeout=60,
                              env={"HOME": str(tmp_path), "PATH": os.environ["PATH"]}, capture_output=True)
        assert done.returncode == code, done.stderr
        return (done.stderr if code else done.stdout).decode()
    return run


@pytest.fixture
def cpp(verify: Verifier, loyal: Path) -> Verifier:
    return lambda proof, *options, **expected: verify([loyal.resolve(), "verify", *options], proof, **expected)


@pytest.fixture
def typescript(verify: Verifier, dist: Path) -> Verifier:
    return lambda proof, *options, **expected: verify(["node", dist / "command.js", *options], proof, **expected)
