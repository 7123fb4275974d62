"""The logs and values that the player draws, compared with what the replicas and their clients report elsewhere."""
import json
import os
import re

import pytest
from conftest import loyal, serving, soon

# For each replica at the end of the show: its card's value, and its log's committed entries as [block, label].
DRAWN = """
    lab.move((p) => p.go(Infinity));
    const world = lab.playback.show.worldAt(lab.playback.at);
    const heights = [...document.querySelectorAll('#log th[scope=col]')].map((cell) => Number(cell.textContent));
    return Object.fromEntries([...world.replicas.values()].filter(({id}) => !world.isTraitor(id)).map((replica) => {
      const cells = [...document.querySelectorAll(`#log tr[data-replica="${replica.id}"] td`)];
      const log = heights.flatMap((height, i) => [...cells[i].querySelectorAll('.committed')].map(
        (chip) => [height, [replica.wrote.get(height)?.entry?.block ?? null, chip.firstChild.textContent]]));
      const value = document.querySelector(`.card[data-id="${replica.id}"] .book > span`).lastChild.textContent;
      return [replica.id, {value, log: Object.fromEntries(log)}];
    }));"""


def drawn(page):
    return {int(replica): {"value": each["value"], "log": {int(height): entry for height, entry in each["log"].items()}}
            for replica, each in page.js(DRAWN).items()}


def top(picture):
    return max(picture["log"], default=0)


def act(page, *steps):
    page.driver.execute_async_script("""
        const [steps, done] = arguments;
        lab.playback.go(Infinity);
        lab.act('test', steps.map(([key, value]) => ({key, value}))).then(done);""", steps)
    assert page.js("return lab.notice") == ""


def writes_in(picture, value):
    """How many committed entries of a drawn log claim to have written the value."""
    return sum(label.rstrip("′") == value for _, label in picture["log"].values())


def compare_with_simulator(page, folder):
    """Replays the run on the screen with `loyal lab run`, whose record has the replicas' digests and the final data."""
    pictures = drawn(page)
    run = page.js("const {text, end, breach} = lab.playback.show.run; return {text, end, breach}")
    (folder / "run.toml").write_text(run["text"])
    loyal("lab", "run", folder / "run.toml", "--sim", "--out", folder, code=1 if run["breach"] else 0)
    record = json.loads((folder / "record.json").read_text())
    digests = {int(height): {int(replica): digest for replica, digest in each.items()}
               for height, each in record["digests"].items()}
    pairs = {(height, block, digests[height][replica])
             for replica, picture in pictures.items() for height, (block, _) in picture["log"].items()}
    assert pairs and all(block for _, block, _ in pairs)
    assert len(pairs) == len({pair[:2] for pair in pairs}) == len({pair[::2] for pair in pairs}), run["text"]
    if run["breach"]:
        assert len(pairs) > len({height for height, _, _ in pairs}), "the fork is drawn"
        return
    [final] = [each for each in record["read_back"] if each["key"] == "meeting"]
    for replica, picture in pictures.items():
        heights = [sample["executed"] for sample in record["samples"]
                   if sample["replica"] == replica and sample["at"] * 1000 < run["end"]]
        assert top(picture) == heights[-1], run["text"]
    outcomes = {(each["value"], writes_in(each, "tea")) for each in pictures.values() if top(each) == max(digests)}
    assert outcomes == {(final["value"], final["version"] - 1)}, run["text"]


@pytest.mark.parametrize("traitor", [0, 1])
def test_the_player_draws_what_simulated_replicas_executed_under_every_behavior(page, server, tmp_path, traitor):
    behaviours = server.post("lessons", {})["behaviours"]
    assert len(behaviours) > 10
    page.open(server.url + "/playground/0/1")
    for behaviour in behaviours:
        argument = "3" if behaviour["needsReplica"] else behaviour["example"]
        steps = [("fault", f"{traitor} byzantine {behaviour['name']}{'=' + argument if argument else ''}")]
        if behaviour["hasFriend"]:
            steps.append(("fault", f"3 byzantine {behaviour['name']}={traitor}"))
        page.driver.execute_async_script("lab.open(lab.chapter, 0, false).then(arguments[0])")
        act(page, *steps)
        act(page, ("ask", "ada put meeting tea"))
        compare_with_simulator(page, tmp_path)


