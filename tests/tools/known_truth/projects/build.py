"""Turns the parts of a generated project into services and tests that run on virtual time."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from tests.shoal.trial import applications as app
from tests.shoal.trial.simulated import Service, SimulatedProject, now
from tests.shoal.trial.suites import Suite, without_calls
from tests.tools.known_truth.projects import payments, stores
from tests.tools.known_truth.projects.model import OUTAGE_S, SETTLE_S, Handler, steps_of

ROUTES = {"notes": "POST", "payments": "PUT", "job": "PATCH", "lock": "POST"}
"""The method of the request that reaches each part. A project has either notes or a lock."""


@dataclass(frozen=True)
class Project:
    parts: tuple[tuple[str, object], ...]
    """Pairs of a place in draw.PLACES and its part. A payment or a checkout is a project of its own."""
    protocol: str = "redis"
    polls: bool = True
    has_fixed_names: bool = False
    stops_at_first_failure: bool = True
    runner: str = "script"
    """With "pytest", Shoal can select tests. With "split", a test of another file looks at each result."""
    counts: bool = True
    """Otherwise, the tests only check that a result is there, so they miss a doubled write."""

    def tried(self, *patterns, **options):
        parts = dict(self.parts)
        if part := parts.get("payment") or parts.get("checkout"):
            return payments.project_of(part).tried(*patterns, settle_s=SETTLE_S, outage_s=OUTAGE_S, **options)
        services = {"db": Service(app.store)}
        if self.protocol != "redis":
            services["store"] = Service(stores.server(self.protocol))
        if "job" in parts:
            services["worker"] = Service(partial(self._work, parts["job"]))
        if "daemon" in parts:
            services["mailer"] = Service(partial(_poll, parts["daemon"]), parts["daemon"].restart)
        if "batch" in parts:
            services["report"] = Service(partial(_report, parts["batch"]), "no")
        services["web"] = Service(lambda process, volume: _Web(self, process, volume).run())
        is_script = self.runner == "script" or "batch" in parts  # a slow suite would outlast a batch program
        project = SimulatedProject(services, self._test_all if is_script else self._suite())
        return project.tried(*patterns, settle_s=SETTLE_S, outage_s=OUTAGE_S, **options)

    async def handle(self, handler, process, name):
        """Run a handler. Raises OSError unless it reports success."""
        steps = steps_of(handler.calls)
        call = next(steps)
        while True:
            key, has_failed = {"read": "settings", "tidy": "drafts"}.get(call, name), True
            with suppress(OSError):
                await stores.send(process, self.protocol, call, key)
                has_failed = False
            try:
                call = steps.send(has_failed)
            except StopIteration as end:
                if not end.value:
                    raise ConnectionError from None
                return

    async def _work(self, handler, process, volume):
        db, due = app.Client(process), {}

        async def do_job(name):
            await asyncio.sleep(0.5)
            try:
                await self.handle(handler, process, name)
                await db("LREM", "taken", name)
                due.pop(name, None)
            except OSError:
                due[name] = now() + handler.back_off_s

        while True:
            try:
                name = next((name for name, at in due.items() if at <= now()), 0)
                if not (name or due):
                    name = await db("LINDEX", "taken")
                if name := name or await db("BLMOVE", "jobs", "taken"):
                    await do_job(name)
            except OSError:
                await asyncio.sleep(1)

    def _suite(self):
        tests, names = {"test_units.py::test_slow": without_calls}, {}

        async def write(number, place, connect):
            names[connect, place] = self._name(number)
            await self._write(connect, place, names[connect, place])

        async def read(place, connect):
            await self._read(connect, place, names[connect, place])

        async def both(number, place, connect):
            await write(number, place, connect)
            await read(place, connect)

        for number, place in enumerate(self._places()):
            if self.runner == "split":
                tests[f"test_writes.py::{place}"] = partial(write, number, place)
                tests[f"test_reads.py::{place}"] = partial(read, place)
            else:
                tests[f"test_app.py::{place}"] = partial(both, number, place)
        return Suite(tests, stops_at_first_failure=self.stops_at_first_failure)

    def _places(self):
        return [place for place, _ in self.parts if place in ROUTES] or ["notes"]

    def _name(self, number):
        return str(7000 + number) if self.has_fixed_names else app.new_name()

    async def _test_all(self, connect):
        await asyncio.sleep(0.6)
        failures = []
        for number, place in enumerate(self._places()):
            try:
                await self._write(connect, place, name := self._name(number))
                await self._read(connect, place, name)
            except (AssertionError, OSError) as error:
                failures.append(error)
                if self.stops_at_first_failure:
                    break
        assert not failures, failures

    async def _write(self, connect, place, name):
        if self.has_fixed_names:
            await app.request(connect, "DELETE", name)
        await app.request(connect, ROUTES[place], name)

    async def _read(self, connect, place, name):
        if place == "job" and not self.polls:
            await asyncio.sleep(1.8)
        for _ in range(12 if place == "job" and self.polls else 1):
            if count := await app.request(connect, "GET", name):
                break
            await asyncio.sleep(0.3)
        assert count == 1 or (count and not self.counts), f"{count} in {place}"


class _Web(app.Web):
    def __init__(self, project, process, volume):
        super().__init__(process, volume)
        self.project, self.parts = project, {"notes": Handler((("add", "fail"),))} | dict(project.parts)
        self.send = partial(stores.send, process, project.protocol)

    async def post(self, name):
        if "lock" in self.parts:
            await self.lock(name)
        else:
            await self.project.handle(self.parts["notes"], self.process, name)

    async def put(self, name):
        await self.project.handle(self.parts["payments"], self.process, name)

    async def patch(self, name):
        await self.db("LPUSH", "jobs", name)

    async def lock(self, name):
        expiry_s = self.parts["lock"].expiry_s
        if not await self.db("SET", "lock", 1, *(("EX", expiry_s) if expiry_s else ())):
            raise FileExistsError
        try:
            await self.send("add", name)
        finally:
            await self.db("UNLINK", "lock")

    async def get(self, name):
        return await self.send("count", name)

    async def delete(self, name):
        await self.send("drop", name)


async def _poll(daemon, process, volume):
    if volume.get("pid") and daemon.next_code is not None:
        return daemon.next_code
    db = app.Client(process, keeps_connection=True)
    with suppress(OSError):
        while True:
            await db("LLEN", "mail")
            await asyncio.sleep(0.5)
    volume["pid"] = True
    return daemon.code


async def _report(batch, process, volume):
    await asyncio.sleep(batch.duration_s)
    return batch.code
