import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from jobs import Jobs
from reserved_ports import RECENT_PORTS
from rig import Cluster


@pytest.fixture(scope="session", autouse=True)
def reserves_ports(tmp_path_factory: pytest.TempPathFactory) -> None:
    RECENT_PORTS.directory = tmp_path_factory.getbasetemp()


@pytest.fixture
def at_end(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[contextlib.ExitStack]:
    """Also deletes the directory of a test that passed, because each cluster preallocates about 200 MiB."""
    failures = request.session.testsfailed
    with contextlib.ExitStack() as stack:
        yield stack
    if request.session.testsfailed == failures:
        shutil.rmtree(tmp_path)


@pytest.fixture
def cluster(tmp_path: Path, at_end: contextlib.ExitStack) -> Cluster:
    return Cluster(tmp_path / "cluster", at_end)


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    directory = tmp_path_factory.mktemp("shared")
    with contextlib.ExitStack() as stack:
        yield Cluster(directory / "cluster", stack)
    shutil.rmtree(directory)


@pytest.fixture
def jobs(shared_cluster: Cluster, tmp_path: Path, at_end: contextlib.ExitStack) -> Jobs:
    """The tests of one file share the cluster."""
    return Jobs(shared_cluster, tmp_path, at_end)
