"""`loyal export` and `loyal import`, on real processes."""
import base64
import json
import random
import subprocess

import pytest
from rig import PATIENCE_S, SEED, environment, run, soon

FORMATS = ("tsv", "csv", "jsonl", "json")
PIECES = [b'"', b'""', b"'", b"\r", b"\n", b"\r\n", b"\t", b"\\", b" ", b",", b";", b"#", b"# ", b"=", b"-", b"\0",
          b"a", b"1", b"key", b"Value", b"id", b"City", b"C:", b"emp", b"sep=", b"{", b"}", b"[", b"\\x{41}",
          b"base64:", b"\xfc", "ü".encode(), b"\xef\xbb\xbf", b"\xff\xfe", b'{"key":"a","value":"b"}',
          b'{"base64":"YQ=="}']
# Each store looks like the file of another program if it is written without escapes.
MISLEADING = [
    {b"host": b"db\r", b"port": b"5432\r"}, {b'"a"': b'"1"', b'"b"': b'"2"'}, {b"a": b'"x', b"b": b'y"'},
    {b"key": b"value"}, {b"key": b"value", b"z": b"1"}, {b"id": b"city", b"u1": b"Bonn"}, {b"A title": b"", b"b": b"1"},
    {b"city": b"size", b"paris": b"2", b"rome": b"3"}, {b"\xef\xbb\xbfa": b"1"}, {b"\xff\xfea\0": b"\0b\0"},
    {b"a\0b\0c\0d\0": b"\0e\0"}, {b"M\xfcnchen": b"K\xf6ln"}, {b"p": b"C:\temp"}, {b"p": b"a:\nb1"}, {b"sep=": b""},
    {b'{"key":"a",': b'"value":"b"}'}, {b"{}": b""}, {b"LKVBACK1": b"1"}, {b"PK\x03\x04": b""}, {b"# a, b": b""},
    {b"A=1": b"'=2"}, {}, {b"Ab": b"c", b"key": b"value"}, {b"name": b"value"}, {b"alpha2": b"English"},
    {b"a/1": b"1", b"name": b"value"}, {b"u/1": rb"CORP\tom", b"u/2": b"\t\n"}]


def loyal(cluster, *words, stdin=b""):
    done = subprocess.run(["loyal", "--cluster", cluster.folder, "--timeout", "60s", *words], input=stdin,
                          capture_output=True, env=environment(), timeout=3 * PATIENCE_S)
    assert done.returncode == 0, (words, stdin, done.stderr)
    return done.stdout


def stored(cluster):
    lines = loyal(cluster, "get", "--prefix", "", "--hex").decode().splitlines()
    return dict(map(bytes.fromhex, line.split("\t")) for line in lines)


def replace_all(cluster, store):
    loyal(cluster, "del", "--all")
    records = [{name: {"base64": base64.b64encode(data).decode()} for name, data in zip(("key", "value"), record)}
               for record in store.items()]
    loyal(cluster, "import", "-", stdin=json.dumps(records).encode())


def dry_run(directory, name, text, options="", code=0, encoding="utf-8"):
    """Returns the records as a dictionary, or the error message."""
    (directory / name).write_bytes(text.encode(encoding))
    output = run(f"loyal import {name} --dry-run {options} {'' if code else '-w json'}", code, directory)
    return output if code else {item["key"]: item["value"] for item in json.loads(output)["items"]}


def arbitrary_stores():
    chance = random.Random(SEED)

    def text(least):
        if chance.random() < 0.2:
            return chance.randbytes(chance.randint(least, 12))
        return b"".join(chance.choices(PIECES, k=chance.randint(least, 3)))

    # Most detection depends on the first row or on all rows, so most stores are small.
    return [{text(1): text(0) for _ in range(size)} for size in [1, 2, 3] * 5 + [1000]]


def test_arbitrary_keys_and_values_come_back_from_every_format_with_default_options(shared_cluster, tmp_path):
    for number, store in enumerate(MISLEADING + arbitrary_stores()):
        replace_all(shared_cluster, store)
        for name in FORMATS:
            file = tmp_path / f"{number}.{name}"
            loyal(shared_cluster, "export", file)
            replace_all(shared_cluster, {})
            if number % 2:
                loyal(shared_cluster, "import", file)
            else:
                loyal(shared_cluster, "import", "-", stdin=file.read_bytes())
            assert stored(shared_cluster) == store, file.read_bytes()


def test_a_tsv_export_has_only_hexadecimal_escapes(shared_cluster):
    replace_all(shared_cluster, {b"u/1": b"\t\n\\"})
    assert loyal(shared_cluster, "export") == b"u/1\t" + rb"\x{09}\x{0a}\x{5c}" + b"\n"


def test_a_tsv_export_leaves_ordinary_text_unescaped(shared_cluster):
    store = {b"app/greeting": b"hello", b"u/1": '{"name":"Jürgen"}'.encode(), b"u/2": b'"Al" <al@example.org>'}
    replace_all(shared_cluster, store)
    assert loyal(shared_cluster, "export") == b"".join(b"%s\t%s\n" % record for record in store.items())


