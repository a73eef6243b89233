"""A container that restarts during a network fault is reachable after it, despite its new MAC address."""

import pytest

from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse

SCENARIO = """\
title: t
nodes: 1
networks: {app: {driver: bridge, %s}}
containers: {web: {on: node-1, network: app}, probe: {on: node-1, network: app}}
timeline:
  - {at: 0s, do: expect, from: probe, to: web, reachable: true}
  - {at: 1s, for: 9s, %s}
  - {at: 2s, do: kill, container: web, for: 1s}
  - {at: 4s, do: expect, from: probe, to: web, reachable: false}
  - {at: 11s, do: expect, from: probe, to: web, reachable: true}
"""


@pytest.mark.parametrize("family", ["", "enable_ipv4: false, enable_ipv6: true"])
@pytest.mark.parametrize(
    "fault",
    [
        "do: partition, containers: [probe], to: [web]",
        "do: partition, containers: [probe]",
        "do: loss, rate: 1, containers: [web]",
    ],
)
def test_its_neighbours_reach_it_as_soon_as_the_fault_is_over(family, fault):
    play(parse(SCENARIO % (family, fault))).result.verdict.require()
