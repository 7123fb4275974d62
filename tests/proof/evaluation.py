"""Evaluates the theory's formulas on a finite execution, without the solver."""
import operator
from collections.abc import Callable, Sequence
from functools import cache, partial
from itertools import combinations, pairwise, product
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
            names: list[Term] = [each[0] for each in term[1]]
            domains = [self._domains[each[1]] for each in term[1]]
            body = self._compile(term[2], bound.union(names))
            quantify = all if term[0] == "forall" else any
            return lambda env: quantify(body({**env, **dict(zip(names, values))}) for values in product(*domains))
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
