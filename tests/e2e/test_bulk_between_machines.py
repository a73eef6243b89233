"""Bulk TCP between two machines: joined on arrival, intact under faults, and lost packet by packet."""

import json
import shlex

import pytest

from tests.tools.compose.machines import two_machines

pytestmark = pytest.mark.long

MEGABYTES, MSS = 20, 1398
SEGMENTS = MEGABYTES * 10**6 // MSS
SERVER = """
import hashlib, socket
listener = socket.create_server(("", 80))
while True:
    with listener.accept()[0] as connection, connection.makefile("rb") as stream:
        connection.sendall(hashlib.sha256(stream.read()).digest())
"""
CLIENT = f"""
import hashlib, os, socket
data = os.urandom({MEGABYTES} * 10**6)
with socket.create_connection(("far", 80)) as connection:
    connection.sendall(data)
    connection.shutdown(socket.SHUT_WR)
    print("intact" if connection.recv(32) == hashlib.sha256(data).digest() else "damaged")
"""
TRANSFER = f"docker exec near python -c {shlex.quote(CLIENT)}"


@pytest.mark.release
def test_a_transfer_is_joined_and_faults_count_its_packets(needs_root):
    with two_machines() as terminal:
        terminal.run("on 1 network create -d overlay --attachable app")
        terminal.run(f"on 2 run -d --name far --network app python python -c {shlex.quote(SERVER)}")
        terminal.run("on 1 run -d --name near --network app python sleep 999")
        assert terminal.soon(TRANSFER) == "intact\n"
        assert int(terminal.run("on 2 exec far cat /sys/class/net/eth0/statistics/rx_packets")) < SEGMENTS / 3

        for fault in (
            "corrupt 1% --on node-1 --direction outgoing",
            "loss 1% --on node-2 --direction incoming",
        ):
            terminal.run(f"shoal chaos {fault} --plane data --for 10m")
            assert terminal.run(TRANSFER) == "intact\n", fault
            (shown,) = json.loads(terminal.run("shoal chaos list --json"))
            assert shown["hits"] / SEGMENTS == pytest.approx(0.01, rel=0.5), shown
            terminal.run("shoal chaos heal")
