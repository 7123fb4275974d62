"""The SVG figure of `loyal lab sweep`, and the marks on thin samples."""
import csv
import json
from xml.etree import ElementTree

from conftest import loyal

SVG = "{http://www.w3.org/2000/svg}"
SCENARIO = """title = 'Delay <&> load'
paragraph = 'p'
times = {before = 0.2, during = 0.6, after = 0.2}
workload.clients = 6
step = [{at = 0.2, net = 'all -> all delay=1ms'}]
"""


def sweep(directory, *words):
    (directory / "s.toml").write_text(SCENARIO)
    return loyal("lab", "sweep", directory / "s.toml", *words)


def test_the_svg_plot_lists_the_experiment_parameters_and_marks_points_with_too_few_samples(page, tmp_path):
    figure = tmp_path / "figure.svg"
    done = sweep(tmp_path, "--set", "step.delay=0ms,0.1s", "--seeds", 2, "--seed", 7, "--models", "byzantine,crash",
                 "--plot", figure, "--csv", tmp_path / "s.csv")
    root = ElementTree.parse(figure).getroot()
    assert root.tag == SVG + "svg"
    text = " ".join(element.text or "" for element in root.iter(SVG + "text"))
    version = json.loads(loyal("version", "-w", "json").stdout)["version"]
    for expected in ["Delay <&> load", "Added one-way delay (ms)", "n = 4, f = 1, crash fault model",
                     "6 clients on 8 keys", "seeds 7 to 8", f"LoyalKV {version}", "A hollow marker is a thin sample"]:
        assert expected in text

    rows = list(csv.DictReader((tmp_path / "s.csv").open()))
    assert [float(row["operations_median"]) < 100 for row in rows] == [False, True, False, True]
    assert ["p99_ms" in row["thin"] for row in rows] == [False, True, False, True]
    assert ["*" in line for line in done.stdout.splitlines()[1:]] == [False, True, False, True]
    assert "Thin sample" in done.stderr
    hollow = {chart.findtext(SVG + "text"):
              sum(path.get("d").count("M") for path in chart.iterfind(".//*[@class='thin']"))
              for chart in root.iterfind("*[@class='chart']")}
    assert hollow["99th percentile latency (ms)"] == 2 and hollow["Throughput (operations/s)"] == 0

    page.open(figure.as_uri(), player=False)
    assert page.js("const svg = document.documentElement, box = svg.getBBox();"
                   "return [box.x, box.y, box.width - svg.width.baseVal.value, box.height - svg.height.baseVal.value]"
                   ) == [0, 0, 0, 0], "nothing is drawn outside the image"


def test_a_plot_is_written_as_a_page_if_its_file_name_ends_in_html(tmp_path):
    done = sweep(tmp_path, "--set", "cluster.replicas=4,7", "--seeds", 1, "--plot", tmp_path / "figure.html",
                 "-w", "json")
    text = (tmp_path / "figure.html").read_text()
    assert text.startswith("<!DOCTYPE html>") and "n = 4 to 7, f = 1 to 2" in text and "thin sample" not in text
    for point in json.loads(done.stdout)["points"]:
        assert point["thin"] == [] and point["operations"]["median"] >= 100
