"""For each premise, an execution that satisfies all other premises and violates a named lemma."""
from examples import (crash, epoch_ended, fast_commit, first_block, recovered, rotate, second_epoch, slow_commit,
                      votes_at_2w)
from execution import Execution


def lose_a(run: Execution) -> Execution:
    return run.change_view("12", 1, "").decide("12", "b")


def lose_ab(run: Execution) -> Execution:
    return run.change_view("12", 1, "a").decide("12", "ac")


def written() -> Execution:
    return slow_commit().acknowledge("0", "a")


def abandoned_lock() -> Execution:
    """Replica 0 has locked "a" in view 0, and the others have started view 1 without it."""
    return Execution().accept("01", "a").lock("0", "a", voters="01").change_view("12", 1, "")


def commit_vote_below_base() -> Execution:
    run = first_block().decide("01", "ab").change_view("12", 1, "ab")
    return run.set("12", lock="a", lock_view=1).vote("12").commit("12", "a")


def announcement_from_old_head() -> Execution:
    """The primary of view 2 learns "a" from view 3, then starts its view on "b" and announces the height of "a"."""
    run = crash(5).accept("02", "a").report("134", 1).enter("1", 1, "", reporters="134").accept("1", "b")
    delayed = run.report("123", 2).events[-3:]
    run.change_view("034", 3, "a").commit("304", "a").learn("2", "a")
    run.enter("21", 2, "b", reporters="123", adopt=False, cites=delayed).adopt("1", "b")
    return run.emit("announce", "2", block="a").learn("1", "b")


def fork_at_end(run: Execution, block: str) -> Execution:
    """The next epoch starts on `block`, which the old members have gone beyond or never committed."""
    return run.hand_over("0", block).next_epoch("456", faulty="3" if run.byzantine else "").decide("45", block + "x")


def lock_below_genesis() -> Execution:
    """A certificate of the second epoch is for the root, so its next view starts there."""
    run = second_epoch().accept("045", "abc").lock("4", "", voters="45").change_view("45", 1, "")
    return run.decide("45", "x")


def unchecked_last_block() -> Execution:
    """The primary proposes "abc" on a parent with the LAST flag that nobody has proposed."""
    return fork_at_end(crash().end("z", "ab").decide("01", "abc").learn("0", "ab"), "ab")


def written_in_second_epoch() -> Execution:
    return second_epoch().decide("45", "abc").acknowledge("4", "abc")


def commit_in_view_4(run: Execution) -> Execution:
    """Replicas 0 and 1 commit "ab" in view 4, and replica 1 loses its disk. Replica 2 is still in view 0."""
    return rotate(run, "01", 3, "a").change_view("01", 4, "a").decide("01", "ab").lose_disk("1")


def recover_too_early(run: Execution, responders: str = "02") -> Execution:
    run.recover("1", responders, 3, "a").learn("1", "a").report("1", 5).report("2", 5)
    return run.enter("12", 5, "a").decide("21", "ac")


def forgotten_jump() -> Execution:
    """Replica 1 requests view 9 on its own, and the request outlives its disk."""
    run = first_block().emit("report", "1", view=9)
    stale = run.events[-1]
    rotate(run.lose_disk("1").prove_view("02"), "02", 3, "a").recover("1", "02", 3, "a").learn("1", "a")
    run.change_view("01", 4, "a").decide("01", "ab").emit("report", "2", view=9)
    return run.enter("12", 9, "a", cites=[stale, run.events[-1]]).decide("12", "ac")


def vote_in_forgotten_view() -> Execution:
    run = slow_commit().accept("2", "b")
    earlier = run.events[-1]
    rotate(run.lose_disk("1").prove_view("02"), "02", 3, "a").recover("1", "02", 3, "a").start("1", 0).accept("1", "b")
    return run.emit("certificate", "1", senders=frozenset({1, 2, 3}), cites=[earlier, run.events[-1]])


def voted_in_second_epoch() -> Execution:
    """Replica 0 helps to commit "abc", loses its disk, and gets responses from the members that were removed."""
    return second_epoch().decide("04", "abc").lose_disk("0").prove_view("12")


def vote_again(run: Execution) -> Execution:
    return run.start("0", 1).decide("05", "abx")


