"""Every front end and every output format has the same verdict on the same run."""

import csv
import json

import pytest

import shoal
from shoal.course.grading import GradingJob, grade
from shoal.course.loading.load import LabFile
from shoal.course.teacher import formats
from tests.support.choice import sampled
from tests.verdicts.as_script import options_of, perform
from tests.verdicts.ways import (
    WAYS,
    Way,
    check,
    of_json,
    of_junit,
    of_page,
    of_text,
    run_pytest,
    typed,
)

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("name", sampled(WAYS, "all is checked", "idle fault"))
def test_a_scenario(name, tmp_path, monkeypatch):
    way, here = WAYS[name], tmp_path
    if way.patch:
        monkeypatch.setattr(*way.patch)
    file = way.file(here)
    code, text = typed("sim", file, "--junit", here / "one.xml", "--report", here / "one.html")
    json_code, fields = typed("sim", file, "--json")
    assert {code, json_code} == {way.word}, text
    result = shoal.play(file)
    assert result.passed == (not result.failures) == (way.word == "passed")
    check(
        way,
        text=of_text(text),
        json=of_json(json.loads(fields)),
        junit=of_junit(here / "one.xml"),
        page=of_page(here / "one.html"),
        python=(result.verdict.word, str(result.verdict)),
        pytest=run_pytest(here, f"import shoal\ndef test_it(): shoal.play('{file}').verdict.require()"),
    )


@pytest.mark.parametrize("name", ["all is checked", "model", "idle fault"])
@pytest.mark.long
def test_many_seeds(name, tmp_path):
    way, xml, page = WAYS[name], tmp_path / "many.xml", tmp_path / "many.html"
    for more in ([], ["--reconvergence", "--report", page]):
        word, text = typed("sim", way.file(tmp_path), "--seeds", 2, "--junit", xml, *more)
        assert word == way.word
        assert ("0 seeds passed, 0 failed, 2 undecided" in text) == (word == "undecided")
        check(way, junit=of_junit(xml))
    assert f">{way.word.upper()}</b>" in page.read_text()


@pytest.mark.parametrize("name", WAYS)
def test_a_script_has_the_verdict_of_the_scenario(name, tmp_path, monkeypatch):
    way = WAYS[name]
    if way.patch:
        monkeypatch.setattr(*way.patch)
    text = (file := way.file(tmp_path)).read_text()
    played, options = shoal.play(file).verdict, options_of(text)
    try:
        with shoal.simulated(**options) as swarm:
            perform(swarm, text)
            swarm.finish().require()
        script = "passed", ""
    except (AssertionError, shoal.Refused, shoal.Undecided) as error:
        script = "undecided" if isinstance(error, shoal.Undecided) else "failed", str(error)
    check(way, scenario=(played.word, str(played)), script=script)


@pytest.mark.parametrize(
    "name",
    sampled(WAYS, "all is checked", "model", "crash in a node", "cut log"),
)
def test_a_test_has_the_verdict_of_the_scenario(name, tmp_path, monkeypatch):
    way = WAYS[name]
    if way.patch:
        monkeypatch.setattr(*way.patch)
    options = options_of(text := way.file(tmp_path).read_text())
    source = (
        "import pytest\nfrom tests.verdicts.as_script import perform\n"
        f"@pytest.mark.swarm(**{options})\ndef test_it(swarm): perform(swarm, {text!r})"
    )
    check(way, pytest=run_pytest(tmp_path, source))


def test_the_end_of_a_script_raises_its_verdict(tmp_path):
    text = WAYS["model"].file(tmp_path).read_text()
    with pytest.raises(AssertionError, match=WAYS["model"].reason), shoal.simulated(nodes=2) as swarm:
        perform(swarm, text)


def test_a_script_gets_no_log_that_was_cut(monkeypatch):
    monkeypatch.setattr(*WAYS["cut log"].patch)
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("app", "sh", "-c", "echo a; echo PANIC").wait()
        with pytest.raises(shoal.Undecided, match="is incomplete"):
            assert swarm.logs


def test_the_own_program_of_a_script_must_start(tmp_path):
    with (  # noqa: PT012
        pytest.raises(shoal.Undecided, match="never started"),
        shoal.simulated(nodes=1) as swarm,
    ):
        swarm.run("app", "sh", "-c", "nope", files=tmp_path)
        swarm.sleep(2)


NO_ANSWERS = """
import json, sys
for line in sys.stdin:
    asked = json.loads(line)
    is_init = asked["body"]["type"] == "init"
    body = {"type": "init_ok"} if is_init else {"type": "error", "code": 13}
    body["in_reply_to"] = asked["body"]["msg_id"]
    print(json.dumps({"src": asked["dest"], "dest": asked["src"], "body": body}), flush=True)
"""
ECHO = NO_ANSWERS.replace(
    '{"type": "error", "code": 13}', '{"type": "echo_ok", "echo": asked["body"]["echo"]}'
)
NODES = {
    "right": Way("passed", "", ECHO),
    "wrong answer": Way("failed", "Pleas", ECHO.replace('["echo"]', '["echo"][:5]')),
    "crash": Way("failed", "no more", "raise RuntimeError('no more')"),
    "nothing to judge": Way("undecided", "nothing to judge", NO_ANSWERS),
}
LAB = """
title: Own
runs: {one: {workload: echo, nodes: 1, time_limit: 1s}}
checks: [{name: It, points: 1, conditions: [{why: Wrong., run: one}]}]
"""


@pytest.mark.parametrize("name", NODES)
def test_a_maelstrom_node_and_its_grade(name, tmp_path):
    way = NODES[name]
    (program := tmp_path / "main.py").write_text(way.text)
    words = ["maelstrom", "test", "-w", "echo", "--bin", program, "--node-count", 1, "--time-limit", 1]
    code, text = typed(*words)
    json_code, fields = typed(*words, "--json")
    assert {code, json_code} == {way.word}
    check(way, text=(text.partition("\n")[0].split()[-1], text), json=of_json(json.loads(fields)))
    found = grade(GradingJob(LabFile("own", LAB), "ada", (0,), {"main.py": way.text.encode()}))
    (report := tmp_path / "grade.xml").write_text(formats.as_junit_xml(found))
    assert found.points == (way.word == "passed")
    (row,) = csv.DictReader(formats.as_csv({"ada": found}, {"ada": ""}).splitlines())
    assert row["undecided"] == ("It" if way.word == "undecided" else "")
    check(
        way,
        lab=(found.verdict.word, str(found.verdict)),
        json=of_json(formats.grade_as_dict(found)),
        junit=of_junit(report),
    )
