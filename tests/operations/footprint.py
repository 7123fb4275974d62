"""Measures the records, disk space, memory and CPU time that a replica uses."""
import contextlib
import io
import os
import re
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

# The replicated tables of docs/internals/storage.md.
TABLES = {1: "keys", 2: "sessions", 3: "meta", 4: "history", 5: "leases", 6: "lease_items", 7: "locks", 8: "clients"}
TREE_RECORDS = 7  # The kind of section, in client/backup/backup_file.h.
SESSION_TIMES = bytes(8) + b"\7"  # The record that dates the sessions, in kvstore/tables/upkeep_records.h.
SESSION_OVERDUE_MS = 20 * 60_000  # A session is kept for 15 to 17 minutes, not counting outages.


def sized(stream: io.BytesIO) -> bytes:
    return stream.read(int.from_bytes(stream.read(4), "little"))


def records_in(backup: Path) -> Iterator[tuple[str, bytes, bytes]]:
    """Yields the table, key and content of each record."""
    sections = io.BytesIO(subprocess.check_output(["zstd", "-dc"], input=backup.read_bytes()[8:-32]))
    while kind := sections.read(1):
        section = io.BytesIO(sized(sections))
        while kind[0] == TREE_RECORDS and (table := section.read(1)):
            yield TABLES[table[0]], sized(section), sized(section)


def count_records(backup: Path, now_ms: int, governed: bool) -> dict[str, int]:
    """Counts the records by table. `sessions` has only those that must still be kept, and `overdue` has the others. In
    a governed cluster, a removed client's record is needed as long as its sessions, so it counts with them."""
    counts = Counter(dict.fromkeys([*TABLES.values(), "overdue"], 0))
    clients_with_sessions = set()
    for table, key, content in records_in(backup):
        if table == "sessions":
            last_executed_ms = int.from_bytes(content[8:16], "little") >> 16
            if now_ms - last_executed_ms > SESSION_OVERDUE_MS:
                table = "overdue"
            else:
                clients_with_sessions.add(key[:16])
        elif table == "clients" and governed and content[0] == 0 and key in clients_with_sessions:
            table = "sessions"
        elif table == "lease_items" and key == SESSION_TIMES:
            table = "sessions"
        counts[table] += 1
    return counts


def disk_mib(directory: Path) -> float:
    """Returns the space in use, without the disk reserve, which a replica preallocates gradually."""
    blocks = 0
    for parent, _, names in os.walk(directory):
        for name in set(names) - {"reserve"}:
            with contextlib.suppress(FileNotFoundError):
                blocks += Path(parent, name).stat().st_blocks
    return blocks / 2048


def memory_mib(pid: int) -> float:
    """Returns a process's own memory, which excludes mapped files."""
    status = Path(f"/proc/{pid}/status").read_text()
    return sum(map(int, re.findall(r"(?:RssAnon|VmSwap):\s+(\d+)", status))) / 1024


def cpu_seconds(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)  # The clock ID that clock_getcpuclockid(3) returns on Linux.
