"""A user can watch a replica repair a corrupt record, and the hybrid logical clock order writes."""
import datetime

from rig import Cluster, soon


def repairs_of(cluster, replica):
    return cluster.json("status", None)["replicas"][replica]["repairs"]


def test_rot_flips_a_bit_or_fails_and_the_report_and_status_show_the_repair(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--experiments")
    cluster.loyal("--timeout 60s put greeting hello")
    assert "repaired" not in cluster.loyal("status", None)
    soon(lambda: cluster.json("status", None)["replicas"][3].get("executed"), "the write on replica 3")
    assert "flipped 0 bits of the state and 0" not in cluster.loyal("disk 3 rot")
    soon(lambda: any(repairs_of(cluster, 3).values()), "a repair")
    # The first bits hit the log, unless the state has already reached the disk.
    soon(lambda: repairs_of(cluster, 3)["state"] or "1 bits of the state" in cluster.loyal("disk 3 rot", None),
         "a bit of the state")
    soon(lambda: repairs_of(cluster, 3)["state"], "the repair of the state")
    (disk,) = cluster.json("fault report")["disks"]
    assert (disk["id"], disk["state_bits"], disk["state_corruptions"], disk["state_repairs"]) == (3, 1, 1, 1)
    story = " ".join(cluster.loyal("fault report").split())
    assert "stopped using its state" in story and "It has repaired its state." in story
    assert "replica 3: repaired corrupt data since it started (state: 1," in cluster.loyal("status", None)
    assert repairs_of(cluster, 2) == {"state": 0, "log_records": 0}
    cluster.loyal("disk 3 mend")
    assert cluster.json("fault report")["disks"] == []


def test_history_shows_distinct_ordered_times_while_the_clocks_stand_still(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--experiments")
    cluster.loyal("--timeout 60s put other 0")
    cluster.loyal("clock all offset -1m")
    for value in range(3):
        cluster.loyal(f"--timeout 60s put k {value}")
    stamps = [each["timestamp"] for each in cluster.json("history k")["versions"]]
    assert len({each["rfc3339"] for each in stamps}) == 1
    counters = [int(each["hlc"].split(".")[1]) for each in stamps]
    times = [line.split("\t")[1] for line in cluster.loyal("history k").splitlines()]
    assert times == [f"{stamps[0]['rfc3339'][:-1]}{counter:05}Z" for counter in counters]
    assert times[0] > times[1] > times[2] and datetime.datetime.fromisoformat(times[0])
    assert [cluster.loyal(f"get k --at {time}").strip() for time in times] == ["2", "1", "0"]
    heading, *rows = [line.split() for line in cluster.loyal("history k -w table").splitlines()]
    assert [int(row[heading.index("COUNTER")]) for row in rows] == counters
