"""Client keys in a PKCS#11 token (SoftHSM2) and in files with a passphrase."""
import ctypes
import json
import os
import select
import shutil
import subprocess
from pathlib import Path

import pytest
from rig import PATIENCE_S, PROGRAMS, approval_of, environment, run

MODULE = Path("/usr/lib/softhsm/libsofthsm2.so")
QUIRKY = f"module-path={PROGRAMS}/loyal_token_quirks.so"
PIN = "pin-271828"
needs_softhsm = pytest.mark.skipif(not MODULE.exists() or not shutil.which("softhsm2-util"),
                                   reason="softhsm2 is not installed")


def secret_file(path, text):
    path.touch(0o600)
    path.write_text(text + "\n")
    return path


class Token:
    def __init__(self, folder):
        self.folder, self.settings = folder, folder / "softhsm2.conf"
        (folder / "tokens").mkdir()
        self.settings.write_text(f"directories.tokendir = {folder}/tokens\nlog.level = ERROR\n")
        self.pin_file = secret_file(folder / "pin", PIN)
        self.run(f"softhsm2-util --init-token --free --label office --pin {PIN} --so-pin other-{PIN}")

    def run(self, line, code=0, stdin=""):
        """Runs without a controlling terminal, so that a missing PIN is an error."""
        return run(f"setsid --wait env SOFTHSM2_CONF={self.settings} {line}", code, self.folder, stdin)

    def private_key_flags(self, monkeypatch):
        """Asks the token whether its only private key is local, always sensitive and never extractable."""
        monkeypatch.setenv("SOFTHSM2_CONF", str(self.settings))
        module, word, pointer = ctypes.CDLL(str(MODULE)), ctypes.c_ulong, ctypes.byref
        slots, count, session, key, private = (word * 2)(), word(2), word(), word(), word(3)

        def attribute(kind, value):
            return (word * 3)(kind, ctypes.addressof(value), ctypes.sizeof(value))

        assert module.C_Initialize(None) == 0
        module.C_GetSlotList(1, slots, pointer(count))
        module.C_OpenSession(word(slots[0]), word(4), None, None, pointer(session))
        assert module.C_Login(session, word(1), PIN.encode(), word(len(PIN))) == 0
        module.C_FindObjectsInit(session, attribute(0, private), word(1))
        module.C_FindObjects(session, pointer(key), word(1), pointer(count))
        flags = {kind: ctypes.c_bool() for kind in (0x163, 0x164, 0x165)}
        for kind, flag in flags.items():
            assert module.C_GetAttributeValue(session, key, attribute(kind, flag), word(1)) == 0
        module.C_Finalize(None)
        return [flag.value for flag in flags.values()]


