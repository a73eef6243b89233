"""A user's own load generator as a step: its figures, its whole output, and its files in /out."""

import csv
import json

import pytest
from click.testing import CliRunner

import shoal
from shoal.cli.commands import sim
from shoal.engines.simulator.play import play
from shoal.report.run_files import write_run_files
from shoal.report.summary import summary
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.files.vary import read_grid
from shoal.scenario.results import run_files
from shoal.system.masking.private_folder import PrivateFolder
from shoal.testbed import command_output
from tests.verdicts.as_script import perform

HEAD = """\
title: It
nodes: 2
containers:
  load: {on: node-2}
"""
WRK = """\
  Thread Stats   Avg      Stdev     Max   +/- Stdev
    Latency     4.46ms    7.72ms   1.10s    87.69%
    Req/Sec     3.04k     4.68k   12.34k    76.67%
  Latency Distribution
     50%  234.00us
Requests/sec:   3016.28
iteration_duration: max=1m2.5s
"""


def command(text, **keys):
    return json.dumps({"at": "1s", "do": "exec", "container": "load", "command": ["sh", "-c", text], **keys})


def timeline(*steps):
    return f"{HEAD}timeline: [{', '.join(steps)}]\n"


def played(*steps, more=""):
    return play(parse(timeline(*steps) + more)).result


def kept(result, folder):
    """Return the text of each file that --keep writes for the steps and /out, and the remarks on them."""
    remarks = "\n".join(write_run_files(folder, result.files, PrivateFolder(folder)))
    files = (path for path in folder.rglob("*") if path.is_file())
    return {str(path.relative_to(folder)): path.read_text() for path in files}, remarks


def test_figures_have_the_unit_of_their_name():
    wanted = {
        "mean_s": (r"Latency +(\d\S+)", 0.00446),
        "longest_ms": (r"Latency +\S+ +\S+ +(\d\S+)", 1100),
        "p50_s": (r"50% +([\d.]+)", 0.000234),
        "thread_per_s": (r"Req/Sec +(\S+)", 3040),
        "rate_per_s": (r"^Requests/sec: +(.*)$", 3016.28),
        "within_deviation": (r"Latency .* (\S+%)", 0.8769),
        "iteration_s": (r"max=(\S+)", 62.5),
        "iteration_ms": (r"max=([\d.]+)", 62500),
    }
    patterns = {name: pattern for name, (pattern, _) in wanted.items()}
    scenario = parse(timeline(command(f"echo '{WRK}'", figures=patterns)))
    result = play(scenario).result
    assert result.passed
    assert result.as_json()["figures"] == {name: number for name, (_, number) in wanted.items()}
    assert {"p50_s = 0.000234", "rate_per_s = 3,016.28"} <= {*summary(scenario, result)}


@pytest.mark.parametrize(
    ("text", "keys", "figures"),
    [
        ("echo n=1; echo n=2", {}, {"n": 2}),
        ("echo n=3 >&2", {}, {"n": 3}),
        ("echo n=4; exit 99", {"may_fail": True}, {"n": 4}),
        ("if cat /x; then echo n=6; else touch /x; echo n=5; exit 1; fi", {"within": "5s"}, {"n": 6}),
        ("sleep 90; echo n=7", {}, {"n": 7}),
    ],
)
def test_the_last_number_of_the_last_attempt_counts(text, keys, figures):
    result = played(command(text, figures={"n": r"n=(\S+)"}, **keys))
    assert (result.verdict.word, result.figures) == ("passed", figures)


@pytest.mark.parametrize(
    ("text", "keys", "reason"),
    [
        ("echo other", {}, r"the figure n is missing: it printed nothing that matches 'n=(\S+)'"),
        ("echo n=1; echo n=NaN", {"may_fail": True}, '"NaN", which is no number'),
        ("echo n=1e999", {}, "no number"),
        ("echo n=3ms", {}, "the name must end with its unit"),
        ("echo n=1; sleep 9", {"may_fail": True, "timeout": "2s"}, "no figures, because it had not ended"),
    ],
)
def test_a_missing_figure_is_no_pass(text, keys, reason):
    result = played(command(text, figures={"n": r"n=(\S+)"}, **keys))
    assert (result.verdict.word, result.figures) == ("undecided", {})
    assert reason in result.undecided[0]


@pytest.mark.parametrize(
    ("figures", "more", "error"),
    [
        ([{"seed": "(.)"}], "", "have a column seed"),
        ([{"a b": "(.)"}], "", "letters, digits and _"),
        ([{"n": "n=."}], "", "parentheses around the number"),
        ([{"n": "(a)(b)"}], "", "2 groups"),
        ([{"n": "(a"}], "", "is invalid"),
        ([{"n": "(.)"}, {"n": "(.)"}], "", "an earlier step fills the column n"),
        ([{"p99_s": "(.)"}], "traffic: [{from: load, to: load}]", "`traffic` fills the column p99_s"),
    ],
)
def test_a_wrong_figure_is_refused(figures, more, error):
    with pytest.raises(ScenarioError, match=error):
        parse(timeline(*(command("true", figures=each) for each in figures)) + more)


