"""Encrypted values, through `loyal` and through the gateway."""
import base64
import json
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from rig import ENVIRONMENT, GATEWAY, Endpoint, Running, b64, logged, prefix, run, soon

SECRET, PUBLIC = "marker-that-must-stay-secret", "marker-that-is-public"


@pytest.fixture
def keyring(cluster, tmp_path):
    path = tmp_path / "app.keyring"
    cluster.loyal(f"keyring new secret/ --keyring {path}")
    return path


@pytest.fixture
def owner(cluster, keyring):
    """Runs `loyal` with the keyring."""
    return lambda line, **how: cluster.loyal(f"--keyring {keyring} --timeout 60s {line}", **how)


def active_key(owner):
    return json.loads(owner("keyring show -w json"))["active"]


def key_of(cluster, key):
    """Returns the key ID in the header of a stored value."""
    return cluster.loyal(f"get --raw-values --hex {key.encode().hex()}")[24:56]


def content_of(path):
    """Returns a file without its holes, because the files of the state have an apparent size of 1 TiB."""
    return subprocess.run(["tar", "--sparse", "-cC", path.parent, path.name], capture_output=True, check=True).stdout


def unpacked(backup):
    """Returns the content of a backup, which is a Zstandard stream between a magic string and a checksum."""
    stream = backup.read_bytes()[8:-32]
    return subprocess.run(["zstd", "-dc"], input=stream, capture_output=True, check=True).stdout


def test_plaintext_reaches_no_replica_and_is_readable_after_a_key_rotation_and_a_restore(
        cluster, keyring, owner, tmp_path, at_end):
    gateway = cluster.gateway(f"--keyring={keyring}")
    gateway.etcdctl(f"put secret/a {SECRET}")
    gateway.etcdctl(f"put public {PUBLIC}")
    swap = f'value("secret/a") = "{SECRET}"\n\nput secret/b {SECRET}\nget secret/a\n\n\n'
    assert gateway.etcdctl("txn", stdin=swap).split() == ["SUCCESS", "OK", "secret/a", SECRET]
    lease = gateway.post("lease/grant", TTL=600)["ID"]
    gateway.put("secret/leased", SECRET, lease=lease)
    with Running("loyal", "--cluster", cluster.folder, "--keyring", keyring, "elect", "secret/a", SECRET) as leader:
        leader.read()
        assert owner("elect secret/a --query") == SECRET + "\n"
        assert "no keyring was given" in cluster.loyal("elect secret/a --query", code=6)
        assert "1 ahead in the queue" in cluster.loyal("lock secret/a --wait 300ms", code=1)

    old_key = active_key(owner)
    owner("keyring rotate")
    soon(lambda: gateway.put("secret/c", SECRET) and key_of(cluster, "secret/c") == active_key(owner))
    assert gateway.etcdctl("get --prefix secret/ --print-value-only").split() == [SECRET] * 4
    with Running(*gateway.ctl, "watch", "--rev=1", "secret/a") as watch:
        assert watch.read(3) == ["PUT", "secret/a", SECRET]
    assert "3 values are still encrypted" in owner(f"keyring retire {old_key} --yes", code=1)
    assert json.loads(owner("keyring reencrypt -w json"))["values_by_key"] == {active_key(owner): 4}
    assert gateway.post("kv/range", key=b64("secret/leased"))["kvs"][0]["lease"] == lease
    assert owner("history secret/a").count(SECRET) == 2
    assert "--yes" in owner(f"keyring retire {old_key}", code=2)
    owner(f"keyring retire {old_key} --yes")
    assert f"{old_key}, which is not in the keyring" in owner("history secret/a", code=6)
    assert gateway.etcdctl("get secret/a --print-value-only") == SECRET + "\n"

    backup = tmp_path / "backup.lkv"
    cluster.loyal(f"backup {backup}")
    cluster.loyal("cluster down")
    # Finding the public marker shows that the search would find the secret one.
    for content in [unpacked(backup), *map(content_of, cluster.folder.glob("data/replica-*"))]:
        assert PUBLIC.encode() in content and SECRET.encode() not in content
    assert SECRET.encode() not in content_of(cluster.folder)

    restored = ["loyal", "--cluster", tmp_path / "restored", "--keyring", keyring]
    cluster.loyal(f"restore {backup} --base-port=0 {tmp_path}/restored")
    at_end.callback(run, *restored, "cluster", "down")
    assert "loyal keyring adopt" in run(*restored, "get", "secret/a", code=2)
    run(*restored, "keyring", "adopt")
    run(*restored, "cluster", "up", "--gateway", "--gateway-listen=127.0.0.1:0")
    gateway = Endpoint((tmp_path / "restored/run/gateway.url").read_text().strip())
    assert gateway.etcdctl("get secret/a --print-value-only") == SECRET + "\n"


