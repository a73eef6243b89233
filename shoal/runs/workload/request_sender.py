"""Sends the requests of one entry of `traffic`: by the container's host if it can, or else as commands.

The start of a command takes far longer than a fast request. In the simulator, it takes no time.
"""

import asyncio
import itertools
import time
from typing import NamedTuple

import msgspec

from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.commands import STARTING_S, wget_status
from shoal.docker.deployment.http_exchange import WrongResponse, check_status, format_request
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.timed_request import TimedRequest, TimedResult
from shoal.node.tasks import TaskScope
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts
from shoal.system.machine.timeouts import NO_ANSWER
from shoal.testbed.channel import ExecStreams
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Outcome, Testbed

BEHIND_S = 0.25
"""A host that begins a request this much later than it was asked to cannot keep up."""
IDLE_S = 3600.0
"""A read needs a timeout. After it, the next read begins, so any long time will do."""
_RESULT = msgspec.json.Decoder(prepared(TimedResult))


class SentRequest(NamedTuple):
    """The outcome of a request, when it began, and how long it took."""

    outcome: Outcome
    at: float
    took_s: float


class _Channel(NamedTuple):
    streams: ExecStreams
    waiting: dict[int, asyncio.Future[TimedResult | None]]


class RequestSender:
    """Sends the pings, DNS queries or HTTP requests of one entry of `traffic`."""

    def __init__(
        self, spec: ScenarioTraffic, testbed: Testbed, docker: DockerClient, tasks: TaskScope
    ) -> None:
        self._spec, self._testbed, self._docker, self._tasks = spec, testbed, docker, tasks
        self._source = spec.source_containers[0]
        self._request = _timed_request(spec)
        self._ids = itertools.count(1)
        self._channel: _Channel | None = None
        self._opening = asyncio.Lock()
        self.uses_commands = testbed.world == "simulated"
        """Whether all further requests are commands in the container."""
        self._ran_process = False
        self._behind_until = 0.0

    @property
    def is_strained(self) -> bool:
        """Whether the latest request was a real process, or the host has just been behind."""
        return self._ran_process or self._testbed.now() < self._behind_until

    async def send(self) -> SentRequest:
        """Send one request, and wait for its end."""
        if not self.uses_commands and (sent := await self._send_by_host()):
            return sent
        self._ran_process = self._testbed.world != "simulated"
        at = self._testbed.now()
        return self._ended_now(await self._run_command(), at)

    def _ended_now(self, outcome: Outcome, at: float) -> SentRequest:
        return SentRequest(outcome, at, self._testbed.now() - at)

    async def _run_command(self) -> Outcome:
        spec = self._spec
        match spec.kind:
            case "ping":
                return await self._docker.ping(self._source, spec.to, spec.timeout_s)
            case "resolve":
                return await self._docker.resolve_dns_name(self._source, spec.to, spec.timeout_s)
            case "fetch":
                return await self._docker.send_http_request(self._source, spec.http_request, spec.timeout_s)

    async def _send_by_host(self) -> SentRequest | None:
        """Let the host send a request. Return None if it cannot: a command then works, or tells why not."""
        if (placed := self._docker.containers.get(self._source)) is None:
            return None
        at, asked, limit_s = self._testbed.now(), time.monotonic(), self._spec.timeout_s + STARTING_S
        try:
            async with timeouts.timeout(limit_s):
                result = await self._ask(await self._open_channel(placed.node))
        except EngineApiError:
            return None
        except TimeoutError:
            return self._ended_now(Outcome(-1, f"{NO_ANSWER} {limit_s:g} s", is_late=True), at)
        if result is None:
            is_up = placed.node in self._docker.living
            text = f"{self._source} or its host has stopped" if is_up else f"{placed.node} is down"
            return self._ended_now(Outcome(-1, text), at)
        if result.needs_command:
            self.uses_commands |= result.needs_command == "always"
            return None
        # The hosts of a scenario run on this machine, and so share its monotonic clock.
        waited_s = max(0.0, min(result.began, time.monotonic() - result.took_s) - asked)
        self._ran_process = False
        if waited_s > BEHIND_S:
            self._behind_until = max(self._behind_until, at + waited_s + BEHIND_S)
        return SentRequest(self._outcome_of(result), at + waited_s, result.took_s)

    async def _open_channel(self, node: str) -> _Channel:
        async with self._opening:
            if self._channel is None or self._channel.streams.has_ended:
                channel = self._channel = _Channel(await self._testbed.open_requests(node, self._source), {})
                reading = self._tasks.start(_read_results(channel), f"results of {self._spec.name}")
                reading.add_done_callback(lambda _: channel.streams.hang_up())
            return self._channel

    async def _ask(self, channel: _Channel) -> TimedResult | None:
        """Hand a request to the host, and wait for its result. Return None if the channel ends first."""
        request = msgspec.structs.replace(self._request, id=next(self._ids))
        channel.waiting[request.id] = asyncio.get_running_loop().create_future()
        channel.streams.send(msgspec.json.encode(request) + b"\n")
        try:
            return await channel.waiting[request.id]
        finally:
            del channel.waiting[request.id]

    def _outcome_of(self, result: TimedResult) -> Outcome:
        """Return the outcome that the request would have had as a command."""
        if result.is_timeout:
            return Outcome(-1, f"{NO_ANSWER} {self._spec.timeout_s:g} s", facts=FailureFacts("timeout"))
        if self._request.message and result.status_line:
            try:
                check_status(self._spec.http_request, result.status_line)
            except WrongResponse as error:
                return Outcome(1, str(error), status=error.status)
        return Outcome(1, result.error, status=wget_status(result.error)) if result.error else Outcome(0, "")


def _timed_request(spec: ScenarioTraffic) -> TimedRequest:
    timeout_s = float(spec.timeout_s)  # msgspec cannot encode the subclass
    if spec.kind != "fetch":
        return TimedRequest(kind=spec.kind, to=spec.to, timeout_s=timeout_s)
    request = spec.http_request
    message = format_request(request) if request.explicit_option_names else ""
    return TimedRequest(kind="fetch", to=request.url, timeout_s=timeout_s, message=message)


async def _read_results(channel: _Channel) -> None:
    while (line := await channel.streams.read_until(b"\n", IDLE_S)) or not channel.streams.has_ended:
        if line:
            result = _RESULT.decode(line)
            if (waiting := channel.waiting.get(result.id)) and not waiting.done():
                waiting.set_result(result)
    for waiting in channel.waiting.values():
        if not waiting.done():
            waiting.set_result(None)
