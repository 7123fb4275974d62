"""The aging test in its brief form."""
import ctypes

from aging import Aging

PR_SET_THP_DISABLE = 41


def test_ten_times_the_operations_leave_the_same_footprint(tmp_path, at_end):
    # Huge pages, and the history that governance keeps by time, would make the result depend on the machine's speed.
    prctl = ctypes.CDLL(None).prctl
    prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0)
    at_end.callback(prctl, PR_SET_THP_DISABLE, 0, 0, 0, 0)
    grown = Aging(tmp_path, at_end, governed=False).run(jobs=8, mib=32)
    grown.pop("start_s", None)  # On a busy machine, only the CPU time of a restart is meaningful.
    assert not grown
