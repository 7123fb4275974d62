#!/usr/bin/env python3
"""`script/demo kubernetes`: a real kube-apiserver stores its objects in a LoyalKV cluster, in which one replica turns
Byzantine and the primary is killed. Exits with 0 if watches, lists and reads return exactly the acknowledged writes,
and the apiserver has disabled no storage feature. With --from-etcd, the apiserver starts on a real etcd, whose snapshot
becomes that cluster. With --governed, it owns only its prefixes of a governed cluster, and no replica is Byzantine."""
import argparse
import contextlib
import functools
import hashlib
import http.client
import itertools
import os
import re
import secrets
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from demo_common import Cluster, GovernedCluster, hold_port, loyal, run_demo, tell, wait_for
from kube_apiserver import ApiError, ApiServer, require_apiserver

NAMESPACE = "/api/v1/namespaces/demo"
CONFIG_MAPS = f"{NAMESPACE}/configmaps"
WRITES_PER_PHASE = 40
EVENT_TTL_S = 40
COMPACTION_KEY = "compact_rev_key"  # where apiservers coordinate their compactions, outside /registry/
REQUEST_ERRORS = (ApiError, OSError, http.client.HTTPException)
# What the apiserver logs when it finds that its etcd lacks a feature, or fails to find out.
DISABLED_FEATURE = re.compile(r"feature_support_checker|RequestWatchProgress|storage feature")
FAILED_COMPACTION = re.compile(r"^[EW].* compact\.go:")


class Version(NamedTuple):
    """One version of a ConfigMap."""
    name: str
    resource_version: str
    digest: str


def version_of(config_map: Any) -> Version:
    digest = hashlib.sha256(repr(config_map.get("data")).encode()).hexdigest()[:16]
    return Version(config_map["metadata"]["name"], config_map["metadata"]["resourceVersion"], digest)


def event_of(kind: str, version: Version) -> tuple[str, Version]:
    """The response to a delete has no resource version, so the resource versions of deletes are not compared."""
    return kind, version._replace(resource_version="") if kind == "DELETED" else version


class Background(threading.Thread):
    """Runs a function that sends requests, and keeps the error that stopped it."""

    def __init__(self, work: Callable[[], None]) -> None:
        super().__init__(daemon=True)
        self.work = work
        self.error: Exception | None = None
        self.start()

    def run(self) -> None:
        try:
            self.work()
        except Exception as error:
            self.error = error

    def wait_for(self, what: str, holds: Callable[[], object]) -> None:
        wait_for(what, lambda: holds() or not self.is_alive())
        if self.error:
            raise self.error


class Workload:
    """Writes ConfigMaps one at a time while a watch is open, and records what the apiserver acknowledged."""

    def __init__(self, api: ApiServer) -> None:
        self.api = api
        self.acknowledged: list[tuple[str, Version]] = []
        self.watched: list[tuple[str, Version]] = []
        self.current: dict[str, Version] = {}
        self.over = threading.Event()
        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "demo"}})
        start = api.call("GET", CONFIG_MAPS)["metadata"]["resourceVersion"]
        self.watcher = Background(lambda: self._watch(start))
        self.writer = Background(self._write)

    def _watch(self, start: str) -> None:
        for event in self.api.watch(CONFIG_MAPS, f"resourceVersion={start}"):
            self.watched.append(event_of(event["type"], version_of(event["object"])))

    def _write(self) -> None:
        for number in itertools.count():
            self.put(f"item-{number}", secrets.token_hex())
            self.put(f"item-{number}", secrets.token_hex())
            if number % 3 == 0:
                self.api.call("DELETE", f"{CONFIG_MAPS}/item-{number}")
                self.acknowledged.append(event_of("DELETED", self.current.pop(f"item-{number}")))
            if self.over.wait(0.05):
                return

    def put(self, name: str, value: str) -> None:
        """Creates a ConfigMap, or updates it on the condition that it has the last acknowledged version."""
        body: dict[str, Any] = {"metadata": {"name": name}, "data": {"value": value}}
        if name in self.current:
            body["metadata"]["resourceVersion"] = self.current[name].resource_version
            kind, stored = "MODIFIED", self.api.call("PUT", f"{CONFIG_MAPS}/{name}", body)
        else:
            kind, stored = "ADDED", self.api.call("POST", CONFIG_MAPS, body)
        self.current[name] = version_of(body | {"metadata": stored["metadata"]})  # with the data that was sent
        self.acknowledged.append((kind, self.current[name]))

    def await_writes(self) -> None:
        goal = len(self.acknowledged) + WRITES_PER_PHASE
        self.writer.wait_for("writes to be acknowledged", lambda: len(self.acknowledged) >= goal)

    def stop(self) -> None:
        self.over.set()
        self.writer.wait_for("the last write", lambda: False)


