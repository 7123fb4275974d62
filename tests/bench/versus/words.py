"""Formats numbers, ratios and tables for display."""
from collections.abc import Iterable, Sequence

from versus.figures import Spread


def number(value: float) -> str:
    """Three digits that say something."""
    if value >= 100 or value == 0:
        return f"{value:,.0f}"
    return f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def counted(count: int, noun: str) -> str:
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def ratio(spread: Spread | None) -> str:
    """ "1.95 (1.88 to 2.01)": the median and the range over the rounds."""
    if spread is None:
        return ""
    if spread.low == spread.high:
        return number(spread.median)
    return f"{number(spread.median)} ({number(spread.low)} to {number(spread.high)})"


def table(heading: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in (heading, *rows)]
    return "\n".join([lines[0], "|---" * len(heading) + "|", *lines[1:]])


def capitalized(text: str) -> str:
    return text[0].upper() + text[1:]
