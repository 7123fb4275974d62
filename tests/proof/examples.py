"""Executions that satisfy all premises. Each comes with a formula that states the case that it must reach."""
from typing import Any

from execution import Execution


def crash(n: int = 3, window: int = 4) -> Execution:
    return Execution(n, faulty="", byzantine=False, window=window)


def slow_commit() -> Execution:
    """Replica 0 has committed "a", replica 1 has locked it, and replica 2 has missed it."""
    return Execution().decide("01", "a")


def first_block(**settings: Any) -> Execution:
    """All correct replicas have locked and learned "a"."""
    return Execution(**settings).decide("012", "a").learn("12", "a")


def fast_commit(**settings: Any) -> Execution:
    """Replica 0 has committed "ab" in one round, and all locks are on "a"."""
    return first_block(**settings).accept("012", "ab").commit("012", "ab", fast=True)


def votes_at_2w() -> Execution:
    return fast_commit().learn("12", "ab").accept("012", "abc")


def late_new_view() -> Execution:
    """Replica 4 votes for the acknowledged "ab", but then serves a read from "a", because replica 3 reported late."""
    run = Execution(7, faulty="56").decide("01234", "a").learn("1234", "a")
    run.accept("01234", "ab").commit("01234", "ab", fast=True).acknowledge("0", "ab")
    run.learn("123", "ab").accept("0123", "abc").change_view("012", 1, "abc").lock("012", "abc").commit("012", "abc")
    run.learn("3", "abc").accept("3", "abcd").report("34", 1).enter("4", 1, "a", reporters="234")
    return run.learn("1", "abc").respond("4", "a").respond("01", "abc").read("014", matching="01")


def epoch_ended() -> Execution:
    """The block "a" has decided a change, and replica 0 has a certificate for the last block "ab"."""
    return first_block().end("a", "ab").decide("012", "ab").hand_over("0", "ab")


def second_epoch() -> Execution:
    """Replicas 4 and 5 have replaced 1 and 2, which have not noticed."""
    return epoch_ended().next_epoch("045", faulty="3").learn("045", "ab")


def three_epochs() -> Execution:
    """Each epoch has another Byzantine replica, and the last shares no correct member with the first."""
    run = second_epoch().acknowledge("0", "ab").respond("04", "ab").read("04").end("abc", "abcd")
    run.decide("045", "abc").learn("4", "abc").decide("04", "abcd").hand_over("04", "abcd")
    run.next_epoch("456", faulty="1", window=2).change_view("45", 1, "abcd").decide("45", "abcde")
    return run.acknowledge("4", "abcde").learn("5", "abcde").respond("45", "abcde").read("45")


def crash_epochs() -> Execution:
    run = crash(window=1).end("a", "ab").decide("01", "a").decide("01", "ab").hand_over("0", "ab")
    run.next_epoch("234", faulty="").lose_disk("4", epoch=1).prove_view("23").change_view("23", 3, "ab")
    run.recover("4", "23", 3, "ab").decide("23", "abc").acknowledge("2", "abc").learn("3", "abc")
    return run.respond("23", "abc").read("23")


def crash_catch_up() -> Execution:
    """In the second epoch, the primary announces the genesis height, and replica 4 fetches a block of the first."""
    run = crash(window=1).end("a", "ab").decide("01", "a").decide("01", "ab").hand_over("0", "ab")
    run.next_epoch("034", faulty="").emit("announce", "0").emit("learn", "4", block="a", epoch=0)
    return run.decide("04", "abc")


def rotate(run: Execution, who: str, view: int, base: str) -> Execution:
    """Changes to `view`, in which the replicas vote for the base, and the first of them locks it."""
    return run.change_view(who, view, base).lock(who[0], base, voters=who)


def recovered() -> Execution:
    """Replica 1 has helped to commit "a", lost its disk, and recovered. Replica 2 has no lock."""
    return rotate(slow_commit().lose_disk("1").prove_view("02"), "02", 3, "a").recover("1", "02", 3, "a")