@needs_softhsm
def test_a_membership_change_can_be_approved_with_a_key_held_in_a_pkcs11_token(tmp_path, cluster, monkeypatch):
    token = Token(tmp_path)
    token.run(f"loyal key new officer --client --token pkcs11:token=office?pin-value={PIN}")
    stored = (tmp_path / "officer.key").read_text()
    assert "token: pkcs11:" in stored and "secret" not in stored and PIN not in stored
    cluster.loyal("members set approvers=admin,officer.toml approvals=2 --timeout 90s")

    approve = approval_of(cluster.loyal("members replace 2 --no-wait", 4))
    loyal = f"loyal --cluster {cluster.folder} --timeout 90s"
    uri = f"pkcs11:token=office;object=officer?module-path={MODULE}"
    assert "LOYAL_PIN_FILE" in token.run(f"{loyal} --key {uri} {approve}", 5)
    assert "failed to log in" in token.run(f"{loyal} --key {uri}&pin-value=wrong-pin {approve}", 5)
    script = token.run(f"{loyal} --key {uri}&pin-value=wrong-pin shell --keep-going", 5, "get a\nget b\nget c\n")
    assert (script.count("failed to log in"), script.count("was not tried again")) == (1, 2)
    assert cluster.json("members")["changes"]
    token.run(f"{loyal} --key {uri}&pin-source=file:{token.pin_file} {approve}")
    assert cluster.json("members")["members"][2]["name"] == "replica-2.2"
    assert token.private_key_flags(monkeypatch) == [True, True, True]

    # While a client is connected, the key disappears and returns, and then the token disappears.
    with subprocess.Popen(["loyal", "--cluster", cluster.folder, "--key", tmp_path / "officer.key", "shell",
                           "--keep-going"],
                          text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          env=environment() | {"SOFTHSM2_CONF": token.settings, "LOYAL_PIN_FILE": token.pin_file}
                          ) as shell:
        print("put first 1", file=shell.stdin, flush=True)
        assert "OK" in shell.stdout.readline()
        objects = [file for file in tmp_path.glob("tokens/*/*.object") if file.name != "token.object"]
        for file in objects:
            file.rename(file.with_suffix(".hidden"))
        print("put first 2", file=shell.stdin, flush=True)
        assert "definitely not applied" in shell.stderr.readline()
        for file in objects:
            file.with_suffix(".hidden").rename(file.with_stem(f"{file.stem}-back"))
        # SoftHSM2 finds only files with new names, and only after the token has been modified.
        token.run(f"loyal key new other --client --token pkcs11:token=office?pin-value={PIN}")
        print("put first 3", file=shell.stdin, flush=True)
        assert select.select([shell.stdout, shell.stderr], [], [], PATIENCE_S)[0] == [shell.stdout]
        assert "OK" in shell.stdout.readline()
        token.run("softhsm2-util --delete-token --token office")
        complaint = shell.communicate("put second 2\n", PATIENCE_S)[1]
    assert shell.returncode == 3 and "cannot sign with the client's key" in complaint, complaint
    cluster.loyal("get second", 1)


@needs_softhsm
def test_an_existing_pkcs11_key_is_reused_only_if_named_explicitly_and_errors_never_show_the_pin(tmp_path):
    token = Token(tmp_path)
    new = f"LOYAL_PIN_FILE={token.pin_file} loyal -w json key new"
    first = json.loads(token.run(f"{new} org --host 127.0.0.1 --token pkcs11:token=office"))
    assert "secret: " in (tmp_path / "org.key").read_text()
    assert ";object=org-admin" in token.run(f"{new} org-admin --client --out other --token pkcs11:token=office", 2)
    again = json.loads(token.run(f"{new} again --client --token pkcs11:token=office;object=org-admin"))
    assert again["public_key"] == first["admin_public_key"]
    assert "can only sign" in token.run("loyal backup verify b.lkv --decrypt-with again.key", 2)
    for path, query, code, complaint in [("token=absent", "", 3, "no PKCS#11 token matches"),
                                         ("token=office;object=absent", "", 2, "has no Ed25519 key"),
                                         ("tokn=office", "", 2, "invalid PKCS#11 URI"),
                                         ("token=%zz", "", 2, "invalid PKCS#11 URI"),
                                         ("token=office", f"&pin={PIN}", 2, "invalid PKCS#11 URI"),
                                         ("token=office", f"&module-name=softhsm2;pin-value={PIN}", 2, "separated by"),
                                         ("token=office", "&module-path=module.so", 2, "absolute"),
                                         ("token=office", f"&module-path={tmp_path}/none.so", 3, "cannot load")]:
        printed = token.run(f"{new} x --client --token pkcs11:{path}?pin-value={PIN}{query}", code)
        assert complaint in printed and PIN not in printed
    assert not list(tmp_path.glob("x.*"))


