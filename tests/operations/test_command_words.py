"""Help, suggestions, and the alternative spellings that commands and files accept."""
import re
import runpy
import tomllib

import pytest
from jobs import Terminal
from local import edit
from rig import PROGRAMS, ROOT, run


@pytest.mark.parametrize("line, command", [
    ("help", ""), ("help traitor", "traitor"), ("help cluster up", "cluster up"), ("cluster help", "cluster"),
    ("net help drop", "net drop"), ("--as x -wjson help get", "get"), ("help del --prefix", "del"),
    ("help put -- a", "put")])
def test_help_is_a_command_outside_and_inside_the_shell(tmp_path, line, command):
    expected = run(f"loyal {command} --help")
    assert run(f"loyal {line}", cwd=tmp_path) == expected
    assert run("loyal shell", cwd=tmp_path, stdin=line).splitlines()[:2] == expected.splitlines()[:2]


def test_help_after_a_command_is_parsed_as_an_ordinary_argument(tmp_path):
    assert "no cluster" in run("loyal get help", 2, tmp_path)
    assert "not expected" in run("loyal put a b help", 2, tmp_path)


def test_tab_completion_suggests_subcommands_as_arguments_of_the_help_command():
    assert run("loyal complete 'loyal help cluster re'") == "reset\n"


@pytest.mark.parametrize("line, meant", [
    ("read a", "get"), ("read key", "get"), ("help read", "get"), ("cat a", "get"), ("ls", "get"), ("gte", "get"),
    ("delete a", "del"), ("dle a", "del"), ("set a 1", "put"), ("up", "cluster up"), ("stats", "status"),
    ("cluster stop", "cluster down"), ("lease grand 5", "lease grant"), ("delta", None), ("led", None),
    ("restart 0", "cluster up"), ("cluster restart", "cluster up"), ("stop", "cluster down"),
    ("report", "fault report` or `loyal lab report"),
    ("compare", None), ("cluster download", None), ("cluster wide", None),
    ("members remote", None), ("xylophone", None)])
def test_a_mistyped_command_suggests_only_a_close_match_and_no_unintended_destructive_one(tmp_path, line, meant):
    error = run(f"loyal {line}", 2, tmp_path)
    assert "unknown command" in error
    assert re.findall(r"did you mean `loyal (.*)`", error) == ([meant] if meant else [])


@pytest.mark.parametrize("line, meant", [
    ("traitor 0 equivocat", "equivocate"), ("traitor 0 slient", "silent"), ("fault set 0 crash-stp", "crash-stop"),
    ("traitor 0 mute-too=1", "mute-to"), ("fault fields propse", "propose"), ("traitor 0 rude", None)])
def test_a_mistyped_behavior_or_kind_of_message_suggests_one_name(tmp_path, line, meant):
    error = run(f"loyal {line}", 2, tmp_path)
    assert re.findall(r'did you mean "(.*)"', error) == ([meant] if meant else [])
    assert ("use one of" in error) == (meant is None)


@pytest.mark.parametrize("program", ["loyal", "loyald", "loyal-gateway", "loyal-sim"])
def test_all_help_fits_the_terminal_and_lists_each_command_in_one_line(program):
    for command, _ in runpy.run_path(f"{ROOT}/script/reference")["help_texts"](PROGRAMS, [program]):
        wide, narrow = (run(f"env COLUMNS={columns} {command} --help") for columns in (110, 80))
        assert [line for line in narrow.splitlines() if len(line) > 80] == [], command
        assert narrow.replace(" \\\n", " ").split() == wide.replace(" \\\n", " ").split()
        assert "\n   " not in re.split(r"\n\n(?! )", narrow.partition("\nSubcommands:\n")[2])[0], command


def test_help_takes_its_width_from_the_terminal_even_in_a_pipeline(jobs):
    terminal = Terminal(jobs, columns=64)
    for line in ("loyal help traitor", "loyal --help | cat"):
        assert 55 < max(map(len, terminal.type(line + "\n").splitlines())) <= 64


COMPLETED = [
    ("traitor 0 equi", "vocate "), ("traitor 0 silent mute", "-to="), ("traitor 0,1 coll", "ude "),
    ("fault set 0 crash-s", "top "), ("lab run equivocating-p", "rimary"), ("lab live zombie-h", "older "),
    ("fault fields propos", "e "), ("clock 0 off", "set "), ("disk 0 fu", "ll "), ("lab run ./my-", "idea.toml "),
    ("demo --traitors 2:coll", "ude "), ("lab sweep --behaviors=silent,forg", "e ")]


