"""Which firewall rules are named as ineffective, and when."""

from types import SimpleNamespace

import pytest

from shoal.node.host_kernel.audit import Occasion, audit_firewall
from shoal.node.host_kernel.reports import IneffectiveChangeLog

DROP, ACCEPT = {"drop": None}, {"accept": None}


def match(subject, value, op="=="):
    protocol, field = subject.split()
    return {"match": {"op": op, "left": {"payload": {"protocol": protocol, "field": field}}, "right": value}}


def chain(place, *steps, handle=2, **base):
    family, table, name = place.split()
    where = {"family": family, "table": table, "handle": handle}
    return [{"chain": where | {"name": name} | base}, {"rule": where | {"chain": name, "expr": [*steps]}}]


def user(*steps):
    return chain("ip filter DOCKER-USER", *steps)


DOCKER = chain("ip filter FORWARD", {"jump": {"target": "DOCKER-USER"}}, handle=1, hook="forward")
FROM_BRIDGE, BY_MAC = match("ip saddr", "172.17.0.2"), match("ether saddr", "02:00:00:00:00:02")
VERDICTS = [["eth0", {"goto": {"target": "far"}}]]
NAMED_MAP = {"map": {"family": "ip", "table": "filter", "name": "ways", "elem": VERDICTS}}


@pytest.mark.parametrize(
    ("rules", "has_bridge_filter", "occasion"),
    [
        ([], False, None),
        (user(FROM_BRIDGE, DROP), True, None),
        (user(FROM_BRIDGE, DROP), False, Occasion.BRIDGED),
        (user(FROM_BRIDGE, ACCEPT), False, None),
        (user(BY_MAC, DROP), True, Occasion.AT_ONCE),
        (chain("ip filter far", BY_MAC), True, None),
        (
            user({"vmap": {"data": {"set": VERDICTS}}}) + chain("ip filter far", BY_MAC),
            True,
            Occasion.AT_ONCE,
        ),
        (
            [NAMED_MAP, *user({"vmap": {"data": "@ways"}}), *chain("ip filter far", BY_MAC)],
            True,
            Occasion.AT_ONCE,
        ),
        (chain("inet mine input", DROP, hook="input"), True, Occasion.IPV6),
        (chain("bridge mine forward", DROP, hook="forward"), True, Occasion.AT_ONCE),
        (chain("bridge mine unused", DROP), True, None),
    ],
)
def test_a_rule_is_named_when_it_first_lacks_its_effect(rules, has_bridge_filter, occasion):
    firewall = {"ruleset": DOCKER + rules, "has_bridge_filter": has_bridge_filter}
    firewall |= {"changed_settings": [], "has_legacy_ipv6": False}
    log = IneffectiveChangeLog(named := [], SimpleNamespace(emit=lambda event, **fields: None))
    log.set_current(audit_firewall(firewall, {("filter", 1)}))
    for other in set(Occasion) - {occasion, Occasion.REAL_MACHINE}:
        log.on_occasion(other)
    assert len(named) == (occasion is Occasion.AT_ONCE)
    log.on_occasion(occasion)
    assert len(named) == (occasion is not None)