AGREEMENT = {
    "fault-bound": Execution(faulty="23").decide("0", "a").decide("1", "b"),
    "authentic-messages": slow_commit().commit("2", "b", cites=[], senders=frozenset(range(4))),
    "G10-old-keys": second_epoch().commit("2", "ax", cites=[], senders=frozenset(range(4))),
    "G7-entry": slow_commit().next_epoch("456", faulty="3").decide("45", "x"),
    "G5-end": fork_at_end(epoch_ended().learn("1", "ab").decide("01", "abc"), "ab"),
    "G5-last-flag": fork_at_end(first_block().end("z", "a").decide("01", "ab").learn("0", "a"), "a"),
    "G6-last": fork_at_end(first_block().decide("01", "ab").learn("0", "a"), "a"),
    "G6-committed": fork_at_end(first_block().end("a", "ay").decide("01", "ab"), "ay"),
    "cert-epoch": lock_below_genesis(),
    "N2-parent": unchecked_last_block(),
    "quorum-size": slow_commit().decide("2", "b"),
    "N3-one-chain": slow_commit().set("1", lock_view=-1).decide("12", "b"),
    "N3-parent": slow_commit().change_view("12", 1, "a", adopt=False).decide("12", "b"),
    "N3-version": (
        first_block(window=2, old_version=("ab",)).accept("012", "ab").accept("012", "abc")
        .commit("012", "abc", fast=True).lock("1", "ab", voters="12").change_view("12", 1, "ab").decide("12", "abd")),
    "N3-window": lose_ab(fast_commit().accept("1", "abc").accept("1", "abcd")),
    "N4-vote-for-head": (
        slow_commit().change_view("12", 1, "a", adopt=False).set("12", block="b").vote("12").lock("12", "b")
        .commit("12", "b")),
    "N6-locked": (
        abandoned_lock().enter("0", 1, "", reporters="12").accept("012", "b").set("12", lock="b").vote("12")
        .commit("12", "b", fast=True).set("12", lock="").change_view("02", 2, "a").lock("02", "a").commit("02", "a")),
    "N6-votes-cover": lose_ab(first_block().accept("01", "ab").commit("01", "ab")),
    "N6-all-vote": lose_ab(first_block().accept("01", "ab").commit("01", "ab", fast=True)),
    "N6-lock-near": lose_ab(votes_at_2w().commit("012", "abc", fast=True).learn("1", "abc").accept("1", "abcd")),
    "N6-version": lose_ab(fast_commit(old_version=("a",))),
    "N10-commit-origin": slow_commit().learn("2", "b"),
    "V1-one-step": forgotten_jump(),
    "A2-silent": slow_commit().lose_disk("1").decide("12", "b"),
    "A3-quorum": recover_too_early(commit_in_view_4(first_block()).prove_view("2"), responders="2"),
    "A3-fresh": recover_too_early(commit_in_view_4(first_block().prove_view("02"))),
    "A3-recent": recover_too_early(commit_in_view_4(first_block()).prove_view("02", view=0)),
    "A5-lock": recover_too_early(commit_in_view_4(first_block()).prove_view("02")),
    "A5-certificate": vote_again(voted_in_second_epoch().recover("0", "12", 3, "a")),
    "A5-keeps-lock": recovered().start("1", 0).change_view("12", 4, "").decide("12", "b"),
    "G8-end": vote_again(rotate(voted_in_second_epoch(), "12", 3, "ab").recover("0", "12", 3, "ab")),
    "S4-own-root": first_block().checkpoint("ab", "z").decide("01", "ab").install("2", "z"),
    "S6-certified": slow_commit().install("2", "z"),
    "cert-path": (
        slow_commit().accept("2", "b").lock("2", "b", voters="12").change_view("12", 1, "b", lock="b").lock("12", "b")
        .commit("21", "b")),
    "cert-base": (
        first_block().decide("01", "ab").change_view("12", 1, "ab").lock("1", "a", voters="12")
        .change_view("01", 2, "a").decide("10", "ac")),
    "V2-promise": Execution().report("12", 1).decide("01", "a").enter("12", 1, "").decide("12", "b"),
    "V2-lock": lose_a(slow_commit().set("1", lock="", lock_view=-1)),
    "V2-last-vote": lose_ab(fast_commit().set("1", block="a")),
    "V2-reports-head": lose_ab(fast_commit().set("1", block="abcd")),
    "V4-highest-lock": slow_commit().change_view("12", 1, "", lock="", lock_view=-1).decide("12", "b"),
    "V4-base-extends-lock": lose_a(crash().decide("01", "a")),
    "V4-count": votes_at_2w().change_view("12", 1, "a", reach=1).decide("12", "ac"),  # a limit of W instead of 2W
    "V4-raise-supported": fast_commit().change_view("12", 1, "ac").lock("12", "ac").commit("12", "ac"),
    "V4-fast": lose_ab(fast_commit()),
    "V5-reports": Execution().change_view("012", 1, "").decide("01", "a").enter("12", 2, "").decide("12", "b"),
    "V5-certificate": slow_commit().change_view("12", 2, "", lock="", lock_view=1).decide("12", "b"),
    "V5-head-origin": slow_commit().set("12", view=1).adopt("12", "").decide("12", "b"),
    "D3-one-base": (
        crash().accept("0", "a").report("012", 1).enter("01", 1, "a").commit("10", "a").enter("12", 1, "")
        .decide("12", "b")),
    "D3-one-chain": crash().decide("01", "a").decide("02", "b"),
    "N2-extends-base": crash().decide("01", "a").change_view("12", 1, "a").decide("12", "b"),
    "crash-head-origin": crash().decide("01", "a").adopt("12", "b").commit("12", "b"),
    "crash-lock-origin": (
        crash().decide("01", "a").set("2", lock="bc", lock_view=0).change_view("12", 1, "bc").commit("12", "bc")),
    "crash-lock-reported": crash().decide("01", "a").change_view("12", 2, "", lock="", lock_view=1).decide("21", "b"),
    "crash-announce": announcement_from_old_head(),
}

