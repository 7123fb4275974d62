"""Reads the files in theory/, which are SMT-LIB declarations plus these commands:

  (axiom NAME VARIABLES FORMULA)     a fact about numbers or trees, for all values of the variables
  (premise NAME VARIABLES FORMULA)   an assumption about the protocol
  (define NAME VARIABLES FORMULA)    a predicate, whose definition a lemma sees only if it lists the name
  (lemma NAME VARIABLES FORMULA [:induction MEASURE] [:using (NAME...)])   may use only earlier statements
  (assuming FORMULA)                 a condition of the premises and lemmas up to the next one, or the end of the file
  (quote "PATH" "TEXT")              source code that the theory transcribes, and that must not have changed
"""
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Union

Term = Union[str, tuple["Term", ...]]
FILES = ("quorums", "history", "premises", "overlap", "crash", "validity", "byzantine", "reads", "theorems")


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

    def of_kind(self, *kinds: str) -> list[Statement]:
        return [each for each in self.statements.values() if each.kind in kinds]

    def read(self, text: str) -> None:
        condition: Term = "true"
        for command in parse(text):
            kind, name = show(command[0]), show(command[1])
            if kind in ("declare-sort", "define-sort", "declare-fun"):
                self.declarations.append(command)
            elif kind == "define-fun":
                self.declarations.append(command)
                self.definitions[name] = command[2], command[4]
            elif kind == "define":
                self._define(name, command[2], command[3])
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
                self._add(Statement(kind, name, command[2], ("=>", condition, command[3]), using, measure))
            else:
                raise ValueError(f"unknown command {kind}")

    def _define(self, name: str, variables: Term, body: Term) -> None:
        # The unused macro makes the solver reject a recursive definition, which could be contradictory.
        self.declarations.append(("define-fun", f"{name}.body", variables, "Bool", body))
        self.declarations.append(("declare-fun", name, tuple(each[1] for each in variables), "Bool"))
        self.definitions[name] = variables, body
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
