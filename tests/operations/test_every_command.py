"""Runs every command of every program as a careless script would: with odd arguments, signals and closed pipes.

The tests walk the tree of commands in --help, so they fail for a new command until it behaves or is listed here.
"""
import functools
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


@functools.cache
def all_commands(program):
    return dict(REFERENCE["help_texts"](PROGRAMS, [program]))


def leaf_commands(program):
    """Returns the help text of each command that can run."""
    return {command: text for command, text in all_commands(program).items()
            if not re.search(r"^Usage: .* SUBCOMMAND$", text, re.M)}


def attempt(directory, command, words):
    return subprocess.run([*command.split(), *words], cwd=directory, env=environment(), text=True, capture_output=True,
                          stdin=subprocess.DEVNULL, timeout=PATIENCE_S)


# ---- Empty values

# The arguments of `loyal` whose empty value reaches the command, and why.
MAY_BE_EMPTY = {
    "--prefix": "An empty prefix selects all keys. A command that deletes or grants refuses it by itself.",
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

    def needs_of(name):
        return set(re.findall(r"--\S+", options[name].partition("Needs:")[2].partition("Excludes:")[0]))

    required = [name for name, rest in options.items() if "REQUIRED" in rest]
    needed = sum("REQUIRED" in rest for rest in positionals.values())
    for index, name in enumerate(positionals):
        yield name, ["1"] * index + [""] + ["1"] * (needed - index - 1) + given(required)
    for name in sorted(has_value):
        needs = needs_of(name).union(*map(needs_of, needs_of(name)))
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
            done = attempt(tmp_path, command, words)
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


# ---- Surplus arguments

def refusal(directory, command, words):
    done = attempt(directory, command, words)
    assert done.returncode == 2, f"{command} {words}: exit {done.returncode}: {done.stderr}"
    return done.stderr


def fullest_line(text):
    """Returns a line with every positional and every required option."""
    required = [name for name, rest in arguments_in(text, "Options").items() if "REQUIRED" in rest]
    return [word for name in required for word in (name, "1")] + ["1"] * len(arguments_in(text, "Positionals"))


@pytest.mark.parametrize("program", REFERENCE["PROGRAMS"])
def test_a_surplus_argument_is_refused_by_every_command(tmp_path, program):
    for command, text in leaf_commands(program).items():
        if not any("..." in rest for rest in arguments_in(text, "Positionals").values()):
            assert "one-more" in refusal(tmp_path, command, [*fullest_line(text), "one-more"]), command
    assert not list(tmp_path.iterdir())


def test_a_subcommand_refuses_the_options_of_its_parent(tmp_path):
    commands, tried = leaf_commands("loyal"), 0
    for command, text in commands.items():
        for name, rest in arguments_in(commands.get(command.rpartition(" ")[0], ""), "Options").items():
            if name not in arguments_in(text, "Options") and (not rest or rest.startswith(" Excludes:")):
                assert f"no option {name}" in refusal(tmp_path, command, [*fullest_line(text), name]), command
                tried += 1
    assert tried > 4


@pytest.mark.parametrize("line, cause", [
    ("loyal del '' --prefix p", "exactly one"), ("loyal del '' --all", "cannot be combined"),
    ("loyal del k ++", "++"), ("loyal cluster down --only 1,,2", "is empty"), ("loyal get k --rev 1 --rev 2", "--rev"),
    ("loyal import f --header --no-header", "--header"), ("loyal elect e --query --ttl 5s", "--ttl"),
    ("loyal lock l --evict -E 3", "--conflict-exit-code"), ("loyal watch job/5 --to job/20", "the range is empty"),
    ("loyal propose batch 'grant a rw #b --prefix c'", "starts with #"),
    ("loyal watch k --prev --keys-only", "--prev"), ("loyal net heal --one-way", "--one-way"),
    ("loyal lab run crash-f --sim --keep", "--keep"), ("loyal lab attack --replay a --jobs 2", "--jobs"),
    ("loyal lab run crash-f --sim --set cluster.replicas=4 --set cluster.replicas=7", "set twice"),
    ("loyal lab sweep crash-f --seeds 1 --plot a.png", ".svg"), ("loyal-sim run --seed 1 --keep 0,999", "no fault 999"),
    ("loyal-sim run --seed 1 --keep 0x1", "0x1"), ("loyal-sim swarm --seeds 1 --unguided", "--mix rounds"),
    ("loyal-sim run --seed 1 --mix load --faulty 1", "--fault"), ("loyal get --prefix p --count --limit 3", "--count")])
def test_an_argument_that_would_have_no_effect_is_refused(tmp_path, line, cause):
    assert cause in run(line, 2, tmp_path)


# ---- Numbers

@pytest.mark.parametrize("program", REFERENCE["PROGRAMS"])
def test_every_number_is_decimal_and_not_negative(tmp_path, program):
    """The parser converts the numbers before it refuses the unknown option -Z, so no command runs."""
    options = [(command, name, rest.split()[0]) for command, text in leaf_commands(program).items()
               for name, rest in arguments_in(text, "Options").items() if re.match(r" [A-Z]+\b", rest)]
    tried = 0
    for command, name, kind in options:
        def error(number):
            return refusal(tmp_path, command, [name, number, "-Z"])

        if kind.startswith("TEXT"):
            continue
        if not re.match("U?INT|FLOAT", kind) and not re.search("convert|a decimal", error("x")):
            continue  # It is no number, or the command parses it by itself.
        assert error("010") == error("10") and error("08") == error("8"), f"{command} {name}"
        for number in "-1", "0x10":
            assert f"{name}: expected a decimal" in error(number), f"{command} {name} {number}"
        tried += 1
    assert tried >= (20 if program in ("loyal", "loyal-sim") else 1)


@pytest.mark.parametrize("line, script", [
    ("get k --rev {}", ""), ("history k --rev {}", ""), ("export --rev {}", ""), ("compact {}", ""),
    ("lease grant {}", ""), ("lease ttl {}", ""), ("put k v --lease {}", ""), ("put k v --fence l={}", ""),
    ("members remove {}", ""), ("members set history_revisions={}", ""), ("propose compact {}", ""),
    ("fault clear {}", ""), ("cluster logs cluster {}", ""),
    ("txn", "mod(k) = {}\n\nget k"), ("txn", "\nget k --limit {}"), ("shell", "watch k --rev {}")])
def test_commands_and_scripts_that_parse_a_number_refuse_other_notations(shared_cluster, line, script):
    for number in "-1", "0x10":
        assert number in shared_cluster.loyal(line.format(number), 2, script.format(number))


def test_a_padded_number_is_decimal_unless_it_is_a_lease_id_from_etcdctl(shared_cluster):
    shared_cluster.loyal("txn", stdin="\n" + "".join(f"put ten/{number} v\n" for number in range(12)))
    assert shared_cluster.loyal("get --prefix ten/ --limit 010").count("ten/") == 10
    assert shared_cluster.loyal("txn", stdin="\nget --prefix ten/ --limit 010").count("ten/") == 10
    lease = shared_cluster.loyal("lease grant 010").strip()
    assert f"lease {lease} granted with TTL(10s)" in shared_cluster.loyal(f"lease ttl 0{lease}")
    for line, script in [("lease revoke {}", ""), ("lease keep-alive {}", ""), ("lease ttl {}", ""),
                         ("put k v --lease {}", ""), ("txn", "\nput k v --lease={}"),
                         ("txn", "lease(k) = {}\n\nget k")]:
        for number in 0x11, 0x694d81417acd4754:
            assert f"use {number}" in shared_cluster.loyal(line.format(f"{number:016x}"), 2,
                                                           script.format(f"{number:016x}"))


# ---- Values

def test_every_value_is_refused_if_it_could_be_an_option(tmp_path):
    (tmp_path / "x").write_text("secret")
    tried = set()
    for command, text in leaf_commands("loyal").items():
        for index, name in enumerate(arguments_in(text, "Positionals")):
            if name in ("value", "old", "new"):
                option = "--old-value-file" if name == "old" else "--value-file"
                assert {"--literal", option} <= arguments_in(text, "Options").keys(), command
                words = fullest_line(text)
                words[index] = f"{option}=x"
                error = refusal(tmp_path, command, words)
                assert option in error and "put -- before it" in error, f"{command} {words}"
                assert "put -- before the value" in refusal(tmp_path, command, ["k", "-h"])
                tried.add(command)
    assert tried >= {"loyal put", "loyal cas", "loyal elect", "loyal propose put"}


@pytest.mark.parametrize("value", ["@x", "-"])
def test_a_value_that_could_name_a_file_is_stored_as_text(shared_cluster, value):
    loyal = shared_cluster.loyal
    (shared_cluster.folder.parent / "x").write_text("file")
    for line, script in ((f"put k {value}", "piped"), (f"cas k old {value}", "piped"), ("shell", f"put k {value}"),
                         ("txn", f"\nput k {value}")):
        loyal("put k old")
        loyal(line, stdin=script)
        assert loyal("get k") == value, line
    assert "SUCCESS" in loyal("txn", stdin=f"value(k) = {value}\n\nget k")
    loyal(f"cas k {value} new")
    assert loyal(f"elect e {value} -- {shared_cluster.command} elect e --query").endswith(f"{value}\n")


def test_values_come_from_files_and_literal_is_accepted(shared_cluster):
    loyal = shared_cluster.loyal
    (shared_cluster.folder.parent / "x").write_text("file")
    loyal("put v --literal @x")
    loyal("cas v --literal @x -")
    loyal("cas v --literal - --value-file x")
    loyal("cas v --old-value-file x --value-file -", stdin="piped")
    loyal("cas v --old-value-file - last", stdin="piped")
    assert "already supplies" in loyal("cas v --old-value-file - --value-file -", 2, "last")
    assert "already supplies" in loyal("txn", 2, "\nput v --value-file -")
    loyal("txn", stdin="\nput v/1 --value-file x\nput v/2 '@x'\nput v/3 --literal -")
    (shared_cluster.folder.parent / "script").write_text(
        "value(v/1) = --value-file x\nvalue(v/2) = --literal @x\nvalue(v/3) = '-'\n\nput v --value-file -")
    loyal("txn --file script", stdin="piped")
    assert loyal("get v") == "piped"
    assert loyal(f"elect v --value-file x -- {shared_cluster.command} elect v --query").endswith("file\n")


def test_a_transaction_takes_the_escapes_of_go_and_the_surrogate_pairs_of_json(shared_cluster):
    shared_cluster.loyal("txn", stdin="\n" + r'put go "\a\b\f\v\101\xff\377\u00e9\U0001F600\ud83d\ude00"')
    assert shared_cluster.loyal("get --hex 676f").strip() == (b"\a\b\f\vA\xff\xff" + "é😀😀".encode()).hex()
    for escape in r"\400", r"\18", r"\u00e", r"\ud83d", r"\ude00", r"\ud83d\u0041", r"\U00110000", r"\x-1":
        assert "invalid escape" in shared_cluster.loyal("txn", 2, f'\nput go "{escape}"')


def test_a_transaction_prints_every_key_of_a_range_that_exceeds_a_page(shared_cluster):
    shared_cluster.loyal("import -", stdin="".join(f"paged/{number}\tv\n" for number in range(1_200)))
    assert shared_cluster.loyal("txn", stdin="\nput paged/new v\nget --prefix paged/").count("paged/") == 1_201


def test_only_the_option_all_deletes_every_key(cluster):
    cluster.loyal("put k v")
    for words in "--prefix ''", "--all k", "--all --prefix k", "--all --to z":
        assert "--all" in cluster.loyal(f"del {words}", 2) and "--all" in cluster.loyal("txn", 2, f"\ndel {words}")
    for words in "", "''", "'' z", "k ''", "k --to ''":
        assert "the key is empty" in cluster.loyal("txn", 2, f"\ndel {words}")
    assert cluster.loyal("del --all") == "1\n"
    cluster.loyal("put k v")
    assert cluster.loyal("txn", stdin="\ndel --prefix '' --all") == "SUCCESS\n\n1\n"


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
    Case("loyal import --format tsv --exact -", PRINTS_LAST, (1, 4)),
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
    r"|loyal keyring (record|recorded|unrecord)"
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
