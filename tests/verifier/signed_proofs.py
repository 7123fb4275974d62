"""Builds proofs for a test cluster whose keys it holds, to reach the checks that a signature otherwise hides.

A structure is a nested list of byte strings. Each builder passes its structures through `edit` before it signs them.
"""
import base64
import ctypes
import ctypes.util
import hashlib
from collections.abc import Callable, Sequence
from typing import Any

Edit = Callable[[Any], bytes]
Signers = Sequence[int] | None
SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))
assert SODIUM.sodium_init() >= 0
HLC = 1_700_000_000_000 << 16
SKIP = 10**12  # The revisions that a restore skips.


def flat(part: Any) -> bytes:
    return part if isinstance(part, bytes) else b"".join(map(flat, part))


def digest(tag: str, *parts: Any) -> bytes:
    return hashlib.blake2b(flat(parts), digest_size=32, person=tag.encode()).digest()


def u(width: int, *values: int) -> list[bytes]:
    return [value.to_bytes(width, "little") for value in values]


def sized(width: int, part: Any) -> bytes:
    data = flat(part)
    return len(data).to_bytes(width, "little") + data


def counted(width: int, entries: list[Any]) -> Any:
    return [u(width, len(entries)), entries]


def with_checksum(body: bytes) -> bytes:
    return body + digest("proof-file", body)


class Key:
    def __init__(self, number: int) -> None:
        public, self.secret = ctypes.create_string_buffer(32), ctypes.create_string_buffer(64)
        SODIUM.crypto_sign_seed_keypair(public, self.secret, bytes([number]) * 32)
        self.public = public.raw

    def sign(self, message: bytes) -> bytes:
        out = ctypes.create_string_buffer(64)
        SODIUM.crypto_sign_detached(out, None, message, ctypes.c_ulonglong(len(message)), self.secret)
        return out.raw


ADMIN, SECOND_ADMIN, STRANGER = Key(9), Key(10), Key(11)


class Cluster:
    """`signers` are the replica indices that sign by default. All admins must approve a membership change."""

    def __init__(self, byzantine: bool, admins: dict[str, Key], origin: bytes = b"") -> None:
        self.byzantine, self.admins = byzantine, admins
        self.replicas = [Key(i) for i in range(4 if byzantine else 3)]
        self.signers = (0, 1) if byzantine else (0,)
        self.id = digest("cluster", sized(4, b"0" * 32), u(2, 1), u(1, 1 if byzantine else 2), u(2, len(self.replicas)),
                         [[u(2, i), key.public] for i, key in enumerate(self.replicas)], u(4, len(admins)),
                         [[sized(4, name.encode()), key.public, u(1, 7)] for name, key in admins.items()],
                         sized(4, b"blake2b-256"), sized(4, b"ed25519-libsodium-1.0.18"),
                         [sized(4, b"genesis"), origin, origin] * bool(origin),
                         [sized(4, b"approvals"), u(1, len(admins))] * (len(admins) > 1))
        genesis = f'genesis_state = "{origin.hex()}"\ngenesis_cluster = "{origin.hex()}"\n' * bool(origin)
        self.toml = f"""[cluster]
id = "{self.id.hex()}"
instance = "{"0" * 32}"
protocol_version = 1
hash = "blake2b-256"
signature = "ed25519-libsodium-1.0.18"
fault_model = "{"byzantine" if byzantine else "crash"}"
replicas = {len(self.replicas)}
{genesis}""" + f"approvals = {len(admins)}\n" * (len(admins) > 1) + "".join(f"""[[client]]
name = "{name}"
public_key = "{base64.b64encode(key.public).decode()}"
rights = ["read", "write", "admin"]
""" for name, key in admins.items()) + "".join(f"""[[replica]]
id = {i}
public_key = "{base64.b64encode(key.public).decode()}"
advertise = "127.0.0.1"
peer_port = {7400 + i}
client_port = {7500 + i}
http_port = {7600 + i}
""" for i, key in enumerate(self.replicas))

    def sign(self, key: Key, domain: int, body: Any, epoch: int = 0) -> bytes:
        return key.sign(flat([b"LKV1", u(1, domain), self.id, u(4, epoch), body]))

    def signatures(self, domain: int, body: Any, signers: Signers = None, epoch: int = 0) -> list[bytes]:
        return [flat([u(2, i), self.sign(self.replicas[i], domain, [body, u(2, i)], epoch)])
                for i in (self.signers if signers is None else signers)]

    def votes(self, header: bytes, voters: Sequence[int]) -> Any:
        """Returns a list of commit votes for `header` in view 0."""
        block = [header[8:16], digest("hdr", self.id, u(4, 0), header)]
        vote = [u(8, 0), block, block]
        return counted(2, [[vote, signature] for signature in self.signatures(2, vote, voters)])

    def proof_file(self, version: int, kind: int, *fields: Any) -> bytes:
        return with_checksum(flat([b"LKVPROOF", u(2, version), u(1, kind), self.id, [sized(4, f) for f in fields]]))


