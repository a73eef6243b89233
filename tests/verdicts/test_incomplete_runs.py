"""A run that could not check everything is undecided, in scenarios and in pytest alike."""

import json
import os
import shutil
import sys
from pathlib import Path

import pytest

import shoal
from shoal.cluster.record import Cluster, NodeEntry
from shoal.docker.compose.program.reading import project_env_var_assignments
from shoal.engines.live.crash_logs import NodeCrashLogScanner
from shoal.engines.simulator.play import play
from shoal.judge import Verdict
from shoal.node.config import NodeConfig
from shoal.scenario.files.load import parse
from tests.verdicts.ways import Way, check, run_pytest

pytest_plugins = ["pytester"]
pytestmark = pytest.mark.slow


def verdict_of(text):
    return play(parse(f"title: x\nnodes: 1\nlasts: 3s\n{text}")).result.verdict


@pytest.mark.parametrize(
    ("command", "word"),
    [
        ("[nope]", "undecided"),
        ("[sh, -c, nope]", "undecided"),
        ("[sleep, '99']", "undecided"),
        ("['false']", "passed"),
        ("[sh, -c, 'test -f /seen && nope; touch /seen']", "passed"),
    ],
)
def test_a_watched_command_must_answer_once(command, word):
    verdict = verdict_of(
        f"containers: {{app: {{on: node-1}}}}\nwatch: {{w: {{containers: [app], command: {command}}}}}"
    )
    assert verdict.word == word
    assert ("watch w never got an answer in app" in str(verdict)) == (word == "undecided")


def test_a_program_that_stops_itself_on_purpose_passes_and_its_exit_is_named():
    app = "{on: node-1, command: [sh, -c, 'sleep 1.5; echo stepping down; exit 2']}"
    text = f"title: x\nlasts: 3s\ncontainers: {{app: {app}}}\njudge: [{{printed: down, at_least: 1}}]"
    result = play(parse(text)).result
    assert result.verdict.word == "passed"
    assert "app ended with exit code 2" in str(result)


def test_a_cluster_on_other_machines_is_not_checked_for_crashes(tmp_path):
    config = NodeConfig(
        name="far",
        cluster="room",
        directory=tmp_path,
        underlay_address="127.0.0.1",
        lan_address="10.0.0.1/24",
    )
    nodes = [NodeEntry(config=config, state="elsewhere")]
    logs = NodeCrashLogScanner(
        Cluster(name="room", directory=tmp_path, block=-1, swarm=True, nodes=nodes), is_new=False
    )
    (reason,) = logs.verdict_for_new_crashes(0.0).undecided
    assert "far were not checked for crashes" in reason


def test_a_script_is_undecided_if_the_logs_of_its_hosts_cannot_be_read(monkeypatch):
    unchecked = Verdict(undecided=("not read",))
    monkeypatch.setattr(
        "shoal.engines.simulator.testbed.SimulatedTestbed.collect_new_node_crashes", lambda _: unchecked
    )
    with pytest.raises(shoal.Undecided, match="not read"), shoal.simulated(nodes=1):
        pass


@pytest.mark.long
def test_a_passing_test_with_an_idle_random_fault_has_no_error_in_its_teardown(pytester):
    pytester.makepyfile(f"def test_it(swarm): {PAIR + DRAWS + CUT + IDLE}")
    pytester.runpytest_subprocess("-p", "no:asyncio", "-W", "error::UserWarning").assert_outcomes(passed=1)


PAIR = (
    "swarm.create_network('net'); a = swarm.run('app', network='net'); "
    "swarm.run('web', on='node-2', network='net'); "
)
IDLE = "swarm.do('name-server-silent', on=['node-3'], seconds=1); "
CUT = "a.partition(seconds=2); a.ping('web'); "
DRAWS = "swarm.random.random(); "
LATE = "a = swarm.run('app', 'sh', '-c', 'sleep 2; exit 7', files='.'); swarm.sleep(3); "
JUDGE = "from shoal.judge import Finding, Verdict; "
TESTS = {
    "a written fault is idle": Way("undecided", "touched nothing", PAIR + CUT + IDLE),
    "a drawn fault is idle": Way("passed", "", PAIR + DRAWS + CUT + IDLE),
    "all drawn faults are idle": Way("undecided", "touched nothing", PAIR + DRAWS + IDLE),
    "a drawn restart has acted": Way("passed", "", PAIR + DRAWS + IDLE + "a.restart()"),
    "a refused step is no fault": Way(
        "passed", "", PAIR + "import pytest; a.stop(); pytest.raises(Exception, a.pause, seconds=1)"
    ),
    "a program exits with an error later": Way("undecided", "a crash or the result of a job", LATE),
    "assert undecided": Way(
        "undecided", "too long", JUDGE + "assert Verdict(undecided=('too long',)), 'why'"
    ),
    "assert both": Way(
        "undecided", "too long", JUDGE + "assert Verdict() and Verdict(undecided=('too long',))"
    ),
    "assert failed": Way(
        "failed", "lost", JUDGE + "assert Verdict((Finding('judge', 'lost', 0),), ('more',))"
    ),
}


@pytest.mark.parametrize("name", TESTS)
@pytest.mark.long
def test_pytest_has_the_verdict_of_a_scenario(name, tmp_path, monkeypatch):
    (tmp_path / "files").mkdir()
    monkeypatch.chdir(tmp_path / "files")
    check(TESTS[name], pytest=run_pytest(tmp_path, f"def test_it(swarm): {TESTS[name].text}"))


@pytest.mark.parametrize(
    ("body", "more", "code"), [("pass", [], 13), ("pass", ["-n1"], 13), ("1 / 0", [], 1)]
)
@pytest.mark.long
def test_only_undecided_tests_give_pytest_its_own_exit_code(pytester, body, more, code):
    pytester.makepyfile(f"import shoal\ndef test_a(): raise shoal.Undecided('why')\ndef test_b(): {body}")
    assert pytester.runpytest_subprocess("-p", "no:asyncio", *more).ret == code


def test_the_command_that_repeats_a_project_has_its_variables(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    if not shutil.which("docker-compose"):
        pytest.skip("needs the package docker-compose")
    (file := tmp_path / "compose.yaml").write_text(
        "services: {app: {image: 'a:${APP_TAG:-1}', environment: [PLAIN, 'A=$DB_PASSWORD $DB $NO $$HOME']}}"
    )
    given = {"APP_TAG": "a b", "PLAIN": "1", "DB_PASSWORD": "x", "DB": "pg://u:x@db", "COMPOSE_PROFILES": "p"}
    for name, value in given.items():
        monkeypatch.setenv(name, value)
    assert project_env_var_assignments(file) == [
        'APP_TAG="$APP_TAG"',
        "COMPOSE_PROFILES=p",
        'DB="$DB"',
        'DB_PASSWORD="$DB_PASSWORD"',
        "PLAIN=1",
    ]


def test_a_rule_with_a_model_is_undecided_if_its_clients_only_write():
    lines = """echo '{"begin": 1, "function": "add", "argument": 1}'; echo '{"end": 1}'"""
    command = json.dumps(["sh", "-c", lines])
    verdict = verdict_of(f"containers: {{app: {{on: node-1, command: {command}}}}}\njudge: [{{model: set}}]")
    assert "only writes were answered" in str(verdict)