def test_a_replica_that_loads_a_state_is_drawn_at_that_state(page, server):
    page.open(server.url + "/playground/0/1")
    assert page.js("""
        const world = lab.playback.show.worldAt(Infinity), replica = world.replicas.get(1);
        return [{what: 'wrote', height: 2, block: 'b', value: 'tea'}, {what: 'reached', height: 1},
                {what: 'reached', height: 9}, {what: 'wrote', height: 10, block: 'c'},
                {what: 'wrote', height: 11, block: 'd', value: 'milk'}, {what: 'wrote', height: 13, block: 'e'},
                {what: 'replaced', height: 13}, {what: 'reached', height: 11}
               ].map((fact) => {
          world.apply({type: 'fact', fact: {t: 0, who: 1, ...fact}});
          return [replica.height, replica.value ?? null];
        });""") == [[2, "tea"], [1, "10:00"], [9, None], [10, None], [11, "milk"], [13, None], [0, None], [11, None]]


class RealRun:
    """The playground on real processes, and the CLI on the same cluster."""

    def __init__(self, page, folder, replicas):
        self.page, self.folder = page, folder
        if replicas != 4:
            page.press(f"{replicas} replicas")
        page.until(f"lab.playback.show.run.n === {replicas} && {self.replies(2)}")

    @staticmethod
    def replies(count):
        return f"lab.playback.show.run.facts.filter((fact) => fact.what === 'told').length >= {count}"

    def cli(self, *words, code=0):
        [cluster] = soon(lambda: (all := list(self.folder.glob("loyal-lab.*/cluster"))) and len(all) == 1 and all,
                         "one cluster")
        return json.loads(loyal("--cluster", cluster, "-w", "json", *words, code=code).stdout)

    def settled(self):
        """The picture, once it shows each correct replica at the one height that all of them report."""
        def pictures_if_level():
            pictures = drawn(self.page)
            heights = {each["executed"] for each in self.cli("status", code=None)["replicas"] if each["id"] in pictures}
            return len(heights | set(map(top, pictures.values()))) == 1 and pictures
        return soon(pictures_if_level, "equal heights")


@pytest.mark.parametrize("run", range(30))
def test_the_player_draws_what_real_replicas_executed_under_an_equivocating_primary(page, tmp_path, run):
    with serving("--real", env={**os.environ, "TMPDIR": str(tmp_path)}) as server:
        page.open(server.url)
        real = RealRun(page, tmp_path, 7 if run % 3 == 2 else 4)
        primary = next(each["id"] for each in real.cli("status", code=None)["replicas"] if each["role"] == "primary")
        act(page, ("fault", f"{primary} byzantine equivocate"))
        soon(lambda: real.cli("status", code=None)["faulty"], "the fault")
        act(page, ("ask", "ada put meeting tea"))
        page.until(real.replies(3))
        act(page, ("ask", "ben get meeting"))
        page.until(real.replies(4))

        pictures = real.settled()
        assert [each["value"] for each in real.cli("history", "meeting")["versions"]] == ["tea", "10:00"]
        first, *others = pictures.values()
        assert (first["value"], writes_in(first, "tea")) == ("tea", 1), pictures
        assert all(picture == first for picture in others), pictures

        # The report comes from the replicas' records of their votes and commits, not from their traces.
        [traitor] = real.cli("fault", "report")["traitors"]
        text = " ".join(each["text"] for part in ("actions", "stopped_by", "observed") for each in traitor[part])
        proposals = re.findall(r"at height (\d+) in view \d+, sent (.*?\) to .*?\))", text)
        blocks = {(height, letter): block for height, sent in proposals
                  for letter, block in re.findall(r"block (\w) \((\w{8})", sent)}
        winners = re.findall(r"at height (\d+) in view \d+, \w got .*? committed ([A-Z])\b", text)
        commits = [(height, blocks[height, letter]) for height, letter in winners]
        commits += [pair[::-1] for pair in re.findall(r"commit block (\w{8}) at height (\d+)", text)]
        assert commits, text
        for height, block in commits:
            assert int(height) > top(first) or first["log"][int(height)][0] == block, text
        page.driver.get("about:blank")
    assert [error for error in page.errors() if "/real/now" not in error] == [], "a poll may cross the end of the run"


def test_a_restarted_real_replica_is_drawn_with_the_write_that_it_missed(page, tmp_path):
    with serving("--real", env={**os.environ, "TMPDIR": str(tmp_path)}) as server:
        page.open(server.url)
        real = RealRun(page, tmp_path, 4)
        real.settled()
        act(page, ("kill", "3"))
        act(page, ("ask", "ada put meeting tea"))
        page.until(real.replies(3))
        act(page, ("restart", "3"))
        pictures = real.settled()
        assert pictures[3] == pictures[1] and pictures[3]["value"] == "tea"
        page.driver.get("about:blank")
    assert [error for error in page.errors() if "/real/now" not in error] == [], "a poll may cross the end of the run"
