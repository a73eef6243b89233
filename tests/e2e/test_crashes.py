"""A crash in a task of a live node fails the run, also if the node is dead at the end."""

import pytest

from shoal.engines.live.play import play
from shoal.scenario.files.load import parse

PLANT = """\
from shoal.node.networks.name_server import NameServer

async def crash(self):
    raise KeyError("planted")

NameServer._accept = crash
"""
SCENARIO = """
title: one container
nodes: 2
networks: {app: {driver: overlay}}
containers:
  box: {on: node-2, network: app, image: alpine}
timeline: [{at: 1s, do: kill, node: node-2}]
"""


@pytest.mark.long
def test_a_crash_in_a_live_node_fails_the_scenario(lab_home, tmp_path, monkeypatch):
    (tmp_path / "sitecustomize.py").write_text(PLANT)
    monkeypatch.syspath_prepend(tmp_path)  # nodes inherit the path
    findings = play(parse(SCENARIO)).verdict.findings
    assert any(
        "in node-2: name server ended with KeyError('planted')" in finding.sentence for finding in findings
    )