# ---- The checks. Each yields the discrepancies that it finds.

def differences(found: list[Any], expected: list[Any]) -> Iterator[str]:
    for one, other in itertools.zip_longest(found, expected):
        if one != other:
            yield f"got {one} instead of {other}"
            return


def check_large_object(load: Workload) -> Iterator[str]:
    load.put("large", secrets.token_hex(1 << 19))
    yield from differences([version_of(load.api.call("GET", f"{CONFIG_MAPS}/large"))], [load.current["large"]])


def check_watch(load: Workload) -> Iterator[str]:
    load.watcher.wait_for("the watch to deliver the last write", lambda: load.acknowledged[-1] in load.watched)
    yield from differences(load.watched, load.acknowledged)


def check_reads(load: Workload) -> Iterator[str]:
    """A GET without a resource version bypasses the watch cache."""
    for name in sorted({version.name for _, version in load.acknowledged}):
        try:
            found = version_of(load.api.call("GET", f"{CONFIG_MAPS}/{name}"))
        except ApiError as error:
            if error.code != 404:
                raise
            found = None
        yield from differences([found], [load.current.get(name)])


def write_event(api: ApiServer) -> None:
    """Moves the store's revision past the last ConfigMap, so that their cache needs a progress notification to prove
    that it is current. The apiserver attaches a lease to an Event."""
    api.call("POST", f"{NAMESPACE}/events",
             {"metadata": {"generateName": "demo-"}, "involvedObject": {"namespace": "demo"}})


def check_cached_list(load: Workload) -> Iterator[str]:
    def served_from_cache() -> float:
        return load.api.metric("apiserver_watch_cache_consistent_read_total", resource="configmaps", success="true",
                               fallback="false")

    write_event(load.api)
    before = served_from_cache()
    listed = load.api.call("GET", CONFIG_MAPS)["items"]
    yield from differences(sorted(map(version_of, listed)), sorted(load.current.values()))
    if served_from_cache() == before:
        yield "the apiserver did not serve the list from its watch cache"


def check_streaming_list(load: Workload) -> Iterator[str]:
    write_event(load.api)
    listed = []
    query = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&timeoutSeconds=60"
    for event in load.api.watch(CONFIG_MAPS, query):
        if event["type"] != "BOOKMARK":
            listed.append(version_of(event["object"]))
        elif "k8s.io/initial-events-end" in event["object"]["metadata"].get("annotations", {}):
            break
    else:
        yield "the stream had no bookmark that ends the initial events"
    yield from differences(sorted(listed), sorted(load.current.values()))


def check_log(load: Workload) -> Iterator[str]:
    yield from filter(DISABLED_FEATURE.search, load.api.log.read_text().splitlines())


CHECKS = {
    "a ConfigMap with 1 MiB of data is stored and read back": check_large_object,
    "the watch delivered every acknowledged write, once and in order": check_watch,
    "reads from the store return the last acknowledged versions": check_reads,
    "a consistent list returns them from the watch cache": check_cached_list,
    "a streaming list (sendInitialEvents) returns them": check_streaming_list,
    "the apiserver logged no disabled storage feature": check_log,
}


