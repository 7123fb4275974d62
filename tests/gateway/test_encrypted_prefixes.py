"""The cluster's record of encrypted prefixes, with default options, through `loyal` and the gateway."""
import json
import shutil

import pytest
from rig import b64, prefix, run
from test_encryption import content_of, keyring, owner  # noqa: F401

SECRET, PUBLIC = "marker-that-must-stay-secret", "marker-that-is-public"
REFUSED = 'the prefix "secret/" is encrypted'


def recorded(cluster):
    listed = json.loads(cluster.loyal("keyring recorded -w json"))["prefixes"]
    return {each["prefix"]: each["several_writers"] for each in listed}


def test_plaintext_for_an_encrypted_prefix_reaches_no_replica_on_any_route(cluster, tmp_path):
    running = cluster.gateway()
    running.put("secret/old", "written before the record")
    cluster.loyal("rule set secret/pay/ approved --approvals 2 --parties admin,default")
    cluster.loyal("traitor 1 lie-to-clients")
    cluster.loyal(f"keyring new secret/ --keyring {tmp_path}/app.keyring")

    def refuses_everything(*gateways):
        for gateway in gateways:
            assert REFUSED in gateway.post("kv/put", key=b64("secret/a"), value=b64(SECRET))["message"]
            assert REFUSED in gateway.etcdctl("txn", stdin=f'value("secret/a") = "{SECRET}"\n\n\n\n', code=1)
        for line in ("put secret/a", "put --raw-values secret/a", "put --as reader secret/a", "cas secret/a old",
                     "elect secret/e", "propose put secret/pay/1"):
            assert REFUSED in cluster.loyal(f"{line} {SECRET}", code=5), line
        assert REFUSED in cluster.loyal("txn", stdin=f"\nput k v\n\nput secret/a {SECRET}\n", code=5)
        assert REFUSED in cluster.loyal("import - --exact", stdin=f"secret/a\t{SECRET}\n", code=5)

    refuses_everything(running)
    cluster.loyal("cluster down")
    cluster.loyal("cluster up")
    refuses_everything(cluster.gateway())
    cluster.loyal(f"put public {PUBLIC}")
    cluster.loyal(f"backup {tmp_path}/backup.lkv")
    cluster.loyal("cluster down")
    content = content_of(cluster.folder)
    assert PUBLIC.encode() in content and SECRET.encode() not in content

    restored = ["loyal", "--cluster", tmp_path / "restored"]
    cluster.loyal(f"restore {tmp_path}/backup.lkv --base-port=0 {tmp_path}/restored")
    cluster.at_end.callback(run, *restored, "cluster", "down")
    run(*restored, "cluster", "up")
    assert REFUSED in run(*restored, "put", "secret/a", SECRET, code=5)


def test_only_an_admin_changes_the_record_and_no_keyring_is_written_without_it(cluster, tmp_path):
    path = tmp_path / "app.keyring"
    assert "--no-record" in cluster.loyal(f"keyring new secret/ --keyring {path} --as default", code=5)
    cluster.loyal(f"keyring new secret/ --keyring {tmp_path}/missing/app.keyring", code=2)
    assert not path.exists() and recorded(cluster) == {}
    cluster.loyal(f"keyring new secret/ --keyring {path} --as default --no-record")
    cluster.loyal(f"keyring new other/ --keyring {path}", code=2)
    assert "--no-record" in cluster.loyal(f"keyring add-prefix tokens/ --keyring {path} --as default", code=5)
    assert json.loads(cluster.loyal(f"keyring show --keyring {path} -w json"))["prefixes"] == ["secret/"]
    cluster.loyal(f"keyring add-prefix tokens/ --keyring {path}")
    assert recorded(cluster) == {"tokens/": False}
    cluster.loyal(f"keyring record --keyring {path}")
    cluster.loyal(f"keyring new secret/part/ --keyring {tmp_path}/second.keyring --as default")
    assert recorded(cluster) == {"secret/": False, "tokens/": False}
    assert cluster.loyal("get --prefix= --count") == "0\n", "the record is not among the keys"

    cluster.loyal("keyring unrecord secret/ --as default", code=5)
    cluster.loyal("keyring unrecord secret", code=1)
    cluster.loyal("keyring unrecord secret/")
    cluster.loyal("put secret/a plain")


@pytest.mark.parametrize("is_outdated", [False, True], ids=["missing", "outdated"])
def test_a_list_or_watch_without_the_right_keyring_fails_and_names_the_key(
        cluster, keyring, owner, tmp_path, is_outdated):  # noqa: F811
    options = [f"--keyring={shutil.copy(keyring, tmp_path / 'old')}"] if is_outdated else []
    owner("keyring rotate")
    owner("put secret/a v")
    gateway = cluster.gateway(*options)

    def fails():
        assert "secret/a" in gateway.post("kv/range", **prefix("secret/"))["message"]
        request = {"create_request": {**prefix("secret/"), "start_revision": 1}}
        with gateway.http("/v3/watch", json.dumps(request)) as watch:
            results = (json.loads(line)["result"] for line in watch)
            first = next(each for each in results if "events" in each or "canceled" in each)
        assert "secret/a" in first["cancel_reason"]
        assert "secret/a" in cluster.loyal(f"watch --prefix secret/ --rev 1 --limit 1 {' '.join(options)}", code=6)

    fails()
    assert recorded(cluster) == {"secret/": False}
    owner("put secret/b v --as writer")
    assert recorded(cluster) == {"secret/": True}
    if is_outdated:  # Either writer could have named an unknown key in order to block the other.
        assert len(gateway.post("kv/range", **prefix("secret/"))["kvs"]) == 2
    else:
        fails()


def test_an_older_keyring_does_not_encrypt_with_a_retired_key(cluster, keyring, owner, tmp_path):  # noqa: F811
    older = shutil.copy(keyring, tmp_path / "older")
    leaked = json.loads(owner("keyring show -w json"))["active"]
    owner("keyring rotate")
    owner(f"keyring retire {leaked} --yes")
    shutil.copy(older, keyring)
    refusal = f"active key {leaked} is retired"
    assert refusal in owner("put secret/a v", code=2)
    assert refusal in cluster.gateway(f"--keyring={keyring}").post("kv/put", key=b64("secret/a"))["message"]
    assert refusal in owner(f"keyring share {tmp_path}/sealed --to {'0' * 64}", code=2)
    assert refusal in owner("keyring reencrypt", code=2)
    owner("put public v")
    owner("keyring rotate")
    owner("put secret/a v")
    assert refusal in owner(f"keyring activate {leaked}", code=2)