def test_value_comparisons_lose_no_update_while_keys_rotate(cluster, keyring, owner):
    gateways = [cluster.gateway(f"--keyring={keyring}") for _ in range(2)]
    key, rounds = b64("secret/counter"), 10
    gateways[0].put("secret/counter", "0")

    def count_with_transactions(gateway):
        seen, written = 0, []
        while len(written) < rounds:
            response = gateway.post("kv/txn", compare=[{"key": key, "target": "VALUE", "value": b64(str(seen))}],
                                    success=[{"request_put": {"key": key, "value": b64(str(seen + 1))}}],
                                    failure=[{"request_range": {"key": key}}])
            if response.get("succeeded"):
                seen += 1
                written.append(seen)
            else:
                now = int(base64.b64decode(response["responses"][0]["response_range"]["kvs"][0]["value"]))
                assert now > seen, "the comparison failed although the value was equal"
                seen = now
        return written

    def count_with_cas():
        written = []
        while len(written) < rounds:
            seen = int(owner("get secret/counter"))
            if owner(f"cas secret/counter {seen} {seen + 1}", code=None) == "OK\n":
                written.append(seen + 1)
        return written

    # The new key is staged and then activated, and each gateway has loaded it in between.
    staged = json.loads(owner("keyring rotate --stage -w json"))["keys"][-1]
    ahead = shutil.copy(keyring, keyring.with_name("ahead.keyring"))
    cluster.loyal(f"keyring activate {staged} --keyring {ahead}")
    cluster.loyal(f"put secret/probe v --keyring {ahead}")
    soon(lambda: all("kvs" in each.post("kv/range", key=b64("secret/probe")) for each in gateways))
    with ThreadPoolExecutor(8) as pool:
        counters = [pool.submit(count_with_transactions, each) for each in gateways * 2] + [pool.submit(count_with_cas)]
        while not all(each.done() for each in counters):
            cluster.loyal(f"keyring reencrypt --keyring {ahead}", code=None)
        assert sorted(sum((each.result() for each in counters), [])) == list(range(1, 5 * rounds + 1))
    assert owner("get secret/counter").strip() == str(5 * rounds)

    # A watch outlives a rotation, even if the new key is used before its process has reloaded the file.
    with (Running(*gateways[0].ctl, "watch", "--rev=1", "secret/probe") as etcd_watch,
          Running("loyal", "--cluster", cluster.folder, "--keyring", keyring, "watch", "--rev=1", "-wjson",
                  "secret/probe") as loyal_watch):
        for value in ("v", "w", "x", "y"):
            if value != "v":
                owner("keyring rotate")
                owner(f"put secret/probe {value}")
            assert etcd_watch.read(3) == ["PUT", "secret/probe", value]
            assert json.loads(loyal_watch.read()[0])["value"] == value


