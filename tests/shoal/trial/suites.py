"""Stands in for a pytest with Shoal's plugin, on virtual time."""

import asyncio
import json
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path

from shoal.trial.stage.plugins.inside.log import LOG_FILE, VARIABLE

environment = ContextVar("environment")
"""The variables that Shoal has given the running command."""


def now():
    return asyncio.get_running_loop().time()


async def without_calls(connect):
    await asyncio.sleep(5)


@dataclass
class Suite:
    """Runs tests by name. Each takes a function that connects to `web`, and fails with an exception."""

    tests: dict
    set_up: object = None
    """A fixture, which runs before each test."""
    stops_at_first_failure: bool = False
    has_timeline: bool = True
    """False for a runner that reports only its requests, as Node.js does."""
    runs: list = field(default_factory=list)
    """The selection of each run."""

    async def __call__(self, connect):
        variables, began, times, failures = environment.get(), now(), [], []
        self.runs.append(only := json.loads(variables.get(VARIABLE, "[]")))
        await asyncio.sleep(0.3)
        for name in (name for name in self.tests if name in only or not only):
            if not (failures and self.stops_at_first_failure):
                times.append(await self._run_test(name, connect, failures))
        if self.has_timeline:
            _report({"type": "session", "began": began, "ended": now(), "tests": times})
        assert not failures, failures

    async def _run_test(self, name, connect, failures):
        test = {"name": name, "began": now()}
        try:
            if self.set_up:
                await self.set_up(connect)
                await asyncio.sleep(0.01)
            test["body_began"] = now()
            await self.tests[name](connect)
        except AssertionError, OSError:
            failures.append(name)
        ends = dict.fromkeys(("body_began", "body_ended", "ended"), now())
        return ends | test | {"has_passed": name not in failures}


async def served(method, target, handler, error_status=500):
    """Serve a request inside the tests. Return the handler's body if it has one, or else the status."""
    began, status, body = now(), 200, None
    await asyncio.sleep(0.001)
    try:
        body = await handler
    except OSError:
        status = error_status
    await asyncio.sleep(0.001)
    request = {"type": "request", "process": 1, "method": method, "target": target}
    _report(
        {**request, "began": began, "ended": now(), "status": status, "size": len(str(body)), "digest": 0}
    )
    await asyncio.sleep(0.001)
    return body or status


def _report(entry):
    if VARIABLE in (variables := environment.get()):
        with Path(variables["PYTHONPATH"].rpartition(":")[2], LOG_FILE).open("a") as file:
            print(json.dumps(entry), file=file)
