"""Runs every command of every program as a careless script would: with empty values, signals and closed pipes.

The tests walk the tree of commands in --help, so they fail for a new command until it behaves or is listed here.
"""
import json
import os
import re
import runpy
import signal
import subprocess
from typing import NamedTuple

import pytest
from jobs import has_signal, process_status, state_of
from rig import PATIENCE_S, PROGRAMS, ROOT, environment, run, soon

REFERENCE = runpy.run_path(str(ROOT / "script/reference"))


def leaf_commands(program):
    """Returns the help text of each command that can run."""
    return {command: text for command, text in REFERENCE["help_texts"](PROGRAMS, [program])
            if not re.search(r"^Usage: .* SUBCOMMAND$", text, re.M)}


# ---- Empty values

# The arguments of `loyal` whose empty value reaches the command, and why.
MAY_BE_EMPTY = {
    "--prefix": "An empty prefix selects all keys. `loyal del` refuses it by itself.",
    "prefix": "The same.",
    "key": "An empty key starts a range at the first key. Elsewhere the command refuses it, and names the limits.",
    "--to": "It is a key too, except in `loyal keyring share`.",
    "value": "Values may be empty.", "old": "The same.", "new": "The same.",
    "--organization": "It names a client that belongs to no organization.",
    "line": "`loyal complete` lists all commands for an empty line.",
}


def arguments_in(text, section):
    """Returns the name of each entry of a section of the help, and the rest of its heading."""
    listing = text.partition(f"\n{section}:\n")[2].partition("\n\n")[0]
    return {re.sub(r"^-\w,|,.*", "", names): rest
            for names, rest in re.findall(r"^  (\S+)((?: \S+)*)", listing, re.M)}


def lines_with_an_empty_value(text):
    """Yields each argument's name, and a command line in which it is empty and all that it depends on is 1."""
    positionals, options = arguments_in(text, "Positionals"), arguments_in(text, "Options")
    has_value = {name for name, rest in options.items() if re.match(r" (?!Needs:|Excludes:|\(Env:)", rest)}

    def given(names):
        return [word for name in names for word in ([name, "1"] if name in has_value else [name])]

    required = [name for name, rest in options.items() if "REQUIRED" in rest]
    needed = sum("REQUIRED" in rest for rest in positionals.values())
    for index, name in enumerate(positionals):
        yield name, ["1"] * index + [""] + ["1"] * (needed - index - 1) + given(required)
    for name in sorted(has_value):
        needs = re.findall(r"--\S+", options[name].partition("Needs:")[2].partition("Excludes:")[0])
        for empty in ([name, ""], [name + "="]):
            yield name, ["1"] * needed + given({*required, *needs} - {name}) + empty


@pytest.mark.parametrize("program", REFERENCE["PROGRAMS"])
def test_an_empty_value_is_refused_by_name_for_every_argument_and_option(tmp_path, program):
    commands = leaf_commands(program)
    if program == "loyal":
        commands["loyal version"] = run("loyal --help")  # Every command takes the global options.
    tried = set()
    for command, text in commands.items():
        for name, words in lines_with_an_empty_value(text):
            done = subprocess.run([*command.split(), *words], cwd=tmp_path, env=environment(), text=True,
                                  capture_output=True, stdin=subprocess.DEVNULL, timeout=PATIENCE_S)
            is_refused = done.returncode == 2 and re.match(rf"(loyal: )?{name}: ", done.stderr) is not None
            is_exempt = program == "loyal" and name in MAY_BE_EMPTY and command != "loyal keyring share"
            assert is_refused != is_exempt, f"{command} {words}: exit {done.returncode}: {done.stderr}"
            tried.add(name)
    assert len(tried) > 8 and not list(tmp_path.iterdir())
    assert program != "loyal" or tried >= MAY_BE_EMPTY.keys()


@pytest.mark.parametrize("line, script, name", [
    ("put k v --lease= --hex", "", "--lease"), ("lock l --ttl '' -- true", "", "--ttl"),
    ("cluster wipe --yes=", "", "--yes"), ("lock l -- ''", "", "command"), ("elect e me --", "", "command"),
    ("txn", "\nput k v --lease ''", "--lease"), ("txn", "\nput k v --ttl=", "--ttl"),
    ("txn", "\ndel k --fence ''", "--fence"), ("txn", "\nget k --rev ''", "--rev"),
    ("shell", "put k v --fence ''", "--fence")])