CRASH, BYZANTINE = Cluster(False, {"admin": ADMIN}), Cluster(True, {"admin": ADMIN, "second": SECOND_ADMIN})
RESTORED = Cluster(False, {"admin": ADMIN}, CRASH.id)
CLUSTER_TOML = CRASH.toml

KEY, VALUE, NAME = sized(2, b"k"), sized(4, b"v"), sized(1, b"app")
PUT, GRANT = [u(1, 1, 0), KEY, VALUE], [NAME, KEY, u(1, 3)]
RANGE = [KEY, sized(2, b"l")]
PAGE = [u(1, 14), u(8, 1, 1), u(4, 1), KEY, VALUE, u(8, 2, 2, 1, HLC, 0), sized(4, b"app"), sized(1, b"\0\1\1A")]
OPERATIONS = [
    PUT, [u(1, 1, 6), KEY, VALUE, u(8, 1000), KEY, u(8, 1)], [u(1, 1, 48), KEY, sized(4, b"")], [u(1, 2, 1), RANGE],
    [u(1, 3, 3), KEY, VALUE, VALUE], [u(1, 4, 0), KEY, u(4, 0)], [u(1, 4, 32), KEY, u(4, 0), u(8, HLC)],
    [u(1, 4, 149), RANGE, u(4, 5), u(8, 2), u(1, 4), u(8, 1, 2, 1, 2)], [u(1, 4, 192), KEY, u(4, 0)],
    [u(1, 5, 1), u(2, 2, 1, 1), u(1, 1, 1), KEY, VALUE, u(1, 130, 4), RANGE, u(8, 1), u(1, 2, 8), KEY,
     u(1, 5, 0), u(2, 0, 1, 0), PUT],
    [u(1, 6, 1), u(8, 1000, 1)], [u(1, 7, 0), u(8, 1)], [u(1, 8, 0), u(8, 1)], [u(1, 9, 0), KEY, u(8, 1), VALUE],
    [u(1, 10, 0), KEY, u(8, 1)], [u(1, 11, 2), u(8, 1)], [u(1, 12, 1), u(8, 1, 0), u(4, 1), KEY], [u(1, 13, 0), KEY],
    [u(1, 14, 0), NAME, ADMIN.public], [u(1, 15, 0), NAME], [u(1, 16, 0), GRANT], [u(1, 17, 0), GRANT],
    [u(1, 18, 1), NAME, u(4, 1)], u(1, 19, 1), [u(1, 20, 0), VALUE, bytes(64)], [u(1, 20, 3), bytes(64)], u(1, 21, 1),
    u(1, 22, 1), [u(1, 23, 1), GRANT], [u(1, 24, 1), NAME, u(8, 1)],
    [u(1, 25, 0), KEY, VALUE], [u(1, 25, 2), KEY], [u(1, 4, 200), KEY, u(4, 0)], [u(1, 26, 0), KEY, u(8, 1)],
    [u(1, 25, 3), KEY], [u(1, 26, 1), KEY, u(8, 1)], [u(1, 27, 1), KEY, KEY, u(8, 0), u(4, 1000)],
    [u(1, 27, 2), sized(2, bytes(128)), KEY, u(8, 1), u(4, 0, 7)], u(1, 28, 0),
    [u(1, 29, 0), sized(1, bytes(128))], [u(1, 29, 1), sized(1, b"")],
]
AUTHORS = [b"app" + seal for seal in (b"", b"\0\0\1A", b"\0\2\1A" + bytes(16), b"\0\5\1A\2\1A\1B", b"\0\x09\0",
                                      b"\0\x10\0" + bytes(16), b"\0\x21\1A")]


