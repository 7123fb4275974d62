"""What an erasure leaves of a journaled value and its salt (protocol rule G25), in the files of real replicas."""
import contextlib
import hashlib
import re

from rig import Cluster

VALUE = b"born-on-1970-01-01"
SECTOR_BYTES, SECTOR_HEADER_BYTES = 512, 32


def digest(tag, data):
    return hashlib.blake2b(data, digest_size=32, person=tag).digest()


def payload_of(path):
    """Omits the log's sector headers. Where they split a block depends on the records that were appended with it."""
    data = path.read_bytes()
    if path.parent.name != "log":
        return data
    return b"".join(data[at + SECTOR_HEADER_BYTES:at + SECTOR_BYTES] for at in range(0, len(data), SECTOR_BYTES))


def contents(cluster):
    files = [path for birth in cluster.folder.rglob("birth") for path in birth.parent.rglob("*") if path.is_file()]
    for path in files:
        with contextlib.suppress(FileNotFoundError):  # A running replica renames and deletes files.
            yield payload_of(path)


def found(cluster, pattern):
    return {match for content in contents(cluster) for match in re.findall(pattern, content, re.S)}


def test_erasure_removes_the_value_its_salt_and_the_salt_inputs_from_all_files(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end)
    cluster.loyal("rule set j/ creator-only --journal")
    cluster.loyal("backup 1.lkv")  # A backup flushes the state.
    first = bytes.fromhex(cluster.json("journal j/")["hash"])
    cluster.loyal(f"put j/erased {VALUE.decode()}")
    cluster.loyal("put j/kept another-record")
    cluster.loyal("backup 2.lkv")

    # In a proposal, the nonce precedes the expiry time, the approvers and the rule.
    [nonce] = found(cluster, rb"\x01\x07\x02j/(?<=(.{16}).{45})")
    # The secret follows the hash of the last entry, and the signature follows the last operation of a request.
    signatures = found(cluster, VALUE + b"(.{64})")
    inputs = {digest(b"journal-salt", secret + signature): (secret, signature)
              for secret in found(cluster, re.escape(first) + b"(.{32})") for signature in signatures}
    [salt] = {each for content in contents(cluster) for each in inputs if each + VALUE in content}

    cluster.loyal("propose erase j/erased")
    erased = cluster.json("history j/erased")["versions"][0]["revision"]
    cluster.loyal(f"compact {erased} --erase --timeout 120s")
    for name, part in zip(("value", "salt", "nonce", "secret", "signature"), (VALUE, salt, nonce, *inputs[salt])):
        assert not found(cluster, re.escape(part)), name
    assert found(cluster, re.escape(digest(b"journal-value", salt + VALUE)))
    assert "another-record" in cluster.loyal("journal j/")
    exported = cluster.loyal("export")
    assert "j/kept" in exported and "!loyal/" not in exported
