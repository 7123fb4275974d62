"""Checks docs/reference/cluster-toml.md and local-file.md against the parsers.

The parsers list the valid keys of a table when they reject an unknown one, so the tests insert an unknown key and read
that list. On a page, each TOML table has a heading such as "## `[limits]`" and below it one table row per key.
"""
import re
import tomllib
from collections.abc import Callable
from pathlib import Path

import pytest
from rig import ROOT, run

CLUSTER_PAGE = ROOT / "docs/reference/cluster-toml.md"
LOCAL_PAGE = ROOT / "docs/reference/local-file.md"
UNKNOWN_KEY = "unknown_key = 1\n"


@pytest.fixture
def cluster(tmp_path: Path) -> Path:
    """Returns the directory of a new cluster that is never started."""
    run(f"loyal cluster init {tmp_path}/cluster --base-port 0")
    return tmp_path / "cluster"


def documented(page: Path) -> dict[str, dict[str, dict[str, str]]]:
    """Returns the cells of the page's rows, by TOML table, key and column heading."""
    tables = {}
    for table, text in re.findall(r"^## `\[+(\w+)\]+`\n(.*?)(?=^## |\Z)", page.read_text(), re.M | re.S):
        headings, _, *rows = ([cell.strip(" `") for cell in line.strip("|").split("|")]
                              for line in re.search(r"(?:^\|.*\n)+", text, re.M)[0].splitlines())
        assert all(len(row) == len(headings) and all(row) for row in rows), f"[{table}] has an incomplete row"
        tables[table] = {row[0]: dict(zip(headings, row)) for row in rows}
    return tables


def example(page: Path) -> str:
    return re.search(r"^## Example\n.*?^```toml\n(.*?)^```", page.read_text(), re.M | re.S)[1]


def accepted(valid: str, check: Callable[[str], str]) -> dict[str, set[str]]:
    """Returns the keys of each table that a parser accepts. `check` returns the parser's errors for a file's text."""
    def keys(text: str) -> set[str]:
        errors = check(text)
        listed = re.search(r"unknown_key: .* has ([\w, ]+)$", errors, re.M)
        assert listed, f"the error for an unknown key does not list the valid ones:\n{errors}"
        return set(listed[1].split(", "))

    def with_unknown_key(table: str) -> str:
        text, found = re.subn(rf"^\[+{table}\]+\n", rf"\g<0>{UNKNOWN_KEY}", valid, count=1, flags=re.M)
        heading = f"[[{table}]]" if table == "organization" else f"[{table}]"
        return text if found else f"{valid}\n{heading}\n{UNKNOWN_KEY}"

    return {table: keys(with_unknown_key(table)) for table in keys(UNKNOWN_KEY + valid)}


def check_local_file(cluster: Path, text: str, code: int) -> str:
    (cluster / "replica-0.local.toml").write_text(text)
    return run(f"loyald --check --config {cluster} --id 0", code)


def test_cluster_toml_documents_exactly_the_accepted_keys(cluster):
    def check(text: str) -> str:
        (cluster / "cluster.toml").write_text(text)
        return run(f"loyal cluster check {cluster}", 2)

    keys = accepted((cluster / "cluster.toml").read_text(), check)
    assert {table: set(rows) for table, rows in documented(CLUSTER_PAGE).items()} == keys


def test_the_per_host_config_reference_documents_exactly_the_keys_that_the_parser_accepts(cluster):
    keys = accepted("", lambda text: check_local_file(cluster, text, 2))
    assert {table: set(rows) for table, rows in documented(LOCAL_PAGE).items()} == keys


@pytest.mark.parametrize("table", ["limits", "timers"])
def test_the_documented_defaults_are_those_of_a_new_cluster(cluster, table):
    defaults = "\n".join(f"{key} = {row['Default']}" for key, row in documented(CLUSTER_PAGE)[table].items())
    assert tomllib.loads(defaults) == tomllib.loads((cluster / "cluster.toml").read_text())[table]


def test_the_example_cluster_toml_loads(tmp_path):
    (tmp_path / "cluster.toml").write_text(example(CLUSTER_PAGE))
    run(f"loyal cluster check {tmp_path}")


def test_the_documented_example_of_a_per_host_config_file_loads_and_sets_every_key(cluster):
    settings = tomllib.loads(example(LOCAL_PAGE))
    assert {table: set(keys) for table, keys in settings.items()} == \
        {table: set(rows) for table, rows in documented(LOCAL_PAGE).items()}

    http = settings["http"]
    for path in (settings["log"]["file"], settings["audit"]["file"], http["certificate_file"]):
        (cluster / path).parent.mkdir(exist_ok=True)
    run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=example -days 30 "
        f"-keyout {http['key_file']} -out {http['certificate_file']}", cwd=cluster)
    (cluster / http["client_ca_file"]).write_text((cluster / http["certificate_file"]).read_text())
    (cluster / http["token_file"]).touch(0o600)
    (cluster / http["token_file"]).write_text(run("openssl rand -hex 32"))
    assert "replica-0.local.toml" in check_local_file(cluster, example(LOCAL_PAGE), 0)