def receipt(operation: Any, edit: Edit = flat, chain: bytes = b"", status: int = 0, page: Any = PAGE,
            cluster: Cluster = CRASH, signers: Signers = None, txn_result: Any = b"") -> bytes:
    result = edit(page) if flat(operation)[0] == 4 else flat(txn_result)
    encoded, client, zero = edit(operation), [digest("client", ADMIN.public)[:16], u(8, 1)], bytes(32)
    outcome = [u(8, 1, 9, 0, HLC, 7), u(1, status)]
    leaf = digest("result-leaf", client, outcome, digest("operation", encoded),
                  digest("result", result) if result else zero)
    signed = [u(8, 9), zero, digest("exec", zero, zero, digest("results", u(4, 1), leaf), zero)]
    body = [client, sized(4, encoded), outcome, sized(4, result), u(4, 0, 1), u(1, 0), zero * 3]
    content = [sized(4, body), counted(2, cluster.signatures(9, signed, signers, 1 if chain else 0))]
    return cluster.proof_file(2, 1, content, chain) if chain else cluster.proof_file(1, 1, content)


def time_of(revision: int) -> int:
    """Returns a time shortly before HLC, which rises by a second per revision."""
    return HLC - ((10**6 - revision % SKIP) * 1000 << 16)


def content(value: bytes = b"v", author: bytes = b"app", version: int = 1, revision: int = 7) -> Any:
    return [u(8, revision), u(4, 0), u(8, 3, version, HLC, 0, 3), u(4, 0), sized(1, author), value]


def state_meta(height: int, restored_after: int | None = None) -> Any:
    restore = (0, 0, 0) if restored_after is None else (restored_after, restored_after + SKIP, time_of(restored_after))
    return [u(2, 3), u(8, height), bytes(32), u(8, HLC, restore[1] + 7, 0, 0, 0, 0), u(4, 0), u(8, 0, 0), u(2, 1),
            u(8, height), bytes(32), u(8, *restore, 0, 0), u(1, 3), u(8, 1, 0, 0, 0)]


def many(contents: dict[bytes, Any], bounds: tuple[bytes, bytes | None], restored_after: int | None = None) -> bytes:
    """Proves the keys within `bounds`, or one key if they have no end. After a restore, the cluster is RESTORED."""
    cluster, (begin, end) = CRASH if restored_after is None else RESTORED, bounds
    limit = begin + b"\0" if end is None else end
    stored = {key: flat(contents[key]) for key in sorted(contents) if begin <= key and (key < limit or not limit)}
    meta = flat(state_meta(9, restored_after))
    entries = [digest("tree-entry", b"\1", key, digest("tree-content", each)) for key, each in stored.items()]
    last = digest("tree-entry", b"\3state", digest("tree-content", meta))
    size = u(2, len(entries) + 1)
    root, node = [u(8, 9), digest("tree-node", u(1, 0), size, entries, last, bytes(32))], [u(4, 1), size, bytes(32)]
    has_upper = not any(key + b"\0" == limit for key in stored)  # The upper boundary is the meta record.
    return cluster.proof_file(3, 2, [
        u(1, 4), root, cluster.signatures(26, root), sized(2, begin), u(1, (end is not None) + 4 * has_upper),
        [] if end is None else sized(2, end), [sized(2, b"\3state"), digest("tree-content", meta)] * has_upper,
        counted(4, [sized(4, sized(2, key) + each) for key, each in stored.items()]),
        u(1, 1), u(2, 0), node, counted(2, [last] * (not has_upper)),
        sized(4, meta), u(1, 1), counted(2, entries), node, u(2, 0), u(1, 0)])


