"""Reads and deletes ranges of many pages through each interface, while another client writes to them, and compares the
data, the revision and the verdict with a model. LOYAL_TEST_SEED chooses the keys, the writes and the options.

The model is the list of that client's acknowledged transactions. All revisions here are the gateway's, which are one
higher than those of `loyal`."""
import base64
import contextlib
import http.client
import json
import os
import random
import re
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from rig import ENVIRONMENT, PATIENCE_S, SEED, Cluster, Endpoint, Running, b64, prefix, soon

PAGE_KEYS = 1_000
ATOMIC_KEYS = 10_000  # A delete of more keys takes several revisions.
# The verdicts.
DONE, UNCHANGED, UNKNOWN, COMPACTED = "done", "nothing changed", "may have been applied", "compacted"


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    directory = tmp_path_factory.mktemp("ranges")
    with contextlib.ExitStack() as at_end:
        at_end.callback(shutil.rmtree, directory)
        cluster = Cluster(directory, at_end)
        yield cluster, cluster.gateway()


@pytest.fixture
def scene(request, servers, at_end):
    at_end.callback(servers[0].loyal, "cluster up")
    return Scene(*servers, at_end, request.node.name)


def text(encoded):
    return base64.b64decode(encoded).decode()


def gateway_items(kvs):
    return [(text(each["key"]), text(each["value"]), int(each["mod_revision"])) for each in kvs]


def loyal_items(items):
    return [(each["key"], each["value"], each["revision"] + 1) for each in items]


