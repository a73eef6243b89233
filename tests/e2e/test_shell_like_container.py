"""Under every kind of network fault, a client in the shell measures what it measures in a container."""

import statistics
from itertools import product

import pytest

from shoal.node.chaos.impairments.catalog import KINDS as FAULT_KINDS
from shoal.node.chaos.impairments.packet_fault import PacketFault
from shoal.node.chaos.impairments.partition import Partition
from tests.e2e.port_cluster import KINDS, port_cluster
from tests.support.choice import by_suite
from tests.support.fault_examples import EXAMPLES

FAULTS = {
    # the fault: a figure that shows that it has struck
    "delay 20ms": "udp round trip s",
    "delay 20ms --on node-1": "tcp round trip s",
    "delay 40ms --port {port}": "tcp round trip s",
    "delay 20ms --protocol udp": "udp round trip s",
    "delay 20ms --container {server}": "tcp bulk s",
    "loss 6%": "udp answered share",
    "loss 30% --protocol udp --container {server}": "udp answered share",
    "corrupt 6%": "udp answered share",
    "duplicate 30% --on node-1": "udp doubled share",
    "reorder 20% --hold 15ms": "udp overtaken share",
    "bandwidth 4mbit": "tcp bulk s",
    "mtu 1200 --on node-1": "tcp outcome",
    "partition --port {port}": "tcp outcome",
    "partition --port {port} --reject": "tcp outcome",
    "partition --container {server}": "tcp outcome",
    "ports --on node-1": "tcp outcome",
    "ports --on node-1 --reject": "tcp outcome",
}
IN_TEST_ALL = (
    ("delay 20ms --on node-1", "service"),
    ("loss 6%", "service"),
    ("bandwidth 4mbit", "container"),
    ("partition --port {port} --reject", "service"),
    ("ports --on node-1 --reject", "container"),
)
SERVERS = {"container": "near", "service": "far"}
ROUNDS_MIN, ROUNDS_MAX = 2, 7
SHARE_NOISE, TIME_NOISE, TIME_NOISE_S = 0.05, 0.1, 0.004
"""The least noise that is assumed, because a few rounds can agree by chance."""


def test_every_kind_of_packet_fault_is_tried():
    commands = {line.split()[0] for line in FAULTS}
    steps = [step for step in EXAMPLES if isinstance(step.to_impairment(), PacketFault) and step.command]
    assert {type(step.to_impairment()) for step in steps if step.command.name in commands} | {Partition} == {
        kind for kind in FAULT_KINDS.values() if issubclass(kind, PacketFault)
    }


@pytest.fixture(scope="module")
def up(lab_home, docker_at):
    with port_cluster("alike", docker_at, tasks=1) as cluster:
        cluster.undisturbed = {kind: cluster.measure_in_shell(kind, 30) for kind in KINDS}
        yield cluster


def differences(own, others):
    """Return the figures whose medians differ by more than the rounds of ``others`` do."""
    found = {}
    for name in {name for figures in (*own, *others) for name in figures}:
        first, second = ([figures[name] for figures in side if name in figures] for side in (own, others))
        if name == "tcp outcome" or not (first and second):
            is_same = statistics.multimode(first) == statistics.multimode(second)
        else:
            usual = statistics.median(second)
            least_noise = SHARE_NOISE if name.endswith("share") else TIME_NOISE * usual + TIME_NOISE_S
            is_same = abs(statistics.median(first) - usual) <= max(max(second) - min(second), least_noise)
        if not is_same:
            found[name] = first, second
    return found


@pytest.mark.parametrize(("fault", "kind"), by_suite(product(FAULTS, KINDS), long=IN_TEST_ALL))
def test_the_shell_measures_what_a_container_measures(up, fault, kind):
    timeout_s = 2 if FAULTS[fault] == "tcp outcome" else 20
    in_shell, in_container = [], []
    for measure in up.measure_in_shell, up.measure_in_container:  # ARP recovers from the last fault
        assert any(measure(kind, 30)["tcp outcome"] == "answers" for _ in range(3))
    with up.fault(fault.format(port=up.ports[kind], server=SERVERS[kind])):
        while len(in_shell) < ROUNDS_MIN or (
            differences(in_shell, in_container) and len(in_shell) < ROUNDS_MAX
        ):
            in_shell.append(up.measure_in_shell(kind, timeout_s))
            in_container.append(up.measure_in_container(kind, timeout_s))
    assert differences(in_shell, in_container) == {}
    assert FAULTS[fault] in differences(in_shell, [up.undisturbed[kind]]), in_shell
