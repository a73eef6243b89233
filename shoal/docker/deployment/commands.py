"""Runs commands in the containers of a scenario, as `docker exec` does."""

import asyncio
import math
import re
import signal
from dataclasses import dataclass, field, replace

from shoal.docker.deployment.http_exchange import WrongResponse, check_response, http_request_command
from shoal.node.runtime.console import LOST
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.scenario.schema.distance import request_allowance_s
from shoal.scenario.schema.http_request import HttpRequest
from shoal.system.advice.suggestions import real_programs_switch
from shoal.system.machine import timeouts
from shoal.system.machine.timeouts import NO_ANSWER
from shoal.testbed.command_output import CommandOutput
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Outcome, StepFailed, Testbed, command_failure

COMMAND_S = 60.0
"""The default timeout of a command."""
TIMEOUT_S = 1.0
"""The grace period beyond a command's own timeout."""
STARTING_S = 10.0
"""How long a real program may need to start on a busy machine."""
PING_S, FETCH_S = 1.0, 2.0
"""The default timeouts in a cluster without sites."""
THROUGHPUT_S = 0.5
THROUGHPUT_BYTES_MAX = 1 << 22
THROUGHPUT_ROUND_TRIPS = 50
"""Between sites, a transfer lasts this much longer, so that TCP's slow start is a small part of it."""
FAR_THROUGHPUT_BYTES_MAX = 1 << 26
"""Between sites, a transfer lasts longer, and so needs more bytes. Beyond this, it ends early."""
THROUGHPUT_PORT = 5201
CLOCK_S = 0.001
"""The lower bound of a measured duration, which avoids a division by zero."""
LISTENING_S = 0.05
"""How long to wait for the server to listen. If it needs longer, the client is refused and retries."""
TIMED_OUT = (124, 128 + signal.SIGTERM)
"""The exit codes of `timeout`, from coreutils and from BusyBox, if the command took too long."""
NOT_EXECUTABLE = 126
"""Exit codes from here up mean that a command could not be started, or was killed by a signal."""
NOT_FOUND = 127
OVERHEAD_TRIES = 5
NO_RESULT = "so Shoal does not know its result"
DEFAULT_TIMEOUT = FailureFacts("default timeout", is_unknown=True)
SIMULATOR_ABORT = FailureFacts("aborted by the simulator", is_unknown=True)
SAID_MAX = 4000
"""How many characters of a command's output are kept."""
ERROR_MAX = 400
"""How many characters of a command's output appear in the first line of an error message."""
REFUSED = "Connection refused"
_ABORTED = re.compile(r"^[\w.]+: (?:\[Errno \d+\] )?shoal: .*\Z|^shoal: (?s:.*), at [\d.]+ s\Z", re.MULTILINE)
"""Matches the final error message of a Python program that the simulator could not run."""
_BY_ID = re.compile(r"^([Cc]ontainer )[0-9a-f]{64}")
"""Matches the start of an engine's error message that has a container's id where users expect its name."""


@dataclass(slots=True)
class TrackedContainer:
    """A container that the scenario has started: its node, its spec, and whether it should be running."""

    node: str
    spec: ScenarioContainer
    networks: list[str] = field(default_factory=list)
    """The networks that it has joined at any time."""
    expected: bool = True
    """Whether it should be running: it was not stopped or killed, nor lost with its node."""
    service: str = ""
    """Its service, if it belongs to a Compose project."""