def test_an_empty_value_is_invalid_input_in_scripts_too(shared_cluster, line, script, name):
    error = json.loads(shared_cluster.loyal(f"-w json {line}", 2, script))["error"]
    assert error["code"] == "bad_input" and name in error["message"] and "empty" in error["message"]


def test_an_empty_word_in_a_batch_of_proposals_is_not_dropped(shared_cluster):
    assert "the value is empty" in shared_cluster.loyal("""propose batch 'grant "" read --prefix a'""", 2)


def test_empty_values_prefixes_and_environment_variables_keep_their_meaning(shared_cluster):
    shared_cluster.loyal("put blank ''")
    shared_cluster.loyal("cas blank '' ''")
    assert shared_cluster.loyal("get --prefix= --keys-only") == shared_cluster.loyal("get --prefix '' --keys-only")
    assert shared_cluster.loyal("get --prefix --rev= --count") == "0\n"
    assert run(f"env LOYAL_KEY= LOYAL_KEYRING= LOYAL_CLUSTER= {shared_cluster.command} get blank") == ""


# ---- Signals and closed pipes

class Case(NamedTuple):
    line: str
    closed_pipe: str  # "ends" if the command only prints, "goes on", or the reason why it is not tested
    # The exit codes after SIGINT or SIGTERM. A command with none has nothing to clean up, so the signal kills it, and
    # an inherited, ignored SIGINT stays ignored.
    codes: tuple[int, ...] = (0,)


PRINTS_LAST = "It prints only after its work is done."
READS_COMMANDS = "Like sh, it dies of SIGPIPE when it next writes."
LONG_RUNNING = [
    Case("loyal lock {unique}", "goes on"),
    Case("loyal elect {unique} me", "goes on"),
    Case("loyal elect {unique} --observe", "ends"),
    Case("loyal lease keep-alive {lease}", "goes on"),
    Case("loyal console", "goes on"),
    Case("loyal lab live --no-open", "goes on"),
    Case("loyal watch {unique}", "ends"),
    Case("loyal journal j/ --follow", "ends"),
    Case("loyal proposals --watch", "ends"),
    Case("loyal propose put p/{unique} v", "ends", (4,)),
    Case("loyal members wait {proposal}", "ends", (4,)),
    Case("loyal lab sweep --seeds 100000 --replicas 4 --jobs 1", "ends", (1,)),
    Case("loyal lab matrix --runs 1000000 --jobs 1", "ends", ()),
    Case("loyal import --format tsv --exact -", PRINTS_LAST, (1,)),
    Case("loyal bench --seconds 600 --clients 1 --rate 10 --keys 1", PRINTS_LAST),
    Case("loyal lab run steady-load", PRINTS_LAST, (1, 3)),
    Case("loyal lab attack guard --time 1h --jobs 1", PRINTS_LAST, ()),
    Case("loyal lab price --seconds 600 --clients 1", PRINTS_LAST, (1, 3)),
    Case("loyal txn", PRINTS_LAST, ()),
    Case("loyal shell", READS_COMMANDS, ()),
    Case("loyal-gateway --listen 127.0.0.1:0", "goes on"),
    Case("loyal-sim swarm --seeds 1000000 --jobs 1", PRINTS_LAST, ()),
]

# The other commands, as regular expressions, and why these tests skip them.
NOT_TESTED = {
    r"loyal (put|get|cas|history|verify|status|usage|version|complete|inspect|traitor|clock|disk|pause)"
    r"|loyal (auth|net|fault|evidence|key) \S+|loyal lease (grant|revoke|ttl|list)|loyal lab (list|rules|site|report)"
    r"|loyal keyring (new|show|add-prefix|rotate|activate|share|accept|adopt)|loyal rule list"
    r"|loyal proposals (reject|withdraw)"
    r"|loyal members( export| withdraw)?|loyal cluster (init|assemble|check|status|down|reset|wipe|logs)":
        "It ends within its timeout, and leaves the signals as it has inherited them.",
    r"loyal (export|backup|backup verify|restore|cluster check-restore)|loyal-sim (run|shrink|rules)":
        "It runs for as long as its data or its run is large, and never waits idly.",
    r"loyal (del|compact|defragment|step-clocks|cluster up|keyring (reencrypt|retire))":
        "test_interrupted_work.py interrupts these loops, which need large data or a stalled replica.",
    r"loyal proposals (approve|wait)"
    r"|loyal (propose \S+|rule (set|remove)|members (replace|add|remove|move|set|change|approve))":
        "It waits in the same loops as `loyal members wait`.",
    r"loyal demo": "It passes its signals to `loyal shell`; see test_demo.py.",
    r"loyald": "SIGHUP reloads its settings, and it prints nothing to standard output; see test_logs.py.",
}


