"""Runs the same workloads against LoyalKV and against etcd or another build."""
from versus.etcd_cluster import GO_LOAD, MINIMAL_LOAD, etcd
from versus.figures import Figures
from versus.load import KIB_4, KIB_16, LARGE_KEYS, Load
from versus.loyal_cluster import loyal
from versus.parts.effort import Effort
from versus.systems import ETCD, Contender, Place
from versus.turns import Point, in_turns

CALLERS_IN_CLIENTS = ((1, 1), (16, 16), (64, 1), (64, 16), (64, 64))
LARGE_VALUES = {"4 KiB": KIB_4, "16 KiB": KIB_16}
YCSB_ZIPF = 0.99
VALUES = {"16 B": 16, "256 B": 256, "1 KiB": 1024, **LARGE_VALUES, "64 KiB": 65536}


def contenders(
    place: Place, replicas: int = 4, model: str = "byzantine", generator: str = MINIMAL_LOAD
) -> list[Contender]:
    suffix = "" if model == "byzantine" else f", {model} model"
    return [
        etcd(place, generator=generator) if name == ETCD else loyal(programs, name + suffix, replicas, model)
        for name, programs in place.systems().items()
    ]


def native_points(seconds: float) -> dict[str, Point]:
    """Returns the rows by their names for --only. The large writes come last, so that the background work that they
    leave behind slows no other workload."""
    points = {}
    for mix in ("read", "write"):
        for callers, clients in CALLERS_IN_CLIENTS:
            points[f"{mix}-{callers}-in-{clients}"] = Point(f"{mix}s", Load(callers, clients, mix, seconds))
        for name, size in LARGE_VALUES.items():
            points[f"{mix}-{size // 1024}k"] = Point(f"{mix}s of {name}", Load(64, 1, mix, seconds, LARGE_KEYS, size))
    return points


def chosen_points(points: dict[str, Point], effort: Effort) -> list[Point]:
    names = effort.chosen(list(points))
    return [point for name, point in points.items() if name in names]


def clients(place: Place, effort: Effort) -> Figures:
    points = chosen_points(native_points(effort.seconds), effort)
    return in_turns(contenders(place, generator=GO_LOAD), points, effort.rounds)


def ycsb(place: Place, effort: Effort) -> Figures:
    points = [
        Point(name, Load(callers, mix=mix, seconds=effort.seconds, zipf=YCSB_ZIPF))
        for name, mix in (("YCSB A", "50/50"), ("YCSB B", "95/5"))
        for callers in (16, 64, 256)
    ]
    return in_turns(contenders(place), points, effort.rounds)


def crash(place: Place, effort: Effort) -> Figures:
    points = [Point("writes", Load(callers, seconds=effort.seconds)) for callers in (1, 16, 64, 256)]
    return in_turns(contenders(place, replicas=3, model="crash"), points, effort.rounds)


def values(place: Place, effort: Effort) -> Figures:
    points = [
        Point("writes", Load(callers=16, seconds=effort.seconds, keys=LARGE_KEYS, value_bytes=size), name)
        for name, size in VALUES.items()
    ]
    return in_turns(contenders(place), points, effort.rounds)
