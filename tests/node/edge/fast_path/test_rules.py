"""The kernel holds exactly the ways that the nodes have agreed on."""

from __future__ import annotations

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

BEGIN = """
import socket
from shoal.node.edge.fast_path.rules import Rules
from shoal.node.edge.fast_path.ways import Rewrite, Way
from shoal.node.edge.keeper.interfaces import ip
from shoal.node.edge.keeper.nftables import Nftables

ip([f"link add {name} up type veth" for name in ("client", "task")])
client, task = map(socket.if_nametoindex, ("client", "task"))
way = Way(task, rewrite=Rewrite("02:42:0a:00:01:03", "10.0.1.9", "10.0.1.3", 0, 0))
ways = {(client, "10.0.1.7", "10.0.1.2", 5000, 80): way}

def count():
    print(Nftables().run("list map netdev shoal connections").count("goto"))
"""


def in_namespaces(script: str) -> list[str]:
    command = ["unshare", "--map-root-user", "--net", sys.executable, "-c", BEGIN + script]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.usefixtures("namespaces")
def test_a_way_ends_with_its_interface_although_its_node_has_not_said_so_yet() -> None:
    script = """
rules = Rules()
rules.update({}, ways)
count()
ip(["link delete task"])
rules.update({}, ways)
count()
rules.update({}, {})
"""
    assert in_namespaces(script) == ["1", "0"]