def test_every_command_is_either_tested_with_signals_or_has_a_reason_not_to_be():
    commands = [command for program in REFERENCE["PROGRAMS"] for command in leaf_commands(program)]
    assert [command for command in commands if not any(re.fullmatch(pattern, command) for pattern in NOT_TESTED)
            and not any(f"{case.line} ".startswith(f"{command} ") for case in LONG_RUNNING)] == []


@pytest.fixture(scope="module")
def subjects(shared_cluster):
    shared_cluster.loyal("rule set j/ creator-only --journal")
    shared_cluster.loyal("rule set p/ approved --approvals 2 --parties default,admin")
    pending = shared_cluster.loyal("propose put p/pending v --no-wait", 4)
    return {"lease": shared_cluster.loyal("lease grant 1d").strip(), "proposal": re.search(r"\w{64}", pending)[0]}


def start(jobs, subjects, case, ignored, output=subprocess.DEVNULL):
    line = case.line.format(unique=os.urandom(8).hex(), **subjects)
    process = jobs.start(line, ignored, stdin=subprocess.PIPE, stdout=output)
    process.stdin.write(b"k\tv\n" * 3000 if "import" in line else b"\n")
    process.stdin.flush()

    def is_waiting():
        assert process.poll() is None, jobs.errors()
        if not process_status(process.pid).get("Name", "").startswith("loyal"):
            return False
        return has_signal(process.pid, "SigCgt", signal.SIGTERM) if case.codes else state_of(process.pid) == "S"

    soon(is_waiting, "the command's start")
    return process


def assert_ends_with(jobs, process, case, number):
    process.send_signal(number)
    assert process.wait(PATIENCE_S) in (case.codes or [-number]), jobs.errors()


def each_of(cases):
    return pytest.mark.parametrize("case", cases, ids=lambda case: re.sub(r" \S*[{0-9]\S*", "", case.line))


@each_of(LONG_RUNNING)
def test_an_ignored_sighup_stays_ignored_and_sigterm_ends_the_command(jobs, subjects, case):
    process = start(jobs, subjects, case, "HUP")
    process.send_signal(signal.SIGHUP)
    # The gateway reloads instead.
    assert has_signal(process.pid, "SigIgn", signal.SIGHUP) or case.line.startswith("loyal-gateway")
    assert_ends_with(jobs, process, case, signal.SIGTERM)


@each_of(LONG_RUNNING)
def test_sigint_ends_the_command_even_in_the_background(jobs, subjects, case):
    assert_ends_with(jobs, start(jobs, subjects, case, "INT" if case.codes else ""), case, signal.SIGINT)


@each_of([case for case in LONG_RUNNING if case.closed_pipe == "ends"])
def test_a_closed_pipe_ends_a_command_that_only_prints_even_while_it_is_idle(jobs, subjects, case):
    process = start(jobs, subjects, case, "", subprocess.PIPE)
    process.stdout.close()
    assert process.wait(PATIENCE_S) in (*case.codes, -signal.SIGPIPE), jobs.errors()


@each_of([case for case in LONG_RUNNING if case.closed_pipe == "goes on"])
def test_a_closed_pipe_never_ends_a_lock_an_election_a_keep_alive_or_a_server(jobs, subjects, case):
    """Each of them prints before it looks for an interrupt, so it would have died of SIGPIPE by then."""
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "w") as closed:
        assert_ends_with(jobs, start(jobs, subjects, case, "", closed), case, signal.SIGTERM)


def test_a_command_under_a_lock_survives_a_logout_under_nohup_and_a_closed_pipe(jobs):
    reader, writer = os.pipe()
    os.close(reader)
    os.mkfifo(jobs.directory / "go")
    with open(writer, "w") as closed:
        holder = jobs.start("nohup loyal lock logout --ttl 5m -- sh -c 'echo $$ > pid; read a < go'", stdout=closed)
    command = jobs.pid_in("pid")
    for pid in (-holder.pid, command):
        os.kill(pid, signal.SIGHUP)
    assert has_signal(holder.pid, "SigIgn", signal.SIGHUP)
    (jobs.directory / "go").write_text("\n")
    assert holder.wait(PATIENCE_S) == 0