def state(edit: Edit = flat, value: bytes = b"v", author: bytes = b"app", version: int = 1, key: bytes = b"k",
          bounds: tuple[bytes, bytes] | None = None, cluster: Cluster = CRASH, signers: Signers = None,
          voters: Signers = None, gap_signers: Signers = None, checkpoint: int = 8192, carrier: int = 16384,
          feature_version: int = 0) -> bytes:
    """Proves `key`, or the range `bounds` around it, whose upper end is a gap. With `voters`, the root is that of
    `checkpoint`, and is certified in the header at height `carrier`."""
    height = 9 if voters is None else checkpoint
    stored, meta = edit(content(value, author, version)), edit(state_meta(height))
    first = digest("tree-entry", b"\1", key, digest("tree-content", stored))
    second = digest("tree-entry", b"\3state", digest("tree-content", meta))
    root = [u(8, height), digest("tree-node", u(1, 0), u(2, 2), first, second, bytes(32))]
    if voters is None:
        signatures = cluster.signatures(26, root, signers)
        further = counted(1, signatures[1:]) if signatures[1:] else []
        head = [u(1, 5 if further else 4), root, signatures[:1], further]
    else:
        header = flat([u(8, 0, carrier), bytes(64), u(4, 0, 0), u(8, HLC, feature_version << 56), bytes(32),
                       root, u(1, 0)])
        head = [u(1, 3), u(1, 1), header, u(8, 0), cluster.votes(header, voters)]
    span, gaps = [sized(2, key), u(1, 0)], []
    if bounds:
        span = [sized(2, bounds[0]), u(1, 1), sized(2, bounds[1])]
        gaps = [counted(1, cluster.signatures(29, [root, sized(2, key + b"\0"), sized(2, bounds[1])], gap_signers))]
    node = [u(4, 1), u(2, 2), bytes(32)]
    return cluster.proof_file(5 if flat(head)[0] == 5 else 3, 2, [
        head, span, u(4, 1), sized(4, [sized(2, key), stored]), u(1, 1), u(2, 0), node, u(2, 1), second,
        sized(4, meta), u(1, 1), u(2, 1), first, node, u(2, 0), counted(1, gaps)])


def timers(*values: int) -> bytes:
    return b"timers." + b"".join(base64.urlsafe_b64encode((v << 18).to_bytes(6, "big"))[:5] for v in values)


SETTINGS = [b"", b"state_format.3", timers(50, 50, 400, 20000, 250, 1000, 1, 8000, 30000, 50000, 10000)]


def after_change(edit: Edit = flat, setting: bytes = b"", governed: bool = False, cluster: Cluster = CRASH,
                 approvals: list[tuple[Key, Key]] | None = None, voters: Sequence[int] = (0, 1, 2)) -> bytes:
    """Returns a receipt from the epoch after a membership change. An approval is a claimed and an actual signer."""
    admins = sorted(cluster.admins.items(), key=lambda admin: admin[1].public)
    approvers = [[sized(4, setting), bytes(32)]] * bool(setting)
    approvers += [[sized(4, name.encode()), key.public] for name, key in admins]
    members = [[u(2, i), sized(4, b"r"), key.public, sized(4, b"127.0.0.1"), u(2, 1 + i, 11 + i, 21 + i)]
               for i, key in enumerate(cluster.replicas)]
    policy = [u(8, 1000), u(2, 1), sized(4, b"org"), sized(4, b"admin"), u(2, 2), sized(4, b"a/"), sized(4, b"b/"),
              u(8, 1 << 20), u(2, 0), u(8, 0), u(1, 0)]
    config = edit([u(2, 1 + governed), u(4, 1), cluster.id, u(8, HLC | bool(setting) << 63, 8, 32, 100),
                   u(2, len(members)), u(1, 1), counted(2, approvers), counted(2, members), policy * governed])
    if approvals is None:
        approvals = [(key, key) for _, key in admins]
    decision = [config, counted(2, [[claimed.public, cluster.sign(actual, 27, digest("epoch", config))]
                                    for claimed, actual in approvals]), u(2, 0)]
    header = edit([u(8, 0, 5), bytes(32), digest("decision", decision), u(4, 0, 0), u(8, HLC, 0), bytes(32), u(8, 0),
                   bytes(32), u(1, 6)])
    commit = [u(1, 1), sized(4, [u(1, 2), u(8, 0), header, u(2, 0), cluster.votes(header, voters)])]
    return receipt(PUT, chain=sized(4, [header, decision, commit if cluster.byzantine else u(1, 0)]), cluster=cluster)
