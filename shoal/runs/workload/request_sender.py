"""Sends the requests of one entry of `traffic`: by the container's host if it can, or else as commands.

The start of a command takes far longer than a fast request. In the simulator, it takes no time. The schedule
lies here, so every request that was due gets a result, even if its container or its host is gone.
"""

import asyncio
import itertools
import math
from collections.abc import Callable, Iterator

import msgspec
from msgspec import structs

from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.commands import STARTING_S
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.timed_request import (
    NEEDS_COMMAND,
    TIMED_OUT,
    EndOfSeries,
    RequestFailure,
    Schedule,
    Series,
    TimedResult,
)
from shoal.node.programs.open_loop import BEHIND_S_MAX, ROUNDING_S, OpenLoop
from shoal.node.tasks import TaskScope
from shoal.runs.workload.request_forms import run_request_command, timed_request
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts
from shoal.system.machine.timeouts import NO_ANSWER
from shoal.testbed.channel import ExecStreams
from shoal.testbed.interface import Outcome, Testbed

PROCESSES_MAX = 64
"""How many requests may be open while each is a real process."""
LEAD_S = 0.005
"""The first request is due this long after a real host is ready, so that the schedule reaches it in time."""
TICK_S = 0.0004
"""Above 2,500 requests a second, a wake-up for each would cost more than the request itself."""
LONG_TICK_S, LONG_TICK_RATE = 0.001, 5000
"""Above this rate, larger groups leave the host time to spare. The tick is half of what distorts a median."""
RETRY_S = 0.05
"""How often Shoal looks whether the client's container runs again."""
IDLE_S = 3600.0
"""A read needs a timeout. After it, the next read begins, so any long time will do."""
_RESULTS = msgspec.json.Decoder(prepared(list[TimedResult[RequestFailure]]))

type RequestResult = TimedResult[RequestFailure | Outcome]


