"""Measures the memory that a replica uses."""
import re
from pathlib import Path


def memory_mib(pid: int) -> float:
    """Returns a process's own memory, which excludes mapped files."""
    status = Path(f"/proc/{pid}/status").read_text()
    return sum(map(int, re.findall(r"(?:RssAnon|VmSwap):\s+(\d+)", status))) / 1024
