"""Shoal waits for its own slow processes, and never hides that it has given one up."""

import asyncio
import signal
import sys

import pytest

from shoal.cluster.connections import connect_store
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, kill_pause_or_resume_node, start
from shoal.cluster.processes import send_signal
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.api.app import error_response
from shoal.node.edge.keeper_client import start as keeper_start
from shoal.node.edge.oci.runtime import CrunRuntime
from shoal.node.errors import TimedOut
from shoal.node.runtime import catalogue
from shoal.node.state import keys
from shoal.system.machine import timeouts
from tests.support.waiting import TIMEOUT_S

SLOW_JOIN = """
import asyncio
from shoal.node.forming import participation
from shoal.node.swarm.membership import Membership

async def late(self, lease_s, join=Membership.register_as_member):
    await asyncio.sleep(0.3)
    await join(self, lease_s)

Membership.register_as_member, participation.TIMEOUT_S = late, 0
"""


@pytest.mark.long
@pytest.mark.slow
def test_ready_hosts_have_joined_and_only_a_fault_ends_a_lease(lab_home, tmp_path, monkeypatch):
    (tmp_path / "sitecustomize.py").write_text(SLOW_JOIN)
    monkeypatch.syspath_prepend(tmp_path)
    cluster = start(ClusterOptions(name="starved", settings={"lease_s": "1"}, broker=""), lambda _: None)

    async def play():
        store = connect_store(cluster)

        async def members():
            return {
                member.key.removeprefix(keys.MEMBERS) for member in (await store.list(keys.MEMBERS)).items
            }

        async with LiveTestbed(cluster.name, follows=False) as testbed, asyncio.timeout(TIMEOUT_S / 2):
            for entry in cluster.nodes:
                log = entry.config.log_path.read_text()
                assert "member.joined" in log.partition("node.ready")[0]
            send_signal(cluster.nodes[0].process, signal.SIGSTOP)
            for node, fault in (("node-2", "pause"), ("node-3", "kill")):  # each takes a whole lease
                kill_pause_or_resume_node(cluster.name, node, fault)
                while node in await members():
                    await asyncio.sleep(0.05)
            assert await members() == {"node-1"}
            send_signal(cluster.nodes[0].process, signal.SIGCONT)
            kill_pause_or_resume_node(cluster.name, "node-2", "resume")
            assert not testbed.collect_new_node_crashes().undecided
            assert not testbed.gaps()
        await store.close()

    try:
        asyncio.run(play())
    finally:
        delete(cluster.name)


def test_a_keeper_that_starts_too_late_is_refused_and_not_replaced_by_stubs(tmp_path, monkeypatch):
    runtime = CrunRuntime(tmp_path, tmp_path, None)
    runtime.set_node_dependencies(type("Clock", (), {"now": staticmethod(lambda: 0.0)})(), None, None)
    monkeypatch.setenv(timeouts.VARIABLE, "0.001")
    monkeypatch.setattr(timeouts, "listeners", [(told := []).append])
    monkeypatch.setattr(keeper_start.shutil, "which", str)
    monkeypatch.setattr(keeper_start, "python_command", lambda *_: [sys.executable, "-c", "input()"])
    with pytest.raises(TimedOut) as late:
        asyncio.run(runtime.unavailable_error(catalogue.find_built_in_image("alpine"), ()))
    assert error_response(late.value).status == 504
    assert told == ["the keeper"], "it is tried once, and not again with less"
