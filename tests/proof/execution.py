"""Builds finite executions in the vocabulary of theory/history.smt.

A block is named by its path from the root, so "ab" is a child of "a", and "" is the root. A string of digits names
correct replicas. The Byzantine replicas join every quorum. Keyword arguments override the fields of an event. The
builder enforces no rule: evaluation.py decides which premises an execution satisfies.
"""
from dataclasses import dataclass, field
from typing import Any, Self


@dataclass(eq=False)
class Event:
    kind: str
    time: int
    replica: int
    epoch: int
    view: int
    block: str
    lock: str
    lock_view: int
    head_view: int
    executed: str
    lost_at: int
    by_proposal: bool = False
    installs: bool = False
    has_commit: bool = False
    fast: bool = False
    target: int = 0
    began: int = 0
    senders: frozenset[int] = frozenset()
    matching: frozenset[int] = frozenset()
    cites: list["Event"] = field(default_factory=list)
    returns: list["Event"] = field(default_factory=list)
    reach: int = 2  # a NEW-VIEW counts votes up to this many windows above its highest lock


@dataclass(frozen=True)
class Configuration:
    members: frozenset[int]
    faulty: frozenset[int]
    window: int


def _ids(who: str) -> frozenset[int]:
    return frozenset(map(int, who))


class Execution:
    def __init__(self, n: int = 4, faulty: str = "3", byzantine: bool = True, window: int = 1,
                 old_version: tuple[str, ...] = ()) -> None:
        self.byzantine, self.old_version = byzantine, ("", *old_version)
        self.epochs = [Configuration(frozenset(range(n)), _ids(faulty), window)]
        self.events: list[Event] = []
        self.proposed_in: dict[str, int] = {}
        self.decisions: set[tuple[int, str]] = set()
        self.last_blocks: set[str] = set()
        self.checkpoints: set[tuple[str, str]] = set()
        self._state: dict[str, dict[str, Any]] = {str(i): dict(executed="", lost_at=-1) for i in range(10)}
        self.start("".join(str(i) for i in range(n) if str(i) not in faulty), 0)

    def at(self, epoch: int) -> Configuration:
        return self.epochs[min(epoch, len(self.epochs) - 1)]

    def genesis(self, epoch: int) -> str:
        return next((e.block for e in self.events if e.kind == "handover" and e.epoch == epoch - 1), "")

    def start(self, who: str, epoch: int) -> Self:
        """Gives replicas the voting state with which an epoch begins. Entering an epoch learns its genesis."""
        genesis = self.genesis(epoch)
        self.set(who, epoch=epoch, view=0, block=genesis, lock=genesis, lock_view=-1, head_view=0)
        if epoch > 0:
            self.emit("learn", who)
        return self.emit("head", who)

    def end(self, decision: str, last: str) -> Self:
        """Names the block that decides a change in the newest epoch, and a block with the LAST flag."""
        self.decisions.add((len(self.epochs) - 1, decision))
        self.last_blocks.add(last)
        return self

    def hand_over(self, who: str, block: str) -> Self:
        return self.emit("handover", who, block=block)

    def next_epoch(self, correct: str, faulty: str, window: int = 1) -> Self:
        self.epochs.append(Configuration(_ids(correct + faulty), _ids(faulty), window))
        return self.start(correct, len(self.epochs) - 1).set(correct, executed=self.genesis(len(self.epochs) - 1))

    def _now(self) -> int:
        """Leaves a gap between events, in which a disk can be lost."""
        return 2 * len(self.events)

    def emit(self, kind: str, who: str, **fields: Any) -> Self:
        for i in who:
            self.events.append(Event(kind, self._now(), int(i), **(self._state[i] | fields)))
        return self

    def set(self, who: str, **state: Any) -> Self:
        """Changes the voting state without an event."""
        for i in who:
            self._state[i].update(state)
        return self

    def _latest(self, kind: str, who: str) -> list[Event]:
        return list({e.replica: e for e in self.events if e.kind == kind and str(e.replica) in who}.values())

    def _configuration(self, who: str) -> Configuration:
        return self.at(self._state[who[0]]["epoch"])

    def _group(self, who: str) -> frozenset[int]:
        return self._configuration(who).faulty | _ids(who)

    def _quorum(self, kind: str, who: str) -> dict[str, Any]:
        return dict(senders=self._group(who), cites=self._latest(kind, who))

    def vote(self, who: str) -> Self:
        for i in who:
            self.emit("vote", i, has_commit=self._state[i]["lock_view"] == self._state[i]["view"])
        return self

    def adopt(self, who: str, block: str, **fields: Any) -> Self:
        """Moves the prepare head, and votes."""
        for i in who:
            self.set(i, block=block, head_view=self._state[i]["view"])
            if not self.byzantine:
                self.set(i, lock=block, lock_view=self._state[i]["view"])
        self.emit("head", who, **fields)
        return self.vote(who) if block else self

    def accept(self, who: str, block: str) -> Self:
        view = self._state[who[0]]["view"]
        self.proposed_in.setdefault(block, view)
        if not self.byzantine:
            members = sorted(self._configuration(who).members)
            self.emit("propose", str(members[view % len(members)]), view=view, block=block)
        return self.adopt(who, block, by_proposal=True)

    def lock(self, who: str, block: str, voters: str = "") -> Self:
        self.emit("certificate", who, block=block, **self._quorum("vote", voters or who))
        return self.set(who, lock=block, lock_view=self._state[who[0]]["view"]).vote(who)

    def commit(self, voters: str, block: str, **fields: Any) -> Self:
        """The first voter counts the votes, and is the only one to learn the block."""
        self.emit("commit", voters[0], block=block, **(self._quorum("vote", voters) | fields))
        return self.learn(voters[0], block)

    def learn(self, who: str, block: str) -> Self:
        return self.emit("learn", who, block=block).set(who, executed=block)

    def decide(self, who: str, block: str, **fields: Any) -> Self:
        """Takes a block from its proposal to a commit by commit votes."""
        self.accept(who, block)
        if self.byzantine:
            self.lock(who, block)
        return self.commit(who, block, **fields)

    def report(self, who: str, view: int, **fields: Any) -> Self:
        """Also requests the views in between, unless others have done so."""
        epoch = self._state[who[0]]["epoch"]
        for step in range(1, view):
            if len({e.replica for e in self.events if (e.kind, e.epoch) == ("report", epoch) and e.view >= step}) < 2:
                self.emit("report", who, view=step)
        return self.emit("report", who, view=view, **fields)

    def enter(self, who: str, view: int, base: str, reporters: str = "", adopt: bool = True, **fields: Any) -> Self:
        quorum = self._quorum("report", reporters or who)
        highest = max(quorum["cites"], key=lambda report: (report.lock_view, len(report.lock)))
        self.set(who, view=view)
        self.emit("enter", who, block=base, **(quorum | dict(lock=highest.lock, lock_view=highest.lock_view) | fields))
        return self.adopt(who, base) if adopt else self

    def change_view(self, who: str, view: int, base: str, **fields: Any) -> Self:
        return self.report(who, view).enter(who, view, base, **fields)

    def lose_disk(self, who: str, epoch: int = 0) -> Self:
        return self.set(who, lost_at=self._now() - 1, executed="").start(who, epoch)

    def prove_view(self, who: str, **fields: Any) -> Self:
        return self.emit("recover-ack", who, **fields)

    def recover(self, who: str, responders: str, view: int, lock: str) -> Self:
        """The amnesiac has followed `view` silently up to `lock`, and counts the responders' latest RECOVER-ACK."""
        self.set(who, view=view, block=lock, head_view=view, lock=lock, lock_view=view)
        if base := [e for e in self.events if e.kind == "enter" and (e.view, e.block) == (view, lock)]:
            copied = {name: getattr(base[0], name) for name in ("senders", "cites", "lock", "lock_view")}
            self.emit("enter", who, **copied).emit("head", who)
        return self.emit("recover", who, **self._quorum("recover-ack", responders))

    def checkpoint(self, carrier: str, state: str) -> Self:
        self.checkpoints.add((carrier, state))
        return self

    def install(self, who: str, state: str) -> Self:
        return self.emit("learn", who, block=state, installs=True).set(who, executed=state)

    def acknowledge(self, who: str, block: str) -> Self:
        return self.emit("write", who[0], block=block, matching=self._group(who))

    def respond(self, who: str, state: str, **fields: Any) -> Self:
        return self.emit("response", who, block=state, **(dict(target=len(state)) | fields))

    def read(self, who: str, matching: str = "") -> Self:
        """Accepts the result of a read that began just after the last acknowledged write."""
        began = max(e.time for e in self.events if e.kind == "write") + 1
        return self.emit("read", who[0], began=began, matching=self._group(matching or who),
                         returns=self._latest("response", matching or who), **self._quorum("response", who))

    def supporters(self, enter: Event, block: str) -> frozenset[int]:
        """The Byzantine replicas report a vote for the base."""
        if block == enter.lock or not block.startswith(enter.lock):
            return frozenset()
        top = len(enter.lock) + enter.reach * self.at(enter.epoch).window
        correct = frozenset(r.replica for r in enter.cites
                            if r.head_view >= enter.lock_view and r.block.startswith(block) and len(r.block) <= top)
        return correct | self.at(enter.epoch).faulty if enter.block.startswith(block) else correct