class ContainerCommandRunner:
    """Runs commands in containers by name, and tracks the node of each container."""

    def __init__(self, testbed: Testbed) -> None:
        self.containers: dict[str, TrackedContainer] = {}
        self.living = dict.fromkeys(testbed.node_names())
        """The nodes that should be up: all but those that the run has killed, and not started again."""
        self._testbed = testbed

    def was_container_host_killed(self, name: str) -> bool:
        """Return whether the run has killed the host of a container."""
        return self.containers[name].node not in self.living

    async def execute(
        self,
        name: str,
        command: tuple[str, ...],
        limit_s: float = COMMAND_S,
        *,
        is_own: bool = False,
        output: CommandOutput | None = None,
        environment: tuple[str, ...] = (),
    ) -> Outcome:
        """Run a command in container ``name``, as `docker exec` does, and return its exit code and output.

        The exit code is -1 if ``limit_s`` seconds pass, or if output was lost. Set ``is_own`` if Shoal rather
        than the user chose the timeout, which is then extended on a slow machine. ``output`` gets the output
        as it arrives.
        """
        placed = self.containers.get(name)
        if placed is None:
            return Outcome(-1, f"container {name} does not run", is_unsent=True)
        # This caller gives up before the connection does, which could not tell why.
        connection_s = max(limit_s, COMMAND_S) + TIMEOUT_S
        try:
            async with (timeouts.timeout if is_own else asyncio.timeout)(limit_s):
                outcome = await self._testbed.exec_in_container(
                    placed.node, name, command, connection_s, output, environment
                )
        except TimeoutError:
            return Outcome(-1, f"{NO_ANSWER} {limit_s:g} s", is_late=True)
        if outcome.code < 0 and placed.node not in self.living:
            return replace(outcome, text=f"{placed.node} is down")
        if outcome.code < 0:
            return replace(outcome, text=_BY_ID.sub(lambda found: found[1] + name, outcome.text))
        return (
            Outcome(-1, outcome.text) if any(stream.endswith(LOST) for stream in outcome.streams) else outcome
        )

    async def run_until_success(
        self,
        name: str,
        command: tuple[str, ...],
        within_s: float = 0.0,
        timeout_s: float | None = None,
        key: str = "timeout",
    ) -> None:
        """Repeat a command until it exits with 0. Raises StepFailed if it still fails after ``within_s``.

        ``timeout_s`` limits each attempt. ``key`` is the scenario key that a timeout message tells the user
        to raise.
        """
        deadline, limit_s = timeouts.Deadline(within_s), timeout_s or COMMAND_S
        while (outcome := await self.execute(name, command, limit_s)).code:
            if outcome.is_late and timeout_s is None:
                raise StepFailed(describe_default_timeout(key), DEFAULT_TIMEOUT)
            if deadline.is_over() or (outcome.is_late and limit_s >= within_s):
                if abort := describe_simulator_abort(outcome):
                    raise StepFailed(abort, SIMULATOR_ABORT)
                reason = _describe_failure(outcome)
                raise StepFailed(
                    reason or "the command has ended without an exit code", command_failure(outcome)
                )
            await self._testbed.sleep_until(self._testbed.now() + timeouts.GAP_S)

    async def was_command_executed(self, name: str, outcome: Outcome) -> bool:
        """Return whether the command behind ``outcome`` was really executed in container ``name``.

        For example, a ping that could not even start does not prove that its target is unreachable.
        """
        if outcome.is_late:  # it hangs, or its host does
            return (await self.execute(name, ("true",), self._startup_grace_s, is_own=True)).code >= 0
        return 0 <= outcome.code < NOT_EXECUTABLE

    async def ping(self, source: str, to: str, timeout_s: float | None = None) -> Outcome:
        """Send one ICMP echo request from container ``source`` to a name or address."""
        timeout_s = PING_S + self._distance_s if timeout_s is None else timeout_s
        command = ("ping", "-c", "1", "-W", self._format_timeout(timeout_s), to)
        return await self.execute(source, command, timeout_s + self._startup_grace_s, is_own=True)

    async def resolve_dns_name(self, source: str, name: str, timeout_s: float = 5.0) -> Outcome:
        """Resolve a name with nslookup in container ``source``."""
        return await self.execute(source, ("nslookup", name), timeout_s + TIMEOUT_S, is_own=True)

    async def send_http_request(
        self, source: str, request: HttpRequest, timeout_s: float | None = None
    ) -> Outcome:
        """Send an HTTP request by running a command in the container ``source``.

        The returned outcome has exit code 0 if the response has an expected HTTP status.
        """
        timeout_s = FETCH_S + self._distance_s if timeout_s is None else timeout_s
        # BusyBox 1.35, of Debian 12, crashes with `wget -T`.
        command = ("timeout", self._format_timeout(timeout_s), *http_request_command(request))
        outcome = await self.execute(source, command, timeout_s + self._startup_grace_s, is_own=True)
        if outcome.code in TIMED_OUT:
            return Outcome(
                outcome.code,
                f"{NO_ANSWER} {self._format_timeout(timeout_s)} s",
                facts=FailureFacts("timeout"),
            )
        if not request.explicit_option_names:
            return replace(outcome, status=wget_status(last_line(outcome.text))) if outcome.code else outcome
        if outcome.code in (NOT_EXECUTABLE, NOT_FOUND):
            return Outcome(
                outcome.code,
                f"{source} lacks BusyBox, {NO_RESULT}: send it from an alpine container",
                facts=FailureFacts("no BusyBox", is_unknown=True),
            )
        # A server that answers without reading the whole body resets the connection afterwards.
        if outcome.code and not (outcome.code == 1 and outcome.streams[1].startswith("HTTP/")):
            return outcome
        try:
            check_response(request, outcome.streams[1])
        except WrongResponse as error:
            return Outcome(1, str(error), status=error.status)
        return replace(outcome, code=0)

    async def overhead_s(self, source: str) -> float:
        """Measure the overhead of `docker exec` in container ``source``, in seconds.

        A command that does nothing is run a few times, and the longest duration is returned.
        """
        tries = [
            await self._run_and_time(source, "timeout 1 true", self._startup_grace_s)
            for _ in range(OVERHEAD_TRIES)
        ]
        return max((took_s for outcome, took_s in tries if outcome.code >= 0), default=0.0)

    @property
    def _distance_s(self) -> float:
        return request_allowance_s(self._testbed.topology)

    def _round_trip_s(self, name: str, other: str) -> float:
        """Return the round trip between the sites of two containers; 0 if they are not known."""
        topology, ends = self._testbed.topology, [self.containers.get(end) for end in (name, other)]
        if topology is None or None in ends:
            return 0.0
        return topology.round_trip_s(*(topology.site_of(end.node) for end in ends if end))

    @property
    def _startup_grace_s(self) -> float:
        """The seconds added to a command's timeout to allow for a slow start of its process."""
        return TIMEOUT_S if self._testbed.world == "simulated" else STARTING_S

    def _format_timeout(self, timeout_s: float) -> str:
        """Format a timeout in seconds as an argument for a command such as `timeout`.

        Outside the simulator, the value is rounded up, because BusyBox accepts only whole seconds.
        """
        return f"{timeout_s if self._testbed.world == 'simulated' else math.ceil(timeout_s):g}"

    async def measure_throughput(self, source: str, to: str, wanted: float) -> float:
        """Measure the TCP throughput between two containers in bits per second. Raises StepFailed.

        BusyBox's nc sends as much data as the rate ``wanted`` would transfer in half a second, and exits when
        the peer closes the connection. The times to start the process, and to open and close a connection
        between sites, are subtracted.
        """
        round_trip_s = self._round_trip_s(source, to)
        lasts_s = THROUGHPUT_S + THROUGHPUT_ROUND_TRIPS * round_trip_s
        size = min(
            int(wanted / 8 * lasts_s) + 1, FAR_THROUGHPUT_BYTES_MAX if round_trip_s else THROUGHPUT_BYTES_MAX
        )
        limit_s = 10 * lasts_s + TIMEOUT_S  # a tenth of the wanted rate still gives a figure
        serve = f"sleep {limit_s:g} | busybox nc -l -p {THROUGHPUT_PORT} >/dev/null"
        send = f"head -c {size} /dev/zero | busybox nc {to} {THROUGHPUT_PORT}"
        serving = asyncio.ensure_future(self.execute(to, ("sh", "-c", serve), limit_s))
        try:
            while True:
                await self._testbed.sleep_until(self._testbed.now() + LISTENING_S)
                _, start_s = await self._run_and_time(source, "true", limit_s)
                outcome, took_s = await self._run_and_time(source, send, limit_s)
                if REFUSED not in outcome.text or serving.done():
                    break
        finally:
            serving.cancel()
            await asyncio.gather(serving, return_exceptions=True)
        if outcome.code != 0:
            raise StepFailed(last_line(outcome.text), command_failure(outcome))
        return size * 8 / max(took_s - start_s - 2 * round_trip_s, CLOCK_S)

    async def _run_and_time(self, name: str, text: str, limit_s: float) -> tuple[Outcome, float]:
        """Run a shell command line. Return its outcome and its duration in seconds."""
        begun = self._testbed.now()
        outcome = await self.execute(name, ("sh", "-c", text), limit_s)
        return outcome, self._testbed.now() - begun


