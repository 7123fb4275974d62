"""The package: its installation, its signature check and its decoder of seals."""
import collections
import ctypes
import hashlib
import itertools
import json
import random
import subprocess
from pathlib import Path

from signed_proofs import SODIUM

PROOFS = Path(__file__).parent / "proofs"
TSC = Path(__file__).resolve().parents[2] / "client/verifier/node_modules/.bin/tsc"
P, L = 2**255 - 19, 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P
IDENTITY = (0, 1)


def call(dist, function, cases):
    """Calls a function of the library with each list of byte strings. Bytes in the results are hexadecimal."""
    script = f"""import {{ {function} }} from '{(dist / "index.js").as_uri()}'; import fs from 'node:fs';
        const results = JSON.parse(fs.readFileSync(0)).map((c) => {function}(...c.map((a) => new Uint8Array(a))));
        console.log(JSON.stringify(results, (_, v) => v instanceof Uint8Array ? Buffer.from(v).toString('hex') : v));"""
    return json.loads(subprocess.check_output(["node", "--input-type=module", "-e", script],
                                              input=json.dumps([list(map(list, c)) for c in cases]), text=True))


def add(a, b):
    t = D * a[0] * b[0] * a[1] * b[1] % P
    return (a[0] * b[1] + a[1] * b[0]) * pow(1 + t, -1, P) % P, (a[1] * b[1] + a[0] * b[0]) * pow(1 - t, -1, P) % P


def times(n, point):
    result = IDENTITY
    for bit in bin(n)[2:]:
        result = add(add(result, result), point if bit == "1" else IDENTITY)
    return result


