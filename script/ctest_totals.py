#!/usr/bin/env python3
"""Summarizes a JUnit report of CTest for script/test.

usage: script/ctest_totals.py REPORT

Names each failed test, and each skipped test with its reason. The last line is "N passed, M failed, K skipped". If one
CTest test is a whole GoogleTest program or a shard of one, its tests are counted singly.
"""
import re
import sys
from collections.abc import Iterator
from xml.etree import ElementTree


def skipped_by_googletest(output: str) -> Iterator[tuple[str, str]]:
    for test in output.split("[ RUN      ] ")[1:]:
        name = test.partition("\n")[0]
        printed, verdict, _ = test.partition(f"[  SKIPPED ] {name}")
        if verdict:
            yield name, " ".join(printed.partition(": Skipped\n")[2].split()) or "no reason given"


def main(report: str) -> None:
    passed = failed = skipped = 0
    for case in ElementTree.parse(report).iter("testcase"):
        name, status, output = case.attrib["name"], case.attrib["status"], case.findtext("system-out") or ""
        skips = list(skipped_by_googletest(output))
        if status == "fail":
            failed += 1
            print(f"failed: {name}")
        elif status == "run" or skips:
            counts = re.findall(r"\[  PASSED  \] (\d+) test", output)
            passed += int(counts[-1]) if counts else 1
        else:
            skips = [(name, output.strip().rpartition("\n")[2] or status)]
        skipped += len(skips)
        for test, reason in skips:
            print(f"skipped: {test}: {reason}")
    print(f"{passed} passed, {failed} failed, {skipped} skipped")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
