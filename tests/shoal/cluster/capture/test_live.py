"""A live capture says which nodes it misses."""

import asyncio
import contextlib
from types import SimpleNamespace

from shoal.cluster.capture import live
from shoal.cluster.capture.sink import CaptureOutputWriter
from shoal.node.errors import NotFound, Unavailable
from shoal.node.model.capture import CaptureFilter


async def test_nodes_that_refuse_or_never_begin_are_named_once(tmp_path, monkeypatch):
    async def silence():
        await asyncio.Event().wait()
        yield

    @contextlib.asynccontextmanager
    async def connect_node(config):
        if config.name == "late":
            raise Unavailable("the machine is overloaded")
        if config.name == "elsewhere":
            raise NotFound("it has no such container")
        if config.name == "slow":
            await asyncio.Event().wait()
        yield SimpleNamespace(capture_packets=lambda _: contextlib.nullcontext(silence()))

    monkeypatch.setattr(live, "connect_node", connect_node)
    monkeypatch.setattr(live, "load", lambda _: SimpleNamespace(is_stopped=False))
    monkeypatch.setattr(live, "RETRY_S", 0.01)
    messages = []
    listener = SimpleNamespace(emit=messages.append, show_progress=lambda _: None)
    entries = [
        SimpleNamespace(config=SimpleNamespace(name=n), is_remote=False)
        for n in ("good", "late", "elsewhere", "slow")
    ]
    with (tmp_path / "out.pcapng").open("wb") as file:
        capture = live.Capture("test", CaptureOutputWriter(file.fileno()), listener, str)
        await capture.run(entries, CaptureFilter(), live.CaptureLimits(seconds=0.1))
    assert messages == [
        "capturing on good",
        "late does not capture, so its packets are missing: the machine is overloaded",
        "slow has not begun to capture in time. Its packets are missing",
    ]