@needs_softhsm
def test_the_gateway_works_with_a_pkcs11_key_and_keyring_sharing_with_a_passphrase_protected_key(tmp_path, cluster):
    token = Token(tmp_path)
    secrets = f"LOYAL_PIN_FILE={token.pin_file} LOYAL_PASSPHRASE_FILE={secret_file(tmp_path / 'words', 'sesame')}"
    loyal = f"loyal --cluster {cluster.folder} -w json"
    cluster.loyal("keyring new secret/ --keyring first.keyring")

    def receive_keyring(name, protection, code):
        public_key = json.loads(token.run(f"{secrets} {loyal} key new {name} --client {protection}"))["public_key"]
        cluster.loyal(f"auth add-client {name} --public-key {public_key} --rights rw")
        shared = cluster.json(f"keyring share {name}.sealed --to {public_key} --keyring first.keyring")
        return token.run(f"{secrets} {loyal} keyring accept {name}.sealed --fingerprint {shared['fingerprint']} "
                         f"--key {name}.key --keyring {name}.keyring", code)

    receive_keyring("bob", "--passphrase-file words", 0)
    assert "can only sign" in receive_keyring("app", "--token pkcs11:token=office", 2)

    gateway = f"loyal-gateway --cluster {cluster.folder} --listen 127.0.0.1:0 --key"
    assert "LOYAL_PASSPHRASE_FILE" in token.run(f"{gateway} bob.key", 5)
    assert "failed to log in" in token.run(f"LOYAL_PIN_FILE=words {gateway} app.key", 5)
    assert "no PKCS#11 token matches" in token.run(f"{secrets} {gateway} pkcs11:token=absent", 71)
    up = f"{loyal} cluster up --gateway --gateway-listen 127.0.0.1:0 --keyring bob.keyring --key"
    assert "LOYAL_PIN_FILE" in token.run(f"{up} pkcs11:token=office?pin-value={PIN}", 2)
    url = json.loads(token.run(f"{secrets} {up} app.key"))["gateway"]["url"]
    run(f"etcdctl --endpoints {url} --command-timeout {PATIENCE_S}s put secret/a signed-in-the-token")
    assert cluster.loyal("get secret/a --keyring first.keyring") == "signed-in-the-token"


def at_terminal(words, answers, cwd):
    """Types one answer after each prompt. Returns the exit code and everything that the terminal showed."""
    keyboard, terminal = os.openpty()
    with subprocess.Popen(["setsid", "--ctty", "--wait", *words], stdin=terminal, stdout=terminal, stderr=terminal,
                          cwd=cwd, env=environment()) as process:
        try:
            shown = ""
            for number, answer in enumerate(answers, 1):
                while shown.count("Enter the ") < number:
                    assert select.select([keyboard], [], [], PATIENCE_S)[0], shown
                    shown += os.read(keyboard, 4096).decode()
                os.write(keyboard, answer.encode())
            code = process.wait(PATIENCE_S)
            while select.select([keyboard], [], [], 0)[0]:
                shown += os.read(keyboard, 4096).decode()
            return code, shown
        finally:
            process.kill()
            os.close(keyboard)
            os.close(terminal)


@needs_softhsm
@pytest.mark.parametrize("device", ["yubihsm", "nethsm"])
def test_a_key_is_generated_and_found_by_name_on_nonstandard_pkcs11_tokens(tmp_path, device):
    token = Token(tmp_path)
    new = f"TOKEN_QUIRK={device} LOYAL_PIN_FILE={token.pin_file} loyal -w json key new"
    first = json.loads(token.run(f"{new} app --client --token pkcs11:token=office?{QUIRKY}"))
    token.run(f"{new} other --client --token pkcs11:token=office?{QUIRKY}")
    again = json.loads(token.run(f"{new} again --client --token pkcs11:token=office;object=app?{QUIRKY}"))
    assert again["public_key"] == first["public_key"]
    assert "already has a key" in token.run(f"{new} app --client --out x --token pkcs11:token=office?{QUIRKY}", 2)
    assert "several keys" in token.run(f"LOYAL_PIN_FILE={token.pin_file} TOKEN_QUIRK={device} loyal --cluster "
                                       f"{stopped_cluster(tmp_path)} --key pkcs11:token=office?{QUIRKY} get a", 2)
    assert "has no Ed25519 key" in token.run(f"{new.replace(device, 'rsa', 1)} y --client "
                                             f"--token pkcs11:token=office;object=app?{QUIRKY}", 2)


