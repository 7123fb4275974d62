"""`loyal export`, `loyal txn` and `loyal get` on ranges of several pages."""
import json
import resource
import signal
import subprocess

import pytest
from rig import PATIENCE_S, environment

RECORDS = "a\t100\n" + "".join(f"m/{number:04}\t{'x' * 200}\n" for number in range(2_500)) + "z\t0\n"
TRANSFER = "\nput a 0\nput z 100\n"


@pytest.fixture
def accounts(shared_cluster):
    shared_cluster.loyal("del --all")
    shared_cluster.loyal("import - --exact", stdin=RECORDS)
    return shared_cluster


def start(cluster, *words, **options):
    return subprocess.Popen(["loyal", "--cluster", cluster.folder, "--timeout", "60s", *words], env=environment(),
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options)


def compact(cluster):
    cluster.loyal(f"compact {cluster.json('put a 0')['revision']}")


def export_beside(cluster, disturb, *options):
    """The full pipe holds up the export within its first page."""
    with start(cluster, "export", *options) as export:
        first = export.stdout.readline()
        disturb()
        return first + export.stdout.read(), export.stderr.read(), export.wait(PATIENCE_S)


def export_a_part(cluster, file, *options):
    """A limit on the file's size stops the export in its second page."""
    def limit_size():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (300_000, 300_000))

    with start(cluster, "export", file, *options, preexec_fn=limit_size) as export:
        assert "--resume" in export.communicate(timeout=3 * PATIENCE_S)[1] and export.returncode != 0


def test_an_export_does_not_tear_a_transaction(accounts):
    assert export_beside(accounts, lambda: accounts.loyal("txn", stdin=TRANSFER)) == (RECORDS, "", 0)


def test_a_compaction_fails_an_export_unless_it_is_no_snapshot(accounts):
    _, error, code = export_beside(accounts, lambda: compact(accounts))
    assert code == 1 and "incomplete" in error and "--no-snapshot" in error
    text, error, code = export_beside(accounts, lambda: compact(accounts), "--no-snapshot")
    assert (text.count("\n"), error, code) == (RECORDS.count("\n"), "", 0)


def test_a_resumed_export_continues_its_snapshot(accounts, tmp_path):
    file = tmp_path / "all.tsv"
    revision = accounts.json("get --prefix a")["revision"]
    export_a_part(accounts, file)
    accounts.loyal("txn", stdin=TRANSFER)
    assert f"begun at revision {revision}" in accounts.loyal(f"export {file} --resume --rev {revision + 1}", 2)
    assert accounts.json(f"export {file} --resume")["revision"] == revision
    assert file.read_text() == RECORDS and list(tmp_path.iterdir()) == [file]


def test_a_resumed_export_whose_revision_is_compacted_continues_only_without_a_snapshot(accounts, tmp_path):
    file = tmp_path / "all.tsv"
    export_a_part(accounts, file)
    accounts.loyal("txn", stdin=TRANSFER)
    compact(accounts)
    assert "--resume --no-snapshot" in accounts.loyal(f"export {file} --resume", 1)
    assert accounts.json(f"export {file} --resume --no-snapshot")["revision"] is None
    assert file.read_text() == RECORDS.replace("z\t0", "z\t100") and list(tmp_path.iterdir()) == [file]


@pytest.mark.parametrize("name, options", [("part.tsv", "--prefix m/"), ("part", "--prefix 6d2f --hex --format csv"),
                                           ("part.json", "--prefix m/ --no-snapshot"), ("part.tsv", "--keep-leased"),
                                           ("part.db", "--prefix m/ --format jsonl")])
def test_a_resumed_export_keeps_the_options_that_it_began_with(accounts, tmp_path, name, options):
    file, whole = tmp_path / name, tmp_path / f"whole-{name}"
    accounts.loyal("put y leased --ttl 1h")
    accounts.loyal(f"export {whole} {options}")
    export_a_part(accounts, file, *options.split())
    accounts.loyal(f"export {file} --resume")
    assert file.read_text() == whole.read_text()