def wget_status(error: str) -> int:
    """Return the HTTP status in wget's error line, which is its only report of it; 0 if there is none."""
    found = re.search(r"server returned error: HTTP/\S+ (\d{3})", error)
    return int(found[1]) if found else 0


def describe_default_timeout(key: str, limit_s: float = COMMAND_S) -> str:
    """Return the error message for a command that has exceeded the default timeout."""
    longer = "10m" if limit_s < 600 else "24h"
    return f"it had not ended after {limit_s:g} s, {NO_RESULT}: give it more time, as in `{key}: {longer}`"


def describe_simulator_abort(outcome: Outcome) -> str:
    """Return an error message if the simulator aborted a command that it cannot run; otherwise ""."""
    found = _ABORTED.search(outcome.streams[1][-SAID_MAX:].rstrip())
    if outcome.code <= 0 or found is None:
        return ""
    return f"the simulator could not run it to its end, {NO_RESULT}; try {real_programs_switch()}: {found[0]}"


def _describe_failure(outcome: Outcome) -> str:
    error = " ".join(outcome.text[-ERROR_MAX:].split())
    if outcome.code > 0:
        error = f"exit code {outcome.code}: {error}"
    if len(outcome.text) > ERROR_MAX:
        error += f"\n{output_tail(outcome.text).rstrip()}"
    return error


def output_tail(text: str) -> str:
    """Truncate long command output, keeping the end because test runners print their failures there."""
    if len(text) <= SAID_MAX:
        return text
    return f"({len(text) - SAID_MAX:,} earlier characters are left out)\n{text[-SAID_MAX:]}"


def last_line(text: str) -> str:
    """Return the last line that is not empty."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    return lines[-1] if lines else "it printed nothing"