def stopped_cluster(folder):
    run(f"loyal cluster init {folder}/cluster --replicas 4 --base-port 0 --experiments")
    return folder / "cluster"


@needs_softhsm
def test_the_last_pkcs11_login_attempt_requires_an_interactively_typed_pin(tmp_path):
    token, failures = Token(tmp_path), tmp_path / "wrong-pins"
    failures.touch()
    uri, stale = f"pkcs11:token=office?{QUIRKY}", secret_file(tmp_path / "stale", "outdated")
    new = "loyal key new app --client --token"
    for _ in range(2):
        assert "failed to log in" in token.run(f"TOKEN_QUIRK=card LOYAL_PIN_FILE={stale} {new} {uri}", 5)
    gateway = f"loyal-gateway --cluster {stopped_cluster(tmp_path)} --listen 127.0.0.1:0 --key"
    for line in [f"LOYAL_PIN_FILE={stale} {new} {uri}", f"{new} {uri}&pin-value=outdated", f"{new} {uri}",
                 f"{new} {uri}&pin-source=file:{stale}", f"LOYAL_PIN_FILE={stale} {gateway} {uri}"]:
        assert "one more wrong PIN" in token.run(f"TOKEN_QUIRK=card {line}", 5)
    assert failures.stat().st_size == 2
    words = ["env", "TOKEN_QUIRK=card", f"SOFTHSM2_CONF={token.settings}", *new.split(), uri]
    code, shown = at_terminal(words, [f"{PIN}\n"], tmp_path)
    assert code == 0 and "last attempt" in shown and failures.stat().st_size == 0


def test_a_key_file_passphrase_can_be_set_and_removed_and_is_preserved_by_a_cluster_restore(tmp_path, cluster):
    key = cluster.folder / "keys/client-admin.key"
    plain = key.read_text()
    protect = ["loyal", "key", "protect", key]
    assert at_terminal(protect, ["one\n", "two\n"], tmp_path)[0] == 2
    assert at_terminal(protect, ["on\x03"], tmp_path)[0] == 5
    assert key.read_text() == plain
    code, shown = at_terminal(protect, ["open sesame\n"] * 2, tmp_path)
    assert code == 0 and "sesame" not in shown and "secret: " not in key.read_text()

    assert at_terminal(["loyal", "--cluster", cluster.folder, "members"], ["open sesame\n"], tmp_path)[0] == 0
    put = f"loyal --cluster {cluster.folder} --as admin put a 1"
    assert "LOYAL_PASSPHRASE_FILE" in run(f"setsid --wait {put}", 5)
    assert "wrong passphrase" in run(f"env LOYAL_PASSPHRASE_FILE={secret_file(tmp_path / 'bad', 'open')} {put}", 5)
    assert "client admin" in cluster.loyal("cluster check --as admin")
    assert "replica key" in run(f"loyal key protect {cluster.folder}/keys/replica-0.key", 2)

    cluster.loyal("put a 1")
    cluster.loyal("cluster down")
    survivors = " ".join(f"--from-data {cluster.folder}/data/replica-{number}" for number in range(4))
    restored = cluster.json(f"restore new --base-port 0 {survivors}")
    assert sorted(restored["keys_copied"]) == ["admin", "default"]
    assert (tmp_path / "new/keys/client-admin.key").read_text() == key.read_text()

    run(f"env LOYAL_PASSPHRASE_FILE={secret_file(tmp_path / 'good', 'open sesame')} loyal key unprotect {key}")
    assert key.read_text() == plain