def test_reads_fail_without_the_encryption_key_and_for_plaintext_or_moved_ciphertext(cluster, keyring, owner, tmp_path):
    gateway, plain_gateway = cluster.gateway(f"--keyring={keyring}"), cluster.gateway()
    owner("put secret/a v")
    for line in ("get secret/a", "get --prefix secret/", "export", "watch secret/a --rev 1"):
        assert "no keyring was given" in cluster.loyal(line, code=6), line
    assert "no keyring was given" in plain_gateway.etcdctl("get secret/a", code=1)
    assert gateway.post("maintenance/hash")["hash"] == plain_gateway.post("maintenance/hash")["hash"]
    other = tmp_path / "other.keyring"
    cluster.loyal(f"keyring new secret/ --keyring {other}")
    assert '"cannot_decrypt"' in cluster.loyal(f"get secret/a --keyring {other} -w json", code=6)
    assert "path is empty" in run("loyal", "--keyring", "", "put", "secret/a", "v", code=2)
    assert "--keyring" in run(GATEWAY, "--cluster", cluster.folder, "--listen=127.0.0.1:0",
                              f"--keyring={tmp_path}/missing", code=5)

    stored = cluster.loyal(f"get --raw-values --hex {b'secret/a'.hex()}").strip()
    assert "--raw-values" in cluster.loyal(f"put --hex {b'secret/moved'.hex()} {stored}", code=2)
    cluster.loyal(f"put --raw-values --hex {b'secret/moved'.hex()} {stored}")
    assert "failed authentication" in gateway.etcdctl("get secret/moved", code=1)
    gateway.etcdctl("del secret/moved")

    cluster.loyal("keyring unrecord secret/")
    plain_gateway.put("secret/plain", "p")
    owner("keyring record")
    assert "is plaintext" in gateway.etcdctl("get secret/plain", code=1)
    watch = gateway.http("/v3/watch", json.dumps({"create_request": {"key": b64("secret/plain"), "start_revision": 1}}))
    assert json.loads(watch.readline())["result"]["created"]
    assert "is plaintext" in json.loads(watch.readline())["result"]["cancel_reason"]
    watch.close()
    assert gateway.etcdctl("get --prefix secret/ --keys-only").split() == ["secret/a", "secret/plain"]
    assert "is plaintext" in owner("keyring reencrypt", code=6)
    owner("keyring reencrypt --plaintext")
    assert gateway.etcdctl("get secret/plain --print-value-only") == "p\n"

    assert "sorted by value" in gateway.etcdctl("get --prefix secret/ --sort-by=VALUE", code=1)
    refusal = gateway.post("kv/txn", compare=[{**prefix("secret/"), "target": "VALUE", "value": b64("v")}])
    assert "cannot be compared" in refusal["message"]
    assert "limit for an encrypted value" in owner("put secret/large --value-file -", stdin="x" * (3 << 19), code=2)

    # A keyring that cannot be loaded must not turn off encryption.
    key = active_key(owner)
    keyring.write_text("corrupt")
    assert "is not a keyring" in owner("get secret/a", code=6)
    gateway.put("secret/a", "w")
    assert key_of(cluster, "secret/a") == key


@pytest.mark.parametrize("has_keyring", [False, True])
def test_a_malformed_ciphertext_does_not_block_reading_or_watching_other_keys(cluster, keyring, tmp_path, has_keyring):
    option = f"--keyring={keyring}" if has_keyring else ""
    gateway, placeholder = cluster.gateway(*option.split()), base64.b64encode(b"\x89LKVENC-UNDECRYPTABLE").decode()
    if not has_keyring:  # These writers do not encrypt.
        cluster.loyal("keyring unrecord secret/")
    cluster.loyal(f"put secret/a before {option}")
    cluster.loyal(f"put --as writer --raw-values --hex {b'secret/b'.hex()} 894c4b56454e43")
    cluster.loyal(f"put secret/c after {option}")

    def loyal(line, code):
        done = subprocess.run(["loyal", "--cluster", cluster.folder, *f"{option} {line}".split()], env=ENVIRONMENT,
                              capture_output=True, text=True, errors="replace", timeout=120, check=False)
        assert done.returncode == code and '"secret/b" cannot be decrypted' in done.stderr, done.stderr
        return done.stdout

    assert loyal("get --prefix secret/", 6).split() == ["secret/a", "before", "secret/c", "after"]
    others = ["secret/a", "before", "secret/c", "after"]
    assert loyal(f"get --prefix secret/ --proof-state {tmp_path}/proof", 6).split() == others
    if has_keyring:
        assert "\t(cannot be decrypted)\n" in loyal(f"verify {tmp_path}/proof", 6)
        assert json.loads(loyal(f"verify {tmp_path}/proof -w json", 6))["items"][2]["value"] == "after"
    cluster.loyal(f"verify {tmp_path}/proof --raw-values --hex")
    (tmp_path / "txn").write_text("\nget secret/ --prefix\n")
    assert loyal(f"txn --file {tmp_path}/txn", 6).split() == ["SUCCESS", *others]
    loyal(f"export {tmp_path}/all.json", 6)
    assert [each["value"] for each in json.loads((tmp_path / "all.json").read_text())] == ["before", "after"]
    changes = loyal("watch --prefix secret/ --rev 1 --limit 3 -w json", 0).splitlines()
    assert [json.loads(each).get("undecryptable", False) for each in changes] == [False, True, False]

    expected = [b64("before"), placeholder, b64("after")]
    assert [each["value"] for each in gateway.post("kv/range", **prefix("secret/"))["kvs"]] == expected
    assert "message" in gateway.post("kv/range", key=b64("secret/b"))
    assert "placeholder" in gateway.post("kv/put", key=b64("secret/b"), value=placeholder)["message"]
    watch = gateway.http("/v3/watch", json.dumps({"create_request": {**prefix("secret/"), "start_revision": 1}}))
    events = []
    while len(events) < 3:
        events += json.loads(watch.readline())["result"].get("events", [])
    watch.close()
    assert [each["kv"]["value"] for each in events] == expected
    deleted = gateway.post("kv/deleterange", **prefix("secret/"), prev_kv=True)
    assert [each["value"] for each in deleted["prev_kvs"]] == expected


