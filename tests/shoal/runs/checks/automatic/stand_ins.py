"""Stands in for the hosts and clients of a run, so that a test can dictate each answer and its time."""

import asyncio
from itertools import chain, repeat
from types import SimpleNamespace
from unittest.mock import patch

from shoal.docker.api.call import typed
from shoal.docker.api.containers import Container
from shoal.docker.api.errors import EngineApiError
from shoal.scenario.results.result import Sample, WatchAnswer
from shoal.scenario.schema import model
from shoal.system.machine import timeouts
from tests.shoal.runs.checks.automatic.builders import operation


class Clock:
    """A testbed whose time begins at 100 s, and passes only by sleeping."""

    world = "simulated"
    at = 100

    def now(self):
        return self.at

    async def sleep_until(self, at):
        assert at < 1000, "the wait never ends"
        self.at = max(self.at, at)

    def run(self, coroutine):
        with (
            patch.object(timeouts.LoadAdjustedClock, "now", self.now),
            asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner,
        ):
            return runner.run(coroutine)


def returns(value=None):
    async def answer(*_, **__):
        return value

    return answer


def in_turn(values):
    """Return an iterator over the values that then repeats the last one."""
    return chain(values, repeat(values[-1], 1000))


def docker(status="running", code=200, health_code=None, health="healthy", error="", **fields):
    """Return a client whose host reports this state for every container."""
    state = {"Status": status, "Running": status != "exited", "Restarting": status == "restarting"}
    config = {} if health_code is None else {"Healthcheck": {"Test": ["CMD", "check"]}}
    shown = {"State": state | {"Error": error, "Health": {"Status": health}}, "Config": config}

    async def answer(*_):
        if code != 200:
            raise EngineApiError(f"HTTP {code}", code)
        return typed(shown, Container)

    usual = {
        "containers": {name: SimpleNamespace(node="node-1") for name in ("web", "probe")},
        "living": {},
        "ended_nodes": {"node-1"},
        "was_container_host_killed": lambda _: False,
        "inspect": answer,
        "change_state": answer,
        "execute": returns(SimpleNamespace(code=health_code, text="output")),
    }
    return SimpleNamespace(**usual | fields)


def samples(marks, traffic=0):
    """Return one request a second from 40 s on: + for a success, - for a failure."""
    return [Sample(traffic=traffic, at=at, took_s=0.5, ok=mark == "+") for at, mark in enumerate(marks, 40)]


def sender(clock, marks, **fields):
    """Return a function that sends the extra requests, each of which takes a quarter of a second."""
    results = in_turn(marks)

    async def send(*_):
        clock.at += 0.25
        return Sample(traffic=0, at=clock.at - 0.25, took_s=0.25, ok=next(results) == "+", **fields)

    return send


class Workload(SimpleNamespace):
    """Can be a key of a dict, as a real workload can."""

    __hash__ = object.__hash__


def workload(clock, operations, leader="", *, is_lock=False, is_stopped=False, **keys):
    """Return a workload in web and db, in which only the ``leader`` accepts extra writes."""

    async def try_write(container):
        clock.at += 0.125
        return operation("write", clock.at, "ok" if container == leader else "failed", container)

    recording = SimpleNamespace(
        name="set",
        operations=operations,
        stopped=is_stopped,
        model=SimpleNamespace(read=not is_lock),
        resumption=None,
    )
    spec = model.ScenarioTraffic(source=("web", "db"), model="set", clients=1, settle=3, **keys)
    return Workload(
        spec=spec, recording_so_far=recording, try_write=try_write, stop_and_do_final_reads=returns()
    )


def watches(clock, in_web, **keys):
    """Return a watch where db says 1, and web the characters of ``in_web`` in turn. ! is a failure."""
    words = {"db": in_turn("1"), "web": in_turn(in_web)}

    async def run_once(name, container, *, whole):
        assert whole
        said = next(words[container])
        return WatchAnswer(watch=name, container=container, at=clock.at, said=said, ok=said != "!")

    spec = model.ScenarioWatch(containers=("web", "db"), command=("true",), **keys)
    return SimpleNamespace(
        specs={"n": spec}, run_watch_once=run_once, answers=[], describe_competing_leaders=None
    )
