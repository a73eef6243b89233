"""Expectations and invariants about the network hold exactly when the network is as they say."""

import pytest

from shoal.engines.simulator.play import play
from shoal.node.errors import InvalidParameter
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.schema.injections import fault_injection_requests

SCENARIO = """\
title: Networks
nodes: 2
networks:
  front: {{driver: overlay}}
  back: {{driver: overlay}}
containers:
  web: {{on: node-1, {web}}}
  db: {{{db}}}
services:
  api: {{image: nginx, publish: ["8080:80"]}}
timeline:
  - {{at: 8s, {step}}}
"""


def passes(web, db, step):
    result = play(parse(SCENARIO.format(web=web, db=db, step=f"do: expect, from: web, {step}")), 0).result
    assert not result.verdict.undecided
    return result.passed


@pytest.mark.parametrize(
    ("web", "db", "are_apart"),
    [
        ("", "on: node-1", False),
        ("networks: [front, bridge]", "on: node-1, networks: [back, bridge]", False),
        ("", "on: node-2, network: host", False),
        ("network: host", "on: node-1", False),
        ("network: front", "on: node-1, network: back", True),
        ("", "on: node-2", True),  # both have the address 172.17.0.2
    ],
)
def test_isolation_means_that_no_address_answers(web, db, are_apart):
    assert passes(web, db, "to: db, reachable: false") == are_apart


@pytest.mark.parametrize("web", ["network: front", "networks: [front, bridge]", "networks: [back, front]"])
def test_a_name_has_the_addresses_of_one_shared_network(web):
    db = "on: node-1, networks: [front, back, bridge]"
    assert passes(web, db, "resolves: db, addresses: [db]")
    assert not passes(web, db, "resolves: db, addresses: [web]")


@pytest.mark.parametrize("address", ["192.168.65.2", "172.17.0.1", "172.18.0.1"])
@pytest.mark.parametrize("web", ["", "network: front"])
def test_a_container_may_call_a_service_through_its_own_host(web, address):
    assert passes(web, "on: node-2", f'fetches: "{address}:8080"')


@pytest.mark.parametrize(
    "fault", ["do: partition", "do: partition, on: [node-2]", "do: loss, rate: 1", "do: delay, delay: 1s"]
)
def test_a_fault_on_the_gossip_port_is_refused(fault):
    text = SCENARIO.format(web="", db="on: node-2", step=f"{fault}, ports: [7946], for: 5s")
    with pytest.raises((ScenarioError, InvalidParameter), match="use the fault `watch`"):
        list(fault_injection_requests(parse(text).timeline[0], ["node-1", "node-2"], {}))
