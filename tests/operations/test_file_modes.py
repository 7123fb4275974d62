"""Every file that can hold values or requests has mode 0600, even if the umask lets others read new files.

The first test walks the tree of commands in --help, so it fails for a new output file until that is listed here.
"""
import os
import re
import stat

import pytest
from local import Local
from rig import run, soon
from test_every_command import REFERENCE, leaf_commands

# The arguments that name an output, and a command line that writes it below {out}.
OUTPUTS = {
    "loyal put --proof": "put k v --proof {out}/file",
    "loyal cas --proof": "cas j/1 v v --proof {out}/file",
    "loyal del --proof": "del j/2 --proof {out}/file",
    "loyal get --proof": "get j/1 --proof {out}/file",
    "loyal get --proof-state": "get --prefix j/ --proof-state {out}/file",
    "loyal history --proof": "history j/1 --proof {out}/file",
    "loyal history --proof-state": "history j/1 --proof-state {out}/file",
    "loyal journal --position": "journal j/ --position {out}/file",
    "loyal journal --proof": "journal j/ --proof {out}/file",
    "loyal journal --full-proof": "journal j/ --full-proof {out}/file",
    "loyal evidence show --out": "evidence show {evidence} --out {out}/file",
    "loyal evidence save file": "evidence save {evidence} {out}/file",
    "loyal export file": "export {out}/file.tsv --prefix j/",
    "loyal backup file": "backup {out}/file",
    "loyal backup --directory": "backup --directory {out}/backups",
    "loyal bench --history": "bench --seconds 1 --clients 1 --rate 10 --keys 1 --history {out}/file",
    "loyal lab run --out": "lab run {scenario} --sim --messages --shiviz --out {out}",
    "loyal lab attack --out": "lab attack quorum=2 --jobs 1 --time 2m --messages --shiviz --out {out}",
}
# Command lines that overwrite or continue the given file.
OVERWRITES = [
    ("file", OUTPUTS["loyal bench --history"]), ("file", "backup --force {out}/file"),
    ("file.tsv", "export {out}/file.tsv --prefix j/ --resume"),
    ("history.jsonl", OUTPUTS["loyal lab run --out"]), ("messages.jsonl", OUTPUTS["loyal lab run --out"]),
]
# The other arguments that seem to name an output, as regular expressions, and why they are not in OUTPUTS.
NOT_TESTED = {
    r"loyal (evidence verify|restore) file|loyal cluster assemble --client|loyal members set setting"
    r"|loyal export --format|loyal backup --keep|loyal members \S+ --(add-)?count"
    r"|loyal members (add|replace) file|loyald --start-after": "It names no output.",
    r"loyal backup --metrics-file|loyal-gateway --url-file|loyal lab site directory|loyal keyring share file"
    r"|loyal members export file|loyal lab sweep --(runs-|time-)?(csv|plot)|loyal import --resume":
        "The file holds neither values nor requests.",
    r"loyal-sim run --(messages|shiviz)-file|loyal lab report folder": "`loyal lab run` uses the same code.",
    r"loyal (key new --out|restore dir|cluster \S+ (dir|--create-data))|loyald --log-file":
        "The same code writes the files of a cluster directory, which the last test checks.",
}


def outputs_in(text):
    """Yields the name of each argument with a value whose help speaks of writing a file or a directory."""
    for section in "Positionals", "Options":
        listing = text.partition(f"\n{section}:\n")[2].partition("\n\n")[0]
        for name, rest in re.findall(r"^  (\S+) ((?!Needs:|Excludes:)\S.*(?:\n   .*)*)", listing, re.M):
            if (re.search(r"\b(files?|director(y|ies))\b", rest, re.I)
                    and re.search(r"\b(write|save|created?|record|output|append|keep)\b", rest, re.I)):
                yield name


def test_every_output_file_is_either_tested_or_has_a_reason_not_to_be():
    found = {f"{command} {name}" for program in REFERENCE["PROGRAMS"]
             for command, text in leaf_commands(program).items() for name in outputs_in(text)}
    assert {each for each in found if not any(re.fullmatch(pattern, each) for pattern in NOT_TESTED)} == OUTPUTS.keys()


@pytest.fixture(scope="module", autouse=True)
def usual_umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


@pytest.fixture(scope="module")
def subjects(shared_cluster):
    def evidence():
        shared_cluster.loyal("put j/1 v")
        return shared_cluster.json("evidence list")["evidence"]

    shared_cluster.loyal("rule set j/ creator-only --journal")
    shared_cluster.loyal("put j/2 v")
    shared_cluster.loyal("traitor 1 double-vote")
    found = soon(evidence, "evidence")
    shared_cluster.loyal("fault clear 1")
    scenario = shared_cluster.folder.parent / "scenario.toml"
    scenario.write_text('title = "Short"\nparagraph = "A short run."\ntimes = {before = 0.2, during = 0.2, after = 1}')
    return {"evidence": found[0]["id"], "scenario": scenario}


def shared_files(directory):
    """Returns the files whose mode is not 0600."""
    files = [path for path in directory.rglob("*") if path.is_file()]
    assert files
    return {str(path.relative_to(directory)) for path in files if stat.S_IMODE(path.stat().st_mode) != 0o600}


def write(cluster, line):
    if line.startswith("lab "):
        run(f"loyal {line}")
    else:
        cluster.into_file(f"--timeout 60s {line}")


@pytest.mark.parametrize("argument", OUTPUTS)
def test_a_new_file_is_private(shared_cluster, subjects, tmp_path, argument):
    write(shared_cluster, OUTPUTS[argument].format(out=tmp_path, **subjects))
    assert shared_files(tmp_path) == set()


@pytest.mark.parametrize("name, line", OVERWRITES)
def test_an_overwritten_file_becomes_private(shared_cluster, subjects, tmp_path, name, line):
    (tmp_path / name).touch(0o666)
    write(shared_cluster, line.format(out=tmp_path, **subjects))
    assert (tmp_path / name).stat().st_size > 0 and shared_files(tmp_path) == set()


def test_only_the_configuration_of_a_cluster_directory_is_readable_by_others(shared_cluster, subjects):
    replica = Local(shared_cluster)
    replica.reload(replica.audit_to_file())
    assert replica.audit.exists()
    public = ".toml", ".pid", ".epochs"
    assert [name for name in shared_files(shared_cluster.folder) if not name.endswith(public)] == []
