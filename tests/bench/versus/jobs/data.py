"""The keys and values that every system gets, and the checks of a job's result against them."""
import base64
import random
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property

from versus.load import KIB_4

PREFIX = "job/"
KEY_BYTES = 64
Record = tuple[bytes, bytes]


class JobFailed(Exception):
    """A job's command failed, or its result is wrong."""


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise JobFailed(f"{what} is {found}, and should be {expected}")


def checksum_of(record: Record) -> int:
    return zlib.crc32(b"\t".join(record))


@dataclass(frozen=True)
class Dataset:
    keys: int
    value_bytes: int = 256

    @property
    def label(self) -> str:
        return f"{self.keys:,} keys" + (" of 4 KiB" if self.value_bytes == KIB_4 else "")

    @property
    def size(self) -> int:
        """Returns the bytes of all keys and values."""
        return self.keys * (KEY_BYTES + self.value_bytes)

    def shrunk(self, divisor: int) -> "Dataset":
        return replace(self, keys=max(1, self.keys // divisor))

    def records(self) -> Iterator[Record]:
        """Yields the same records on every call, in key order. The values are random text, which compresses little."""
        chance = random.Random(self.keys)
        for number in range(self.keys):
            value = base64.urlsafe_b64encode(chance.randbytes(self.value_bytes))[:self.value_bytes]
            yield f"{PREFIX}{number:0{KEY_BYTES - len(PREFIX)}}".encode(), value

    @cached_property
    def checksum(self) -> int:
        return sum(map(checksum_of, self.records()))

    def check(self, records: Iterable[Record], in_key_order: bool = True) -> None:
        """Raises JobFailed unless `records` are exactly this data."""
        count, checksum, previous = 0, 0, b""
        for record in records:
            if in_key_order and record[0] <= previous:
                raise JobFailed(f"the key {record[0]!r} is out of order")
            count, checksum, previous = count + 1, checksum + checksum_of(record), record[0]
        expect("the number of keys", count, self.keys)
        expect("the checksum of the keys and values", checksum, self.checksum)


# By their names for --only.
DATASETS = {
    "10k": Dataset(10_000),
    "100k": Dataset(100_000),
    "1m": Dataset(1_000_000),
    "4k": Dataset(10_000, KIB_4),
    "4k-100k": Dataset(100_000, KIB_4),
}
