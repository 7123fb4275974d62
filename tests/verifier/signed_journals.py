"""Builds the records of journals, and signed proofs of them (docs/internals/protocol/governance.md, rule G25)."""
from collections.abc import Callable, Sequence
from typing import Any

import signed_proofs as signed
from signed_proofs import counted, digest, flat, sized, u

PREFIX, KEY, OTHER_KEY = b"pay/", b"pay/17", b"pay/170"
ENTRIES = b"!loyal/journal/pay/!", b'!loyal/journal/pay/"'
HISTORY = b"!loyal/kept/pay/17\0", b"!loyal/kept/pay/17\1"
SYSTEM = b"\0\x10\0" + bytes(16)
PUT, DELETE, ERASE, RULE = 1, 2, 3, 4
# A kind, a key, and the value of a put, the last entry that an erasure covers, or the flags of a rule.
Change = tuple[int, bytes, Any]
PAYMENTS: list[Change] = [
    (RULE, b"", 4), (PUT, KEY, b"personal data"), (ERASE, KEY, 3), (PUT, KEY, b"500 EUR"), (PUT, OTHER_KEY, b""),
    (PUT, KEY, b"50 EUR"), (RULE, b"", 0), (DELETE, KEY, None)]


def numbered(bounds: tuple[bytes, bytes], number: int) -> bytes:
    return bounds[0] + b"%020d" % number


def records(changes: Sequence[Change] = tuple(PAYMENTS), edit: Callable[[int, Any], bytes] = lambda _, e: flat(e),
            restored_after: int | None = None, prefix: bytes = PREFIX) -> dict[bytes, bytes]:
    """Returns the entries and copies. Entry N has revision N, plus SKIP after a restore. The chain covers the edits."""
    result, previous, rules = {}, bytes(32), 0
    versions: dict[bytes, int] = {}
    erased = {key: through for kind, key, through in changes if kind == ERASE}
    parties = counted(1, [sized(1, b"org-a"), sized(1, b"org-b")])
    for number, (kind, key, argument) in enumerate(changes, 1):
        versions[key] = versions.get(key, 0) + 1 if kind == PUT else 0
        tail: list[Any] = [sized(2, key)]
        kept = b""
        if kind == PUT:
            kept = digest("salt", previous) + argument
            tail += [u(8, versions[key]), u(1, rules), digest("journal-value", kept)]
        elif kind == ERASE:
            tail += u(8, argument)
        elif kind == RULE:
            rules = argument
            tail = [u(1, rules), [u(1, 2), parties] if rules & 4 else u(1, 0, 0)]
        proposal = [sized(1, b"a-app"), sized(1, b"org-a"), parties] if rules & 4 or kind >= ERASE else u(1, 0, 0, 0)
        revision = number + signed.SKIP * (restored_after is not None and number > restored_after)
        entry = edit(number, [u(1, kind), u(8, number), previous, u(8, revision, signed.time_of(number)),
                              sized(1, prefix), sized(1, b"b-app"), sized(1, b"org-b"), bytes(16), proposal, tail])
        previous = digest("journal-entry", entry)
        result[b"!loyal/journal/%b!%020d" % (prefix, number)] = entry
        if kind != RULE:
            result[b"!loyal/kept/%b\0%020d" % (key, number)] = sized(2, entry) + kept * (number > erased.get(key, 0))
    return result


def proof(values: dict[bytes, bytes], bounds: tuple[bytes, bytes | None], authors: dict[bytes, bytes] | None = None,
          restored_after: int | None = None) -> bytes:
    """Proves those of `values` that lie within `bounds`. A key that is not in `authors` has the system seal."""
    contents = {key: signed.content(value, (authors or {}).get(key, SYSTEM)) for key, value in values.items()}
    return signed.many(contents, bounds, restored_after)
