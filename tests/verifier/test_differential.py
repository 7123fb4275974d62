"""`loyal verify` and the TypeScript verifier agree. VERIFIER_MUTATIONS sets the count, LOYAL_TEST_SEED the seed."""
import base64
import collections
import functools
import json
import os
import random
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import signed_journals as journals
import signed_proofs as signed
from signed_proofs import flat, sized, with_checksum

HERE = Path(__file__).parent
COUNT = int(os.environ.get("VERIFIER_MUTATIONS", 1000))
SEED = int(os.environ.get("LOYAL_TEST_SEED", 1))
BATCH = 2500


@pytest.fixture(scope="module")
def corpus(tmp_path_factory):
    """Maps the text of each cluster.toml to that cluster's proofs."""
    unpacked = tmp_path_factory.mktemp("released")
    archives = sorted(each for each in (HERE.parent / "released").rglob("*.tar.zst") if each.parent.name != "killed")
    assert len(archives) >= 4
    for archive in archives:
        target = unpacked / f"{archive.parent.name}-{archive.name}"
        target.mkdir()
        subprocess.run(["tar", "xf", archive, "-C", target, "--wildcards", "*.bin", "*/cluster.toml"], check=True)
    return {next(d.rglob("cluster.toml")).read_text():
            [p.read_bytes() for p in sorted(d.glob("*.bin")) if p.name != "evidence.bin"]
            for d in sorted(unpacked.iterdir()) + sorted((HERE / "proofs").iterdir())}


def raw(field):
    return base64.b64decode(field["base64"]) if isinstance(field, dict) else (field or "").encode()


def cpp_subject(r):
    """Returns the operation or range, the client and the gap signers, in the form of ts_subject()."""
    fields = {"put": ["key", "value"], "cas": ["key", "expect", "value"], "other": []}.get(r["op"], ["key", "to"])
    # A state proof's "to" is null if the range has no upper bound.
    return (r["op"], [raw(r[f]) if r.get(f) is not None or (f == "to" and f in r) else None for f in fields],
            r.get("client_id"), r.get("client", {}).get("name"), r.get("gap_replicas", []))


def ts_subject(r):
    op = r.get("operation", r)
    kinds = {"put": ("put", "key value"), "cas": ("cas", "key expected value"), "delete": ("del", "key end"),
             "read": ("get", "key end"), "state": ("state", "key end")}
    name, fields = kinds[op["kind"]] if op["kind"] in kinds and not op.get("keepsValue") else ("other", "")
    return (name, [bytes.fromhex(op[f]) if f in op else None for f in fields.split()], r.get("clientId"),
            r.get("clientName"), sorted({m["id"] for gap in r.get("gaps", []) for m in gap["signers"]}))


def cpp_records(r):
    """Returns the records that `loyal verify` reports, in the form of ts_records()."""
    items = r.get("items", [r["item"]] if r.get("item") else []) + r.get("erased_records", [])
    return [(raw(i["key"]), raw(i["value"]), i["revision"], raw(i["author"]), raw(i["organization"]), i["rules"],
             list(map(raw, i["approvers"])), i["erased"], i["maintained_by_replicas"], i.get("before_restore"))
            for i in items]


def ts_records(r):
    items = r.get("items", []) + [i for i in r.get("tombstones", []) if i.get("seal", {}).get("erased")]
    read, records = r.get("operation", {}), []
    if "page" in r:
        is_list = "end" in read or "selection" in read or read["history"]
        items = [] if read["countOnly"] else r["page"]["items"][:None if is_list else 1]
    for i in items:
        seal, unhex = i.get("seal", {}), bytes.fromhex
        rules = {"write-once": seal.get("writeOnce"), "creator-only": seal.get("creatorOnly"),
                 "approved": "approvers" in seal}
        has_value = i["version"] != "0" and not read.get("keysOnly")
        records.append((unhex(i["key"]), unhex(i["value"]) * has_value, int(i["revision"]), unhex(i["author"]),
                        unhex(seal.get("organization", "")), [name for name, holds in rules.items() if holds],
                        list(map(unhex, seal.get("approvers", []))), seal.get("erased", False),
                        seal.get("maintainedByReplicas", False), i.get("beforeRestore")))
    return records


def hlc_text(packed):
    return "%d.%d" % divmod(int(packed), 1 << 16)


