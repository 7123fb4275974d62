"""Turns a lemma into a query for the solver, and runs it."""
import subprocess

from statements import Statement, Term, Theory, show

# In the solver's own steps, so that the result does not depend on the machine's speed or load.
RESOURCE_LIMIT = 200_000


def induction_hypothesis(lemma: Statement, measure: Term) -> Term:
    """The only induction schema: the lemma holds for all values whose measure is a smaller natural number."""
    smaller = ("and", ("<=", "0", measure), ("<", measure, "induction.bound"))
    return ("let", (("induction.bound", measure),), ("forall", lemma.variables, ("=>", smaller, lemma.body)))


def query(theory: Theory, lemma: Statement) -> str:
    facts = [each.formula() for each in lemma.using]
    if lemma.measure is not None:
        facts.append(induction_hypothesis(lemma, lemma.measure))
    facts.append(("not", lemma.body))
    commands: list[Term] = [("set-logic", "ALL"), *theory.declarations]
    commands += [("declare-const", each[0], each[1]) for each in lemma.variables]
    commands += [("assert", fact) for fact in facts]
    return "\n".join(map(show, commands)) + "\n(check-sat)\n"


def prove(theory: Theory, lemma: Statement) -> str | None:
    """Returns None if the lemma is proved. Any other output of the solver, including "unknown", is a failure."""
    command = ["cvc5", "--lang=smt2", "--full-saturate-quant", f"--rlimit={RESOURCE_LIMIT}"]
    result = subprocess.run(command, input=query(theory, lemma), text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    output = result.stdout.strip()
    return None if output == "unsat" and result.returncode == 0 else f"not proved: {output or result.returncode}"
