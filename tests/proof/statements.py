"""Reads the files in theory/, which are SMT-LIB declarations plus these commands:

  (axiom NAME VARIABLES FORMULA)     a fact about numbers or trees, for all values of the variables
  (premise NAME VARIABLES FORMULA)   an assumption about the protocol
  (define NAME VARIABLES FORMULA)    a predicate, whose definition a lemma sees only if it lists the name
  (lemma NAME VARIABLES FORMULA [:induction MEASURE] [:using (NAME...)])   may use only earlier statements
  (assuming FORMULA)                 a condition of the premises and lemmas up to the next one, or the end of the file
  (quote "PATH" "TEXT")              source code that the theory transcribes, and that must not have changed
  (declare-per-epoch NAME SORTS SORT)   a function that has a separate value in each epoch

Every statement holds for all values of the variable E, an epoch. A function that is declared per epoch, or defined in
terms of one, takes E as a hidden first argument. (at EPOCH TERM) is the value of TERM in another epoch.
"""
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Union

Term = Union[str, tuple["Term", ...]]
FILES = ("quorums", "history", "premises", "recovery", "overlap", "crash", "validity", "byzantine", "reads", "ending",
         "epochs", "theorems")
EPOCH: Term = ("E", "Epoch")


def parse(text: str) -> list[Term]:
    stack: list[list[Term]] = [[]]
    for token in re.findall(r'"[^"]*"|;.*|[()]|[^\s();]+', text):
        if token == "(":
            stack.append([])
        elif token == ")":
            if len(stack) == 1:
                raise ValueError(f"extra ')' after {stack[0][-1:]}")
            closed = tuple(stack.pop())
            stack[-1].append(closed)
        elif not token.startswith(";"):
            stack[-1].append(token)
    if len(stack) > 1:
        raise ValueError(f"missing ')' in {stack[1][:2]}")
    return stack[0]


def show(term: Term) -> str:
    return term if isinstance(term, str) else f"({' '.join(map(show, term))})"


def uses_epoch(term: Term) -> bool:
    """Returns true if E is a free variable of the term."""
    if isinstance(term, str):
        return term == "E"
    return any(map(uses_epoch, term[1][0][1:] if term[:1] == ("let",) else term))


@dataclass(frozen=True)
class Statement:
    kind: str
    name: str
    variables: Term
    body: Term
    using: tuple["Statement", ...] = ()
    measure: Term | None = None

    def formula(self) -> Term:
        return ("forall", self.variables, self.body) if self.variables else self.body


class Theory:
    def __init__(self) -> None:
        self.declarations: list[Term] = []
        self.definitions: dict[str, tuple[Term, Term]] = {}
        self.statements: dict[str, Statement] = {}
        self.quotes: list[tuple[str, str]] = []
        self.per_epoch: set[Term] = set()

    def of_kind(self, *kinds: str) -> list[Statement]:
        return [each for each in self.statements.values() if each.kind in kinds]

    def read(self, text: str) -> None:
        condition: Term = "true"
        for command in parse(text):
            kind, name = show(command[0]), show(command[1])
            if kind in ("declare-sort", "define-sort", "declare-fun"):
                self.declarations.append(command)
            elif kind == "declare-per-epoch":
                self.per_epoch.add(name)
                self.declarations.append(("declare-fun", name, ("Epoch", *command[2]), command[3]))
            elif kind == "define-fun":
                variables, body = self._definition(name, command[2], command[4])
                self.declarations.append((kind, name, variables, command[3], body))
            elif kind == "define":
                self._define(name, *self._definition(name, command[2], command[3]))
            elif kind == "assuming":
                condition = command[1]
            elif kind == "quote":
                self.quotes.append((name.strip('"'), show(command[2]).strip('"')))
            elif kind in ("axiom", "premise", "lemma"):
                options: dict[Term, Term] = dict(zip(command[4::2], command[5::2], strict=True))
                using = tuple(self._earlier(show(each)) for each in options.pop(":using", ()))
                measure = options.pop(":induction", None)
                if options:
                    raise ValueError(f"{name} has unknown options: {list(options)}")
                self._add(Statement(kind, name, *self._close(command[2], ("=>", condition, command[3])), using,
                                    None if measure is None else self.expand(measure)))
            else:
                raise ValueError(f"unknown command {kind}")

    def expand(self, term: Term) -> Term:
        """Makes the hidden argument explicit."""
        if isinstance(term, str):
            return (term, "E") if term in self.per_epoch else term
        if term[0] == "at":
            return ("let", (("E", self.expand(term[1])),), self.expand(term[2]))
        if term[0] in ("forall", "exists"):
            return (term[0], self._checked(term[1]), self.expand(term[2]))
        return (term[0], *(["E"] if term[0] in self.per_epoch else []), *map(self.expand, term[1:]))

    def _checked(self, variables: Term) -> Term:
        if hidden := {each[0] for each in variables} & {"E", *self.per_epoch}:
            raise ValueError(f"rename the variable {show(hidden.pop())}, because its name is taken")
        return variables

    def _close(self, variables: Term, body: Term) -> tuple[Term, Term]:
        """Returns the variables, with E if the body depends on it, and the expanded body."""
        body = self.expand(body)
        return (*([EPOCH] if uses_epoch(body) else []), *self._checked(variables)), body

    def _definition(self, name: str, variables: Term, body: Term) -> tuple[Term, Term]:
        self.definitions[name] = variables, body = self._close(variables, body)
        if uses_epoch(body):
            self.per_epoch.add(name)
        return variables, body

    def _define(self, name: str, variables: Term, body: Term) -> None:
        # The unused macro makes the solver reject a recursive definition, which could be contradictory.
        self.declarations.append(("define-fun", f"{name}.body", variables, "Bool", body))
        self.declarations.append(("declare-fun", name, tuple(each[1] for each in variables), "Bool"))
        self._add(Statement("define", name, variables, ("=", (name, *(each[0] for each in variables)), body)))

    def _earlier(self, name: str) -> Statement:
        if name not in self.statements:
            raise ValueError(f"{name} is used before it is stated")
        return self.statements[name]

    def _add(self, statement: Statement) -> None:
        if statement.name in self.statements:
            raise ValueError(f"{statement.name} is stated twice")
        self.statements[statement.name] = statement


def load_theory() -> Theory:
    theory = Theory()
    for name in FILES:
        theory.read((Path(__file__).parent / "theory" / f"{name}.smt").read_text())
    return theory
