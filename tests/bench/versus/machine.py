"""Queries the kernel for this machine's hardware, load and free ports, and for the resource usage of processes."""
import os
import platform
import resource
import socket
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

LISTENS = "0A"  # of the states in /proc/net/tcp


@dataclass
class Memory:
    """MiB of all processes together."""

    own: float  # what nobody else can have: heap, stacks
    mapped: float  # pages of files, which the kernel may take back


def cpu_seconds(pids: Iterable[int]) -> float:
    """Returns the CPU time that these processes have used since they started."""
    # This is the clock ID that clock_getcpuclockid(3) returns on Linux. /proc/PID/stat has a resolution of only 10 ms.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def cpu_seconds_by_thread(pids: Iterable[int]) -> dict[Path, float]:
    """Returns the CPU time of each thread of these processes, by its directory in /proc."""
    threads = [thread for pid in pids for thread in Path(f"/proc/{pid}/task").iterdir()]
    return {thread: int((thread / "schedstat").read_text().split()[0]) / 1e9 for thread in threads}


def children_cpu_seconds() -> float:
    """Returns the CPU time of all child processes that have exited and been waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def warm_page_cache(pids: Iterable[int]) -> None:
    """Reads the database files that these processes have mapped, because some virtual machines evict idle pages."""
    lines = [line.split(maxsplit=5) for pid in pids for line in Path(f"/proc/{pid}/maps").read_text().splitlines()]
    for path in {Path(fields[5]) for fields in lines if fields[1] == "r--s" and len(fields) == 6}:
        if path.is_file():
            with path.open("rb", buffering=0) as file:
                while file.read(2**20):
                    pass


def written_bytes(directory: Path, pids: Iterable[int]) -> int:
    """Returns the bytes written to the block device that holds `directory`. If its file system has no device of its
    own, returns the bytes that the processes have dirtied, which overstates small writes to large page cache folios."""
    device = directory.stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    if counters.exists():
        return 512 * int(counters.read_text().split()[6])
    lines = [line for pid in pids for line in Path(f"/proc/{pid}/io").read_text().splitlines()]
    return sum(int(line.split()[1]) for line in lines if line.startswith("write_bytes:"))


def memory_of(pids: Iterable[int]) -> Memory:
    own = mapped = 0
    for pid in pids:
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            name, _, value = line.partition(":")
            if name == "RssAnon":
                own += int(value.split()[0])
            elif name in ("RssFile", "RssShmem"):
                mapped += int(value.split()[0])
    return Memory(own / 1024, mapped / 1024)


def free_ports(count: int) -> list[int]:
    """Ports of 127.0.0.1 that nobody listens at now. All are held until the last one is found, so none comes twice."""
    links = [socket.socket() for _ in range(count)]
    try:
        for link in links:
            link.bind(("127.0.0.1", 0))
        return [link.getsockname()[1] for link in links]
    finally:
        for link in links:
            link.close()


def listens_at(pid: int, port: int) -> bool:
    """Whether it is this process that listens at the port, and not somebody who was there before."""
    try:
        held = {os.readlink(link) for link in Path(f"/proc/{pid}/fd").iterdir()}
        table = Path(f"/proc/{pid}/net/tcp").read_text().splitlines()[1:]
    except OSError:
        return False  # it has ended
    for line in table:
        fields = line.split()
        if int(fields[1].split(":")[1], 16) == port and fields[3] == LISTENS and f"socket:[{fields[9]}]" in held:
            return True
    return False


def description() -> str:
    model = next(
        (
            line.partition(":")[2].strip()
            for line in Path("/proc/cpuinfo").read_text().splitlines()
            if line.startswith("model name")
        ),
        platform.machine(),
    )
    gibibytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return f"{os.cpu_count()} cores, {model}, {gibibytes:.0f} GiB"


def others_load() -> float:
    """Processes that want a core at the moment, a minute's mean. Above zero, figures say less."""
    return os.getloadavg()[0]
