"""Builds proofs for a test cluster whose keys it holds, to reach the checks that a signature otherwise hides.

A structure is a nested list of byte strings. Each builder passes its structures through `edit` before it signs them.
"""
import base64
import ctypes
import ctypes.util
import hashlib
from collections.abc import Callable
from typing import Any

Edit = Callable[[Any], bytes]
SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))
assert SODIUM.sodium_init() >= 0
HLC = 1_700_000_000_000 << 16


def flat(part: Any) -> bytes:
    return part if isinstance(part, bytes) else b"".join(map(flat, part))


def digest(tag: str, *parts: Any) -> bytes:
    return hashlib.blake2b(flat(parts), digest_size=32, person=tag.encode()).digest()


def u(width: int, *values: int) -> list[bytes]:
    return [value.to_bytes(width, "little") for value in values]


def sized(width: int, part: Any) -> bytes:
    return flat([u(width, len(flat(part))), part])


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


REPLICAS, ADMIN = [Key(i) for i in range(3)], Key(9)
CLUSTER_ID = digest("cluster", sized(4, b"0" * 32), u(2, 1), u(1, 2), u(2, 3),
                    [[u(2, i), key.public] for i, key in enumerate(REPLICAS)], u(4, 1), sized(4, b"admin"),
                    ADMIN.public, u(1, 7), sized(4, b"blake2b-256"), sized(4, b"ed25519-libsodium-1.0.18"))
CLUSTER_TOML = f"""[cluster]
id = "{CLUSTER_ID.hex()}"
instance = "{"0" * 32}"
protocol_version = 1
hash = "blake2b-256"
signature = "ed25519-libsodium-1.0.18"
fault_model = "crash"
replicas = 3
[[client]]
name = "admin"
public_key = "{base64.b64encode(ADMIN.public).decode()}"
rights = ["read", "write", "admin"]
""" + "".join(f"""[[replica]]
id = {i}
public_key = "{base64.b64encode(key.public).decode()}"
advertise = "127.0.0.1"
peer_port = {7400 + i}
client_port = {7500 + i}
http_port = {7600 + i}
""" for i, key in enumerate(REPLICAS))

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
    [u(1, 25, 0), KEY, VALUE], [u(1, 25, 2), KEY], [u(1, 4, 200), KEY, u(4, 0)],
]
AUTHORS = [b"app" + seal for seal in (b"", b"\0\0\1A", b"\0\2\1A" + bytes(16), b"\0\5\1A\2\1A\1B", b"\0\x09\0",
                                      b"\0\x10\0" + bytes(16), b"\0\x21\1A")]


def signature(domain: int, body: Any, epoch: int = 0) -> bytes:
    return flat([u(2, 0), REPLICAS[0].sign(flat([b"LKV1", u(1, domain), CLUSTER_ID, u(4, epoch), body, u(2, 0)]))])


def proof_file(version: int, kind: int, *fields: Any) -> bytes:
    return with_checksum(flat([b"LKVPROOF", u(2, version), u(1, kind), CLUSTER_ID, [sized(4, f) for f in fields]]))


def receipt(operation: Any, edit: Edit = flat, chain: bytes = b"", status: int = 0) -> bytes:
    result = edit(PAGE) if flat(operation)[0] == 4 else b""
    encoded, client, zero = edit(operation), [digest("client", ADMIN.public)[:16], u(8, 1)], bytes(32)
    outcome = [u(8, 1, 9, 0, HLC, 7), u(1, status)]
    leaf = digest("result-leaf", client, outcome, digest("operation", encoded),
                  digest("result", result) if result else zero)
    signed = [u(8, 9), zero, digest("exec", zero, zero, digest("results", u(4, 1), leaf), zero)]
    body = [client, sized(4, encoded), outcome, sized(4, result), u(4, 0, 1), u(1, 0), zero * 3]
    content = [sized(4, body), u(2, 1), signature(9, signed, 1 if chain else 0)]
    return proof_file(2, 1, content, chain) if chain else proof_file(1, 1, content)


def state(edit: Edit = flat, value: bytes = b"v", author: bytes = b"app", version: int = 1) -> bytes:
    content = edit([u(8, 7), u(4, 0), u(8, 3, version, HLC, 0, 3), u(4, 0), sized(1, author), value])
    meta = edit([u(2, 3), u(8, 9), bytes(32), u(8, HLC, 7, 0, 0, 0, 0), u(4, 0), u(8, 0, 0), u(2, 1), u(8, 9),
                 bytes(32), bytes(40), u(1, 3), u(8, 1, 0, 0, 0)])
    first = digest("tree-entry", b"\1k", digest("tree-content", content))
    second = digest("tree-entry", b"\3state", digest("tree-content", meta))
    root = [u(8, 9), digest("tree-node", u(1, 0), u(2, 2), first, second, bytes(32))]
    node = [u(4, 1), u(2, 2), bytes(32)]
    return proof_file(3, 2, [u(1, 4), root, signature(26, root), KEY, u(1, 0), u(4, 1), sized(4, [KEY, content]),
                             u(1, 1), u(2, 0), node, u(2, 1), second, sized(4, meta),
                             u(1, 1), u(2, 1), first, node, u(2, 0), u(1, 0)])


def timers(*values: int) -> bytes:
    return b"timers." + b"".join(base64.urlsafe_b64encode((v << 18).to_bytes(6, "big"))[:5] for v in values)


SETTINGS = [b"", b"state_format.3", timers(50, 50, 400, 20000, 250, 1000, 1, 8000, 30000, 50000, 10000)]


def after_change(edit: Edit, setting: bytes, governed: bool) -> bytes:
    """Returns a receipt from the epoch after a membership change."""
    approvers = [[sized(4, setting), bytes(32)]] * bool(setting) + [[sized(4, b"admin"), ADMIN.public]]
    members = [[u(2, i), sized(4, b"r"), key.public, sized(4, b"127.0.0.1"), u(2, 1 + i, 11 + i, 21 + i)]
               for i, key in enumerate(REPLICAS)]
    policy = [u(8, 1000), u(2, 1), sized(4, b"org"), sized(4, b"admin"), u(2, 2), sized(4, b"a/"), sized(4, b"b/"),
              u(8, 1 << 20), u(2, 0), u(8, 0), u(1, 0)]
    config = edit([u(2, 1 + governed), u(4, 1), CLUSTER_ID, u(8, HLC | bool(setting) << 63, 8, 32, 100), u(2, 3),
                   u(1, 1), u(2, len(approvers)), approvers, u(2, 3), members, policy * governed])
    approval = ADMIN.sign(flat([b"LKV1", u(1, 27), CLUSTER_ID, u(4, 0), digest("epoch", config)]))
    decision = [config, u(2, 1), ADMIN.public, approval, u(2, 0)]
    header = edit([u(8, 0, 5), bytes(32), digest("decision", decision), u(4, 0, 0), u(8, HLC, 0), bytes(32), u(8, 0),
                   bytes(32), u(1, 6)])
    return receipt(PUT, chain=sized(4, [header, decision, u(1, 0)]))