@pytest.mark.parametrize("name", FORMATS)
def test_an_export_fails_at_a_leased_key_until_an_option_skips_or_keeps_it(shared_cluster, tmp_path, name):
    replace_all(shared_cluster, {b"a": b"1"})
    shared_cluster.loyal("put session token --ttl 1h")
    file = tmp_path / f"all.{name}"
    assert "--skip-leased" in shared_cluster.loyal(f"export {file}", 2) and not file.exists()
    assert "--keep-leased" in shared_cluster.loyal(f"export {file} --resume", 2) and file.exists()
    for option, records in (("--skip-leased", {"a": "1"}), ("--keep-leased", {"a": "1", "session": "token"})):
        assert dry_run(tmp_path, file.name, shared_cluster.loyal(f"export --format {name} {option}")) == records


def test_an_import_fails_at_a_leased_key_until_an_option_skips_or_keeps_it(shared_cluster, tmp_path):
    replace_all(shared_cluster, {})
    shared_cluster.loyal("put a 1 --ttl 1h")
    for text in (shared_cluster.loyal("get a -w json"), shared_cluster.loyal("get --prefix a -w json"),
                 '{"header":{"cluster_id":1},"kvs":[{"key":"YQ==","mod_revision":2,"value":"MQ==","lease":7}]}',
                 '[{"Key":"a","Flags":0,"Value":"MQ==","Session":"adf4238a"}]'):
        assert "--skip-leased" in dry_run(tmp_path, "in", text, code=2)
        assert dry_run(tmp_path, "in", text, "--skip-leased") == {}
        assert dry_run(tmp_path, "in", text, "--keep-leased") == {"a": "1"}
    assert "shows no leases" in dry_run(tmp_path, "in", "a/1\nx\n", "--skip-leased", 2)


@pytest.mark.parametrize("name, text, option, records", [
    ("in.csv", "1;a\r\n2;b\r\n1;c\r\n", "--last-wins", {"1": "c", "2": "b"}),
    ("in.tsv", "1\ta\n1\tc\n", "--last-wins", {"1": "c"}),
    ("in.json", '[{"key":"1","value":"a"},{"key":"1","value":"c"}]', "--last-wins", {"1": "c"}),
    ("in.csv", "Stadt,Land\nBonn,DE\n", "--header", {"Bonn": "DE"}),
    ("in.tsv", "Stadt\tLand\nBonn\tDE\n", "--header", {"Bonn": "DE"}),
    ("in.csv", "alpha2,English\nde,German\n", "--header", {"de": "German"}),
    ("in.tsv", "u/1\tCORP\\tom\nu/2\tx\n", "--no-escapes", {"u/1": "CORP\\tom", "u/2": "x"}),
    ("in.tsv", "u/1\t1\\n2\nu/2\tx\n", "--escapes", {"u/1": "1\n2", "u/2": "x"}),
    ("in.tsv", "id\tcity\nu1\tBonn\n", "--no-header", {"id": "city", "u1": "Bonn"}),
    ("in.tsv", 'b/1\t"x, y"\na\t1\n', "--quotes", {"b/1": "x, y", "a": "1"}),
    ("in.tsv", "b\t1\n# a\t2\n", "--comments", {"b": "1"}),
    ("in.csv", 'key,value\n"# a, b",\n', "--no-comments", {"# a, b": ""}),
    ("in.csv", "key,value,ttl\na,1,60\n", "--columns key,value", {"a": "1"}),
    (".env", "URL=http://$HOST/\n", "--keep-variables", {"URL": "http://$HOST/"}),
    ("in.txt", "url=http\\://a\n", "--no-escapes", {"url": "http\\://a"}),
    ("in.json", '{"header":{"cluster_id":1},"kvs":[{"key":"YQ==","mod_revision":2,"value":"MQ=="}],"more":true}',
     "--partial", {"a": "1"}),
    ("in.json", '[{"key":"a","value":"MQ==","flags":0},{"key":"b","value":null}]', "--format consul",
     {"a": "1", "b": ""})])
def test_an_ambiguous_file_is_refused_with_the_option_that_imports_it(tmp_path, name, text, option, records):
    assert option in dry_run(tmp_path, name, text, code=2)
    assert dry_run(tmp_path, name, text, option) == records


@pytest.mark.parametrize("encoding", ["utf-16le", "utf-16be", "latin1"])
@pytest.mark.parametrize("name, text", [("in.tsv", "u/1\tJürgen\n"), ("in.csv", "u/1,Jürgen\n"),
                                        ("in.json", '{"u/1":"Jürgen"}')])
