#!/usr/bin/env python3
"""Checks that the identifiers and file names of the product's C++ code use the words of the manual.

Prints each old word with its replacement, and exits with 1 if there is any. Comments, strings and tests are not
checked.
"""
import os
import re
import sys
from collections.abc import Iterator

from structure import tree

# Each pattern matches a whole word of an identifier.
OLD_WORDS = {
    r"(un)?sa(y|ys|id|ying)|(un)?t(ell|ells|eller|elling|old)": "send, report, notify or response",
    r"(un)?hear(s|d|ing)?": "receive",
    r"(un)?ask(s|ed|ing|ers?)?|questions?": "request, query or prompt",
    r"rosters?": "configuration",
    r"handovers?": "epoch certificate",
    r"room(s|y|less)?": "disk space or capacity",
    r"newcomers?": "learner",
    r"folders?": "directory",
    r"judg(e|es|ed|ing)": "check or evaluate",
    r"conductor|doors?|doorbell|desk": "a name that states the job",
}
# "Place" also has its ordinary meaning, so it is rejected only as the name of a replica's index.
PLACE_FOR_INDEX = re.compile(r"\b(?:ReplicaIndex|MemberIndex)>?&? (\w*places?_?)\b(?!\()")

# Identifiers that are allowed everywhere.
KEPT = re.compile(
    # Messages that are named after the Protobuf schema.
    r"k?(Checkpoint|Receipt|State|StateProof)Ask|(mutable_)?(checkpoint|receipt|state|state_proof)_ask(_from)?|"
    # Functions, constants and enumerators of the installed headers.
    r"give_back_room|has_room(_for)?|takes_no_room|"
    r"roomless_bytes_max|"
    # The ordinary meaning.
    r"make_room")
# Fields of installed types, and the key of a lesson's quiz. They are allowed after "." and "->", and in these files.
KEPT_FIELDS = {
    "roster": r"consensus/(configuration|governance|membership)\.h|kvstore/operation/operation\.h",
    "handovers": r"consensus/membership\.|client/proof/proof_file\.",
    "newcomers": r"consensus/configuration\.h",
    "folder": r"consensus/configuration\.h|kvstore/operation/operation\.h",
    "hears": r"consensus/(messages\.h|verifier_messages\.cpp)|faults/mutation/names\.cpp|wire/codec_numbers\.h",
    "ask": r"lab/plan/lesson\.h",
}

NOT_CODE = re.compile(
    r"#include[^\n]*|//[^\n]*|/\*.*?\*/|"
    r"""R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])'""", re.S)


def replacement_for(name: str) -> str | None:
    """Returns the word to use instead of the first old word in `name`, or None if it has none."""
    for word in re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+", name):
        for old, new in OLD_WORDS.items():
            if re.fullmatch(old, word.lower()):
                return new
    return None


def violations(path: str, text: str) -> Iterator[str]:
    if better := replacement_for(path):
        yield f"{path}: the name of the file has an old word; use {better}"
    code = NOT_CODE.sub(lambda match: "\n" * match[0].count("\n"), text)
    old = {name: better for name in set(re.findall(r"\w+", code))
           if not KEPT.fullmatch(name) and (better := replacement_for(name))}
    for number, line in enumerate(code.split("\n"), 1):
        for access, name in re.findall(r"(\.|->)?\b(\w+)", line) if old else ():
            if name in old and not (name in KEPT_FIELDS and (access or re.match(KEPT_FIELDS[name], path))):
                yield f"{path}:{number}: {name} has an old word; use {old[name]}"
        for name in PLACE_FOR_INDEX.findall(line):
            yield f"{path}:{number}: {name} has an old word; use index"


def main() -> int:
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
    found = False
    for path in tree():
        if path.endswith((".h", ".cpp")) and not path.startswith("tests/"):
            with open(path, encoding="utf-8") as file:
                for violation in violations(path, file.read()):
                    print(violation, file=sys.stderr)
                    found = True
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