def two_losses() -> Execution:
    """Replica 0 loses its disk too, recovers with the help of replica 1, and fetches a checkpoint."""
    run = rotate(recovered().lose_disk("0").prove_view("12"), "12", 6, "a").recover("0", "12", 6, "a")
    run.learn("12", "a").checkpoint("ab", "a").decide("12", "ab").learn("2", "ab").acknowledge("1", "ab")
    return run.install("0", "a").change_view("01", 7, "ab").learn("0", "ab").respond("01", "ab").read("01")


def crash_recovery() -> Execution:
    run = crash().decide("01", "a").acknowledge("0", "a").lose_disk("0").prove_view("12").change_view("12", 4, "a")
    run.emit("new-view", "1").recover("0", "12", 4, "a").change_view("02", 5, "a").decide("20", "ab")
    return run.install("0", "ab").respond("02", "ab").read("02")


def recovery_in_second_epoch() -> Execution:
    run = second_epoch().checkpoint("abc", "a").decide("04", "abc").lose_disk("0", epoch=1).prove_view("45")
    return rotate(run, "45", 3, "abc").install("0", "a").recover("0", "45", 3, "abc").change_view("05", 4, "abc")


EXAMPLES: dict[str, tuple[Execution, str]] = {
    "equivocation": (
        Execution().accept("2", "b").decide("01", "a").acknowledge("0", "a").change_view("12", 2, "a")
        .learn("12", "a").decide("12", "ac").respond("1", "ac").respond("0", "a").read("01", matching="1"),
        """(exists ((m Event) (k Event))
             (and (vote m) (commit k) (same-view m k) (not (one-chain (block m) (block k)))))"""),
    "raised-base": (
        votes_at_2w().change_view("12", 1, "abc").change_view("01", 2, "abc").lock("01", "abc").commit("01", "abc"),
        "(exists ((e Event)) (and (enter e) (= (view e) 2) (= (level e) (+ (height (lock e)) (* 2 W)))))"),
    "late-new-view": (
        late_new_view(),
        """(exists ((k Event) (r Event))
             (and (responds-after-fast r k) (> (view r) (view k)) (not (extends (block r) (block k)))))"""),
    "two-new-views": (
        Execution().accept("01", "a").lock("0", "a", voters="01").report("012", 3).enter("0", 3, "a", "01", adopt=False)
        .enter("12", 3, "").decide("12", "b").learn("0", "b").adopt("0", "b"),
        """(exists ((e Event) (m Event))
             (and (enter e) (vote m) (own-earlier e m) (same-view e m) (not (one-chain (block e) (block m)))))"""),
    "three-epochs": (
        three_epochs(), "(exists ((a Event) (d Event)) (and (at 1 (write a)) (at 2 (read d)) (before a d)))"),
    "crash-epochs": (
        crash_epochs(), "(exists ((c Event) (d Event)) (at 1 (and (recover c) (= (lock c) genesis) (read d))))"),
    "crash-catch-up": (
        crash_catch_up(),
        """(exists ((a Event) (l Event))
             (and (at 1 (and (announce a) (= (block a) genesis))) (learn l) (before a l)))"""),
    "two-losses": (
        two_losses(),
        """(exists ((m Event) (c Event) (d Event) (r Event))
             (and (recover c) (cites c m) (>= (lost-at m) 0) (read d) (cites d r) (remembers r c)))"""),
    "crash-recovery": (crash_recovery(), "(exists ((p Event) (m Event)) (and (propose p) (vote m) (two-lives p m)))"),
    "recovery-in-second-epoch": (
        recovery_in_second_epoch(),
        "(exists ((l Event) (c Event)) (at 1 (and (installs l) (learn l) (above genesis (block l)) (recover c))))"),
    "crash-failover": (
        crash().decide("01", "a").accept("0", "ab").change_view("12", 1, "a").decide("12", "ac").acknowledge("1", "ac")
        .emit("announce", "1").learn("2", "ac").respond("12", "ac").read("12"),
        "(exists ((m Event) (a Event)) (and (vote m) (write a) (not (one-chain (block m) (block a)))))"),
}