READS = {
    "P2-replies": Execution().accept("0", "a").acknowledge("0", "a").respond("12", "").read("12"),
    "R1-fresh-responses": Execution().respond("12", "").decide("01", "a").acknowledge("0", "a").read("12"),
    "G7-target": second_epoch().acknowledge("0", "ab").respond("45", "a").read("45"),
    "G12-same-epoch": second_epoch().acknowledge("0", "ab").respond("45", "a", epoch=0).read("45"),
    "G12-not-over": written_in_second_epoch().learn("12", "ab").respond("12", "ab").read("12"),
    "R2-view": (
        Execution().change_view("01", 1, "").decide("01", "a").acknowledge("0", "a").respond("12", "", view=0)
        .read("12")),
    "R2-base": written().change_view("12", 1, "a", adopt=False).respond("12", "").read("12"),
    "R2-lock": Execution(old_version=("a",)).decide("01", "a").acknowledge("0", "a").respond("12", "").read("12"),
    "R2-vote": fast_commit().acknowledge("0", "ab").respond("12", "a").read("12"),
    "R2-wait": written().respond("12", "", target=1).read("12"),
    "N7-committed-state": written().accept("2", "b").respond("0", "a").respond("2", "b").read("02", matching="2"),
    "R3-accept": written().respond("0", "a").respond("2", "").read("02", matching="2"),
}

COUNTEREXAMPLES: dict[str, tuple[str, Execution]] = {
    **{premise: ("agreement", run) for premise, run in AGREEMENT.items()},
    **{premise: ("read-sees-write", run) for premise, run in READS.items()},
    # These violate a step of the proof. They do not show that the theorems are false without the premise.
    "N3-view": ("no-block-of-later-view", Execution().change_view("12", 1, "").accept("1", "a").accept("0", "a")),
    "N5-lock-accepted": (
        "commit-votes-extend",
        Execution().accept("2", "b").accept("01", "a").lock("12", "a", voters="01").commit("12", "a")),
    "N5-certificate": ("later-locks-extend", commit_vote_below_base()),
    "A5-resume": ("one-chain-per-view", vote_in_forgotten_view()),
    "V5-lock-view": (
        "base-was-head",
        Execution().change_view("12", 1, "").decide("12", "a").enter("0", 1, "a", "12", lock="a", lock_view=1)),
}