class RequestSender:
    """Sends the pings, DNS queries or HTTP requests of one entry of `traffic`, and reports each result."""

    def __init__(
        self,
        spec: ScenarioTraffic,
        testbed: Testbed,
        docker: DockerClient,
        tasks: TaskScope,
        report: Callable[[float, RequestResult], None],
    ) -> None:
        """``report`` gets the time at which a request was due, and its result."""
        self.spec = spec
        self._testbed, self._docker, self._tasks, self._report = testbed, docker, tasks, report
        self._source, self._is_simulated = spec.source_containers[0], testbed.world == "simulated"
        self.uses_commands = self._is_simulated and not (spec.rate or spec.keep_alive or spec.connections)
        """Whether all further requests are commands in the container."""
        self.server = 0
        """The position in `to` of the server that has answered last, or of the one after a failed one."""
        self._schedule = Schedule(
            begins=testbed.now(),
            every_s=float(spec.every_s),  # msgspec cannot encode the subclass
            timeout_s=float(spec.timeout_s),
            open_max=spec.connections_max,
            server_count=len(spec.targets),
        )
        self._is_single = False
        self._missed_count = 0
        """How often in a row the host has taken no requests, although the container ran."""
        self._until = math.inf
        self._pass_on_end: Callable[[float], None] = lambda _: None
        self._is_reported = bytearray()
        """A flag for each number."""
        self._first_open = 0
        """All earlier requests are reported."""

    async def run(self, *, is_single: bool = False) -> None:
        """Send requests until ``stop``, or only one. Return once all that were due have their results."""
        self._is_single = is_single
        if self.uses_commands:
            self._begin(self._testbed.now())
        while not self.uses_commands and self._has_more():
            await self._send_by_host()
            if not self.uses_commands and self._has_more():
                await self._testbed.sleep_until(self._testbed.now() + RETRY_S)
        if self.uses_commands:
            await self._send_by_commands()

    def stop(self) -> None:
        """Send no request that is not yet due."""
        self._until = min(self._until, self._testbed.now())
        self._pass_on_end(self._until)

    def _begin(self, at: float) -> None:
        """Fix the time of the first request, unless it is too late for that."""
        if not self._is_reported and self._until == math.inf:
            self._schedule = structs.replace(self._schedule, begins=at)
            if self._is_single:
                self._until = at + self._schedule.every_s / 2

    # -- which requests are left ------------------------------------------------------------------

    def _unreported(self) -> Iterator[int]:
        flags = self._is_reported
        return (n for n in itertools.count(self._first_open) if n >= len(flags) or not flags[n])

    def _next_due(self) -> float:
        self._first_open = next(self._unreported())
        return self._schedule.due(self._first_open)

    def _has_more(self) -> bool:
        return self._next_due() < self._until - ROUNDING_S

    def _on_result(self, result: RequestResult) -> None:
        flags = self._is_reported
        if result.number >= len(flags):
            flags.extend(bytes(result.number + 1 - len(flags)))
        flags[result.number] = True
        self.server = result.server
        if result.failure is not None:
            self.server = (result.server + 1) % self._schedule.server_count
        self._report(self._schedule.due(result.number), result)

    def _fail_due_requests(self, failure: Outcome, due_by: float, *, were_open: bool) -> None:
        """Report a failure for each request without a result that was due by this time."""
        server = self.server
        for number in self._unreported():
            due = self._schedule.due(number)
            if due > due_by or due >= self._until - ROUNDING_S:
                break
            self._on_result(TimedResult(number, due_by - due if were_open else 0.0, 0.0, server, failure))
        self.server = server  # it has not failed

    # -- by commands ------------------------------------------------------------------------------

    async def _send_by_commands(self) -> None:
        schedule = structs.replace(self._schedule, first_server=self.server)
        if not self._is_simulated:
            schedule = structs.replace(schedule, open_max=min(schedule.open_max, PROCESSES_MAX))
        is_limit_own = schedule.open_max < self._schedule.open_max
        loop = OpenLoop(
            schedule, self._testbed, self._run_command, self._on_result, is_limit_own=is_limit_own
        )
        loop.end_at(self._until)
        self._pass_on_end = loop.end_at
        await loop.run(self._unreported(), self._tasks)

    async def _run_command(self, server: int, timeout_s: float) -> RequestFailure | Outcome | None:
        outcome = await run_request_command(self._docker, self.spec, server, timeout_s)
        if timeout_s < self.spec.timeout_s and outcome.facts and outcome.facts.cause == "timeout":
            return TIMED_OUT  # its words would name only the time that was left
        return outcome if outcome.code else None

    # -- by the host ------------------------------------------------------------------------------

    async def _send_by_host(self) -> None:
        """Let the host send requests for as long as it can. If it cannot, report why."""
        placed = self._docker.containers.get(self._source)
        if placed is None or (streams := await self._open_channel(placed.node)) is None:
            await self._report_why_not_running()
            return
        node, self._missed_count = placed.node, 0
        try:
            async with asyncio.timeout(None) as limit:
                self._hand_over(streams, limit)
                await self._read_results(streams)
            is_up = node in self._docker.living
            failure = Outcome(-1, f"{self._source} or its host has stopped" if is_up else f"{node} is down")
        except TimeoutError:
            failure = Outcome(-1, f"{NO_ANSWER} {self.spec.timeout_s + STARTING_S:g} s", is_late=True)
        finally:
            self._pass_on_end = lambda _: None
            streams.hang_up()
        if not self.uses_commands:
            self._fail_due_requests(failure, self._testbed.now(), were_open=True)

    async def _open_channel(self, node: str) -> ExecStreams | None:
        """Return a channel to a host that is ready to send; None if the host or the container is not."""
        try:
            async with timeouts.timeout(STARTING_S):
                streams = await self._testbed.open_requests(node, self._source)
        except EngineApiError, TimeoutError:
            return None
        is_ready = False
        try:
            is_ready = await streams.read_until(b"\n", STARTING_S) is not None
        finally:
            if not is_ready:
                streams.hang_up()
        return streams if is_ready else None

    def _hand_over(self, streams: ExecStreams, limit: asyncio.Timeout) -> None:
        """Give the host the schedule, and its end once that is known. ``limit`` then bounds the wait."""
        spec, now = self.spec, self._testbed.now()
        # The hosts of a scenario run on this machine, and so share the clock of its event loop.
        offset_s = asyncio.get_running_loop().time() - now
        self._begin(now if self._is_simulated else now + LEAD_S)
        series = Series(
            schedule=structs.replace(
                self._schedule, begins=self._schedule.begins + offset_s, first_server=self.server
            ),
            requests=tuple(timed_request(spec, server) for server in range(len(spec.targets))),
            first=self._first_open,
            keeps_connections=spec.keeps_connections,
            tick_s=self._tick_s(),
        )
        lines = msgspec.json.encode(series) + b"\n"

        def end_line(at: float) -> bytes:
            limit.reschedule(offset_s + self._testbed.now() + spec.timeout_s + BEHIND_S_MAX + STARTING_S)
            return msgspec.json.encode(EndOfSeries(at + offset_s)) + b"\n"

        streams.send(lines + end_line(self._until) if self._until < math.inf else lines)
        self._pass_on_end = lambda at: None if limit.when() else streams.send(end_line(at))

    def _tick_s(self) -> float:
        if self._testbed.has_virtual_time:
            return 0.0
        return LONG_TICK_S if self._schedule.every_s < 1 / LONG_TICK_RATE else TICK_S

    async def _read_results(self, streams: ExecStreams) -> None:
        """Report the host's results until it hangs up, or cannot send these requests."""
        while (line := await streams.read_until(b"\n", IDLE_S)) or not streams.has_ended:
            for result in _RESULTS.decode(line or b"[]"):
                if result.failure == NEEDS_COMMAND:
                    self.uses_commands = True
                else:
                    self._on_result(result)
            if self.uses_commands:
                return

    async def _report_why_not_running(self) -> None:
        """Fail the requests that are due with the error that a command gets."""
        if self._next_due() > (asked := self._testbed.now()):
            return
        self._begin(self._schedule.begins)
        outcome = await self._docker.execute(self._source, ("true",), STARTING_S, is_own=True)
        if outcome.code < 0:
            self._fail_due_requests(outcome, asked, were_open=False)
        else:
            self._missed_count += 1
            self.uses_commands = self._missed_count > 1  # the first time, it may just have started
