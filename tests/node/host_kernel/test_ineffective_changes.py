"""Which firewall rules are named as ineffective, and when."""

from __future__ import annotations

import random
from types import SimpleNamespace

import pytest

from shoal.node.datapath.counters import Counters
from shoal.node.host_kernel.audit import Occasion, audit_rules
from shoal.node.host_kernel.reports import IneffectiveChangeLog
from shoal.node.stack.sandbox import Sandbox

DROP, ACCEPT = {"drop": None}, {"accept": None}


def match(subject, value, op="=="):
    protocol, field = subject.split()
    return {"match": {"op": op, "left": {"payload": {"protocol": protocol, "field": field}}, "right": value}}


def chain(place, *steps, **base):
    family, table, name = place.split()
    where = {"family": family, "table": table}
    return [{"chain": where | {"name": name} | base}, {"rule": where | {"chain": name, "expr": [*steps]}}]


def user(*steps):
    return chain("ip filter DOCKER-USER", *steps)


DOCKER = [
    *chain("ip filter FORWARD", {"jump": {"target": "DOCKER-USER"}}, hook="forward"),
    *chain("ip nat PREROUTING", {"jump": {"target": "DOCKER"}}, hook="prerouting"),
    *chain("ip filter DOCKER-FORWARD", ACCEPT),
]
FROM_BRIDGE = match("ip saddr", "172.17.0.2")


@pytest.mark.parametrize(
    ("rules", "occasion"),
    [
        ([], None),
        (user(FROM_BRIDGE, match("ip daddr", "192.168.65.3"), DROP), None),
        (user(FROM_BRIDGE, match("ip daddr", "172.17.0.3", "!="), DROP), None),
        (user(FROM_BRIDGE, match("ip daddr", "@peers"), DROP), None),
        (user(FROM_BRIDGE, match("ip daddr", {"set": ["172.17.0.3"]}), DROP), Occasion.AT_ONCE),
        (user(match("ether saddr", "02:00:00:00:00:02"), DROP), Occasion.AT_ONCE),
        (user(FROM_BRIDGE, ACCEPT), Occasion.ISOLATION),
        (chain("ip nat POSTROUTING", FROM_BRIDGE, ACCEPT, hook="postrouting"), Occasion.MASQUERADE),
        (chain("ip nat DOCKER", ACCEPT), Occasion.PUBLISHED),
        (chain("inet mine input", DROP, hook="input"), Occasion.IPV6),
        (chain("bridge mine forward", DROP, hook="forward"), Occasion.AT_ONCE),
        (chain("bridge mine unused", DROP), None),
    ],
)
def test_a_rule_is_named_when_it_first_lacks_its_effect(rules, occasion):
    host = Sandbox("node-1", SimpleNamespace(), random.Random(0), Counters())
    host.add_interface("docker0", "02:00:00:00:00:01", 1500, lambda frame, now: None, "172.17.0.1/16")
    host.bridges["docker0"] = {}
    log = IneffectiveChangeLog(named := [], SimpleNamespace(emit=lambda event, **fields: None))
    log.set_current(audit_rules(DOCKER + rules, host))
    for other in set(Occasion) - {occasion, Occasion.REAL_MACHINE}:
        log.on_occasion(other)
    assert len(named) == (occasion is Occasion.AT_ONCE)
    log.on_occasion(occasion)
    assert len(named) == (occasion is not None)
