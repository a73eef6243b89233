"""The CSV files of runs, read as a user's script reads them."""

import csv
import random
import subprocess
import sys

import numpy as np
import pytest
from msgspec.structs import replace

from shoal.engines.simulator.play import play
from shoal.report.summary import summary
from shoal.report.sweep_table import sweep_lines
from shoal.report.tables import FILES, Label, RunTables, TableFolder, tables_of
from shoal.scenario.files.load import parse
from shoal.scenario.files.vary import read_grid
from shoal.scenario.results.guest_run import GuestRun
from shoal.system.masking.known import known_secrets
from shoal.system.masking.rules import Source
from tests.support.measured import fault, open_loop, request, result_of

STEADY = open_loop(lambda _: (0.002, True), rate=10, lasts=3)


def rows_of(folder, name):
    with (folder / f"{name}.csv").open(newline="") as file:
        return [*csv.DictReader(file)]


def test_the_figures_agree_with_numpy_on_the_requests(tmp_path):
    rng = random.Random(0)
    samples = [
        request(at, rng.expovariate(20), rng.random() > 0.1, traffic=rng.randrange(2))
        for at in (rng.uniform(0, 6) for _ in range(900))
        if not 2 <= at < 4
    ]
    TableFolder(tmp_path).append(tables_of(result_of(samples, names=("a", "b", "silent"))))
    (run,), seconds, requests = (rows_of(tmp_path, name) for name in ("runs", "seconds", "requests"))
    assert (len(requests), run["traffic3_requests"], run["traffic3_p50_s"]) == (len(samples), "0", "")

    def check(row, own, prefix=""):
        counts = int(row[f"{prefix}requests"]), int(row[f"{prefix}errors"])
        assert counts == (len(own), sum(each["ok"] == "false" for each in own))
        times = [float(each["latency_s"]) for each in own]
        for percent in (50, 95, 99):
            expected = str(np.percentile(times, percent, method="inverted_cdf")) if own else ""
            assert row[f"{prefix}p{percent}_s"] == expected

    for traffic, prefix in (("1", ""), ("2", "traffic2_")):
        own = [each for each in requests if each["traffic"] == traffic]
        check(run, own, prefix)
        arrivals = [
            int(float(each["sent_s"]) + float(each["latency_s"])) for each in own if each["ok"] == "true"
        ]
        own_seconds = [row for row in seconds if row["traffic"] == traffic]
        assert [int(row["second"]) for row in own_seconds] == [*range(max(arrivals) + 1)]
        for second, row in enumerate(own_seconds):
            check(row, [each for each in own if int(float(each["sent_s"])) == second])
            assert int(row["rate_per_s"]) == arrivals.count(second)


def test_the_rate_counts_what_arrives_and_not_what_is_sent():
    overloaded = open_loop(lambda at: (at + 0.01, True), rate=200, lasts=5)
    assert result_of(overloaded).traffic[0].total.rate_per_s == pytest.approx(100, abs=0.1)
    assert result_of(STEADY).traffic[0].total.rate_per_s == 10


def test_varied_values_stay_as_written_and_get_a_number(tmp_path):
    varied = {"loss": ["0", "5%"], "rtt": ["10ms"], "rate": ["9/s"], "members": ["3"], "version": ["1.10"]}
    tables = TableFolder(tmp_path, varied)
    for loss in varied["loss"]:
        point = {name: values[0] for name, values in varied.items()} | {"loss": loss}
        tables.append(tables_of(result_of(STEADY, [fault(1.0)]), Label(point, 2, 7)))
    key = {"loss": "5%", "loss_ratio": "0.05", "rtt": "10ms", "rtt_s": "0.01", "rate": "9/s"}
    key |= {"varied_rate_per_s": "9.0", "members": "3", "version": "1.10", "repeat": "2", "seed": "7"}
    for name in ("runs", "seconds", "requests", "faults"):
        first, *_, last = rows_of(tmp_path, name)
        assert ([*last.items()][: len(key)], first["loss_ratio"]) == ([*key.items()], "0.0")
    assert next(tables.read("runs"))["version"] == "1.10"


def test_a_varied_name_must_not_be_a_column(tmp_path):
    (tmp_path / "s.yaml").write_text('vary: {errors: [1, 2]}\nlasts: "${errors}s"')
    with pytest.raises(Exception, match="have a column errors of their own"):
        read_grid(tmp_path / "s.yaml")


def test_a_text_is_no_formula_and_has_no_secret(tmp_path):
    known_secrets.add_variables({"API_TOKEN": "k8Zq2vXw91LmT4"}, Source.DECLARED)
    try:
        samples = [request(0, 1, ok=False, said='=cmd|"x",\nk8Zq2vXw91LmT4'), request(1, 1)]
        tables = TableFolder(tmp_path, {"flag": ["-v"]})
        tables.append(tables_of(result_of(samples, names=["@web"]), Label({"flag": "-v"})))
    finally:
        known_secrets.clear()
    failed, _ = rows_of(tmp_path, "requests")
    assert (failed["flag"], failed["error"]) == ("'-v", '\'=cmd|"x", <secret:API_TOKEN>')
    assert rows_of(tmp_path, "seconds")[0]["traffic_name"] == "'@web"
    assert next(tables.read("runs"))["flag"] == "-v"