def check_compaction(load: Workload) -> Iterator[str]:
    """The apiserver stores a revision in COMPACTION_KEY, and then compacts to it. Its next write of that key therefore
    shows that the call has returned."""
    def announced() -> int:
        try:
            return int(loyal("get", COMPACTION_KEY, "--timeout", "60s")["value"])
        except subprocess.CalledProcessError as error:
            if error.returncode != 1:
                raise
            return 0  # The key does not exist before the first compaction.

    first = load.acknowledged[0][1]  # It has since been overwritten and deleted.
    wait_for("a compaction", lambda: announced() > int(load.acknowledged[-1][1].resource_version))
    revision = announced()
    wait_for("the next compaction", lambda: announced() > revision)
    yield from filter(FAILED_COMPACTION.search, load.api.log.read_text().splitlines())
    if "event=compact_ignored" not in Path(os.environ["LOYAL_CLUSTER"], "run/gateway.log").read_text():
        yield "the gateway has acknowledged no compaction"
    try:
        loyal("get", f"/registry/configmaps/demo/{first.name}", "--rev", first.resource_version, "--timeout", "60s")
    except subprocess.CalledProcessError:
        yield f"cannot read {first}"


GOVERNED_CHECKS = CHECKS | {"the apiserver's compactions succeed, and the cluster keeps its history": check_compaction}


def verify(load: Workload, governed: bool) -> bool:
    passed = True
    for claim, check in (GOVERNED_CHECKS if governed else CHECKS).items():
        try:
            problems = list(check(load))
        except REQUEST_ERRORS as error:
            problems = [str(error)]
        tell("\n            ".join([f"{'FAILED' if problems else 'ok'}: {claim}", *problems[:5]]))
        passed = passed and not problems
    return passed


# ---- The move from etcd

class Informer:
    """Follows the ConfigMaps at `path` as Kubernetes' controllers do. It resumes a watch that ends, and lists again
    only when the apiserver says that its resource version is too old."""

    def __init__(self, api: ApiServer, path: str) -> None:
        self.api, self.path = api, path
        self.names: set[str] = set()
        self.resource_version = ""
        self.thread = Background(self._follow)

    def _follow(self) -> None:
        while self.api.process.poll() is None:
            try:
                if not self.resource_version:
                    listed = self.api.call("GET", self.path)
                    self.names = {each["metadata"]["name"] for each in listed["items"]}
                    self.resource_version = listed["metadata"]["resourceVersion"]
                for event in self.api.watch(self.path, f"resourceVersion={self.resource_version}"):
                    self.names.add(event["object"]["metadata"]["name"])
                    self.resource_version = event["object"]["metadata"]["resourceVersion"]
            except REQUEST_ERRORS as error:
                if isinstance(error, ApiError) and error.code == 410:
                    self.resource_version = ""
                time.sleep(0.2)


def exists(api: ApiServer, path: str) -> bool | None:
    """Returns None if the apiserver cannot tell."""
    try:
        return bool(api.call("GET", path))
    except ApiError as error:
        return False if error.code == 404 else None


