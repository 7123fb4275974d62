"""What `loyal bench` measures, on real processes."""
import json

from rig import Cluster


def test_bench_records_warm_up_operations_in_the_history_file_but_excludes_them_from_its_statistics(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, " ".join(f"--client bench{i}=read,write" for i in range(9)))
    history = tmp_path / "history"
    report = cluster.json("--timeout 60s bench --clients 10 --identities 10 --threads 2 --rate 50 --warm-up 2 "
                          f"--seconds 0.5 --history {history}")
    writes = [json.loads(line) for line in history.read_text().splitlines()]
    assert report["errors"] == 0
    assert min(write["call"] for write in writes) < report["begin_ns"]
    assert report["ops"] == sum(write["ret"] >= report["begin_ns"] for write in writes)


def test_bench_neither_overwrites_other_keys_below_its_prefix_nor_advises_deleting_them(cluster):
    cluster.loyal("put shop/07 paid")
    bench = "--timeout 60s bench --prefix shop/ --keys 20 --clients 2 --seconds 0.2"
    assert "shop/07" in cluster.loyal(f"{bench} --key-bytes 7", 2)
    cluster.loyal(bench)
    advice = cluster.loyal(bench).splitlines()[-1]
    cluster.loyal(advice.partition("remove them with: loyal ")[2])
    assert cluster.loyal("get --prefix shop/") == "shop/07\tpaid\n"


def test_the_advice_for_keys_without_padding_spares_keys_that_are_written_later(cluster):
    report = cluster.loyal("--timeout 60s bench --prefix shop/ --keys 10 --key-bytes 6 --clients 2 --seconds 0.2")
    cluster.loyal("put shop/orders/1 paid")
    cluster.loyal(report.partition("remove them with: loyal ")[2])
    assert cluster.loyal("get --prefix shop/") == "shop/orders/1\tpaid\n"


def test_bench_loads_the_keys_that_a_prefix_lacks_and_reuses_a_complete_set(cluster, tmp_path):
    def operations(shape):
        history = tmp_path / "history"
        history.unlink(missing_ok=True)
        cluster.loyal(f"--timeout 60s bench --prefix run/ --clients 2 --seconds 0.2 --history {history} {shape}")
        return [json.loads(line) for line in history.read_text().splitlines()]

    assert "cas" in {each["op"] for each in operations("--mix cas --keys 5")}
    assert {each["op"] for each in operations("--mix read --keys 5")} == {"get"}
    stored = cluster.loyal("get --prefix run/")
    assert "only some of the keys" in cluster.loyal("bench --prefix run/ --mix read --keys 9", 2)
    assert cluster.loyal("get --prefix run/") == stored
    for keys, shape in ((5, "--key-bytes 5"), (9, "")):  # The shorter keys enclose the five longer ones.
        assert [each["op"] for each in operations(f"--mix cas --keys {keys} {shape}")].count("put") == keys
