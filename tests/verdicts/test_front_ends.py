"""Every front end and every output format has the same verdict on the same run."""

import json

import pytest

import shoal
from shoal.course import formats
from shoal.course.grading import Job, grade
from shoal.course.load import LabFile
from tests.support.choice import sampled
from tests.verdicts.ways import (
    WAYS,
    Way,
    check,
    crash,
    of_json,
    of_junit,
    of_page,
    of_text,
    run_pytest,
    typed,
)

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("name", sampled(WAYS, "all is checked", "model", "crash in a node", "idle fault"))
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


@pytest.mark.parametrize("name", sampled(["all is checked", "model", "idle fault"], "idle fault"))
@pytest.mark.long
def test_many_seeds(name, tmp_path):
    way, xml, page = WAYS[name], tmp_path / "many.xml", tmp_path / "many.html"
    for more in ([], ["--reconvergence", "--report", page]):
        word, text = typed("sim", way.file(tmp_path), "--seeds", 2, "--junit", xml, *more)
        assert word == way.word
        assert ("0 seeds passed, 0 failed, 2 undecided" in text) == (word == "undecided")
        check(way, junit=of_junit(xml))
    assert f">{way.word.upper()}</b>" in page.read_text()


SCRIPTS = {
    "passes": Way("passed", "", "swarm.run('app', 'sleep', '9')"),
    "crash in a node": Way(
        "failed",
        "planted",
        "swarm.create_network('app'); swarm.run('app', network='app')",
        ("shoal.node.networks.name_server.NameServer._accept", crash),
    ),
    "never started": Way(
        "undecided", "never started", "swarm.run('app', 'sh', '-c', 'nope', files='.'); swarm.sleep(2)"
    ),
    "cut log": Way(
        "undecided",
        "is incomplete",
        "swarm.run('app', 'sh', '-c', 'echo a; echo PANIC'); swarm.sleep(1); assert swarm.logs",
        ("shoal.scenario.worlds.transcript.CONTAINER_LINES_MAX", 1),
    ),
}


@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script(name, tmp_path, monkeypatch):
    way = SCRIPTS[name]
    (tmp_path / "files").mkdir()
    monkeypatch.chdir(tmp_path / "files")
    if way.patch:
        monkeypatch.setattr(*way.patch)
    try:
        with shoal.simulated() as swarm:
            exec(way.text, {"swarm": swarm})
        alone = "passed", ""
    except (AssertionError, shoal.Undecided) as error:
        alone = "undecided" if isinstance(error, shoal.Undecided) else "failed", str(error)
    check(way, python=alone, pytest=run_pytest(tmp_path, f"def test_it(swarm): {way.text}"))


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
    found = grade(Job(LabFile("own", LAB), "ada", (0,), {"main.py": way.text.encode()}))
    (report := tmp_path / "grade.xml").write_text(formats.junit(found))
    assert found.points == (way.word == "passed")
    check(
        way,
        lab=(found.verdict.word, str(found.verdict)),
        json=of_json(formats.plain(found)),
        junit=of_junit(report),
    )
