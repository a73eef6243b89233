"""The collector shows a cluster whole, in whatever order its nodes answer."""

import asyncio
import contextlib
from collections import Counter
from types import SimpleNamespace

from shoal.node.model.overview import HostOverview, Overview
from shoal.web import collector
from shoal.web.journal import ClusterEventJournal
from tests.support.waiting import until


async def test_no_host_is_recorded_before_all_have_answered(monkeypatch, tmp_path):
    nodes = [
        SimpleNamespace(
            config=SimpleNamespace(name=name, underlay_address=name, directory=tmp_path),
            state="running",
            process=None,
            is_alive=name != "node-3",
            is_paused=False,
        )
        for name in ("node-1", "node-2", "node-3")
    ]
    cluster = SimpleNamespace(
        name="it", nodes=nodes, is_simulated=False, is_remote=False, record_path=tmp_path, lost_members={}
    )
    slow_node_answers, answers = asyncio.Event(), Counter()

    def connect_node(config, _timeout_s):
        async def overview(_counting, _ended_after):
            if config.name == "node-1":
                await slow_node_answers.wait()
            answers[config.name] += 1
            return Overview(host=HostOverview()), (), 0.0

        return contextlib.nullcontext(SimpleNamespace(fetch_overview=overview))

    monkeypatch.setattr(collector, "require_running_cluster", lambda _: cluster)
    monkeypatch.setattr(collector, "connect_node", connect_node)
    journal = ClusterEventJournal()
    running = collector.ClusterPoller("it", journal, tuple)
    for visit in ("first", "second"):
        slow_node_answers.clear()
        answers.clear()
        task = asyncio.create_task(running.run())
        try:
            await until(lambda: answers["node-2"] > 0)
            if visit == "first":
                assert journal.latest_values_by_key("host") == {}
            else:
                assert journal.get("unseen", "all"), "what the first visit saw is not shown as current"
            slow_node_answers.set()
            await until(lambda: answers["node-1"] > 0)
            states = {name: host["state"] for name, host in journal.latest_values_by_key("host").items()}
            assert states == {"node-1": "alive", "node-2": "alive", "node-3": "dead"}
            assert not journal.get("unseen", "all")
        finally:
            task.cancel()
            await asyncio.wait([task])