def cpp_journal(r):
    """Returns the restore and every field of every journal entry, in the form of ts_journal()."""
    def entry(e):
        return ([e[f] for f in ("change", "hash", "previous", "client_id")], e.get("commitment"), e.get("erased"),
                [e.get(f, 0) for f in ("number", "revision", "version", "erased_through", "approvals")],
                [raw(e.get(f)).hex() for f in "key value author organization proposer proposer_organization".split()],
                [[raw(name).hex() for name in e.get(f, [])] for f in ("approvers", "parties")], e.get("rules", []),
                e["timestamp"]["hlc"], e.get("before_restore"))
    restore = r["restore"] or {}
    point = restore.get("timestamp") and (restore["last_revision"], restore["first_revision"],
                                          restore["timestamp"]["hlc"])
    return bool(restore), restore.get("origin_cluster"), point, [
        (raw(s["prefix"]).hex(), raw(s["key"]).hex(), s["from_start"], s["to_end"], list(map(entry, s["entries"])))
        for s in r.get("journal", [])]


def ts_journal(r):
    def entry(e):
        rules = {"write-once": "writeOnce", "creator-only": "creatorOnly", "approved": "approved"}
        return ([e[f] for f in ("change", "hash", "previous", "clientId")], e.get("commitment"), e.get("erased"),
                [int(e.get(f, 0)) for f in ("number", "revision", "version", "erasedThrough", "approvals")],
                [e.get(f, "") for f in "key value author organization proposer proposerOrganization".split()],
                [e.get(f, []) for f in ("approvers", "parties")],
                [name for name, field in rules.items() if e.get("rules", {}).get(field)],
                hlc_text(e["hlc"]), e.get("beforeRestore"))
    restore = r.get("restore", {})
    point = restore.get("point")
    point = point and (int(point["lastRevision"]), int(point["firstRevision"]), hlc_text(point["hlc"]))
    return bool(restore), restore.get("originCluster"), point, [
        (s["prefix"], s.get("key", ""), s["fromStart"], s["toEnd"], list(map(entry, s["entries"])))
        for s in r.get("journal", [])]


@pytest.fixture
def compare(loyal, dist, tmp_path):
    """Returns a function that verifies proofs with both programs, and returns the exit codes on which they agree."""
    def reference(r):
        if not r.get("proven"):
            return r["exit"], r
        return 0, (r["revision"], r["sequence"], r["block"], r["replicas"], r.get("status"), r["timestamp"]["hlc"],
                   cpp_subject(r), cpp_records(r), cpp_journal(r))

    def second(r):
        if not r["proven"]:
            assert r["code"] != "unreadable", r
            return r["exit"], r["message"]
        return 0, (int(r["revision"]), int(r["height"]), r["block"], [m["id"] for m in r["signers"]],
                   r.get("statusName"), hlc_text(r["hlc"]), ts_subject(r), ts_records(r), ts_journal(r))

    def run(cluster, proofs):
        directory = tmp_path / "batch"
        directory.mkdir()
        (directory / "cluster.toml").write_text(cluster)
        paths = [directory / f"{i}.bin" for i in range(len(proofs))]
        for path, proof in zip(paths, proofs):
            path.write_bytes(proof)

        def results(command):
            # `loyal verify` would also trust epochs that are cached beside cluster.toml or in the user's cache.
            done = subprocess.run([*command, "--cluster", "cluster.toml", *(path.name for path in paths)],
                                  cwd=directory, env={"HOME": str(directory), "PATH": os.environ["PATH"]},
                                  capture_output=True, timeout=60 + len(paths))
            assert done.returncode in (0, 2, 6), done.stderr
            # With one file, the error of `loyal verify` does not repeat the exit code.
            return [{"exit": done.returncode} | json.loads(line) for line in (done.stdout or done.stderr).splitlines()]
        with ThreadPoolExecutor(1) as pool:
            ours = pool.submit(results, ["node", dist / "command.js", "--json"])
            expected = list(map(reference, results([loyal.resolve(), "verify", "-w", "json"])))
        actual = list(map(second, ours.result()))
        differences = [f"{path}: C++ {a}, TypeScript {b}" for path, a, b in zip(paths, expected, actual, strict=True)
                       if a[0] != b[0] or (a[0] == 0 and a != b)]
        assert not differences, f"seed {SEED}:\n" + "\n".join(differences)
        shutil.rmtree(directory)
        return collections.Counter(code for code, _ in expected)
    return run