def move_from_etcd(stage: Path, at_end: contextlib.ExitStack) -> tuple[Cluster, ApiServer]:
    port = hold_port(at_end)
    url, peers = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{hold_port(at_end)}"
    environment = {"PATH": os.environ["PATH"]}  # ETCD_* and ETCDCTL_* variables would change the settings.
    with (stage / "etcd.log").open("wb") as log:
        etcd = at_end.enter_context(subprocess.Popen(
            ["etcd", f"--data-dir={stage}/etcd", f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
             f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}",
             f"--initial-cluster=default={peers}"], stdout=log, stderr=log, env=environment))
    at_end.callback(etcd.kill)
    api = ApiServer(stage / "first-apiserver", url, at_end, f"--event-ttl={EVENT_TTL_S}s")
    tell(f"kube-apiserver {api.call('GET', '/version')['gitVersion']} is ready, on a real etcd.")

    api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "moved"}})
    maps, events = "/api/v1/namespaces/moved/configmaps", "/api/v1/namespaces/moved/events"
    informer = Informer(api, maps)
    stored = [version_of(api.call("POST", maps, {"metadata": {"name": f"old-{number}"}, "data": {"n": str(number)}}))
              for number in range(20)]
    informer.thread.wait_for("the watch on etcd", lambda: len(informer.names) == len(stored))
    api.call("POST", events, {"metadata": {"name": "old"}, "involvedObject": {"namespace": "moved"}})
    snapshot = stage / "snapshot.db"
    subprocess.run(["etcdctl", f"--endpoints={url}", "snapshot", "save", snapshot], env=environment, check=True,
                   capture_output=True)
    etcd.kill()
    etcd.wait()
    tell(f"Stored {len(stored)} ConfigMaps and an Event, saved a snapshot and stopped etcd under the apiserver.")

    cluster = Cluster(stage, at_end, "kubernetes", "", snapshot, port)
    wait_for("the apiserver to reach the gateway", lambda: exists(api, f"{maps}/old-0"))
    if not exists(api, f"{events}/old"):
        sys.exit("the demo failed: the Event is gone before its time")
    for problem in differences([version_of(api.call("GET", f"{maps}/{each.name}")) for each in stored], stored):
        sys.exit(f"the demo failed: {problem}")
    tell("ok: the objects have kept their data and resourceVersion")
    api.call("POST", maps, {"metadata": {"name": "new"}})
    informer.thread.wait_for("the watch to recover", lambda: "new" in informer.names)
    tell("ok: the watch that began on etcd has recovered, and delivers new objects")
    wait_for("the Event to expire", lambda: exists(api, f"{events}/old") is False)
    tell(f"ok: the Event has expired with its lease of {EVENT_TTL_S} s")

    api.process.kill()
    restarted = ApiServer(stage / "apiserver", url, at_end)
    tell("Restarted the apiserver, which enables the features that an old etcd lacks only when it starts.")
    return cluster, restarted


def show(from_etcd: bool, governed: bool, stage: Path, at_end: contextlib.ExitStack) -> None:
    try:
        if from_etcd:
            cluster, api = move_from_etcd(stage, at_end)
        else:
            cluster = (GovernedCluster(stage, at_end, "kubernetes", ["/registry/", COMPACTION_KEY]) if governed
                       else Cluster(stage, at_end, "kubernetes", ""))
            options = ["--etcd-compaction-interval=2s"] if governed else []
            api = ApiServer(stage / "apiserver", cluster.gateway, at_end, *options)
            tell(f"kube-apiserver {api.call('GET', '/version')['gitVersion']} is ready, with the gateway as its etcd.")
        load = Workload(api)
        at_end.callback(load.over.set)
        load.await_writes()
        tell("One client keeps creating, updating and deleting ConfigMaps, and another watches them.")
        if not governed:
            cluster.betray()
            load.await_writes()
        tell(f"Killed the primary, replica {cluster.kill_primary()}.")
        load.await_writes()
        load.stop()
    except REQUEST_ERRORS as error:
        sys.exit(f"a request to the apiserver failed: {error}")
    tell(f"The apiserver acknowledged all {len(load.acknowledged)} writes. Checking them, with every fault in place:")
    if not verify(load, governed):
        sys.exit("the demo failed: see the checks marked FAILED")
    tell("Kubernetes saw exactly what was acknowledged.")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="script/demo kubernetes")
    variant = parser.add_mutually_exclusive_group()
    variant.add_argument("--governed", action="store_true", help="run on a governed cluster of four organizations")
    variant.add_argument("--from-etcd", action="store_true", help="start on etcd, and move its snapshot to LoyalKV")
    parser.add_argument("--check", action="store_true", help="only check for the programs, before the long build")
    arguments = parser.parse_args()
    require_apiserver()
    if arguments.from_etcd and not (shutil.which("etcd") and shutil.which("etcdctl")):
        parser.error("--from-etcd needs etcd and etcdctl in PATH (Debian's packages etcd-server and etcd-client)")
    if not arguments.check:
        run_demo(functools.partial(show, arguments.from_etcd, arguments.governed), "*apiserver/log")