@pytest.mark.parametrize("is_outdated", [False, True], ids=["missing", "outdated"])
def test_an_undecryptable_range_fails_in_strict_mode_and_otherwise_returns_logged_placeholders(
        cluster, keyring, owner, tmp_path, capfd, is_outdated):
    options = [f"--keyring={shutil.copy(keyring, tmp_path / 'old')}"] if is_outdated else []
    owner("keyring rotate")
    owner("put secret/a v")
    owner("put secret/b v")
    strict, lenient = (cluster.gateway(*options, f"--undecryptable={mode}") for mode in ("fail", "placeholder"))
    secrets = prefix("secret/")

    def watched(gateway):
        with gateway.http("/v3/watch", json.dumps({"create_request": {**secrets, "start_revision": 1}})) as watch:
            results = (json.loads(line)["result"] for line in watch)
            return next(each for each in results if "events" in each or "canceled" in each)

    for refusal in strict.post("kv/range", **secrets), strict.post("kv/txn", success=[{"request_range": secrets}]):
        assert refusal["http"] == 412 and "secret/a" in refusal["message"] and "keyring" in refusal["message"]
    assert "secret/a" in watched(strict)["cancel_reason"]
    assert len(strict.post("kv/range", **secrets, keys_only=True)["kvs"]) == 2
    assert strict.metric("loyal_gateway_placeholders_total") == 0

    assert len(lenient.post("kv/range", **secrets)["kvs"]) == 2
    assert lenient.metric("loyal_gateway_placeholders_total") == 2
    assert "secret/a" in logged(capfd, "event=placeholder_returned")
    assert watched(lenient)["events"]
    assert lenient.metric("loyal_gateway_placeholders_total") > 2


def test_an_undecryptable_value_cancels_only_the_watches_that_would_receive_it(cluster):
    gateway = cluster.gateway("--undecryptable=fail")
    before = gateway.put("app/a")
    cluster.loyal(f"put --raw-values --hex {b'app/b'.hex()} 894c4b56454e43")
    after = gateway.put("app/c")
    requests = [{"create_request": {**prefix("app/"), "start_revision": at, "watch_id": at}} for at in (before, after)]
    seen = {before: [], after: []}
    with gateway.http("/v3/watch", "".join(map(json.dumps, requests))) as watch:
        while "canceled" not in seen[before] or not seen[after]:
            result = json.loads(watch.readline())["result"]
            keys = [each["kv"]["key"] for each in result.get("events", [])]
            seen[int(result["watch_id"])] += ["canceled"] if "canceled" in result else keys
    assert seen[before] in ([b64("app/a"), "canceled"], ["canceled"]) and seen[after] == [b64("app/c")]


