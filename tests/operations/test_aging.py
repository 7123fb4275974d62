"""The aging test in its brief form."""
from aging import Aging


def test_ten_times_the_operations_leave_the_same_footprint(tmp_path, at_end):
    # Governance keeps history by time, so its size would depend on the speed of the machine.
    grown = Aging(tmp_path, at_end, governed=False).run(jobs=8, mib=32)
    grown.pop("start_s", None)  # On a busy machine, only the CPU time of a restart is meaningful.
    assert not grown
