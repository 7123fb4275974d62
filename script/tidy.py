#!/usr/bin/env python3
"""clang-tidy on many files: all files of one CMake target at a time, since most of the time goes into the headers
that they share. A batch that complains is looked at again in halves: only what is said of a file alone is a finding.

    script/tidy.py --folder BUILD --tidy clang-tidy --jobs N [--analyzer PATTERN] [--seconds S] < files

--analyzer: files whose path matches are read one by one, with the path-sensitive analyzer. Exit 1 with findings.
--seconds: no batch starts later than that, and the exit code is 3 if one was left out. The latest changes go first.
A batch without findings is remembered in the user's cache, by all that it includes, its flags and the checks.
"""
import argparse
import collections
import concurrent.futures
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
CLEAN = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "loyalkv", "tidy")
WITHOUT_ANALYZER = "-clang-analyzer-*"
OUR_SOURCES = "/(base|crypto|consensus|net|config|kvstore|wire|faults|health|client|replica|sim|lab|gateway|cli|tests)/[^.]*\\.(h|cpp)$"


def flags_of(entry):
    """The compile command without its compiler, its input and its output."""
    words = shlex.split(entry["command"])[1:]
    out = words.index("-o")
    del words[out : out + 2]
    return tuple(word for word in words if word not in ("-c", entry["file"]))


def compiler_of(entry):
    return shlex.split(entry["command"])[0]


def last_changed(names):
    """Returns the time of the latest commit that changed one of the files."""
    log = subprocess.run(["git", "-C", os.path.dirname(names[0]), "log", "-1", "--format=%ct", "--", *names],
                         capture_output=True, text=True, check=False)
    return int(log.stdout or 0)


def batches_of(files, entries):
    """Yields the flags and the files of each library. Its hot and cold files differ only in their optimization."""
    groups = collections.defaultdict(list)
    for name in files:
        library = re.search(r"CMakeFiles/(.*?)(_cold)?\.dir/", entries[name]["command"])[1]
        groups[(library, tuple(flag for flag in flags_of(entries[name]) if flag != "-Og"))].append(name)
    for (_, flags), names in sorted(groups.items(), key=lambda group: (-last_changed(group[1]), -len(group[1]))):
        yield flags, names


class Tidy:
    def __init__(self, options):
        self.options = options
        self.scratch = os.path.join(options.folder, "tidy")
        os.makedirs(self.scratch, exist_ok=True)
        self.deadline = time.monotonic() + options.seconds
        self.left_out = []

    def single(self, name, flags, checks):
        # With -p, clang-tidy would miss clang's configuration file, which may select the standard library.
        command = [self.options.tidy, "--quiet", name, *checks, "--", *flags]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=False)
        return "" if done.returncode == 0 else f"{done.stdout}{name}: clang-tidy ended with {done.returncode}\n"

    def fingerprint(self, compiler, flags, names):
        """Of everything that decides what clang-tidy says of these files, wherever the tree stands."""
        source = "".join(f'#include "{name}"\n' for name in names)
        listed = subprocess.run([compiler, *flags, "-w", "-M", "-x", "c++", "-"], input=source, capture_output=True,
                                text=True, check=False)
        if listed.returncode != 0:
            return None
        checks = subprocess.check_output([self.options.tidy, "--dump-config", names[0], "--"], text=True)
        version = subprocess.check_output([self.options.tidy, "--version"], text=True)
        digest = hashlib.sha256(repr((version, checks, flags, names)).replace(ROOT, "").encode())
        for name in [__file__, *shlex.split(listed.stdout.replace("\\\n", " "))[1:]]:
            if name != "<stdin>":
                with open(name, "rb") as file:
                    digest.update(hashlib.sha256(file.read()).digest())
        return digest.hexdigest()

    def style_unless_known(self, number, compiler, flags, names):
        if time.monotonic() >= self.deadline:
            self.left_out.extend(names)
            return ""
        key = self.fingerprint(compiler, flags, names)
        if key and os.path.exists(os.path.join(CLEAN, key)):
            return ""
        findings = self.style(number, flags, names)
        if key and not findings and key == self.fingerprint(compiler, flags, names):
            os.makedirs(CLEAN, exist_ok=True)
            open(os.path.join(CLEAN, key), "wb").close()
        return findings

    def style(self, number, flags, names):
        """What clang-tidy says of some files, without the analyzer."""
        checks = [f"--checks={WITHOUT_ANALYZER}"]
        if len(names) > 1:
            source = os.path.join(self.scratch, f"batch_{number}.cpp")
            with open(source, "w", encoding="utf-8") as file:
                file.writelines(f'#include "{name}"\n' for name in names)
            # The list of files includes sources, which is the point of it; warnings are the build's business.
            command = [self.options.tidy, "--quiet", f"--checks={WITHOUT_ANALYZER},-bugprone-suspicious-include",
                       f"--header-filter={OUR_SOURCES}", source, "--", *flags, "-w"]
            done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=False)
            if done.returncode == 0:
                return ""
            said = next((line for line in done.stdout.split("\n") if "error:" in line), "it does not compile")
            print(f"  in halves: {len(names)} files from {os.path.relpath(names[0])}, because {said}", flush=True)
            half = len(names) // 2
            return self.style(f"{number}a", flags, names[:half]) + self.style(f"{number}b", flags, names[half:])
        return self.single(names[0], flags, checks)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--folder", required=True)
    parser.add_argument("--tidy", required=True)
    parser.add_argument("--jobs", type=int, required=True)
    parser.add_argument("--analyzer")
    parser.add_argument("--seconds", type=float, default=float("inf"))
    options = parser.parse_args()

    with open(os.path.join(options.folder, "compile_commands.json"), encoding="utf-8") as file:
        entries = {entry["file"]: entry for entry in json.load(file)}
    files = [name for name in sys.stdin.read().split("\n") if name in entries]
    analysed = [name for name in files if options.analyzer and re.search(options.analyzer, name)]
    batches = list(batches_of([name for name in files if name not in set(analysed)], entries))
    print(f"  clang-tidy on {len(files)} files, {len(analysed)} of them with the analyzer", flush=True)

    tidy = Tidy(options)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        work = [pool.submit(tidy.single, name, flags_of(entries[name]), []) for name in analysed]
        work += [pool.submit(tidy.style_unless_known, number, compiler_of(entries[names[0]]), flags, names)
                 for number, (flags, names) in enumerate(batches)]
        findings = 0
        for item in concurrent.futures.as_completed(work):
            if item.result():
                findings += 1
                print(item.result(), end="", flush=True)
    if tidy.left_out:
        directories = sorted({os.path.relpath(os.path.dirname(name)) for name in tidy.left_out})
        print(f"  no time was left for {len(tidy.left_out)} files in {', '.join(directories)}")
    if findings:
        return 1
    return 3 if tidy.left_out else 0


if __name__ == "__main__":
    sys.exit(main())