def test_a_later_run_can_bring_further_figures(tmp_path):
    for seed, figures in enumerate(({}, {"bits_per_s": 2.5, "requests": 7.0}, {})):
        TableFolder(tmp_path).append(tables_of(result_of(STEADY, seed=seed, figures=figures)))
    found = [
        (row["requests"], row["generator_requests"], row["bits_per_s"]) for row in rows_of(tmp_path, "runs")
    ]
    assert found == [("30", "", ""), ("30", "7.0", "2.5"), ("30", "", "")]


def test_a_run_is_in_all_files_or_in_none(tmp_path, monkeypatch):
    tables = TableFolder(tmp_path, {"text": ["a,b"]})
    runs = [tables_of(result_of(STEADY, [fault(1.0)]), Label({"text": "a,b"}, seed=seed)) for seed in (1, 10)]
    tables.append(runs[0])
    before = [(tmp_path / name).read_text() for name in FILES]
    with monkeypatch.context() as patch:
        patch.setattr(RunTables, "_faults", lambda _: iter([1 / 0]))
        with pytest.raises(ZeroDivisionError):
            tables.append(runs[1])
    assert [(tmp_path / name).read_text() for name in FILES] == before
    tables.append(runs[1])
    (tmp_path / "runs.csv").write_text((tmp_path / "runs.csv").read_text()[:-9])  # the process is killed here
    tables.drop_unfinished()
    assert [(tmp_path / name).read_text() for name in FILES] == before


CUT = """
title: A cut
networks: {app: {}}
containers: {web: {on: node-1, network: app, image: nginx}, probe: {on: node-2, network: app}}
traffic: [{from: probe, to: web, kind: fetch, every: 50ms, timeout: 200ms}]
timeline: [{at: 1s, do: partition, containers: [web], for: 1500ms}]
lasts: 4s
"""


def test_the_summary_the_json_and_the_files_agree_and_name_virtual_time(tmp_path):
    result = play(scenario := parse(CUT)).result
    TableFolder(tmp_path).append(tables_of(result))
    (run,), (cut,) = rows_of(tmp_path, "runs"), rows_of(tmp_path, "faults")
    (traffic,), text = result.as_json()["traffic"], "\n".join(summary(scenario, result))
    assert float(run["recovery_s"]) == float(cut["recovery_s"]) == traffic["recovery_s"]
    assert traffic["recovery_s"] == pytest.approx(1.5, abs=0.1)
    assert f"served again {traffic['recovery_s']:.3g} s after it began" in text
    for where in (text, traffic["timing"], *(rows_of(tmp_path, name[:-4])[0]["timing"] for name in FILES)):
        assert "computing is not counted" in where


@pytest.mark.parametrize("samples", [STEADY, []])
def test_the_summary_of_a_guest_run_says_once_that_computing_is_not_counted(samples):
    guest = GuestRun(id="", fingerprint="", output="", inputs={}, calls=1)
    lines = summary(parse(CUT), result_of(samples, world="guest kernel", guest=guest))
    said = [line for line in lines if "computing" in line]
    assert said == ["measured on virtual time: computing is not counted"]


def test_live_latencies_that_include_the_start_of_a_command_say_so(tmp_path):
    workload = "{from: probe, model: counter, add: [echo], read: [echo, '0']}"
    scenario = parse(CUT.replace("timeout: 200ms}", f"rate: 20}}, {workload}").replace("every: 50ms, ", ""))
    result = replace(play(scenario).result, world="live")
    TableFolder(tmp_path).append(tables_of(result))
    marked = "real: latencies include the start of a command"
    assert rows_of(tmp_path, "runs")[0]["timing"] == marked
    for name in ("seconds", "requests", "faults"):
        timings = {(row["traffic"], row["timing"]) for row in rows_of(tmp_path, name)}
        assert timings == {("1", "real"), ("2", marked)}
    assert "\n".join(summary(scenario, result)).count("include the start of a command") == 1
    notes = "\n".join(sweep_lines([tables_of(result).run()], {}))
    assert "include the start of a command" in notes
    assert "virtual" not in notes


@pytest.mark.long
def test_only_figures_import_numpy_and_no_single_run_matplotlib():
    script = f"""
import sys
from shoal.engines.simulator.play import play
from shoal.report.run_page import run_page_data
from shoal.scenario.files.load import parse
result = play(scenario := parse({CUT!r})).result
assert "numpy" not in sys.modules
assert run_page_data(scenario, result, "")["run"]["traffic"][0]["over_time"]["rows"]
assert not {{"matplotlib", "scipy"}} & sys.modules.keys()
"""
    subprocess.run([sys.executable, "-c", script], check=True)