def test_an_export_is_not_resumed_with_other_options(accounts, tmp_path):
    file = tmp_path / "part.tsv"
    export_a_part(accounts, file, "--prefix", "m/", "--skip-leased", "--no-snapshot")
    part = file.read_bytes()
    accounts.loyal(f"keyring new unused/ --no-record --keyring {tmp_path}/app.keyring")
    for options, cause in (("--prefix ''", "--prefix"), ("--prefix m", "--prefix"), ("--format jsonl", "--format tsv"),
                           ("--keep-leased", "--skip-leased"), ("--rev 1", "--no-snapshot"),
                           ("--raw-values", "--raw-values"), ("--as admin", "--as"),
                           (f"--keyring {tmp_path}/app.keyring", "--keyring")):
        error = accounts.loyal(f"export {file} --resume {options}", 2)
        assert "it was begun with" in error and cause in error and file.read_bytes() == part


def test_an_export_is_not_resumed_if_its_options_are_unknown(accounts, tmp_path):
    file, saved = tmp_path / "all.json", tmp_path / "all.json.loyal-resume"
    export_a_part(accounts, file, "--prefix", "m/")
    part, state = file.read_bytes(), json.loads(saved.read_text())
    for text, cause in ((f"{state['cluster_id']} {state['revision']}\n", "another version"),  # as 0.7.0 writes it
                        (json.dumps(state | {"prefix_hex": "m/"}), "corrupt"),
                        (json.dumps(state | {"cluster_id": "0" * 64}), "another cluster")):
        saved.write_text(text)
        assert cause in accounts.loyal(f"export {file} --resume", 2)
    saved.unlink()
    for options in "", "--no-snapshot", f"--rev {state['revision']}":
        assert f"{saved} is missing" in accounts.loyal(f"export {file} --resume {options}", 2)
    assert file.read_bytes() == part
    file.unlink()
    accounts.loyal(f"export {file} --resume")
    assert len(json.loads(file.read_text())) == RECORDS.count("\n") and not saved.exists()


def test_a_resumed_export_fails_if_its_first_part_lacks_an_encrypted_value(accounts, tmp_path):
    file = tmp_path / "all.tsv"
    accounts.loyal(f"put --raw-values --hex {b'b/token'.hex()} 894c4b56454e43")  # the start of a ciphertext
    export_a_part(accounts, file)
    assert "could not be decrypted" in accounts.loyal(f"export {file} --resume", 6)
    assert file.read_text() == RECORDS


def test_a_transaction_prints_every_key_that_it_then_deletes(accounts):
    assert accounts.loyal("txn", stdin="\nget --prefix m/\ndel --prefix m/\n").count("m/") == 2_500


def test_a_transaction_that_could_not_print_its_reads_changes_nothing(accounts):
    accounts.loyal("import - --exact", stdin="".join(f"big/{number}\t{'x' * 1_000_000}\n" for number in range(3)))
    assert "not applied" in accounts.loyal("txn", 1, "\n" + "get --prefix big/\n" * 90 + "del --prefix big/\n")
    assert accounts.loyal("get --prefix big/ --count") == "3\n"


def test_an_oversized_transaction_is_refused_at_the_line_that_passes_the_limit(shared_cluster):
    value = "v" * 1_000_000
    error = shared_cluster.loyal("txn", 2, f"value(k) = {value}\n\nput a {value}\n\nput b {value}\nput c {value}\n")
    assert "line 5" in error and "too large" in error


def test_a_table_does_not_pad_its_rows_to_a_long_value(accounts):
    accounts.loyal("import - --exact", stdin=f"n/1\t1\nn/2\t{'9' * 10_000}\n")
    assert len(accounts.loyal("get --prefix n/ -w table")) < 11_000