def test_text_without_a_byte_order_mark_needs_its_encoding_unless_it_is_utf8(tmp_path, name, text, encoding):
    assert "--encoding" in dry_run(tmp_path, name, text, code=2, encoding=encoding)
    assert dry_run(tmp_path, name, text, f"--encoding {encoding}", encoding=encoding) == {"u/1": "Jürgen"}


@pytest.mark.parametrize("options", ["", "--format env"])
def test_a_properties_file_without_escapes_loads(tmp_path, options):
    assert dry_run(tmp_path, "app.properties", "db.port=80\n", options) == {"db.port": "80"}


def test_a_consul_file_without_flags_is_decoded_only_on_request(tmp_path):
    for text in ('[{"key":"a","value":"MQ=="}]', '{"key":"a","value":"MQ=="}\n'):
        assert dry_run(tmp_path, "kv.json", text, "--format consul") == {"a": "1"}
        assert dry_run(tmp_path, "kv.json", text) == {"a": "MQ=="}


def test_a_tsv_export_without_hexadecimal_escapes_imports_with_exact(tmp_path):
    text = 'greeting\thello\nk/1\t"quoted"\nk/2\tC:\\\\x{41}\\n\nk/3\tend\r\n'
    assert dry_run(tmp_path, "old.tsv", text, "--exact") == \
        {"greeting": "hello", "k/1": '"quoted"', "k/2": "C:\\x{41}\n", "k/3": "end\r"}


@pytest.mark.parametrize("text", [b"ui/color\tred\nui/size\tbig\nui/color\tblue\n",
                                  b'{"key":"ui/color","value":"red"}\n{"key":"ui/color","value":"blue"}\n'])
def test_the_last_record_of_a_stream_wins(shared_cluster, text):
    loyal(shared_cluster, "put", "ui/color", "none")
    loyal(shared_cluster, "import", "-", stdin=text)
    assert stored(shared_cluster)[b"ui/color"] == b"blue"


def test_a_stream_stops_before_a_line_that_contradicts_its_start(jobs):
    replace_all(jobs.cluster, {})
    importer = jobs.start("loyal import -", stdin=subprocess.PIPE, stderr=subprocess.PIPE)
    importer.stdin.write(b"a/1\t1\n")
    importer.stdin.flush()
    soon(lambda: stored(jobs.cluster))
    assert b"CRLF" in importer.communicate(b"a/2\t2\r\n", PATIENCE_S)[1] and importer.returncode == 4
    assert stored(jobs.cluster) == {b"a/1": b"1"}


def test_an_import_is_not_resumed_with_other_options(shared_cluster, tmp_path):
    replace_all(shared_cluster, {})
    shared_cluster.loyal("auth add-client loader --rights read,write --prefix a/")
    shared_cluster.loyal(f"keyring new unused/ --no-record --keyring {tmp_path}/app.keyring")
    (tmp_path / "in.tsv").write_text("a/1\t1\nb/1\tCORP\\tom\n")
    state = tmp_path / "state"
    line = f"import {tmp_path}/in.tsv --resume {state}"
    first = f"--as loader --no-escapes --keyring {tmp_path}/app.keyring"
    shared_cluster.loyal(f"{line} {first}", 4)
    shared_cluster.loyal("auth grant loader write --prefix b/")
    for options, cause in ((first.replace("--no-escapes", "--escapes"), "--no-escapes"),
                           (first.replace("loader", "default"), "--as"), ("--as loader --no-escapes", "--keyring"),
                           (f"{first} --last-wins", "--last-wins")):
        error = shared_cluster.loyal(f"{line} {options}", 2)
        assert "it was begun with" in error and cause in error
    left = json.loads(state.read_text())
    of_0_7_0 = {name: value for name, value in left.items() if name != "settings"} | {"loyal_import_state": 1}
    state.write_text(json.dumps(left | {"line": 0, "offset": 0}))
    assert "--keyring" in shared_cluster.loyal(f"{line} --as loader --no-escapes", 2), "also before the first record"
    state.write_text(json.dumps(of_0_7_0))
    assert "another version" in shared_cluster.loyal(f"{line} {first}", 2)
    assert stored(shared_cluster) == {b"a/1": b"1"}
    state.write_text(json.dumps(left))
    assert "resumed after" in shared_cluster.loyal(f"{line} {first}")
    assert stored(shared_cluster) == {b"a/1": b"1", b"b/1": rb"CORP\tom"}


def test_a_shell_script_does_not_delete_after_its_export_has_failed(shared_cluster, tmp_path):
    replace_all(shared_cluster, {b"orders/1": b"paid"})
    (tmp_path / "orders.tsv").touch()
    script = f"export {tmp_path}/orders.tsv\ndel --prefix orders/\n"
    assert "--keep-going" in shared_cluster.loyal("shell", 2, script) and stored(shared_cluster)
    shared_cluster.loyal("shell --keep-going", 2, script)
    assert not stored(shared_cluster)
    assert "takes no arguments" in shared_cluster.loyal("shell", 2, "exit 1\n")
