"""Scenarios with ipvlan networks: a shared MAC address breaks no invariant, a shared IP address does."""

import re

import pytest

from tests.shoal.runs.test_runner import played

HEAD = """
title: ipvlan
nodes: 2
networks:
  one: {driver: ipvlan, subnet: 10.7.0.0/24, options: {parent: eth0, ipvlan_mode: MODE}, on: [node-1]}
  two: {driver: ipvlan, subnet: 10.7.0.0/24, options: {parent: eth0, ipvlan_mode: MODE}, on: [node-2]}
containers:
  ann: {on: node-1, network: one}
  amy: {on: node-1, network: one}
  ben: {on: node-2, network: two}
"""


@pytest.mark.parametrize(("mode", "duplicates"), [("l2", ["10.7.0.2"]), ("l3", [])])
def test_only_in_l2_must_hosts_keep_their_addresses_apart(mode: str, duplicates: list[str]) -> None:
    ping = (
        '  - {at: 2s, do: exec, container: amy, command: [ping, -c, "1", ann], prints: "1 packets received"}'
    )
    result = played(ping, HEAD.replace("MODE", mode))
    assert [
        re.findall(r"(\S*) in network", finding.sentence)[0] for finding in result.verdict.findings
    ] == duplicates
