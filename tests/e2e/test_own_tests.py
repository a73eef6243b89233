"""A user's test runs during a fault on all replicas of a service, with real programs."""

import json
import tempfile
from pathlib import Path

import pytest

import shoal
from tests.node.images.terminal import Terminal

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("crun")]

PROJECT = "{name: app, services: {web: {image: 'nginx:built-in', deploy: {replicas: 2}}}}"
SCENARIO = """\
title: It
nodes: 1
compose: ./compose.yaml
timeline:
  - {at: 0s, do: exec, container: client, command: [sh, -c, "while ping -c1 -W1 web; do sleep 0.2; done"],
     background: true, timeout: 1m}
  - {at: 1s, do: kill, container: web-*, for: 3s}
  - {at: 6s, do: exec, container: client, command: [sh, -c, "seq 5000; sleep 99"], timeout: 5s}
  - {at: 7s, do: pause, container: web, for: 1s}
"""


@pytest.fixture
def sh():
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:
        Path(name, "compose.yaml").write_text(PROJECT)
        Path(name, "it.yaml").write_text(SCENARIO)
        yield Terminal(Path(name))


@pytest.mark.parametrize("command", ["play", pytest.param("sim", marks=pytest.mark.release)])
def test_a_scenario(sh, command):
    sh(f"fails shoal {command} it.yaml --json >result.json")
    result = json.loads((sh.folder / "result.json").read_text())
    test, first, second, hanging, pause = result["steps"]
    assert (first["subject"], second["subject"], test["problem"]) == ("web", "web-2", "")
    assert test["began"] < first["began"] < test["ended"]
    assert "`timeout` of 5 s" in hanging["problem"]
    assert hanging["said"].endswith("4999\n5000\n")
    assert "background: true" in pause["why_late"]
    assert ["spares" in str(fault["notes"]) for fault in result["faults"]] == [False, False, True]


def test_a_script(lab_home, sh):
    with shoal.live(nodes=1) as swarm:
        project = swarm.compose(sh.folder / "compose.yaml")
        swarm.do("pause", container="web-*", seconds=60)
        assert {project["web"].status, project["web-2"].status} == {"paused"}
        swarm.heal()
        swarm.do("partition", containers=["web"], seconds=60)
        assert not project["client"].ping(project["web"].addresses[0])
        assert "spares the replica web-2" in str(swarm.faults[-1])


def test_shoal_chaos(sh):
    sh("shoal up -d --nodes 1")
    try:
        sh('eval "$(shoal env node-1)"; docker compose up -d')
        for name in ("web", "'web-*'"):
            fault = json.loads(sh(f"shoal chaos partition --container {name} --json"))
            assert ("app-web-1" in fault["what"], "app-web-2" in fault["what"]) == (True, True)
            assert fault["warnings"] == []
        assert "spares the replica app-web-2" in sh("shoal chaos delay 1ms --container app-web-1")
    finally:
        sh("shoal down")
