"""Executes workload operations in containers: by one command each, or through a long-lived process."""

import asyncio
import itertools
import math
from collections import deque
from collections.abc import Sequence

from shoal.databases.catalog import strip_shell_notices
from shoal.docker.api.errors import CommandNotStarted, EngineApiError
from shoal.docker.deployment.commands import COMMAND_S, STARTING_S
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.tasks import TaskScope
from shoal.scenario.schema.background import ScenarioClient
from shoal.system.machine import timeouts
from shoal.system.machine.timeouts import NO_ANSWER
from shoal.testbed.channel import ExecStreams
from shoal.testbed.interface import Outcome, Testbed

JOINED = ("sh", "-c", 'exec "$0" "$@" 2>&1')
"""A wrapper that merges stderr into stdout, so that an error always precedes its reply's end mark."""
RESTART_S = 0.1
"""The least time between two starts of a client."""
GREETING_S = 0.25
TOO_MUCH = (
    'the client printed "{}" without being asked: make it print one line for each request, or give it echo'
)
STRAY = 'the client printed "{}", which is no reply: print only replies to stdout, or give it a pattern'


class ExecPerOperationClient:
    """Executes each operation of a workload client as a separate `docker exec` command.

    Docker cannot kill such a command, so it keeps running after a timeout.
    """

    problem = ""
    wait_s = 0.0
    """The start of a command cannot be told from its work. The workload measures it once, at its end."""

    def __init__(self, container: str, docker: DockerClient, tasks: TaskScope) -> None:
        self._container, self._docker, self._tasks = container, docker, tasks
        self._running: set[asyncio.Task[None]] = set()

    def count_abandoned_processes(self) -> int:
        """Return how many of this client's commands are still running after their timeout."""
        return len(self._running)

    async def run_command(self, words: tuple[str, ...], timeout_s: float) -> Outcome:
        """Run a command in the client's container. Return its outcome, with exit code -1 after a timeout."""
        ends: list[Outcome] = []

        async def execute() -> None:
            ends.append(await self._docker.execute(self._container, words, COMMAND_S))

        if self._tasks.is_closed:  # the run ends early, and has cancelled this client's last command first
            raise asyncio.CancelledError
        self._running.add(task := self._tasks.start(execute(), f"a command in {self._container}"))
        task.add_done_callback(self._running.discard)
        await asyncio.wait([task], timeout=timeout_s)
        return ends[0] if ends else Outcome(-1, f"{NO_ANSWER} {timeout_s:g} s", is_late=True)

    async def connect(self, *, needs_primary: bool) -> bool:
        """Return True: nothing can be done ahead of a command."""
        return True

    def discard_process(self) -> None:
        """Do nothing: there is no long-lived process to discard, because each operation starts its own."""

    close = discard_process


class ClientStartThrottle:
    """Rate-limits the starts of client processes in one container while those starts keep failing.

    Otherwise every client would retry ten times a second, which could starve a recovering server.
    """

    def __init__(self, testbed: Testbed) -> None:
        self._testbed = testbed
        self._turn = asyncio.Lock()
        self._started_at = -math.inf
        self.has_failed = False
        """Whether the last start has failed."""

    async def wait_for_turn(self) -> None:
        """Wait for the caller's turn to start a client process. Turns are spaced out after a failed start."""
        async with self._turn:
            if self.has_failed:
                await self._testbed.sleep_until(self._started_at + RESTART_S)
            self._started_at = self._testbed.now()