def point_at(y):
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    root = pow(square, (P + 3) // 8, P)
    x = next(x for x in (root, root * pow(2, (P - 1) // 4, P) % P) if x * x % P == square)
    return (P - x if x & 1 else x), y


def encode(point):
    return (point[1] | (point[0] & 1) << 255).to_bytes(32, "little")


def test_the_typescript_verifier_accepts_and_rejects_the_same_ed25519_signatures_as_libsodium(dist):
    rng, base = random.Random(1), point_at(4 * pow(5, -1, P) % P)
    generator = times(L, point_at(3))
    torsion = [times(i, generator) for i in range(8)]
    assert len(set(torsion)) == 8
    a, r = rng.randrange(L), rng.randrange(L)
    keys, nonces = ([encode(add(point, t)) for t in torsion] for point in (times(a, base), times(r, base)))
    small = [encode(t) for t in torsion]
    # y >= p with either sign, and x = 0 with the sign bit set.
    unusual = [(y | sign << 255).to_bytes(32, "little") for y in [*range(P, 2**255), 1, P - 1] for sign in (0, 1)]
    cases = []

    def sign(kind, key, secret, nonce, nonce_secret, offset=0):
        message = rng.randbytes(8)
        k = int.from_bytes(hashlib.sha512(nonce + key + message).digest(), "little") % L
        cases.append((kind, key, message, nonce + ((nonce_secret + k * secret) % L + offset).to_bytes(32, "little")))

    for _ in range(4):
        sign("honest", keys[0], a, nonces[0], r)
        sign("wrong S", keys[0], a, nonces[0], r, 1)
        for multiple in (1, 2, 8, 14):
            sign("S above L", keys[0], a, nonces[0], r, multiple * L)
        for nonce in nonces[1:]:
            sign("valid only with the cofactor", keys[0], a, nonce, r)
        for key, nonce in itertools.product(keys[1:], nonces):
            sign("mixed order", key, a, nonce, r)
        for point in small + unusual:
            sign("small or non-canonical key", point, 0, nonces[0], r)
            for key in keys[:2]:
                sign("small or non-canonical R", key, a, point, 0)
    verdicts = collections.defaultdict(set)
    actual = call(dist, "verifySignature", [case[1:] for case in cases])
    for (kind, key, message, signature), accepted in zip(cases, actual, strict=True):
        expected = SODIUM.crypto_sign_verify_detached(signature, message, ctypes.c_ulonglong(len(message)), key) == 0
        assert accepted == expected, (kind, key.hex(), message.hex(), signature.hex())
        verdicts[kind].add(accepted)
    assert verdicts.pop("honest") == {True} and verdicts.pop("mixed order") == {True, False}
    assert all(verdict == {False} for verdict in verdicts.values())


def test_the_verifier_decodes_write_protection_metadata_of_a_record_and_ignores_it_if_malformed(dist):
    client = bytes(range(16))
    plain = dict(writeOnce=False, creatorOnly=False, erased=False, maintainedByReplicas=False, organization="")
    seals = {
        b"\0\0": {}, b"\1\1A": dict(writeOnce=True, organization="41"),
        b"\2\0" + client: dict(creatorOnly=True, clientId=client.hex()),
        b"\x0d\0\2\1A\1B": dict(writeOnce=True, erased=True, approvers=["41", "42"]),
        b"\x14\0" + client + b"\0": dict(maintainedByReplicas=True, clientId=client.hex(), approvers=[]),
    }
    assert call(dist, "decodeAuthor", [[b"a\0" + seal] for seal in seals]) == [
        {"author": "61", "seal": plain | fields} for fields in seals.values()]
    malformed = [seal[:n] for seal in seals for n in range(len(seal))] + [seal + b"x" for seal in seals] + [b"\x20\0"]
    fields = [[b"a"]] + [[b"a\0" + seal] for seal in malformed]
    assert call(dist, "decodeAuthor", fields) == [{"author": "61"}] * len(fields)


def test_the_typescript_verifier_escapes_untrusted_keys_and_text_as_the_test_vectors_specify(dist):
    vectors = json.loads((PROOFS.parent / "quoted_text.json").read_bytes())
    for function, field in ("quote", "text"), ("quoteKey", "key"):
        assert call(dist, function, [[bytes.fromhex(v["hex"])] for v in vectors]) == [v[field] for v in vectors]


def test_the_describe_function_lists_every_record_of_a_proof_in_the_format_of_release_0_4_0(dist):
    def described(name):
        script = f"""import * as v from '{(dist / "index.js").as_uri()}'; import fs from 'node:fs';
            const cluster = v.parseCluster(fs.readFileSync('{(PROOFS / name).parent}/cluster.toml', 'utf8'));
            const proof = v.verifyProof(fs.readFileSync('{PROOFS / name}'), cluster);
            console.log(JSON.stringify([v.describe(proof).records, proof.items?.map((i) => v.quoteKey(i.key))]));"""
        return json.loads(subprocess.check_output(["node", "--input-type=module", "-e", script]))

    records, keys = described("journal/entries.bin")
    assert keys and [dict(fields)["Key"] for fields in records] == keys
    assert [label for label, _ in records[0][:4]] == ["Key", "Value", "Author", "Committed"]
    [unprotected], _ = described("bft/put.bin")
    assert "Rule" not in dict(unprotected)


def test_the_verifier_npm_package_installs_offline_and_verifies_a_proof(tarball, tmp_path):
    (tmp_path / "package.json").write_text('{"type": "module"}')
    subprocess.run(["npm", "install", "--offline", "--no-audit", "--no-fund", "--cache", "cache", tarball],
                   cwd=tmp_path, check=True)
    proof, cluster = PROOFS / "bft/put.bin", PROOFS / "bft/cluster.toml"
    for arguments, code in ([proof, cluster], 0), ([proof, PROOFS / "f2/cluster.toml"], 6), ([proof, proof], 2):
        command = [tmp_path / "node_modules/.bin/loyal-verify", arguments[0], "--cluster", arguments[1]]
        assert subprocess.run(command).returncode == code
    (tmp_path / "use.js").write_text(f"""import fs from 'node:fs'; import * as v from 'loyalkv-verifier';
        const cluster = v.parseCluster(fs.readFileSync('{cluster}', 'utf8'));
        console.log(v.describe(v.verifyProof(fs.readFileSync('{proof}'), cluster)).proven[0]);""")
    assert 'set the key "a/1"' in subprocess.check_output(["node", "use.js"], cwd=tmp_path, text=True)
    for name in "verify.html", "THIRD-PARTY-NOTICES.txt", "types/index.d.ts":
        assert (tmp_path / "node_modules/loyalkv-verifier/dist" / name).is_file()
    # The type declarations must not refer to the bundled libraries, which are not installed.
    (tmp_path / "use.ts").write_text("import * as v from 'loyalkv-verifier'; v.parseCluster('').id.at(0);")
    subprocess.run([TSC, *"--noEmit --strict --module nodenext --lib es2022 use.ts".split()], cwd=tmp_path, check=True)
