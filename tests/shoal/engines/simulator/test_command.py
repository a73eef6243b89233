"""shoal sim and shoal scenario, as a user types them."""

import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from shoal.cli.commands import scenario as scenario_verb
from shoal.cli.commands import sim

pytestmark = pytest.mark.slow

GOOD = """\
title: a short story
nodes: 2
networks: {app: {driver: overlay}}
containers:
  web: {on: node-1, network: app}
  probe: {on: node-2, network: app}
traffic:
  - {from: probe, to: web}
timeline:
  - {at: 1s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 3s}
  - {at: 2s, do: expect, from: probe, to: web, reachable: false}
"""
BAD = GOOD.replace("reachable: false", "reachable: true")


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "good.yaml").write_text(GOOD)
    (tmp_path / "bad.yaml").write_text(BAD)
    (tmp_path / "wrong.yaml").write_text(GOOD.replace("node-2, network", "node-9, network"))
    return tmp_path


def run(*arguments: str) -> Result:
    return CliRunner().invoke(sim.command, arguments, standalone_mode=False)


def test_a_run_that_passes(here: Path) -> None:
    result = run("good.yaml", "--trace", "trace.txt")
    assert result.return_value == 0
    assert "1.000s  cut node-1 | node-2 (data) for 3s" in result.output
    assert "expect: probe does not reach web: ok" in result.output
    assert "ping probe -> web every 1s: " in result.output
    assert "PASSED: a short story (simulated, seed 0" in result.output
    assert "transport sent" in (here / "trace.txt").read_text()


def test_a_mistyped_file_name_gets_a_suggestion(here: Path) -> None:
    assert 'good.yml: there is no such file: did you mean "good.yaml"?' in run("good.yml").output
    assert run(str(here / "nowhere" / "x.yaml")).output.endswith("there is no such file\n")


@pytest.mark.long
def test_a_run_that_fails_says_why_and_how_to_see_it_again(here: Path) -> None:
    result = run("bad.yaml", "--seed", "5", "--shrink")
    assert result.return_value == 1
    assert result.output.splitlines()[-1].startswith("FAILED: a short story (simulated, seed 5")
    assert "What happened before:" in result.output
    assert "Play it again: shoal sim bad.yaml --seed 5" in result.output
    assert run("bad.smaller.yaml", "--seed", "5").return_value == 1


@pytest.mark.long
def test_seeds_that_were_not_played_after_a_failure_are_no_secret(here: Path) -> None:
    assert "0 seeds passed, 1 failed; 39 were not played (" in run("bad.yaml", "--seeds", "40").output
    assert re.fullmatch(
        r"3 seeds passed, 0 failed \([\d,]+ an hour\)\.\nPASSED: .* \(3 seeds\)\n",
        run("good.yaml", "--seeds", "3").stdout,
    )


def test_facts_for_programs(here: Path) -> None:
    result = run("bad.yaml", "--json")
    assert result.return_value == 1
    facts = json.loads(result.stdout)
    assert facts["passed"] is False
    assert facts["failures"][0]["kind"] == "step"
    assert facts["samples"][0]["ok"] is True


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (None, "there is no such file"),
        (GOOD.replace("node-2, network", "node-9, network"), 'line 6, column 11: there is no host "node-9"'),
        (GOOD + "settings: {lease_s: '0'}\n", "lease_s: expected a number between 0.5 and 600 seconds"),
        (GOOD + "gadgets: [forgetful]\n", '"gadgets" means nothing here: write one of title, about'),
    ],
)
def test_what_cannot_be_played_is_reported(here: Path, text: str | None, reason: str) -> None:
    if text is not None:
        (here / "x.yaml").write_text(text)
    result = run("x.yaml")
    assert result.return_value == 2
    assert reason in result.output


def test_files_are_checked(here: Path) -> None:
    def check(*files: str) -> Result:
        return CliRunner().invoke(scenario_verb.command, ["check", *files], standalone_mode=False)

    assert check("good.yaml").return_value == 0
    result = check("good.yaml", "wrong.yaml")
    assert result.return_value == 2
    assert "good.yaml: a short story (2 hosts, 2 steps)" in result.output
    assert 'wrong.yaml, line 6, column 11: there is no host "node-9"' in result.output


@pytest.mark.parametrize("prompt", ["--debug", "--stop-at=1s"])
@pytest.mark.parametrize(
    "other", ["--report=a", "--junit=a", "--keep=a", "--trace=a", "--json", "--shrink", "--seeds=2"]
)
def test_an_option_that_the_prompt_would_ignore_is_refused(here: Path, prompt: str, other: str) -> None:
    error = run("good.yaml", prompt, other).exception
    assert set(re.findall(r"--[a-z-]+", str(error))) == {prompt.partition("=")[0], other.partition("=")[0]}


@pytest.mark.parametrize(("option", "reason"), [("--insecure", "add --on"), ("--junit=no/a", "no folder no")])
def test_an_option_that_cannot_work_costs_no_run(here: Path, option: str, reason: str) -> None:
    assert reason in str(run("good.yaml", option).exception)