def test_a_figure_is_not_named_like_a_varied_name(tmp_path):
    path = tmp_path / "sweep.yaml"
    path.write_text(timeline(command("echo ${size}", figures={"size": "(.)"})) + "vary: {size: [1, 2]}")
    with pytest.raises(ScenarioError, match="a step's figure fills the column size"):
        read_grid(path)


def test_a_missing_figure_leaves_a_script_undecided():
    with pytest.raises(shoal.Undecided, match="figure n is missing"), shoal.simulated(nodes=2) as swarm:
        perform(swarm, timeline(command("true", figures={"n": r"(\d)"})))


def test_a_generator_in_the_background_may_last_as_long_as_the_timeline():
    assert played(command("sleep 120", background=True), more="lasts: 2m").passed


@pytest.mark.parametrize(
    ("keys", "later"),
    [
        ({"timeout": "2s"}, []),
        ({"background": True}, ["{at: 3s, do: kill, container: load}"]),
        ({"background": True}, ["{at: 3s, do: kill, node: node-2}"]),
        ({"background": True}, ["{at: 3s, do: kill, node: node-2, for: 1s}"]),
        ({"background": True}, ["{at: 3s, do: remove, container: load}"]),
    ],
    ids=["timeout", "killed", "lost host", "restarted host", "removed"],
)
def test_a_generator_that_is_cut_short_leaves_all_that_it_wrote(keys, later, tmp_path):
    result = played(command("echo a,1; echo oh >&2; echo b,2 >/out/it.csv; sleep 9", **keys), *later)
    assert kept(result, tmp_path)[0] == {
        "steps/0-load.stdout": "a,1\n",
        "steps/0-load.stderr": "oh\n",
        "out/load/it.csv": "b,2\n",
    }


def test_earlier_attempts_and_earlier_containers_are_kept_apart(tmp_path):
    result = played(
        command(
            "echo x >>/out/tries; cat /out/tries; sleep 1", prints_exactly="x\nx\nx", within="9s", blocks=True
        ),
        "{at: 2s, do: restart, container: load, loses_files: true}",
        command("echo new >/out/tries", at="9s"),
    )
    files, remarks = kept(result, tmp_path)
    assert (files["steps/0-load.earlier.stdout"], files["steps/0-load.stdout"]) == ("x\n" * 3, "x\n" * 3)
    assert (files["out/load/tries"], files["out/load~2/tries"], remarks) == ("x\n" * 3, "new\n", "")


def test_prints_and_figures_see_the_start_of_a_long_output(monkeypatch):
    for name, size in {"RECENT_BYTES": 50, "WINDOW_BYTES": 64, "OVERLAP_BYTES": 16}.items():
        monkeypatch.setattr(command_output, name, size)
    text = f"echo n=12345; for n in {' '.join(map(str, range(100, 200)))}; do echo row $n; done"
    result = played(command(text, prints="n=12345", figures={"n": r"n=(\d+)", "row": r"row (1[0-4]\d*)"}))
    assert (result.verdict.word, result.figures) == ("passed", {"n": 12345, "row": 149})
    assert played(command(text, prints="n=1234")).verdict.word == "failed"


@pytest.mark.parametrize(
    ("text", "keys", "path"),
    [
        (f"echo {'x' * 200}", {"may_fail": True}, "steps/0-load.stdout"),
        (f"echo {'x' * 200} >/out/file", {}, "out/load"),
    ],
)
def test_more_than_the_limit_is_undecided(text, keys, path, tmp_path, monkeypatch):
    monkeypatch.setattr(run_files, "BYTES_MAX", 100)
    result = played(command(text, **keys))
    assert "is incomplete: a run keeps at most" in result.undecided[0]
    assert kept(result, tmp_path)[1].startswith(f"{path} is incomplete")


@pytest.mark.long
def test_each_run_of_a_sweep_has_its_files_and_its_row(tmp_path):
    code = "print('rows', ${rows}); open('/out/it.csv', 'w').write('request\\n' * ${rows})"
    step = command("", figures={"rows_written": r"rows (\d+)"}, command=["python", "-c", code])
    text = timeline(step).replace("node-2}", "node-2, image: python}") + "vary: {rows: [1, 90000]}"
    (file := tmp_path / "it.yaml").write_text(text)
    ran = CliRunner().invoke(sim.command, [str(file), "--repeat", "2", "--keep", str(tmp_path / "results")])
    assert "PASSED" in ran.output
    rows = csv.DictReader((tmp_path / "results/runs.csv").read_text().splitlines())
    assert sorted(float(row["rows_written"]) for row in rows) == [1, 1, 90000, 90000]
    written = tmp_path.glob("results/**/out/load/it.csv")
    assert sorted(file.read_text().count("request") for file in written) == [1, 1, 90000, 90000]
