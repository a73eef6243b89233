"""Runs Python programs on virtual time, on the simulator's kernel, as in simulated containers.

Such a program has only a loopback interface, and communicates through stdin and stdout.
"""

import asyncio
import random
from collections import defaultdict

from shoal.course.maelstrom.programs.jails import NodeJailManager
from shoal.course.maelstrom.programs.launcher import (
    ClockWithOffset,
    LineSplitter,
    OutputHandler,
    ProgramStartSpec,
    RunningNodeProgram,
    describe_exit,
)
from shoal.engines.simulator.kernel.call_server import SyscallServer
from shoal.engines.simulator.kernel.fork_server import ProgramProcess, StartPythonRequest
from shoal.engines.simulator.kernel.inodes import VirtualInodeTable
from shoal.node.datapath.counters import Counters
from shoal.node.interfaces import Clock
from shoal.node.programs.files import InMemoryFileSystem
from shoal.node.programs.process import Process, SharedStubContainerState, SignalHandlers
from shoal.node.programs.streams import Pipe, ProgramOutputStream
from shoal.node.stack.sandbox import Sandbox


class PythonLauncher:
    """Starts Python programs on virtual time, by forking each from one preloaded interpreter."""

    def __init__(self, clock: Clock, jails: NodeJailManager) -> None:
        self._clock = clock
        self._jails = jails
        self._inodes: defaultdict[str, VirtualInodeTable] = defaultdict(VirtualInodeTable)
        """An inode counter per node: a shared one would be a covert channel between nodes."""
        self._bytecode = jails.compiled_bytecode()

    async def start(self, start: ProgramStartSpec, output: OutputHandler) -> RunningNodeProgram:
        """Start a program. ``start.command[0]`` is its Python file."""
        jails, clock = self._jails, ClockWithOffset(self._clock, start.clock_offset_s)
        description = StartPythonRequest(
            arguments=jails.command_in_jail(start.command),
            environment={**jails.environment, "PYTHONHASHSEED": "0"},
            directory="/" if jails.are_real else str(start.directory),
            jail=jails.prepare_jail(start),
            hostname=start.name,
            seed=start.seed,
            now=clock.now(),
            wall=clock.wall(),
            is_stepped=start.is_stepped,
            bytecode=self._bytecode,
        )
        running = jails.server.start(description, jails.limits.timeout_s)
        return VirtualTimePythonProgram(clock, start, output, running, self._inodes[start.name])


class VirtualTimePythonProgram:
    """A node's Python program, run on virtual time in the same way as a process in a simulated container."""

    def __init__(
        self,
        clock: Clock,
        start: ProgramStartSpec,
        output: OutputHandler,
        running: ProgramProcess,
        inodes: VirtualInodeTable,
    ) -> None:
        self._output = output
        rng = random.Random(start.seed)
        self._userland = SharedStubContainerState(
            Sandbox(start.name, clock, rng, Counters()), clock, rng, start.name, InMemoryFileSystem()
        )
        lines = LineSplitter(output.on_stdout_line, self._abort_program)
        process = Process(
            userland=self._userland,
            arguments=start.command,
            environment={},
            working_directory="/",
            stdin=Pipe(),  # unused: `write_stdin` saves the detour through a task
            stdout=ProgramOutputStream(lines.feed),
            stderr=ProgramOutputStream(output.on_stderr),
            tty=False,
            pid=1,
            signals=SignalHandlers(),
        )
        call_server = SyscallServer(process, running, inodes, _goes_on=output.should_survive_crash_point)
        self._stdin = call_server.stdin
        self._is_over = False
        self._task = process.start(call_server.serve_until_exit)
        self._task.add_done_callback(self._on_task_done)

    def write_stdin(self, line: bytes) -> None:
        self._stdin.append_input(line)

    async def pause(self) -> None:
        self._userland.pause_switch.pause_coroutines()

    async def resume(self) -> None:
        self._userland.pause_switch.resume_coroutines()

    async def kill(self) -> None:
        self._is_over = True
        await self.resume()
        self._task.cancel()
        await asyncio.wait([self._task])
        self._userland.sandbox.close()

    def _abort_program(self, how: str) -> None:
        if not self._is_over:
            self._is_over = True
            self._task.cancel()
            self._output.on_exit(how)

    def _on_task_done(self, task: asyncio.Task[int]) -> None:
        if not task.cancelled():
            self._abort_program(describe_exit(task.result()))
