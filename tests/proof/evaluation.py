"""Evaluates the theory's formulas on a finite execution, without the solver."""
import operator
from collections.abc import Callable, Sequence
from functools import cache, partial
from itertools import combinations, pairwise
from typing import Any

from execution import Event, Execution
from statements import Statement, Term, Theory, show

Function = Callable[..., Any]
Compiled = Callable[[dict[Term, Any]], Any]

KINDS = """head vote report enter certificate commit learn propose announce new-view recover-ack recover response write
           read handover""".split()
FIELDS = """time replica view block lock lock-view head-view by-proposal has-commit fast target began senders
            matching executed lost-at installs""".split()
OPERATORS: dict[str, Function] = {
    "true": lambda: True, "not": operator.not_, "=": operator.eq, "distinct": operator.ne,
    "<": operator.lt, ">": operator.gt, ">=": operator.ge, "<=": lambda *xs: all(a <= b for a, b in pairwise(xs)),
    "+": operator.add, "*": operator.mul, "div": operator.floordiv, "-": lambda a, b=None: -a if b is None else a - b,
}


def _is_kind(kind: str, epoch: int, event: Event) -> bool:
    return event.kind == kind and event.epoch == epoch


def _mentions(term: Term, name: Term) -> bool:
    return term == name if isinstance(term, str) else any(_mentions(each, name) for each in term)


def _conjuncts(term: Term) -> list[Term]:
    return list(term[1:]) if term[0] == "and" else [term]


def _split(term: Term) -> tuple[list[Term], Term]:
    """Returns the conditions of nested implications, and their conclusion."""
    if term[0] != "=>":
        return [], term
    conditions, claim = _split(term[2])
    return _conjuncts(term[1]) + conditions, claim


def _search(quantify: Function, name: Term, domain: Sequence[Any], condition: Compiled, body: Compiled,
            env: dict[Term, Any]) -> Any:
    return quantify(map(body, filter(condition, ({**env, name: value} for value in domain))))


class Evaluation:
    def __init__(self, theory: Theory, run: Execution) -> None:
        self._theory = theory
        ids = 1 + max(max(each.members) for each in run.epochs)
        self._domains: dict[Term, Sequence[Any]] = {
            "Event": run.events,
            "Block": sorted({b[:i] for e in run.events for b in (e.block, e.lock) for i in range(len(b) + 1)}),
            "Epoch": range(len(run.epochs) + 1),  # The last one stands for all that have no events.
            "Id": range(-1, ids + 1),
            "Group": [frozenset(s) for size in range(ids + 1) for s in combinations(range(ids), size)],
        }
        self._functions: dict[str, Function] = {
            **OPERATORS,
            **{kind: partial(_is_kind, kind) for kind in KINDS},
            **{name: operator.attrgetter(name.replace("-", "_")) for name in FIELDS},
            "byzantine": lambda: run.byzantine, "in": lambda i, group: i in group, "unused-id": lambda _: ids,
            "members": lambda epoch: run.at(epoch).members, "faulty": lambda epoch: run.at(epoch).faulty,
            "count": lambda epoch, group, k: sum(i < k for i in group & run.at(epoch).members),
            "genesis": run.genesis, "W": lambda epoch: run.at(epoch).window,
            "decides": lambda epoch, b: (epoch, b) in run.decisions, "last": lambda b: b in run.last_blocks,
            "carries": lambda b, state: (b, state) in run.checkpoints,
            "root": lambda: "", "extends": str.startswith, "height": len,
            "proposed-in": lambda b: run.proposed_in.get(b, 0), "fast-version": lambda b: b not in run.old_version,
            "cites": lambda e, m: m in e.cites, "returns": lambda e, m: m in e.returns, "supporters": run.supporters,
        }

    def holds(self, statement: Statement) -> bool:
        return self.is_true(statement.formula())

    def is_true(self, formula: Term) -> bool:
        return bool(self._compile(formula, frozenset())({}))

    def _function(self, name: str) -> Function:
        if name not in self._functions:
            variables, body = self._theory.definitions[name]
            names: list[Term] = [each[0] for each in variables]
            compiled = self._compile(body, frozenset(names))
            self._functions[name] = cache(lambda *values: compiled(dict(zip(names, values, strict=True))))
        return self._functions[name]

    def _compile(self, term: Term, bound: frozenset[Term]) -> Compiled:
        if term in bound:
            return operator.itemgetter(term)
        if isinstance(term, str):
            constant = int(term) if term.isdigit() else self._function(term)()
            return lambda _: constant
        if term[0] in ("forall", "exists"):
            return self._quantify(term, bound)
        if term[0] == "let":
            name, value = term[1][0][0], self._compile(term[1][0][1], bound)
            inner = self._compile(term[2], bound | {name})
            return lambda env: inner({**env, name: value(env)})
        parts = [self._compile(each, bound) for each in term[1:]]
        if term[0] in ("and", "or"):
            combine = all if term[0] == "and" else any
            return lambda env: combine(part(env) for part in parts)
        if term[0] == "=>":
            condition, conclusion = parts
            return lambda env: not condition(env) or conclusion(env)
        if term[0] == "ite":
            condition, then, otherwise = parts
            return lambda env: then(env) if condition(env) else otherwise(env)
        function = self._function(show(term[0]))
        return lambda env: function(*[part(env) for part in parts])

    def _quantify(self, term: Term, bound: frozenset[Term]) -> Compiled:
        """Binds one variable at a time, and skips a value as soon as it makes a condition false."""
        is_forall = term[0] == "forall"
        conditions, claim = _split(term[2]) if is_forall else (_conjuncts(term[2]), "true")
        names: list[Term] = [each[0] for each in term[1]]
        bound = bound.union(names)
        inner = self._compile(claim, bound)
        for name, sort in reversed([(each[0], each[1]) for each in term[1]]):
            due = [each for each in conditions if name == names[0] or _mentions(each, name)]
            conditions = [each for each in conditions if each not in due]
            condition = self._compile(("and", *due), bound)
            inner = partial(_search, all if is_forall else any, name, self._domains[sort], condition, inner)
        return inner
