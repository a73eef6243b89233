"""Scenarios with IPv6 networks, and the invariants that watch them."""

from dataclasses import replace

from shoal.engines.simulator.play import play
from shoal.node.model.address import parse_ip
from shoal.node.wire import ethernet
from shoal.scenario.files.load import parse
from tests.shoal.runs.checks.invariants.snapshots import FIRST, SECOND, moment
from tests.shoal.runs.checks.invariants.test_hops import BLUE, RED, hop, watching
from tests.shoal.runs.checks.invariants.test_snapshots import messages_of

SCENARIO = """\
title: IPv6
nodes: 1
networks:
  both: {driver: bridge, subnet6: "fd00:1::/64"}
  six: {driver: bridge, enable_ipv4: false, enable_ipv6: true, internal: true}
containers:
  web: {on: node-1, network: both, image: nginx, address6: "fd00:1::80", publish: ["8080:80"]}
  probe: {on: node-1, network: both}
  new: {on: node-1, network: six, image: nginx}
  other: {on: node-1, network: six}
timeline:
  - {at: 1s, do: expect, from: probe, resolves: web, addresses: [web]}
  - {at: 1s, do: expect, from: probe, resolves: web, addresses: ["FD00:1::0080"]}
  - {at: 1s, do: expect, from: probe, fetches: "[fd00:1::80]"}
  - {at: 1s, do: expect, from: other, fetches: new}
  - {at: 2s, do: loss, rate: 1, containers: [other], to: [new], for: 5s}
  - {at: 3s, do: expect, from: other, to: new, reachable: false}
  - {at: 20s, do: expect, from: other, to: new, reachable: true}
"""


def test_a_scenario_with_ipv6_passes_with_all_invariants():
    result = play(parse(SCENARIO), 0).result
    assert result.passed, result


def test_an_ipv6_address_twice_is_found():
    endpoints = tuple(replace(endpoint, address="", address6="fd00::2") for endpoint in (FIRST, SECOND))
    found = messages_of("given-once", lambda at: moment(at, endpoints=endpoints))
    assert "fd00::2 in network web belongs to web on node-1 and app on node-2" in found


def test_an_ipv6_frame_from_another_bridge_is_found_unless_one_is_routed():
    def findings(source, **blue):
        networks = replace(BLUE, subnets=("fd00:1::/64",), **blue), replace(RED, subnets=("fd00:2::/64",))
        frame = bytes(12) + ethernet.IPV6 + bytes(8) + parse_ip(source) + bytes(16)
        return [
            finding.sentence
            for finding in watching(*networks).check_frame_hop("node-1", hop("deliver", "blue", frame))
        ]

    assert "a frame from fd00:2::2 (network red)" in findings("fd00:2::2")[0]
    assert not findings("fd00:2::2", routed=(6,))
    assert "internal network" in findings("fd00:9::2", internal=True)[0]
    assert not findings("fe80::2", internal=True)