class Scene:
    """A range with a few keys on both sides, the client that writes to all of them, and the model."""

    def __init__(self, cluster, gateway, at_end, name):
        self.cluster, self.gateway, self.at_end = cluster, gateway, at_end
        self.chance = random.Random(f"{SEED} {name}")
        self.root = f"{self.chance.getrandbits(32):x}/"
        self.prefix = self.root + "m/"
        self.log = []  # each transaction's revision, and its values by key, where None deletes
        self.oldest = 0  # the first revision at which the range is filled and not compacted
        self.first_gap = None  # the first revision after the fill that the writer did not make

    def transact(self, changes):
        requests = [{"request_delete_range": {"key": b64(key)}} if value is None else
                    {"request_put": {"key": b64(key), "value": b64(value)}} for key, value in changes.items()]
        response = self.gateway.post("kv/txn", success=requests)
        assert response.get("succeeded"), response
        return int(response["header"]["revision"]), changes

    def fill(self, count, value_bytes):
        """Stores every other key, so that the writer also creates keys."""
        self.keys = [f"{self.prefix}{number:06}" for number in range(2 * count)]
        self.neighbors = [self.root + name for name in ("a", "m", "m0", "z")]
        stored = [*self.keys[::2], *self.neighbors]
        batches = [{key: self.chance.randbytes(value_bytes // 2).hex() for key in stored[at:at + 128]}
                   for at in range(0, len(stored), 128)]
        with ThreadPoolExecutor(4) as pool:
            self.log = sorted(pool.map(self.transact, batches), key=lambda entry: entry[0])
        self.oldest = self.revision

    @property
    def revision(self):
        return self.log[-1][0]

    def write(self, chance):
        """Every transaction changes both ends of the range, so that no mixture of two revisions equals a third."""
        changes = {key: chance.choice([None, f"{chance.random()}"]) for key in chance.sample(self.keys, 6)}
        changes |= dict.fromkeys([self.keys[1], self.keys[-1], chance.choice(self.neighbors)], f"{chance.random()}")
        entry = self.transact(changes)
        if entry[0] != self.revision + 1 and self.first_gap is None:
            self.first_gap = self.revision + 1
        self.log.append(entry)

    @contextlib.contextmanager
    def writing(self):
        def write(chance):
            while not self.stop_writing.is_set():
                self.write(chance)

        self.stop_writing = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            self.writer = pool.submit(write, random.Random(self.chance.random()))
            try:
                yield
            finally:
                self.stop_writing.set()
                self.writer.result()

    def await_write(self):
        count = len(self.log)
        while len(self.log) == count and not self.writer.done():
            time.sleep(0.001)

    def state(self, revision, deleted_after=None):
        """Returns all keys with their values and revisions. The range can be deleted atomically after a revision."""
        def apply(begin, end):
            for at, changes in self.log:
                if begin < at <= end:
                    state.update({key: (key, value, at) for key, value in changes.items()})

        state = {}
        if deleted_after is not None:
            apply(0, deleted_after)
            state = {key: item for key, item in state.items() if not key.startswith(self.prefix)}
        apply(deleted_after or 0, revision)
        return sorted(item for item in state.values() if item[1] is not None)

    def range_at(self, revision):
        return [item for item in self.state(revision) if item[0].startswith(self.prefix)]

    def stored(self):
        return gateway_items(self.gateway.post("kv/range", **prefix(self.root))["kvs"])

    def start_loyal(self, *words, timeout_s=PATIENCE_S):
        command = ["loyal", "--cluster", self.cluster.folder, "-w", "json", f"--timeout={timeout_s}s", *words]
        process = self.at_end.enter_context(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=ENVIRONMENT, bufsize=0))
        self.at_end.callback(process.kill)
        return process

    def start_call(self, path, **request):
        link = http.client.HTTPConnection("127.0.0.1", self.gateway.port, timeout=PATIENCE_S)
        self.at_end.callback(link.close)
        link.request("POST", f"/v3/kv/{path}", json.dumps(request))
        return link

    def kill(self, *replicas):
        for replica in replicas:
            os.kill(int((self.cluster.folder / f"run/replica-{replica}.pid").read_text()), signal.SIGKILL)


# ---- What happens in the middle of an operation, besides the writes. `caller` is its process or its connection.

def writes(scene, caller):
    scene.await_write()


def compaction(scene, caller):
    scene.await_write()
    scene.oldest = scene.revision
    assert scene.gateway.post("kv/compaction", revision=scene.oldest)["http"] == 200


def killed_replica(scene, caller):
    scene.kill(scene.chance.randrange(4))


def caller_leaves(scene, caller):
    if isinstance(caller, subprocess.Popen):
        caller.send_signal(signal.SIGINT)
    else:
        caller.close()


def lost_quorum(scene, caller):
    """The caller is suspended meanwhile, so that the quorum is usually lost between two parts."""
    caller.send_signal(signal.SIGSTOP)
    scene.await_write()
    scene.stop_writing.set()
    scene.writer.result()
    scene.kill(*scene.chance.sample(range(4), 2))
    caller.send_signal(signal.SIGCONT)


@dataclass
class Outcome:
    verdict: str
    detail: object = None  # the error
    items: list | None = None  # the key, the value and the revision of each key that was returned
    revision: int | None = None
    count: int | None = None
    more: bool | None = None


def loyal_failure(process, errors):
    if process.returncode == 1 and b'"code":"compacted"' in errors:
        return Outcome(COMPACTED, errors)
    return Outcome(UNCHANGED if process.returncode in (1, 2, 3, 5) else UNKNOWN, (process.returncode, errors))


def gateway_failure(response):
    """Unknown, DeadlineExceeded and Unavailable leave the outcome open. Any other error must name a change."""
    if "compacted" in response["message"] and response["code"] == 11:
        return Outcome(COMPACTED, response)
    names_change = re.search(r"was applied at revision \d+|\d+ keys were deleted", response["message"])
    return Outcome(UNKNOWN if names_change or response["code"] in (2, 4, 14) else UNCHANGED, response)


def finish_call(link):
    response = link.getresponse()
    return response.status == 200, json.load(response)


# ---- Reads

@dataclass
class Query:
    revision: int = 0
    limit: int = 0
    reverse: bool = False

    def loyal_options(self):
        return [*([f"--rev={self.revision - 1}"] if self.revision else []),
                *([f"--limit={self.limit}"] if self.limit else []), *(["--reverse"] if self.reverse else [])]

    def select(self, items):
        return (items[::-1] if self.reverse else items)[:self.limit or None]


def stream(scene, trouble, *words):
    """The trouble comes after the first page, while the full pipe holds the command up."""
    process = scene.start_loyal(*words)
    first = process.stdout.read(1)
    trouble(scene, process)
    output, errors = process.communicate(timeout=PATIENCE_S)
    return first + output, loyal_failure(process, errors) if process.returncode else None


def loyal_get(scene, query, trouble):
    output, failure = stream(scene, trouble, "get", "--prefix", scene.prefix, *query.loyal_options())
    if failure:
        return failure
    result = json.loads(output)
    return Outcome(DONE, items=loyal_items(result["items"]), revision=result["revision"] + 1, more=result["more"])


def loyal_export(scene, query, trouble):
    query.limit, query.reverse = 0, False
    output, failure = stream(scene, trouble, "export", "--prefix", scene.prefix, *query.loyal_options())
    records = map(json.loads, output.splitlines())
    return failure or Outcome(DONE, items=[(each["key"], each["value"]) for each in records])


def start_txn(scene, script):
    process = scene.start_loyal("txn")
    process.stdin.write(script.encode())
    process.stdin.close()
    process.stdin = None
    return process


def loyal_txn_get(scene, query, trouble):
    options = " ".join(query.loyal_options()).replace("=", " ")
    process = start_txn(scene, f"\nget --prefix {scene.prefix} {options}\n")
    trouble(scene, process)
    output, errors = process.communicate(timeout=PATIENCE_S)
    if process.returncode:
        return loyal_failure(process, errors)
    result = json.loads(output)
    (read,) = result["responses"]
    return Outcome(DONE, items=loyal_items(read["items"]), revision=result["revision"] + 1, more=read["more"])


def gateway_range(scene, query, trouble):
    order = {"sort_order": "DESCEND"} if query.reverse else {}
    link = scene.start_call("range", **prefix(scene.prefix), revision=query.revision, limit=query.limit, **order)
    trouble(scene, link)
    is_ok, response = finish_call(link)
    if not is_ok:
        return gateway_failure(response)
    return Outcome(DONE, items=gateway_items(response["kvs"]), revision=int(response["header"]["revision"]),
                   count=int(response["count"]), more=response.get("more", False))


def name_of(function):
    return function.__name__


def assert_same(found, expected):
    """pytest would take minutes to show the difference between two long lists."""
    if found != expected:
        pytest.fail(f"{len(found)} items, expected {len(expected)}; unexpected: {sorted({*found} - {*expected})[:3]}; "
                    f"missing: {sorted({*expected} - {*found})[:3]}")


@pytest.mark.parametrize("trouble", [writes, compaction, killed_replica], ids=name_of)
@pytest.mark.parametrize("read", [loyal_get, loyal_export, loyal_txn_get, gateway_range], ids=name_of)
def test_a_read_returns_the_whole_range_at_one_revision(scene, read, trouble):
    chance = scene.chance
    scene.fill(chance.randrange(5 * PAGE_KEYS, 6 * PAGE_KEYS), 64)
    for is_limited, is_past in [(False, False), *chance.sample([(True, False), (False, True), (True, True)], 2)]:
        query = Query(revision=chance.randint(scene.oldest, scene.revision) if is_past else 0,
                      limit=chance.choice([2 * PAGE_KEYS, chance.randrange(PAGE_KEYS, 7 * PAGE_KEYS)]) * is_limited,
                      reverse=chance.random() < 0.3)
        begin = scene.revision
        with scene.writing():
            outcome = read(scene, query, trouble)
        if trouble is killed_replica:
            trouble = writes  # The replica stays down for the other reads.
        if outcome.verdict != DONE:
            # The gateway has delivered nothing, so it can start a read of the current keys again.
            may_fail = trouble is compaction and (query.revision or read is not gateway_range)
            assert may_fail and outcome.verdict == COMPACTED, (query, outcome)
            continue
        if outcome.revision is None:  # An export has no revisions. One of its keys changes at every revision.
            marker = dict(outcome.items).get(scene.keys[1])
            revision = next((at for at, changes in scene.log if marker and changes.get(scene.keys[1]) == marker), begin)
            assert query.revision or revision >= begin
            assert_same(outcome.items, [item[:2] for item in scene.range_at(query.revision or revision)])
            continue
        assert (query.revision or begin) <= outcome.revision <= scene.revision, query
        expected = scene.range_at(query.revision or outcome.revision)
        assert_same(outcome.items, query.select(expected))
        assert outcome.more == (len(outcome.items) < len(expected)), query
        assert outcome.count in (None, len(expected)), query


@pytest.mark.parametrize("trouble", [compaction, killed_replica], ids=name_of)
def test_the_console_lists_each_key_that_exists_throughout_once_and_in_order(scene, trouble):
    """Each page of the console is a new request, so its listing is no snapshot."""
    scene.fill(2 * PAGE_KEYS, 2)
    console = scene.at_end.enter_context(Running("loyal", "--cluster", scene.cluster.folder, "console"))
    url, token = console.read()[0].split("/#")
    begin, listed, start = scene.revision, [], ""
    with scene.writing():
        while start is not None:
            request = json.dumps({"prefix": scene.prefix.encode().hex(), "from": start})
            page = json.load(Endpoint(url).http("/keys", request, **{"X-Lab-Key": token}))
            if not listed:
                trouble(scene, None)
            listed += [bytes.fromhex(entry["hex"]).decode() for entry in page["entries"]]
            start = page["next"]
    before = {key for key, _, _ in scene.range_at(begin)}
    changes = [change for at, each in scene.log if at > begin for change in each.items()]
    assert_same(listed, sorted({key for key in listed if key.startswith(scene.prefix)}))
    assert not before - {key for key, value in changes if value is None} - {*listed}
    assert not {*listed} - before - {key for key, value in changes if value is not None}


# ---- Deletes

def await_first_change(scene, has_ended=lambda: False):
    """Polls more often than soon(), because the remaining parts take only milliseconds."""
    deadline = time.monotonic() + PATIENCE_S
    while scene.first_gap is None and not has_ended() and not scene.writer.done():
        assert time.monotonic() < deadline, "the delete did not begin"
        time.sleep(0.001)


def finish_loyal(scene, process, trouble):
    await_first_change(scene, lambda: process.poll() is not None)
    trouble(scene, process)
    output, errors = process.communicate(timeout=PATIENCE_S)
    return (None, loyal_failure(process, errors)) if process.returncode else (json.loads(output), None)


def loyal_del(scene, trouble):
    process = scene.start_loyal("del", "--prefix", scene.prefix, timeout_s=3 if trouble is lost_quorum else PATIENCE_S)
    result, failure = finish_loyal(scene, process, trouble)
    return failure or Outcome(DONE, count=result["deleted"])


def loyal_txn_del(scene, trouble):
    process = start_txn(scene, f"\nget --prefix {scene.prefix}\ndel --prefix {scene.prefix}\n")
    result, failure = finish_loyal(scene, process, trouble)
    if failure:
        return failure
    read, deleted = result["responses"]
    return Outcome(DONE, items=loyal_items(read["items"]), revision=result["revision"] + 1, count=deleted["deleted"])


def finish_gateway(scene, link, trouble):
    await_first_change(scene)
    trouble(scene, link)
    if trouble is caller_leaves:
        return None, Outcome(UNKNOWN)
    is_ok, response = finish_call(link)
    return (response, None) if is_ok else (None, gateway_failure(response))


def gateway_delete(scene, trouble, prev_kv=False):
    link = scene.start_call("deleterange", **prefix(scene.prefix), prev_kv=prev_kv)
    response, failure = finish_gateway(scene, link, trouble)
    return failure or Outcome(DONE, items=gateway_items(response["prev_kvs"]) if prev_kv else None,
                              count=int(response["deleted"]))


def gateway_delete_prev_kv(scene, trouble):
    return gateway_delete(scene, trouble, prev_kv=True)


def gateway_txn_del(scene, trouble):
    requests = [{"request_range": prefix(scene.prefix)}, {"request_delete_range": prefix(scene.prefix)}]
    response, failure = finish_gateway(scene, scene.start_call("txn", success=requests), trouble)
    if failure:
        return failure
    read, deleted = response["responses"]
    return Outcome(DONE, items=gateway_items(read["response_range"]["kvs"]),
                   revision=int(response["header"]["revision"]), count=int(deleted["response_delete_range"]["deleted"]))


@pytest.mark.parametrize("delete, trouble", [
    *((loyal_del, trouble) for trouble in (compaction, killed_replica, caller_leaves, lost_quorum)),
    *((gateway_delete, trouble) for trouble in (compaction, caller_leaves)),
    *((delete, trouble) for delete in (gateway_delete_prev_kv, loyal_txn_del, gateway_txn_del)
      for trouble in (compaction, killed_replica)),
], ids=name_of)
def test_a_delete_ends_like_an_atomic_one_or_admits_that_it_changed_keys(scene, delete, trouble):
    is_txn = delete in (loyal_txn_del, gateway_txn_del)
    scene.fill(scene.chance.randrange(PAGE_KEYS) + (3 * PAGE_KEYS if is_txn else 2 * ATOMIC_KEYS), 8)
    begin = scene.revision
    with scene.writing():
        outcome = delete(scene, trouble)
    if trouble is lost_quorum:
        scene.cluster.loyal("cluster up")
    scene.write(scene.chance)  # This reveals a gap at the end.

    if scene.first_gap is None:
        assert trouble is lost_quorum and outcome.verdict != DONE, outcome  # Its short timeout expired early.
        return
    assert outcome.verdict in (DONE, UNKNOWN), f"keys were deleted: {outcome}"
    # A compaction can discard the previous values before they are read.
    has_values = is_txn or delete is gateway_delete_prev_kv
    may_fail = trouble in (caller_leaves, lost_quorum) or trouble is compaction and has_values
    assert outcome.verdict == DONE or may_fail, outcome

    def spares_later_writes(stored):
        """Whatever the verdict, the delete may remove only keys of the range that are older than its first part."""
        assert not sorted({*scene.state(scene.revision, deleted_after=scene.first_gap)} - {*stored})[:3]
        assert not sorted({*stored} - {*scene.state(scene.revision)})[:3]

    def cut_of(stored):
        """Returns the revision after which an atomic delete would have left these keys."""
        cuts = [scene.first_gap - 1] if is_txn else range(scene.first_gap - 1, begin - 1, -1)
        kept = [item for item in stored if item[0].startswith(scene.prefix)]
        if min(revision for _, _, revision in kept) <= begin:
            return None
        return next((cut for cut in cuts if stored == scene.state(scene.revision, deleted_after=cut)), None)

    stored = scene.stored()
    spares_later_writes(stored)
    if outcome.verdict == UNKNOWN:
        if delete is not loyal_del:  # Once begun, the delete is finished.
            soon(lambda: cut_of(scene.stored()))
        return
    cut = cut_of(stored)
    assert cut, "no atomic delete would have left these keys"
    before = scene.range_at(cut)
    if is_txn:
        assert (outcome.revision, outcome.count) == (scene.first_gap, len(before))
        assert_same(outcome.items, before)
        return
    # A key that the writer changed before its part was reached is neither counted nor returned.
    changed = {key for at, changes in scene.log if at > cut for key in changes}
    untouched = {item for item in before if item[0] not in changed}
    assert len(untouched) <= outcome.count <= len(scene.range_at(scene.first_gap)) + len(changed)
    if outcome.items is not None:
        assert len(outcome.items) == outcome.count
        assert_same(outcome.items, sorted({*outcome.items} | untouched))
        assert not sorted({*outcome.items} - {*before})[:3]