def mutate_bytes(rng, data):
    at, size = rng.randrange(len(data) or 1), rng.choice([1, 1, 2, 4, 8, 32, 66])
    old = data[at:at + size]
    number, limit = int.from_bytes(old, "little"), 1 << 8 * len(old)
    changed = rng.choice([0, 1, -1, number + 1, number - 1, number ^ 1 << rng.randrange(8 * size)]) % limit
    new = rng.choice([changed.to_bytes(len(old), "little")] * 5 + [b"", old * 2, rng.randbytes(len(old))])
    return data[:at] + new + data[at + size:]


def mutate_field(rng, structure):
    """Changes one field of a structure, mostly to a neighboring or extreme number."""
    def leaves(part):
        return [part] if isinstance(part, bytes) else [leaf for child in part for leaf in leaves(child)]
    fields = leaves(structure)
    i = rng.randrange(len(fields))
    old = fields[i]
    number = int.from_bytes(old, "little")
    if 0 < len(old) <= 8 and rng.random() < 0.8:
        new = rng.choice([0, -1, number + 1, number - 1, number ^ 1 << rng.randrange(8), rng.randrange(34)])
        fields[i] = (new % (1 << 8 * len(old))).to_bytes(len(old), "little")
    else:
        fields[i] = mutate_bytes(rng, old)
    return flat(fields)


def split(proof):
    end = 47 + int.from_bytes(proof[43:47], "little")
    return proof[:43], proof[47:end], proof[end + 4:-32]


def mutate_file(rng, proofs):
    """Changes a real proof, mostly with its outer lengths and its checksum repaired."""
    proof = rng.choice(proofs)
    (head, content, chain), (_, other_content, other_chain) = split(proof), split(rng.choice(proofs))
    choice = rng.randrange(20)
    if choice == 0:
        return rng.choice([mutate_bytes(rng, proof), proof[:rng.randrange(rng.choice([80, len(proof)]))]])
    if choice == 1:
        return with_checksum(mutate_bytes(rng, proof[:11]) + proof[11:-32])
    if choice == 2:
        chain = rng.choice([b"", chain * 2, other_chain])
        head = head[:8] + bytes([(head[8] - 1 | 1) + bool(chain)]) + head[9:]
    elif choice == 3:
        at = rng.randrange(len(content))
        content = content[:at] + other_content[at:]
    elif choice == 4:  # Swaps the last two signatures or votes.
        size, part = (154, chain) if chain else (66, content)
        part = part[:-2 * size] + part[-size:] + part[-2 * size:-size]
        content, chain = (content, part) if chain else (part, chain)
    elif choice < 11 and chain:
        chain = mutate_bytes(rng, chain)
    else:
        content = mutate_bytes(rng, content)
    return with_checksum(head + sized(4, content) + (sized(4, chain) if chain else b""))


def mutate_and_sign(rng):
    def edit(structure):
        return mutate_field(rng, structure) if rng.random() < 0.75 else flat(structure)
    choice = rng.randrange(4)
    if choice == 0:
        return signed.state(edit, author=rng.choice(signed.AUTHORS), version=rng.randrange(2))
    if choice == 1:
        return signed.after_change(edit, rng.choice(signed.SETTINGS), rng.random() < 0.5)
    return signed.receipt(rng.choice(signed.OPERATIONS), edit, status=rng.choice([0, 0, rng.randrange(22)]))


def random_changes(rng, keys):
    changes = [(journals.RULE, b"", rng.choice([1, 2, 4, 5]))]
    for number in range(2, rng.randint(3, 7)):
        key = rng.choice(keys)
        changes.append(rng.choice([(journals.PUT, key, rng.randbytes(rng.randrange(3)))] * 4 + [
            (journals.DELETE, key, None), (journals.RULE, b"", rng.choice([0, 4])),
            (journals.ERASE, key, rng.choice([number, rng.randrange(number + 2)]))]))
    return changes


