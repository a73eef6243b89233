"""The kernel forwards for a host only while the host and the fast path process both run."""

import random
import socket
from contextlib import closing, suppress

import pytest

from shoal.node.edge.fast_path.heartbeats import INTERVAL_S, WATCHDOG_S, HeartbeatMonitor
from tests.node.edge.fast_path.test_rules import in_namespaces


@pytest.mark.parametrize("seed", range(30))
def test_traffic_ends_within_half_a_second_however_late_the_process_is(seed):
    rng = random.Random(seed)
    near, node = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK)
    now, forwards_until, fault_at, is_paused = 0.0, 0.0, rng.uniform(5, 6), rng.random() < 0.7
    with node, closing(HeartbeatMonitor(near)) as monitor:
        while now < 10:
            monitor.poll(now, is_watchdog_fed=True)
            assert monitor.is_alive or not forwards_until or now >= fault_at, (
                "the process's own delay costs no entries"
            )
            if monitor.is_alive and monitor.is_recent(now):
                forwards_until = now + WATCHDOG_S
            if now < fault_at or not is_paused:
                with suppress(BlockingIOError):
                    node.recv(1)
                    node.send(b"+" if now < fault_at else b"-")
            now += INTERVAL_S + rng.choice([0, 0, rng.random()])
        assert 0 < forwards_until < fault_at + 0.5
        assert not monitor.is_alive


@pytest.mark.slow
@pytest.mark.usefixtures("namespaces")
@pytest.mark.long
def test_the_kernel_forwards_only_between_hosts_that_answer():
    script = """
import select, time
from pathlib import Path
from shoal.node.edge.fast_path.process import FastPathController
from shoal.node.edge.fast_path.heartbeats import HeartbeatResponder
from shoal.node.keeper import messages
from shoal.node.edge.sockets.link_state import CarrierProbe

run_ip_batch(["link add eth0 up type veth peer name cable", "link set cable up"])
run_ip_batch(["address add 10.9.0.2 dev eth0"])
controller, kept = FastPathController("", Path(), needs_heartbeats=True), []
for address, interface in (("127.0.0.1", client), ("10.9.0.2", task)):
    mac = "02:00:00:00:00:0" + address[-1]
    near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    controller.answer(near, {"node": address})
    beats = socket.socket(fileno=messages.receive(far)[1][4])
    kept += far, HeartbeatResponder(beats, CarrierProbe(address).has_carrier)
    controller.answer(near, {
        "number": 1,
        "ports": {interface: {"segment": "app", "mac": mac}},
        "nodes": {"app": ["127.0.0.1", "10.9.0.2"]},
        "wanted": [{"interface": interface, "mac": "02:00:00:00:00:02", "node": "10.9.0.2"}],
    })
FRAME = bytes.fromhex("020000000002 020000000001 0800 4500002e 00004000 4006").ljust(60, bytes(1))
packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
packets.bind(("task-peer", 0x0800))

def passes():
    packets.sendto(FRAME, ("client-peer", 0))
    return bool(select.select([packets], [], [], 0.05)[0] and packets.recv(99))

def passes_within(checks):
    return any(controller.check_heartbeats() or passes() for _ in range(checks))

print("connected", passes_within(200))
time.sleep(0.5)
print("process paused", passes())
print("process back", passes_within(200))
run_ip_batch(["address delete 10.9.0.2/32 dev eth0"])
time.sleep(0.5)
print("disconnected", passes_within(10))
run_ip_batch(["address add 10.9.0.2 dev eth0"])
print("connected again", passes_within(200))
"""
    assert in_namespaces(script) == [
        "connected True",
        "process paused False",
        "process back True",
        "disconnected False",
        "connected again True",
    ]