@pytest.mark.parametrize("shell", ["bash", "loyal"])
def test_tab_completes_behaviors_scenarios_kinds_of_message_and_faults(jobs, shell):
    (jobs.directory / "my-idea.toml").touch()
    program, prompt = {"bash": ("bash --norc -i", "ready> "),
                       "loyal": ("loyal shell", "cluster> ")}[shell]
    terminal = Terminal(jobs, f"TERM=xterm {program}", prompt)
    if shell == "bash":
        terminal.type(f"source {ROOT}/script/debian/loyal.bash\n")
    for typed, rest in COMPLETED:
        shown = terminal.type(f"loyal {typed}\t%", "%")
        assert re.sub(r"\x1b\[[0-9;?]*\w|[\a\r]", "", shown).endswith(typed + rest)
        terminal.master.write(b"\x15")  # Ctrl-U


def test_help_lists_common_commands_first_and_the_reference_covers_all_commands():
    first = run("loyal --help").partition("Subcommands:\n")[2].partition("\n\n")[0]
    assert {"demo", "put", "get", "status", "shell"} <= set(re.findall(r"^  (\S+)", first, re.M))
    assert "\n  traitor" not in first
    commands = set(run("loyal complete 'loyal '").split())
    assert commands <= set(runpy.run_path(f"{ROOT}/tests/released/options")["helped"]([f"{PROGRAMS}/loyal"])[1])
    documented = dict(runpy.run_path(f"{ROOT}/script/reference")["help_texts"](PROGRAMS, ["loyal"]))
    assert {name.split()[1] for name in documented if name != "loyal"} == commands


def test_cluster_status_accepts_the_cluster_directory_as_a_positional_argument(cluster):
    assert cluster.json("cluster status").keys() == cluster.json("status").keys()
    assert "primary" in run(f"env LOYAL_CLUSTER=nowhere loyal cluster status {cluster.folder}")


@pytest.mark.parametrize("mode, other", [("stop", "recovery"), ("recovery", "stop")])
def test_a_fault_model_such_as_crash_stop_sets_the_crash_mode_and_rejects_a_conflicting_one(tmp_path, mode, other):
    init = f"loyal cluster init {tmp_path} --base-port 0 --replicas 3 --fault-model crash-{mode}"
    assert "contradicts" in run(f"{init} --crash-mode {other}", 2)
    run(init)
    file = tmp_path / "cluster.toml"
    assert {"fault_model": "crash", "crash_mode": mode}.items() <= tomllib.loads(file.read_text())["cluster"].items()
    edit(file, f'"crash"\ncrash_mode = "{mode}"', f'"crash-{mode}"')
    assert f"crash mode {mode}, which conflicts with --fault-model" in \
        run(f"loyal cluster up {tmp_path} --only 9 --fault-model crash-{other}", 2)


def test_net_partition_accepts_the_partition_syntax_of_scenario_files(cluster):
    expected = cluster.loyal("net partition 0,1 / 2,3")
    assert cluster.loyal("net partition '0, 1 | 2, 3'") == expected
    assert cluster.loyal("shell", stdin="net partition 0,1 | 2,3") == expected
    assert "not a replica ID" in cluster.loyal("net partition 0 1 / 2,3", 2)


def test_scenario_files_accept_the_fault_syntax_of_the_command_line(tmp_path):
    def history(model, separator, faults):
        (tmp_path / "s.toml").write_text(f"""title = "Notation"
            times = {{before = 0.2, during = 2, after = 1.5}}
            paragraph = "Every notation yields the same run."
            runners = ["sim"]
            cluster = {{replicas = 3, fault_model = {model}}}
            step = [{{at = 0.2, net = "0 -> all {faults}"}}, {{at = 1, net = "partition 0,1 {separator} 2"}},
                    {{at = 1.5, split = "0,2 {separator} 1"}}, {{at = 2, heal = true}}]""")
        run("loyal lab run s.toml --sim --seed 1 --out out", cwd=tmp_path)
        return (tmp_path / "out/history.jsonl").read_text()

    expected = history('"crash", crash_mode = "stop"', "|", "drop=0.3 rate=64000")
    assert history('"crash-stop"', "/", "drop=30% rate=64kB/s") == expected
    assert history('"crash-stop"', "/", "drop=3% rate=64kB/s") != expected