def mutate_journal(rng, restored_after):
    """Changes a journal before it is chained, its records before they are signed, or the finished proof."""
    prefix, key = journals.PREFIX, journals.KEY
    choice = rng.randrange(12)
    if choice == 0:  # Names at and beyond their limits.
        prefix = rng.choice([prefix] * 5 + [b"", b"p!", b"p\0", b"\xff" * 128, b"p" * 129])
        key = rng.choice([prefix, prefix + b"!", prefix + b"\0", b"q", prefix.ljust(4000), prefix.ljust(4001)])
    changes = random_changes(rng, [key, key, key, prefix + b"170"])
    edited = rng.randint(1, len(changes)) if 1 <= choice <= 4 else 0
    values = journals.records(changes, lambda n, entry: mutate_field(rng, entry) if n == edited else flat(entry),
                              restored_after, prefix)
    victims = [name for name in values if edited in (0, int(name[-20:])) and (choice != 8 or b"/kept/" in name)]
    victim = rng.choice(victims or list(values))
    stem, authors = victim[:-20], {}
    nearby = stem + b"%020d" % rng.randrange(9)
    if choice == 5:
        values[victim] = mutate_bytes(rng, values[victim])
    elif choice == 6:
        del values[victim]
    elif choice == 7:
        values[rng.choice([nearby, mutate_bytes(rng, victim) or b"k"])] = rng.choice([values.get, values.pop])(victim)
    elif choice == 8:  # Strips a copy, cuts its salt, extends it, or undoes its erasure.
        size = 2 + int.from_bytes(values[victim][:2], "little")
        earlier = journals.records(changes[:int(victim[-20:])], restored_after=restored_after)[victim]
        values[victim] = rng.choice([earlier[:size], earlier[:size + 31], earlier + bytes(32), earlier])
    elif choice == 9:
        authors[victim] = rng.choice([*signed.AUTHORS, mutate_bytes(rng, journals.SYSTEM)])
    elif choice == 10:  # Splices in the records of a fork, or those of a second journal.
        other = rng.choice([prefix, b"pay"])
        fork = journals.records(random_changes(rng, [key]), restored_after=restored_after, prefix=other)
        values |= {name: value for name, value in fork.items() if name[-20:] >= victim[-20:] or other != prefix}
    after = stem[:-1] + bytes([stem[-1] + 1])
    bounds = (rng.choice([stem] * 8 + [b"", stem + b"\0", min(nearby, victim), victim]),
              rng.choice([after] * 8 + [b"", stem + b"\xff", max(nearby, victim) + b"\0"]))
    proof = journals.proof(values, (victim, None) if rng.random() < 0.1 else bounds, authors, restored_after)
    return mutate_file(rng, [proof]) if choice == 11 else proof


def batches(count):
    return [min(BATCH, count - start) for start in range(0, count, BATCH)]


def test_cpp_and_typescript_verifiers_accept_every_released_and_recorded_proof(corpus, compare):
    for cluster, proofs in corpus.items():
        assert proofs and compare(cluster, proofs) == {0: len(proofs)}


def test_cpp_and_typescript_verifiers_accept_proofs_for_every_kind_of_operation_and_cluster_setting(compare):
    proofs = [signed.state(), *map(signed.receipt, signed.OPERATIONS)]
    proofs += [signed.state(author=author, version=version) for author in signed.AUTHORS for version in (0, 1)]
    proofs += [signed.after_change(flat, setting, governed) for setting in signed.SETTINGS for governed in (0, 1)]
    assert compare(signed.CLUSTER_TOML, proofs) == {0: len(proofs)}


def test_cpp_and_typescript_verifiers_enforce_the_byzantine_signature_thresholds(compare):
    cluster, first, second, stranger = signed.BYZANTINE, signed.ADMIN, signed.SECOND_ADMIN, signed.STRANGER
    receipt = functools.partial(signed.receipt, signed.PUT, cluster=cluster)
    state = functools.partial(signed.state, cluster=cluster, bounds=(b"a", b"z"))
    change = functools.partial(signed.after_change, cluster=cluster)
    valid = [receipt(), receipt(signers=[2, 3]), state(), state(signers=[1, 3], gap_signers=[0, 2]),
             state(voters=[0, 2, 3]), change(), change(voters=[3, 1, 0, 2])]
    assert compare(cluster.toml, valid) == {0: len(valid)}
    invalid = []
    for signers in [], [0], [0, 0], [1, 0], [0, 1, 2]:
        invalid += [receipt(signers=signers), state(signers=signers), state(gap_signers=signers)]
    for voters in [], [0, 1], [0, 1, 1]:
        invalid += [state(voters=voters), change(voters=voters)]
    invalid += [state(voters=[0, 1, 2, 3]), state(voters=[1, 0, 2]), change(approvals=[])]
    for other in [], [(first, first)], [(stranger, stranger)], [(second, stranger)], [(second, first)]:
        invalid.append(change(approvals=[(first, first), *other]))
    assert compare(cluster.toml, invalid) == {6: len(invalid)}


