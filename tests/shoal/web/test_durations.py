"""The page's calls between containers last as long as their clients have waited, on virtual time."""

import asyncio
from contextlib import suppress

import pytest

from shoal.scenario.schema.fault_steps import DelayStep, LossStep
from shoal.web.durations import DurationRecorder
from shoal.web.journal import ClusterEventJournal
from shoal.web.recorder import NodeStateRecorder
from tests.node.chaos.test_call_faults import ask, read_body
from tests.node.chaos.test_paths import box, container, fault, lan, service
from tests.shoal.engines.simulator.play import overlay, play, settle


class Timed:
    """The container "client" on node-1 calls the service "web" on node-2, and the page times that."""

    def __init__(self, world):
        self.world, self.journal, self.truth = world, ClusterEventJournal(), []
        self.recorder = DurationRecorder(self.journal)

    async def start(self):
        world = self.world
        for network in ("app", "second"):
            await overlay(world, network)
        await container(world, "node-1", "client", "app")
        self.vip, _ = await service(world, "web", "node-2", publish=8080)
        for node in world.hosts:
            agent = world.running_agent(node)
            NodeStateRecorder(self.journal).record_polled_state(node, agent.overview.read(None), ())
            agent.container_faults.calls.readers.attach(
                lambda report, node=node: self.recorder.log.record(node, report, report.at)
            )
        self.tasks = [asyncio.ensure_future(work) for work in (self._serve(), self._record())]
        await settle(world)
        return self

    async def _serve(self):
        listener = box(self.world, "web").listen_tcp("0.0.0.0", 80)
        while True:
            self.tasks.append(asyncio.ensure_future(self._answer(await listener.accept())))

    async def _answer(self, stream):
        with suppress(OSError):
            while True:
                await asyncio.sleep(float(await read_body(stream)))
                await stream.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
        stream.close()

    async def _record(self):
        while True:
            await asyncio.sleep(1)
            self.recorder.record_ended_calls(self.world.clock.now())

    async def call(self, address, port=80, *, work_s=0.0, timeout_s=1.0):
        """Call as curl does, and note the duration; None for a failure."""
        began, stream = self.world.clock.now(), None
        try:
            async with asyncio.timeout(timeout_s):
                stream = await box(self.world, "client").connect_tcp(address, port)
                is_ok = await ask(stream, b"%f" % work_s, 99) == b"ok"
        except OSError:
            is_ok = False
        self.truth.append(self.world.clock.now() - began if is_ok else None)
        if stream is not None:
            stream.close()

    async def plotted(self, subject="pair client web"):
        await settle(self.world, 40)
        for task in self.tasks:
            task.cancel()
        groups = [
            record.value for record in self.journal.records_for_initial_page_load if record.kind == "calls"
        ]
        points = sorted(
            point for group in groups if subject in group["subjects"] for point in group["points"]
        )
        return [point.duration_s if point.mark == "ok" else None for point in points]


@pytest.mark.parametrize("subject", ["pair client web", "port  8080"])
@pytest.mark.parametrize(
    ("step", "fields"),
    [
        (DelayStep, {"delay": 0.05}),
        (DelayStep, {"delay": 0.3}),
        (DelayStep, {"delay": 0.7}),
        (LossStep, {"rate": 0.2}),
        (LossStep, {"rate": 1.0}),
    ],
    ids=["delay", "late reply", "late handshake", "some loss", "all lost"],
)
def test_durations_and_failures_are_the_client_s(subject, step, fields):
    async def scenario(world):
        timed = await Timed(world).start()
        called = (timed.vip, 80) if subject.startswith("pair") else (lan(world, "node-2"), 8080)
        await timed.call(*called)
        with fault(world, step, **fields):
            for _ in range(12):
                await timed.call(*called)
                await settle(world, 0.1)
        assert await timed.plotted(subject) == pytest.approx(timed.truth, abs=0.001)

    play(scenario, nodes=2)


def test_a_patient_client_has_no_failure_and_its_wait_is_told():
    async def scenario(world):
        timed = await Timed(world).start()
        with fault(world, LossStep, rate=1.0):
            calling = asyncio.ensure_future(timed.call(timed.vip, work_s=20, timeout_s=60))
            await settle(world, 12)
        await settle(world, 12)
        (note,) = timed.journal.get("untimed", "pair client web")
        assert note.startswith("1 call has waited for over 3 s.")
        await calling
        assert timed.truth[0] > 32
        assert await timed.plotted() == pytest.approx(timed.truth, abs=0.001)
        assert timed.journal.get("untimed", "pair client web") is None

    play(scenario, nodes=2)


def test_only_a_call_that_has_caused_its_connection_includes_the_connect_and_the_login():
    async def scenario(world):
        async def redis(listener):
            while True:
                stream = await listener.accept()
                while await stream.read():
                    await stream.write(b"+OK\r\n")

        timed = await Timed(world).start()
        await timed.call(timed.vip)
        timed.tasks.append(asyncio.ensure_future(redis(box(world, "web").listen_tcp("0.0.0.0", 6379))))
        with fault(world, DelayStep, delay=0.05):
            for idle_s in 0, 5:
                stream = await box(world, "client").connect_tcp(timed.vip, 6379)
                for name, pause_s in (b"AUTH", idle_s), (b"INCR", 0), (b"INCR", 0):
                    await stream.write(b"*2\r\n$4\r\n%b\r\n$1\r\nx\r\n" % name)
                    await stream.read()
                    await asyncio.sleep(pause_s)
                stream.close()
        assert (await timed.plotted())[1:] == pytest.approx([0.3, 0.1, 0.2, 0.1, 0.1], abs=0.005)

    play(scenario, nodes=2)
