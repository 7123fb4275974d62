"""Measures steady overwrites and reads of states of several shapes, and the cost of one page of a list."""
import base64
import json
import os
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from statistics import median

from versus.etcd_cluster import EtcdCluster
from versus.figures import Figures
from versus.load import KIB_4, KIB_16, Load
from versus.loyal_cluster import LoyalCluster, loyal_cluster
from versus.machine import warm_page_cache, written_bytes
from versus.parts.against_etcd import contenders
from versus.parts.effort import Effort
from versus.progress import say
from versus.systems import LOYAL, Place, System
from versus.turns import Point, add_measured

SHAPES = {
    "10k": Load(keys=10_000),
    "100k": Load(keys=100_000),
    "1m": Load(keys=1_000_000),
    "4k": Load(keys=10_000, value_bytes=KIB_4),
    "16k": Load(keys=10_000, value_bytes=KIB_16),
}
READ_S = 10
PAGE_KEYS, PAGE_REQUESTS = 500, 21
# LoyalKV's default history.
KEPT_REVISIONS, KEPT_BYTES = 100_000, 2**30


def checkpoints(system: System) -> int:
    if not isinstance(system, LoyalCluster):
        return 0
    return int(system.status()["replicas"][0]["executed"]) // system.settings("checkpoint_interval")[0]


def point_of(what: str, shape: Load) -> Point:
    return Point(what, shape, f"{shape.keys:,} keys of {shape.value_bytes:,} bytes")


def measure_shape(place: Place, system: System, name: str, shape: Load, seconds: float, figures: Figures) -> None:
    point = point_of("", shape).label
    loaders = 1_000 if shape.value_bytes < 1024 else 64
    system.bench(replace(shape, callers=loaders, mix="read", seconds=0.1, timeout="30s"))  # stores the keys
    kept = min(KEPT_REVISIONS, KEPT_BYTES // shape.value_bytes)
    with system.compacting(kept) if isinstance(system, EtcdCluster) else nullcontext():
        warm_page_cache(system.pids)
        os.sync()  # The device must not count the writes that stored the keys.
        first = checkpoints(system)
        before, begin = written_bytes(place.scratch, system.pids), time.monotonic()
        writes = system.bench(replace(shape, mix="0/100", seconds=seconds))
        rate = (written_bytes(place.scratch, system.pids) - before) / (time.monotonic() - begin)
    each = rate / writes.per_second / len(system.pids)
    if isinstance(system, LoyalCluster):
        figures.add("checkpoints during the writes", point, "", name, checkpoints(system) - first)
    warm_page_cache(system.pids)
    reads = system.bench(replace(shape, mix="read", seconds=min(READ_S, seconds)))
    say(f"  {name:12} {point} {writes.per_second:8,.0f} writes/s {each:8,.0f} B {reads.per_second:8,.0f} reads/s")
    add_measured(figures, point_of("writes", shape), name, writes)
    add_measured(figures, point_of("reads", shape), name, reads)
    figures.add("bytes written per write and node", point, "B", name, each, more_is_better=False)


@contextmanager
def gateway_with_keys(place: Place, count: int) -> Iterator[tuple[str, str]]:
    """Yields the gateway's URL and the prefix of the keys."""
    with loyal_cluster(place) as cluster:
        prefix = cluster.bench(Load(callers=1_000, mix="read", seconds=0.1, keys=count, timeout="30s")).prefix
        up = cluster.run("-w", "json", "cluster", "up", "--gateway", "--gateway-listen", "127.0.0.1:0")
        yield json.loads(up)["gateway"]["url"], prefix


def page_ms(url: str, prefix: str, count: int) -> float:
    bounds = [base64.b64encode(key.encode()).decode() for key in (prefix, prefix[:-1] + "0")]
    request = json.dumps({"key": bounds[0], "range_end": bounds[1], "limit": PAGE_KEYS}).encode()
    begin = time.monotonic()
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{url}/v3/kv/range", request) as response:
        body = response.read()
    took = time.monotonic() - begin
    if int(json.loads(body)["count"]) != count:
        raise RuntimeError(f"the gateway did not count {count} keys")
    return 1_000 * took


def state(place: Place, effort: Effort) -> Figures:
    figures = Figures()
    for case in effort.chosen([*SHAPES, "page"]):
        if case == "page":
            for count in (1_000, 100_000):
                with gateway_with_keys(place, count) as (url, prefix):
                    took = median(page_ms(url, prefix, count) for _ in range(PAGE_REQUESTS))
                figures.add("one page of 500 with its count", f"{count:,} keys", "ms", LOYAL, took, False)
            continue
        shape = replace(SHAPES[case], keys=SHAPES[case].keys // effort.shrink)
        for _ in range(effort.rounds):
            for contender in contenders(place):
                with contender.start() as system:
                    measure_shape(place, system, contender.name, shape, effort.seconds, figures)
    return figures
