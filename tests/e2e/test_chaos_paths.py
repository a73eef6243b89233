"""`shoal chaos` between real containers holds on every path. tests/node/chaos/test_paths.py has them all."""

import json

import pytest

from shoal.cluster.record import Cluster
from tests.e2e.conftest import Docker
from tests.e2e.test_trace import shoal
from tests.support.waiting import wait_until

pytestmark = pytest.mark.long

SERVE = """
import socket
with socket.socket(type=socket.SOCK_DGRAM) as server:
    server.bind(("", 7))
    while True:
        server.sendto(*server.recvfrom(100))
"""
ASK = """
import select, socket, sys, time
waiting = {}
for target in sys.argv[2:]:
    host, port = target.split(":")
    asking = socket.socket(type=socket.SOCK_DGRAM)
    asking.sendto(b"x", (host, int(port)))
    waiting[asking] = target
end = time.monotonic() + float(sys.argv[1])
while waiting and (ready := select.select(list(waiting), [], [], max(0, end - time.monotonic()))[0]):
    print(*(waiting.pop(one) for one in ready))
"""


def test_a_cut_holds_at_vips_and_published_ports_and_for_later_tasks(real: Docker, cluster: Cluster) -> None:
    def chaos(*arguments: str) -> str:
        done = shoal("chaos", *arguments, "--name", cluster.name)
        assert done.returncode == 0, done.stderr
        return done.stdout + done.stderr

    def answering(client: str, targets: set[str], timeout_s: int) -> set[str]:
        asked = real("node-1", "exec", client, "python", "-c", ASK, str(timeout_s), *targets)
        return set(asked.out.split())

    def reaches(client: str, targets: set[str]) -> None:
        wait_until(lambda: answering(client, targets, 2) == targets, why=f"{client} gets no answers")

    mesh = [f"{node.config.lan_address.partition('/')[0]}:18007" for node in cluster.nodes]
    everything, others = {"cp-db:7", "tasks.cp-db:7", *mesh}, set(mesh[1:])
    clients = {"cp-web": "cp-net", "cp-other": "cp-net", "cp-agent": "host"}
    service = ("service", "create", "-d", "--name", "cp-db", "--network", "cp-net", "-p", "18007:7/udp")
    placed = ("--constraint", "node.hostname==node-2", "--stop-grace-period", "1s")
    try:
        assert real("node-1", "network", "create", "-d", "overlay", "--attachable", "cp-net").code == 0
        assert real("node-1", *service, *placed, "python", "python", "-c", SERVE).code == 0
        for name, network in clients.items():
            run = ("run", "-d", "--name", name, "--network", network)
            assert real("node-1", *run, "python", "python", "-c", "import time; time.sleep(999)").code == 0
        reaches("cp-web", everything)
        reaches("cp-agent", others)

        told = chaos("partition", "--container", "cp-web,cp-agent", "--to", "cp-db", "--for", "5m")
        assert '"cp-agent" uses the network of node-1: the fault also hits all other programs' in told
        assert answering("cp-web", everything, 1) == answering("cp-agent", others, 1) == set()
        reaches("cp-other", everything)
        hits = sum(fault["hits"] for fault in json.loads(chaos("list", "--json")))
        assert hits >= len(everything) + len(others)

        task = real("node-2", "ps", "-q", "--filter", "name=cp-db").out.strip()
        assert real("node-2", "rm", "-f", task).code == 0
        reaches("cp-other", everything)
        assert answering("cp-web", everything, 1) == set()
        chaos("heal")
        reaches("cp-web", everything)
    finally:
        chaos("heal")
        real("node-1", "rm", "-f", *clients)
        real("node-1", "service", "rm", "cp-db")
        wait_until(lambda: real("node-1", "network", "rm", "--force", "cp-net").code == 0)