class PersistentClientProcess:
    """Sends a workload client's statements to the stdin of a long-lived process, such as psql.

    If the client has an `echo` statement, it is used to print a marker after each reply. Otherwise each reply
    is one line. A process that times out is replaced, so its late reply is never taken for a later
    statement's.
    """

    def __init__(
        self,
        container: str,
        spec: ScenarioClient,
        docker: DockerClient,
        testbed: Testbed,
        starts: ClientStartThrottle,
    ) -> None:
        self._container, self._docker, self._testbed = container, docker, testbed
        self._starts = starts
        self._echo, self._is_sql = (
            spec.echo or spec.database_client_preset.echo,
            spec.database_client_preset.is_sql,
        )
        self._command = (*(JOINED if self._echo else ()), *spec.command, *spec.database_client_preset.flags)
        self._marks = (f"shoal-reply-{number}-ends" for number in itertools.count(1))
        self._ends: deque[bytes] = deque()
        """The end marks of the replies that are still outstanding."""
        self.guard = spec.database_client_preset.guard
        self._channel: ExecStreams | None = None
        self._replaced: list[ExecStreams] = []
        self._started_at = -math.inf
        self._start_allowance_s: float = STARTING_S
        """How much longer the first reply of a process without `echo` may take."""
        self.is_continued = False
        """Whether the next call must go to the same program, as those of a transaction must."""
        self.problem = ""
        """Why its replies cannot be trusted."""
        self.wait_s = 0.0
        """How long Shoal has needed to start all its processes."""

    @property
    def is_running(self) -> bool:
        """Whether a client process has been started, and has not been discarded after a timeout or error."""
        return self._channel is not None

    def count_abandoned_processes(self) -> int:
        """Return how many of this client's earlier processes were discarded, but have not exited yet."""
        self._replaced = [channel for channel in self._replaced if not channel.has_ended]
        return len(self._replaced)

    async def connect(self, *, needs_primary: bool) -> bool:
        """Start the process ahead of the first statement, and return whether that has not failed.

        Without `echo`, only its first reply shows that it is ready, so it is left to that statement.
        """
        if self._echo and not self.is_running:
            try:
                await self._start()
            except CommandNotStarted:
                return False
        return True

    async def run_command(
        self, words: tuple[str, ...], timeout_s: float, ahead: Sequence[str] = ()
    ) -> Outcome:
        """Send a statement to the client process. Return its reply with code 0, or code -1 if none comes.

        ``ahead`` holds the remaining statements of a transaction, which are pipelined with this statement.
        The later calls of this method for those statements only read their replies.
        """
        is_first = self._channel is None or (self._channel.has_ended and not self.is_continued)
        if is_first:
            try:
                await self._start()
            except CommandNotStarted as error:
                self._starts.has_failed = True
                return Outcome(-1, str(error), is_unsent=True)
            self._starts.has_failed = False
            timeout_s += 0 if self._echo else self._start_allowance_s
        channel = self._channel
        assert channel is not None
        if channel.stdout and not self._echo:
            self.problem = TOO_MUCH.format(channel.stdout[:80].decode(errors="replace").strip())
        if not self._ends:
            first = self._append_reply_end_marker(
                self._terminate_statement(words[0]) + (self.guard if ahead else "")
            )
            channel.send(
                "".join(
                    [first, *map(self._append_reply_end_marker, map(self._terminate_statement, ahead))]
                ).encode()
            )
        reply = await self._read_reply(channel, timeout_s)
        if is_first and self._testbed.has_virtual_time:
            self._adapt_start_allowance(has_replied=reply is not None)
        return self._abandon_unresponsive_process(channel, timeout_s) if reply is None else Outcome(0, reply)

    def _adapt_start_allowance(self, *, has_replied: bool) -> None:
        """Allow the next start as long as this start took, or more after a start without a reply.

        On virtual time, no busy machine delays a start. A client that waited the whole STARTING_S for a lost
        request would miss the seconds after a failover, in which the old leader still answers.
        """
        if has_replied:
            allowance_s = round(self._testbed.now() - self._started_at, 2)
        else:
            allowance_s = max(1.0, 2 * self._start_allowance_s)
        self._start_allowance_s = min(STARTING_S, allowance_s)

    def discard_after_unclear_reply(self, said: str, *, is_unreadable: bool) -> None:
        """Discard the client process after a reply that shows neither success nor failure.

        The reply may have been a stray line of output, so that later replies would be matched to the wrong
        statements. The process is kept if the client has an `echo` statement, which marks where replies end.
        """
        if not self._echo:
            self.discard_process()
            if is_unreadable and not self.problem:
                self.problem = STRAY.format(said)

    def _terminate_statement(self, statement: str) -> str:
        statement = statement.rstrip()
        if self._is_sql and ((has_comment := "--" in statement) or not statement.endswith(";")):
            statement += "\n;" if has_comment else ";"
        return f"{statement}\n"

    def _append_reply_end_marker(self, text: str) -> str:
        """Extend ``text`` with a statement that prints a unique marker, so the end of its reply can be found.

        The marker is remembered until the reply is read. If the client has no `echo` statement for printing
        markers, ``text`` is returned unchanged, and the reply ends at the first newline.
        """
        mark = next(self._marks) if self._echo else ""
        self._ends.append(f"{mark}\n".encode())
        return f"{text}{self._echo.replace('{mark}', mark)}\n" if mark else text

    async def _read_reply(self, channel: ExecStreams, timeout_s: float) -> str | None:
        end, deadline = self._ends.popleft(), self._testbed.now() + timeout_s
        while (output := await channel.read_until(end, timeout_s)) is not None:
            if reply := strip_shell_notices(output.decode(errors="replace")):
                return reply.removesuffix(end.decode()) if self._echo else reply
            timeout_s = deadline - self._testbed.now()
        return None

    async def _start(self) -> None:
        """Start the client process, such as psql, and skip its startup output. Raises CommandNotStarted."""
        self.discard_process()
        await self._testbed.sleep_until(self._started_at + RESTART_S)
        await self._starts.wait_for_turn()
        self._started_at = self._testbed.now()
        if (placed := self._docker.containers.get(self._container)) is None:
            raise CommandNotStarted(f"container {self._container} does not run")
        try:
            async with timeouts.timeout(STARTING_S):
                channel = self._channel = await self._testbed.start_interactive_exec(
                    placed.node, self._container, self._command
                )
        except TimeoutError:
            raise CommandNotStarted(f"{placed.node} has not started the client") from None
        except EngineApiError as error:
            if self._docker.was_container_host_killed(self._container):
                raise CommandNotStarted(f"{placed.node} is down") from None
            raise CommandNotStarted(str(error)) from None
        self.wait_s += self._testbed.now() - self._started_at
        # A server that is still loading answers the echo with an error, so it is sent again.
        wait_s = GREETING_S
        while self._echo:
            channel.send(self._append_reply_end_marker("").encode())
            if await self._read_reply(channel, wait_s) is not None:
                break
            if channel.has_ended or (wait_s := 2 * wait_s) > STARTING_S:
                raise CommandNotStarted(
                    self._abandon_unresponsive_process(
                        channel, round(self._testbed.now() - self._started_at)
                    ).text
                )

    def _abandon_unresponsive_process(self, channel: ExecStreams, timeout_s: float) -> Outcome:
        said = (channel.stdout[-400:] + channel.stderr).decode(errors="replace").strip()
        said = said[-400:] if self._echo else said.rpartition("\n")[2]  # a traceback ends with its reason
        is_late = not channel.has_ended
        self.discard_process()
        what = f"{NO_ANSWER} {timeout_s:g} s" if is_late else "the client has ended"
        return Outcome(-1, f"{what}: {said}" if said else what, is_late=is_late)

    def discard_process(self) -> None:
        """Discard the client process by closing its stdin. The next statement will start a new process."""
        if (channel := self._channel) is not None and not channel.has_ended:
            channel.send(b"")
            self._replaced.append(channel)
        self._ends.clear()
        self._channel = None

    def close(self) -> None:
        """Close the connections to the current client process, and to all processes discarded earlier."""
        self.discard_process()
        while self._replaced:
            self._replaced.pop().hang_up()