def test_cpp_and_typescript_verifiers_accept_an_extra_checkpoint_only_from_the_header_that_must_carry_it(compare):
    def state(checkpoint, carrier, feature_version=9):
        return signed.state(cluster=signed.BYZANTINE, voters=[0, 1, 2], checkpoint=checkpoint, carrier=carrier,
                            feature_version=feature_version)
    valid = [state(100, 132), state(100, 132, 7), state(8159, 8191), state(8193, 8225)]
    assert compare(signed.BYZANTINE.toml, valid) == {0: len(valid)}
    invalid = [state(100, 131), state(100, 133), state(100, 132, 6), state(100, 8192), state(8160, 8192),
               state(8192, 8224), state(0, 32)]
    assert compare(signed.BYZANTINE.toml, invalid) == {6: len(invalid)}


def test_cpp_and_typescript_verifiers_reject_element_counts_that_do_not_match_the_data(compare):
    head, content, _ = split(signed.state())
    proofs = []
    # The number of versions follows the key and the flags, and the number of nodes precedes a node of two entries.
    for at in content.index(signed.KEY + b"\0\1\0\0\0") + 4, content.index(b"\1\0\0\0\2\0" + bytes(32)):
        for count in 0, 2, 2**32 - 1:
            proofs.append(with_checksum(head + sized(4, [content[:at], signed.u(4, count), content[at + 4:]])))
    assert compare(signed.CLUSTER_TOML, proofs) == {6: len(proofs)}


def test_cpp_and_typescript_verifiers_agree_on_cluster_configs_with_changed_epochs_or_limits(corpus, compare):
    def knowing(cluster, chain):
        return f'{cluster}\n[members]\nhandovers = "{base64.b64encode(chain).decode()}"\n'
    for cluster, proofs in corpus.items():
        chain = max((split(proof)[2] for proof in proofs), key=len)
        if chain and "[members]" not in cluster:
            assert compare(knowing(cluster, chain * 2), proofs) == {0: len(proofs)}
    # The receipt is for block 9, but its signer's epoch ended at block 5.
    proofs = [signed.receipt(signed.PUT), signed.after_change(flat, b"", False)]
    assert compare(knowing(signed.CLUSTER_TOML, split(proofs[1])[2]), proofs) == {6: 1, 0: 1}
    for interval, code in (0, 2), (149_716, 0), (149_717, 2):
        assert compare(f"{signed.CLUSTER_TOML}[limits]\ncheckpoint_interval = {interval}\n", proofs[:1]) == {code: 1}
    shifted = signed.CLUSTER_TOML.replace("replicas = 3", "replicas = 3\nepoch = 1")
    assert compare(shifted, proofs) == {6: 2}


def test_cpp_and_typescript_verifiers_agree_on_randomly_mutated_proof_files(corpus, compare):
    rng, codes = random.Random(SEED), collections.Counter()
    for cluster, proofs in corpus.items():
        for size in batches(-(-COUNT // (2 * len(corpus)))):
            codes += compare(cluster, [mutate_file(rng, proofs) for _ in range(size)])
    print("exit codes:", dict(codes))
    assert codes[6]


def test_cpp_and_typescript_verifiers_agree_on_mutated_proofs_with_valid_signatures(compare):
    rng, codes = random.Random(SEED), collections.Counter()
    for size in batches(COUNT // 2):
        codes += compare(signed.CLUSTER_TOML, [mutate_and_sign(rng) for _ in range(size)])
    print("exit codes:", dict(codes))
    assert codes[0] and codes[6]


def test_cpp_and_typescript_verifiers_agree_on_mutated_journal_proofs(compare):
    rng, codes = random.Random(SEED), collections.Counter()
    for cluster, restored_after in (signed.CRASH, None), (signed.RESTORED, 3):
        for size in batches(COUNT // 2):
            codes += compare(cluster.toml, [mutate_journal(rng, restored_after) for _ in range(size)])
    print("exit codes:", dict(codes))
    assert min(codes[0], codes[6]) > COUNT // 10
