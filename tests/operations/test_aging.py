"""The aging test in its brief form. Its first round is too short to bring the allocator to a steady state, so it keeps
the allocator's free memory out of the measurement."""
import ctypes

from aging import Aging

PR_SET_THP_DISABLE = 41
RECEIPT_CACHE_BLOCKS = 1_024


class BriefAging(Aging):
    def settle(self):
        """Evicts the large blocks from the receipt cache, because their overhead depends on the allocating thread."""
        evicted_at = self.height() + RECEIPT_CACHE_BLOCKS
        while (blocks := evicted_at - self.height()) > 0:
            self.overwrite_document(blocks, 16, writers=1)
        super().settle()


def test_resource_usage_does_not_grow_after_ten_times_as_many_operations(tmp_path, at_end, monkeypatch):
    for delay in ("DECOMMIT", "SEGMENT_DECOMMIT", "PURGE"):
        monkeypatch.setenv(f"MIMALLOC_{delay}_DELAY", "0")
    # Huge pages, and the history that governance keeps by time, would make the result depend on the machine's speed.
    prctl = ctypes.CDLL(None).prctl
    prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0)
    at_end.callback(prctl, PR_SET_THP_DISABLE, 0, 0, 0, 0)
    grown = BriefAging(tmp_path, at_end, governed=False).run(jobs=8, mib=32)
    grown.pop("start_s", None)  # On a busy machine, only the CPU time of a restart is meaningful.
    assert not grown
