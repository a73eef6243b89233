"""Each invariant is content with a healthy swarm, and says what is wrong with a sick one."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from shoal.judge.verdict import Finding
from shoal.node.state import keys
from shoal.runs.checks.invariants.catalogue import KINDS, create_invariants
from shoal.runs.checks.invariants.runner import InvariantRunner
from shoal.testbed.snapshot import FaultSnapshot, SwarmSnapshot
from tests.shoal.runs.checks.invariants.snapshots import (
    FIRST,
    KEYS,
    MACS,
    SECOND,
    WEB,
    moment,
    tables,
    with_node,
)

LONG_S = 20.0
"""Longer than anything may be wrong."""

Make = Callable[[float], SwarmSnapshot]


def messages_of(name: str, make: Make, moments: tuple[float, ...] = (0.0, LONG_S)) -> list[str]:
    """What one invariant says of the same state at these moments."""
    (invariant,) = create_invariants((name,))
    return [violation.sentence for at in moments for violation in invariant.find_violations(make(at))]


SICK: dict[str, tuple[str, Make, str]] = {
    "an address twice": (
        "given-once",
        lambda at: moment(at, endpoints=(FIRST, replace(SECOND, address="10.0.1.2"))),
        "10.0.1.2 in network web belongs to web on node-1 and app on node-2",
    ),
    "a hardware address twice": (
        "given-once",
        lambda at: moment(at, endpoints=(FIRST, replace(SECOND, mac=MACS["e1"]))),
        "02:42:0a:00:01:02 in network web belongs to web on node-1 and app on node-2",
    ),
    "an address that is recorded as another's": (
        "given-once",
        lambda at: moment(at, addresses={("n1", "10.0.1.2"): "e1", ("n1", "10.0.1.3"): "e1"}),
        "app on node-2 has 10.0.1.3 in network web, but in the store this address belongs to e1",
    ),
    "a VNI twice": (
        "given-once",
        lambda at: moment(at, networks=(WEB, replace(WEB, id="n2", name="other"))),
        "VNI 4097 belongs to networks web and other",
    ),
    "two networks on one LAN": (
        "given-once",
        lambda at: moment(
            at,
            networks=(replace(WEB, lan="eth0"), replace(WEB, id="n2", vnis=(), lan="eth0")),
            endpoints=(FIRST, replace(SECOND, network="n2", address="10.0.1.2")),
        ),
        "10.0.1.2 in network web belongs to web on node-1 and app on node-2",
    ),
    "a back end that does not run": (
        "balanced",
        lambda at: with_node(at, back_ends={"n1": {"shop": ("10.0.1.9",)}}),
        "node-1, network web: connections to shop go to 10.0.1.9 instead of no task",
    ),
    "a row too few": (
        "tables",
        lambda at: with_node(at, tables=(tables(FIRST, SECOND, remote={}),)),
        "node-1, network web: no forwarding entry for 02:42:0a:00:01:03 (10.0.1.3 on node-2)",
    ),
    "no segment": (
        "tables",
        lambda at: with_node(at, tables=()),
        "node-1 has endpoints in network web, but no segment for it",
    ),
    "a row to the wrong node": (
        "tables",
        lambda at: with_node(at, tables=(tables(FIRST, SECOND, remote={SECOND.mac: "10.99.0.9"}),)),
        "frames for 02:42:0a:00:01:03 go to 10.99.0.9, but it is on node-2 (10.99.0.3)",
    ),
    "a row of the dead": (
        "tables",
        lambda at: moment(at, members=("node-1",)),
        "frames for 02:42:0a:00:01:03 go to 10.99.0.3, but no living host has an endpoint with this address",
    ),
    "an ARP answer too few": (
        "tables",
        lambda at: with_node(at, tables=(tables(FIRST, SECOND, neighbors={}),)),
        "ARP for 10.0.1.3 on node-2 is answered with nothing, not 02:42:0a:00:01:03",
    ),
    "a port that is recorded nowhere": (
        "tables",
        lambda at: with_node(at, tables=(tables(FIRST, SECOND, local=(FIRST.mac, "02:42:00:00:00:09")),)),
        "a port for 02:42:00:00:00:09, which is not in the store",
    ),
    "a dead name": (
        "names",
        lambda at: with_node(
            at, names={"n1": {"web": ("10.0.1.2",), "app": ("10.0.1.3",), "old": ("10.0.1.9",)}}
        ),
        "old resolves to 10.0.1.9 instead of no address",
    ),
    "a name with an old address": (
        "names",
        lambda at: with_node(at, names={"n1": {"web": ("10.0.1.2",), "app": ("10.0.1.3", "10.0.1.9")}}),
        "app resolves to 10.0.1.3, 10.0.1.9 instead of 10.0.1.3",
    ),
    "no names at all for a network": (
        "names",
        lambda at: with_node(at, names={"n0": {}}),
        "node-1 has no names for network web",
    ),
    "a missed change": (
        "views",
        lambda at: with_node(at, keys=KEYS | {keys.endpoint("n1", "e2"): 1}),
        "node-1 has /shoal/v1/endpoints/n1/e2 at revision 1, and the store has it at revision 4",
    ),
    "a forgotten deletion": (
        "views",
        lambda at: with_node(at, keys=KEYS | {"/shoal/v1/nodes/gone": 1}),
        "node-1 has /shoal/v1/nodes/gone at revision 1, and the store has it not at all",
    ),
    "a view that stays behind": (
        "views",
        lambda at: with_node(at, keys=None, revision=3),
        "node-1 is at revision 3, and the store at 4",
    ),
    "a dead member": (
        "members",
        lambda at: moment(at, members=("node-1", "node-2", "node-3")),
        "the store counts node-3 as alive, but it is dead",
    ),
    "a living node that is no member": (
        "members",
        lambda at: moment(at, members=("node-1",)),
        "the store counts node-2 as dead, but it is alive",
    ),
    "a lease too many": (
        "members",
        lambda at: moment(at, leases=(1, 2, 3)),
        "the store has 3 leases for 2 members",
    ),
    "an endpoint that is recorded no more": (
        "held",
        lambda at: moment(at, endpoints=(SECOND,)),
        "web on node-1 uses 10.0.1.2, but the store has no record for it",
    ),
    "an endpoint that is left over": (
        "held",
        lambda at: with_node(at, endpoints=()),
        "the store has an endpoint of web on node-1 (10.0.1.2), but no running container uses it",
    ),
    "an address that is left over": (
        "leaks",
        lambda at: moment(at, endpoints=(FIRST,)),
        "10.0.1.3 in network web belongs to e2, which does not exist",
    ),
    "a key that is left over": (
        "leaks",
        lambda at: moment(at, keys=KEYS | {keys.LAST_ADDRESS + "n0": 1}),
        "the store still has /shoal/v1/last_address/n0, but its network was removed",
    ),
    "a published port that is left over": (
        "leaks",
        lambda at: with_node(at, published=()),
        "port 8080/tcp of node-1 is taken, but no running container publishes it",
    ),
    "a task that is left over": (
        "leaks",
        lambda at: with_node(at, leaked_tasks=("container old",)),
        "task container old still runs on node-1, but nothing needs it",
    ),
    "a node that hears nothing": (
        "views",
        lambda at: with_node(at, connected=False),
        "node-1 is not connected to the store",
    ),
    "an address that is set aside": (
        "given-once",
        lambda at: moment(at, endpoints=(FIRST, replace(SECOND, address="10.0.1.1"))),
        "app on node-2 has 10.0.1.1, which is reserved in network web",
    ),
    "a frame too few": (
        "frames",
        lambda at: with_node(at, unaccounted=2),
        "2 frames disappeared in node-1 without a reason",
    ),
    "a datagram too few": (
        "frames",
        lambda at: moment(at, lost_datagrams=1),
        "1 datagrams disappeared",
    ),
}


@pytest.mark.parametrize("case", SICK)
def test_an_invariant_says_what_is_wrong_once_and_says_it_again_when_it_comes_back(case: str) -> None:
    name, make, sentence = SICK[case]
    (invariant,) = create_invariants((name,))

    def said(*moments: SwarmSnapshot) -> list[Finding]:
        return [violation for seen in moments for violation in invariant.find_violations(seen)]

    first = said(make(0.0), make(LONG_S), make(LONG_S + 1))
    assert [violation.sentence for violation in first if sentence in violation.sentence], first
    assert len({violation.sentence for violation in first}) == len(first), "the same was told twice"
    assert said(moment(LONG_S + 2)) == []
    again = said(make(LONG_S + 3), make(2 * LONG_S + 4))
    assert [violation.sentence for violation in again if sentence in violation.sentence]


@pytest.mark.parametrize("name", [kind.name for kind in KINDS])
def test_an_invariant_is_content_with_a_healthy_swarm(name: str) -> None:
    assert messages_of(name, moment) == []
    assert KINDS[[kind.name for kind in KINDS].index(name)].description.endswith(".")


@pytest.mark.parametrize(
    "case", [case for case, (name, _, _) in SICK.items() if name not in ("given-once", "frames")]
)
def test_what_follows_from_a_change_may_take_its_time(case: str) -> None:
    name, make, _ = SICK[case]
    assert messages_of(name, make, (0.0, 4.9)) == []


@pytest.mark.parametrize(
    "case", [case for case, (name, _, _) in SICK.items() if name in ("tables", "names", "views")]
)
def test_nothing_is_asked_of_a_node_with_faults_until_they_are_over(case: str) -> None:
    name, make, sentence = SICK[case]
    faults = (FaultSnapshot("node-1", "f1", "Loss"), FaultSnapshot("node-2", "f2", "Loss"))
    (invariant,) = create_invariants((name,))
    for at in (0.0, 10.0, LONG_S):
        assert not list(invariant.find_violations(replace(make(at), faults=faults)))
    assert not list(invariant.find_violations(make(LONG_S + 1)))
    assert [v for v in invariant.find_violations(make(2 * LONG_S)) if sentence in v.sentence]


def test_a_real_program_may_start_slowly_after_its_endpoint_is_recorded() -> None:
    def starting(at: float) -> SwarmSnapshot:
        return with_node(at, endpoints=(), keys=None)

    assert not messages_of("held", starting, (0.0, 6.0))
    assert len(messages_of("held", starting, (0.0, 6.0, 31.0))) == 1
    assert messages_of("held", lambda at: with_node(at, endpoints=(), keys={}), (0.0, 6.0)), "a simulation"
    assert messages_of("held", lambda at: replace(with_node(at, keys=None), endpoints=(SECOND,)), (0.0, 6.0))


@pytest.mark.parametrize("case", SICK)
def test_a_state_that_goes_wrong_after_a_quiet_time_and_stays_so_is_reported(case):
    name, make, words = SICK[case]
    found = []
    runner = InvariantRunner(create_invariants((name,)), found.append, lambda: 0.0)
    for second in range(3 + int(LONG_S)):
        runner.on_snapshot(moment(second) if second < 3 else make(second))
    assert any(words in finding.sentence for finding in found), found
