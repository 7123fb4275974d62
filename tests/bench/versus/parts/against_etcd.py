"""Runs the same workloads against LoyalKV and against etcd or another build."""
from versus.etcd_cluster import etcd
from versus.figures import Figures
from versus.load import Load
from versus.loyal_cluster import loyal
from versus.parts.effort import Effort
from versus.systems import ETCD, Contender, Place
from versus.turns import Point, in_turns

CLIENTS = (1, 16, 64, 256)
YCSB_ZIPF = 0.99
VALUES = {"16 B": 16, "256 B": 256, "1 KiB": 1024, "4 KiB": 4096, "16 KiB": 16384, "64 KiB": 65536}


def clients_word(count: int) -> str:
    return "1 client" if count == 1 else f"{count} clients"


def contenders(place: Place, replicas: int = 4, model: str = "byzantine") -> list[Contender]:
    suffix = "" if model == "byzantine" else f", {model} model"
    return [
        etcd(place) if name == ETCD else loyal(programs, name + suffix, replicas, model)
        for name, programs in place.systems().items()
    ]


def clients(place: Place, effort: Effort) -> Figures:
    points = [
        Point(f"{mix}s", clients_word(count), Load(clients=count, mix=mix, seconds=effort.seconds))
        for mix in ("write", "read")
        for count in CLIENTS
    ]
    return in_turns(contenders(place), points, effort.rounds)


def ycsb(place: Place, effort: Effort) -> Figures:
    points = [
        Point(name, clients_word(count), Load(clients=count, mix=mix, seconds=effort.seconds, zipf=YCSB_ZIPF))
        for name, mix in (("YCSB A", "50/50"), ("YCSB B", "95/5"))
        for count in (16, 64, 256)
    ]
    return in_turns(contenders(place), points, effort.rounds)


def crash(place: Place, effort: Effort) -> Figures:
    points = [
        Point("writes", clients_word(count), Load(clients=count, seconds=effort.seconds)) for count in CLIENTS
    ]
    return in_turns(contenders(place, replicas=3, model="crash"), points, effort.rounds)


def values(place: Place, effort: Effort) -> Figures:
    points = [
        Point("writes", name, Load(clients=16, seconds=effort.seconds, keys=1_000, value_bytes=size))
        for name, size in VALUES.items()
    ]
    return in_turns(contenders(place), points, effort.rounds)