def test_receipts_import_export_and_key_sharing_work_with_encrypted_values(cluster, keyring, owner, tmp_path):
    for index, line in enumerate(("put secret/a old", f"cas secret/a old {SECRET}", "get secret/a")):
        receipt = tmp_path / f"{index}.proof"
        owner(f"{line} --proof {receipt}")
        assert "encrypted with key" in cluster.loyal(f"verify {receipt}")
        assert json.loads(cluster.loyal(f"verify {receipt} -w json"))["encrypted"]
        assert json.loads(owner(f"verify {receipt} -w json"))["value"] == (SECRET if index else "old")

    records = tmp_path / "records.tsv"
    records.write_text(f"secret/first\tv\nsecret/large\t{'x' * (3 << 19)}\n")
    assert "nothing was sent" in owner(f"import {records}", code=2)
    text = "public\t1\nsecret/a\t2\nsecret/empty\t\n"
    owner("import - --exact", stdin=text)
    assert owner("export") == text
    cluster.loyal(f"export --raw-values {tmp_path}/raw.jsonl")
    owner("del --prefix secret/")
    cluster.loyal(f"import --raw-values {tmp_path}/raw.jsonl")
    assert owner("export") == text
    assert "no keyring was given" in cluster.loyal(
        "shell", stdin=f"get secret/a --keyring {keyring}\nget secret/a\n", code=6)

    clients = json.loads(cluster.loyal("auth list -w json"))["clients"]
    reader = next(each["public_key"] for each in clients if each["name"] == "reader")
    for index in range(2):
        sealed, received = tmp_path / f"{index}.sealed", f"--keyring {tmp_path}/reader.keyring"
        fingerprint = json.loads(owner(f"keyring share {sealed} --to {reader} -w json"))["fingerprint"]
        accept = f"keyring accept {sealed} {received} --fingerprint"
        assert "not sealed to" in cluster.loyal(f"{accept} {fingerprint} --as writer", code=6)
        assert "impostor" in cluster.loyal(f"{accept} {'0' * 32} --as reader", code=6)
        assert fingerprint in cluster.loyal(f"{accept} {fingerprint} --as reader")
        assert cluster.loyal(f"get secret/a --as reader {received}").strip() == "2"
        owner("keyring rotate")
        owner("keyring reencrypt")


def test_importing_an_outdated_keyring_does_not_reactivate_a_retired_encryption_key(cluster, keyring, owner, tmp_path):
    clients = json.loads(cluster.loyal("auth list -w json"))["clients"]
    reader = next(each["public_key"] for each in clients if each["name"] == "reader")
    partner, leaked = shutil.copy(keyring, tmp_path / "partner.keyring"), active_key(owner)

    def hand_over(sender, recipient, options="", code=0):
        sealed = tmp_path / "sealed"
        sealed.unlink(missing_ok=True)
        share = f"keyring share {sealed} --to {reader}"
        shared = json.loads(cluster.loyal(f"{share} --keyring {sender} -w json"))
        cluster.loyal(f"keyring accept {sealed} --fingerprint {shared['fingerprint']} --as reader "
                      f"--keyring {recipient} {options}", code=code)
        if code:
            return None
        shown = json.loads(cluster.loyal(f"keyring show --keyring {recipient} -w json"))
        return shown["keys"], shown["active"], shown["retired"]

    def warnings_of(line):
        words = ["loyal", "--cluster", cluster.folder, "--keyring", keyring, "--timeout=60s", "keyring", *line.split()]
        return subprocess.run(words, capture_output=True, text=True, env=ENVIRONMENT, check=True).stderr

    oldest = shutil.copy(keyring, tmp_path / "oldest.keyring")
    owner("keyring rotate")
    rotated = shutil.copy(keyring, tmp_path / "rotated.keyring")
    owner(f"keyring retire {leaked} --yes")
    new = active_key(owner)
    assert warnings_of(f"share {tmp_path / 'full.sealed'} --to {reader} --with-retired") == ""
    assert hand_over(partner, keyring) == ([new], new, [leaked])
    hand_over(keyring, partner, code=2)  # The partner must decide whether to keep the retired key.
    assert partner.read_bytes() == oldest.read_bytes()
    assert hand_over(keyring, partner, "--no-retire") == ([leaked, new], new, [])
    hand_over(shutil.copy(keyring, tmp_path / "without-record.keyring"), partner, "--retire", code=2)
    assert hand_over(keyring, partner, "--retire") == ([new], new, [leaked])

    # The record of retired keys also applies if the keyring file is lost.
    keyring.unlink()
    hand_over(oldest, keyring, code=2)  # Its active key is the retired one.
    assert not keyring.exists()
    assert hand_over(rotated, keyring) == ([new], new, [leaked])

    # Overwriting the file brings the key back, but not unnoticed.
    shutil.copy(rotated, keyring)
    for line in ("add-prefix tokens/", "show"):
        assert f"`loyal keyring retire {leaked} --yes`" in warnings_of(line)
    assert leaked not in warnings_of(f"retire {leaked} --yes") + warnings_of("show")
