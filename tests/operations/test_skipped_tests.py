"""The reports that script/test reads name each skipped test, with the reason."""
import shutil
import sys

from rig import ROOT, run

SKIP = "[ RUN      ] Disk.full\ndisk_test.cpp:7: Skipped\nneeds root\nand a disk\n\n[  SKIPPED ] Disk.full (0 ms)\n"
PASS = "[ RUN      ] Disk.full_again\n[       OK ] Disk.full_again (0 ms)\n"
SUMMARY = "[  PASSED  ] {} tests.\n[  SKIPPED ] 1 test, listed below:\n[  SKIPPED ] Disk.full\n"


def test_ctest_totals_name_the_skipped_tests_of_ctest_and_of_googletest_shards(tmp_path):
    (tmp_path / "single").write_text(SKIP + SUMMARY.format(0))
    (tmp_path / "shard").write_text(PASS + SKIP + PASS + SUMMARY.format(2))
    (tmp_path / "CTestTestfile.cmake").write_text("""
        add_test(Disk.full cat single)
        set_tests_properties(Disk.full PROPERTIES SKIP_REGULAR_EXPRESSION SKIPPED)
        add_test(disk_test.0 cat shard)
        add_test(script sh -c "echo no etcd; exit 77")
        set_tests_properties(script PROPERTIES SKIP_RETURN_CODE 77)
        add_test(good true)
        add_test(bad false)
    """)
    run(f"{shutil.which('ctest')} --output-junit report.xml", 8, tmp_path)
    assert run(f"{ROOT}/script/ctest_totals.py report.xml", cwd=tmp_path).splitlines() == [
        *["skipped: Disk.full: needs root and a disk"] * 2, "skipped: script: no etcd", "failed: bad",
        "3 passed, 1 failed, 3 skipped"]


def test_pytest_totals_name_each_skipped_test_and_module(tmp_path):
    (tmp_path / "test_a.py").write_text("import pytest\ndef test_one(): pytest.skip('no etcd')\ndef test_two(): pass\n")
    (tmp_path / "test_b.py").write_text("import pytest\npytest.skip('no browser', allow_module_level=True)\n")
    said = run(f"env PYTHONPATH={ROOT} {sys.executable} -B -m pytest -p tests.pytest_totals -n 1", cwd=tmp_path)
    assert said.splitlines()[-3:] == ["skipped: test_b.py: no browser", "skipped: test_a.py::test_one: no etcd",
                                      "1 passed, 0 failed, 2 skipped"]
