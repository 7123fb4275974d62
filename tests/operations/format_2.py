"""Makes clusters of state format 2, which only earlier releases create. tests/unit/config/format_2.h does the same for
the tests in C++."""
import base64
import hashlib
import struct
import tomllib
from pathlib import Path


def digest(tag: bytes, data: bytes) -> str:
    return hashlib.blake2b(data, digest_size=32, person=tag).hexdigest()


def cluster_id(text: str) -> str:
    """Computes the ID of a cluster without a policy from the text of its cluster.toml."""
    def sized(word: str) -> bytes:
        return struct.pack("<I", len(word)) + word.encode()

    file = tomllib.loads(text)
    head = file["cluster"]
    model = {"byzantine": 1, "crash": 2}[head["fault_model"]]
    data = sized(head["instance"]) + struct.pack("<HBH", head["protocol_version"], model, len(file["replica"]))
    data += b"".join(struct.pack("<H", each["id"]) + base64.b64decode(each["public_key"]) for each in file["replica"])
    data += struct.pack("<I", len(file["client"]))
    for each in sorted(file["client"], key=lambda client: str(client["name"])):
        rights = sum({"read": 1, "write": 2, "admin": 4}[right] for right in each["rights"])
        data += sized(each["name"]) + base64.b64decode(each["public_key"]) + bytes([rights])
    data += sized(head["hash"]) + sized(head["signature"])
    if "genesis_state" in head:
        data += sized("genesis") + bytes.fromhex(head["genesis_state"] + head["genesis_cluster"])
    data += sized("approvals") + bytes([head["approvals"]]) if "approvals" in head else b""
    return digest(b"cluster", data)


def rewrite_as_format_2(directory: Path) -> None:
    """Turns the cluster in `directory`, which has never run, into one that release 0.2.0 could have created: its
    instance lacks the tag of format 3, and its identity files record no feature version."""
    file = directory / "cluster.toml"
    text = file.read_text()
    old = tomllib.loads(text)
    text = text.replace(old["cluster"]["instance"], "0" + old["cluster"]["instance"][1:])
    new_id = cluster_id(text)
    file.write_text(text.replace(old["cluster"]["id"], new_id))
    for replica in old["replica"]:
        identity = f"loyal-birth 1\ncluster: {new_id}\nreplica: {replica['id']}\n"
        checksum = digest(b"birthfile", identity.encode())
        (directory / f"data/replica-{replica['id']}/birth").write_text(f"{identity}checksum: {checksum}\n")
