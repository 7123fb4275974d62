import contextlib
import importlib.util
import shutil
import sys
import threading
import types
from concurrent.futures import ThreadPoolExecutor

import pytest
from rig import ROOT, Cluster, Endpoint, soon


class MissingModule(types.ModuleType):
    """Skips each test that uses the module. conda-forge has no etcd3."""

    def __getattr__(self, name):
        if name.startswith("_"):
            raise AttributeError(name)
        pytest.skip(f"{self.__name__} is not installed (Debian's package: python3-etcd3)", allow_module_level=True)


if not importlib.util.find_spec("etcd3"):
    sys.modules.update(etcd3=MissingModule("etcd3"), grpc=MissingModule("grpc"))
    sys.modules["etcd3"].etcdrpc = MissingModule("etcd3")


@pytest.fixture
def at_end():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def state_format():
    """A test overrides this with a parameter of the same name."""
    return 3


@pytest.fixture
def cluster(request, tmp_path, at_end, state_format):
    """An indirect parameter gives further options of `loyal cluster init`."""
    at_end.callback(shutil.rmtree, tmp_path)
    return Cluster(tmp_path, at_end, getattr(request, "param", ""), state_format)


@pytest.fixture
def gateway(cluster):
    return cluster.gateway("--progress-interval=1s")


@pytest.fixture(params=["calm", "liar", "kills"])
def troubled(request, cluster, gateway):
    """The gateway: as it is, while a replica lies to it, and while one primary after the other is killed."""
    over = threading.Event()

    def kill():
        while request.param == "kills" and not over.wait(2 if cluster.kills else 0):
            cluster.kill_primary()

    if request.param == "liar":
        cluster.loyal("fault set 1 byzantine lie-to-clients")
    with ThreadPoolExecutor() as pool:
        killer = pool.submit(kill)
        soon(lambda: cluster.kills or killer.done())
        yield gateway
        over.set()
        killer.result()


@pytest.fixture
def etcd(tmp_path, at_end):
    if not shutil.which("etcd"):
        pytest.skip("etcd is not installed (Debian's package: etcd-server)")
    sys.path.append(str(ROOT / "tests/bench"))
    from versus.etcd_cluster import etcd_cluster
    from versus.systems import Place
    return Endpoint(f"http://127.0.0.1:{at_end.enter_context(etcd_cluster(Place(ROOT, tmp_path))).leader_port()}")
