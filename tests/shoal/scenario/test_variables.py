"""The seed chooses among the values that a scenario lists for Compose's variables."""

import pytest

import shoal
from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.scenario_project import ComposeReader
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.schema.variables import variable_values_for_seed
from tests.support.varied_project import write_project

pytestmark = pytest.mark.slow


def test_seeds_take_each_value_soon_and_each_combination_later():
    scenario = parse("title: t\ncompose: c.yaml\nvariables: {A: [1, 2], B: [x, y]}")
    chosen = ["".join(variable_values_for_seed(scenario, seed).values()) for seed in range(100)]
    assert chosen[:8] == ["1x"] * 4 + ["2y"] * 4
    assert set(chosen) == {"1x", "1y", "2x", "2y"}


@pytest.mark.parametrize("value", ["", 'it\'s "$HOME" # \\n\n\\'])
def test_a_value_stays_text_and_wins_over_the_environment(value, tmp_path, monkeypatch):
    (tmp_path / ".env").write_text("MODE=file\nOTHER=kept\n")
    (file := tmp_path / "compose.yaml").write_text("services: {a: {image: a, command: ['<$MODE>', $OTHER]}}")
    monkeypatch.setenv("MODE", value)
    expected = read_model(file)
    monkeypatch.setenv("MODE", "shell")
    assert read_model(file, variables={"MODE": value}) == expected


@pytest.mark.parametrize(
    ("more", "reason"),
    [
        ("MODUS: [1, 2]", "1 and 2 give the same project"),
        ("COPIES: [1, 2]", "2 gives other containers"),
        ("COPIES: []", "write a list"),
        ("COMPOSE_FILE: [a]", "how Compose runs"),
    ],
)
def test_a_variable_that_cannot_act_is_refused(more, reason, tmp_path):
    with pytest.raises(ScenarioError, match=reason):
        load(write_project(tmp_path, more), projects=ComposeReader(read_model))


@pytest.mark.long
@pytest.mark.ignores_load
def test_a_live_run_has_the_values_of_its_seed(tmp_path, crun):
    result = shoal.play(write_project(tmp_path), seed=4, live=True)
    assert "this seed has set MODE=PANIC" in result.notes
    assert "PANIC" in result.failures[0].sentence


@pytest.mark.parametrize("text", ["true", "FALSE", "0.5", "1.10", "0644", "0x1F", "+1", "1e3", "null", "7"])
def test_a_value_keeps_its_text(text):
    scenario = parse(f"title: t\ncompose: c.yaml\nvariables: {{A: [{text}]}}")
    assert variable_values_for_seed(scenario, 0) == {"A": text}
