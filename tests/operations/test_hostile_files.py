"""The commands that read backups and proofs refuse a bad file at its first fault, and in little memory."""
import hashlib
import io
import os
import subprocess
from pathlib import Path

import pytest
from rig import run
from test_upgrade import COMMITS, unpack

CERTIFICATES, RECORDS, TREE_RECORDS = 6, 3, 7
BACKUP_READERS = ("backup verify bad.lkv", "restore bad.lkv new --base-port 0")
GIB = 1 << 30


@pytest.fixture
def sections(tmp_path, monkeypatch):
    """The sections of the backup of `cluster` in the current directory, which has had a membership change."""
    monkeypatch.chdir(tmp_path)
    unpack(COMMITS["0.6.0"], tmp_path)
    stream = io.BytesIO(subprocess.check_output(["zstd", "-dc"], input=Path("b.lkv").read_bytes()[8:-32]))
    found = []
    while head := stream.read(5):
        found.append((head[0], stream.read(int.from_bytes(head[1:], "little"))))
    assert [kind for kind, _ in found[1:4:2]] == [CERTIFICATES, TREE_RECORDS]
    return found


def write_backup(sections):
    plain = b"".join(bytes([kind]) + len(payload).to_bytes(4, "little") + payload for kind, payload in sections)
    covered = b"LKVBACK1" + subprocess.check_output(["zstd", "-c"], input=plain)
    Path("bad.lkv").write_bytes(covered + hashlib.blake2b(covered, digest_size=32, person=b"backup").digest())


def assert_backup_refused(cause, options="--cluster cluster"):
    for line in BACKUP_READERS:
        assert cause in run(f"loyal {line} {options}", 6)
    assert not Path("new").exists()


# Such sections compress to nothing, so a small file could hold any number of them.
def test_a_backup_is_refused_at_a_section_that_adds_nothing(sections):
    write_backup(sections)
    run("loyal backup verify bad.lkv --cluster cluster")
    cluster, certificates, proof, *state = sections

    write_backup([cluster, (CERTIFICATES, b""), certificates, proof, *state])
    assert_backup_refused("a section is empty")
    write_backup([cluster, certificates, proof, (RECORDS, b""), *state])
    assert_backup_refused("a section is empty")
    for repeated in [certificates, certificates], [(CERTIFICATES, 2 * certificates[1])]:
        write_backup([cluster, *repeated, proof, *state])
        assert_backup_refused("exactly one epoch-change certificate per epoch")


def test_a_backup_of_another_cluster_is_refused_before_its_state_is_read(sections):
    write_backup(sections[:4])
    assert_backup_refused("truncated")
    assert_backup_refused("does not belong", f"--from-cluster {64 * '0'}")


@pytest.mark.parametrize(("start", "size", "code", "cause"), [
    (b"", 4 * GIB, 2, "not a proof file"),
    (b"LKVBACK1", GIB, 2, "not a proof file"),
    (b"LKVPROOF\x07", GIB, 2, "use a newer release"),
    (b"LKVPROOF\x01", GIB, 6, "larger than the limit"),
    (b"LKVPROOF\x03", GIB + 1, 6, "larger than the limit"),
    (b"LKVPROOF\x03", GIB // 4, 6, "checksum does not match"),
], ids=["zeros", "backup", "newer", "large-receipt", "large-range", "corrupt-range"])
def test_a_large_file_that_is_no_valid_proof_is_refused_in_little_memory(tmp_path, start, size, code, cause):
    run("loyal cluster init --base-port 0 --cluster cluster", cwd=tmp_path)
    (tmp_path / "large").write_bytes(start)
    os.truncate(tmp_path / "large", size)
    assert cause in run(f"prlimit --core=0 --data={GIB // 8} loyal verify large --cluster cluster", code, tmp_path)


def test_a_large_proof_with_the_right_checksum_reaches_the_decoder(tmp_path):
    run("loyal cluster init --base-port 0 --cluster cluster", cwd=tmp_path)
    content = bytes(33 << 20)
    covered = b"LKVPROOF\x03\x00\x09" + bytes(32) + len(content).to_bytes(4, "little") + content
    (tmp_path / "large").write_bytes(covered + hashlib.blake2b(covered, digest_size=32, person=b"proof-file").digest())
    assert "unknown kind of proof" in run("loyal verify large --cluster cluster", 6, tmp_path)
