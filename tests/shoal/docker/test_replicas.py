"""`web-*` names all replicas of a Compose service, and a fault says when it spares some."""

import pytest

from shoal.docker.compose.replicas import unaffected_replica_notes
from shoal.docker.compose.scenario_project import ComposeReader
from shoal.docker.deployment.commands import TrackedContainer
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.scenario.schema.descriptions import describe_step

MODEL = {"name": "it", "services": {"web": {"image": "nginx", "scale": 2}}, "networks": {"default": {}}}
PLACED = dict.fromkeys(
    ("web", "web-2"), TrackedContainer("node-1", ScenarioContainer(on="node-1"), service="web")
)


@pytest.fixture
def read(tmp_path):
    def read(text):
        (file := tmp_path / "it.yaml").write_text(f"title: It\ncompose: c.yaml\ndata: {{web: /data}}\n{text}")
        return load(file, projects=ComposeReader(lambda _: MODEL))

    return read


@pytest.mark.parametrize(
    "step",
    [
        "kill, container: web",
        "pause, containers: [web, client], for: 1s",
        "restart, container: web",
        "stop, container: web",
        "remove, container: web",
        "disconnect, container: web, network: play_default",
        "partition, containers: [client], to: [web], for: 1s",
        "loss, rate: 0.5, containers: [web], for: 1s",
        "clock-skew, rate: 2, containers: [web], for: 1s",
        "disk, container: web, full: true, for: 1s",
        "damage, container: web, file: /data/log, flip: 1",
    ],
)
def test_a_fault_hits_all_or_says_whom_it_spares(read, step):
    text = f"timeline: [{{at: 1s, do: {step}}}]"
    first = generate_scenario_for_seed(read(text), 0).timeline
    assert next(unaffected_replica_notes(first, PLACED)) == "it spares the replica web-2 (web-* names all)"
    scenario = read(text.replace("web", "web-*"))
    steps = generate_scenario_for_seed(scenario, 0).timeline
    assert "web-2" in " ".join(map(describe_step, steps))
    assert not any(unaffected_replica_notes(steps, PLACED))
    assert parse(scenario_to_yaml(scenario)) == scenario, "the guest kernel gets it as text"


def test_chaos_draws_from_all_replicas(read):
    scenario = read(
        "chaos: [{containers: [web-*], do: [partition], every: [1s, 1s], for: [1s, 1s], until: 9s}]"
    )
    assert {step.containers for step in generate_scenario_for_seed(scenario, 1).timeline} == {
        ("web",),
        ("web-2",),
    }


def test_an_error_after_it_keeps_its_line(read):
    with pytest.raises(ScenarioError, match=r'line 6, .*no container "db-\*"'):
        read("timeline:\n- {at: 1s, do: stop, container: web-*}\n- {at: 1s, do: kill, container: db-*}")
