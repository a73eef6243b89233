"""The shell's interpreter: runs commands from a string, a file or a terminal.

It parses the source text and runs each pipeline in turn. Built-in commands run within the shell, and every
other program runs as a separate asyncio task.
"""

import asyncio
import re
from collections.abc import Awaitable
from dataclasses import replace

from ...runtime.signals import SIGINT
from ...tasks import report_unexpected_exception
from ..alternatives import advice_for_missing_stub
from ..files import NoSpaceLeftError
from ..options import REAL_ONES, REFUSED_CODE, MissingArgument, UnsupportedUsage, read
from ..process import Process, ShellLimitExceeded, SignalHandlers
from ..streams import BrokenPipe, Pipe, ProgramOutputStream
from ..table import find_program_or_report_missing, run_stub_program
from .builtins import BUILTINS
from .expansion import apply_redirections, expand_word_part, expand_words, open_reader
from .grammar import (
    Command,
    Commands,
    CompoundCommand,
    Pipeline,
    SimpleCommand,
    parse_script,
)
from .state import BreakOrContinue, ShellExit, ShellState
from .words import IncompleteInput, ShellSyntaxError

NOT_FOUND_CODE = 127
INTERRUPTED_CODE = 128 + SIGINT
BROKEN_PIPE_CODE = 141
ITERATION_S = 0.001
"""The time that one loop iteration takes, so that other tasks run and virtual time passes."""
_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)=(.*)", re.DOTALL)


class Shell(ShellState):
    """The interpreter of the stub program sh.

    Each stage of a pipeline runs in a subshell, with a copy of the shell's variables.
    """

    def __init__(self, process: Process, above: Shell | None = None) -> None:
        super().__init__(process, above)
        self._foreground: dict[asyncio.Task[int], SignalHandlers] = above._foreground if above else {}
        """Running programs, with their signal handlers, for ^C."""
        self._work: asyncio.Task[int] | None = None

    async def run_source(self, text: str) -> int:
        """Run shell source until its end or ^C; return the exit code. Raises ShellExit, IncompleteInput."""
        try:
            commands = parse_script(text)
            self._work = self.process.fork(self.run_pipelines, commands, self.process)
            self.status = await self._work
        except IncompleteInput:
            raise
        except (ShellSyntaxError, UnsupportedUsage, ShellLimitExceeded, BreakOrContinue) as error:
            self.status = self._report_error(error)
        except asyncio.CancelledError:
            if (task := asyncio.current_task()) is None or task.cancelling():
                raise
            self.status = INTERRUPTED_CODE
        return self.status

    def _report_error(self, error: Exception) -> int:
        """Print the error that aborted a shell script, and return the resulting exit code."""
        if isinstance(error, BreakOrContinue):
            return 0  # `break` without a loop
        if isinstance(error, UnsupportedUsage):
            return error.print_error(self.process, self.name)
        return self.process.fail(f"{self.name}: {error}", REFUSED_CODE)

    def handle_ctrl_c(self) -> None:
        """Handle ^C: deliver SIGINT to foreground programs; if none handles it, cancel the command."""
        handled = [handlers.deliver(SIGINT) for handlers in self._foreground.values()]
        if not any(handled) and self._work is not None:
            self._work.cancel()

    async def run_pipelines(self, commands: Commands, process: Process) -> int:
        """Run pipelines in order, honouring && and ||; return the last exit code."""
        for following, pipeline in enumerate(commands, 1):
            if pipeline.condition and (pipeline.condition == "&&") != (self.status == 0):
                continue
            if pipeline.is_background:
                alone = replace(pipeline, condition="", is_background=False)
                silent = replace(process, stdin=open_reader(process, "/dev/null"))
                self.background[:] = [work for work in self.background if not work.done()]
                self.background.append(self.process.fork(self._run_background_job, (alone,), silent))
                self.status = 0
            elif pipeline.is_negated or (following < len(commands) and commands[following].condition):
                self.status = await _run_condition(self, self._run_pipeline(pipeline, process))
            else:
                self.status = await self._run_pipeline(pipeline, process)
                is_compound = len(pipeline.commands) == 1 and isinstance(
                    pipeline.commands[0], CompoundCommand
                )
                if self.status and self.exits_on_error and not self.tests and not is_compound:
                    raise ShellExit(self.status)
        return self.status

    async def _run_pipeline(self, pipeline: Pipeline, process: Process) -> int:
        if len(pipeline.commands) == 1:
            status = await self._run_command(pipeline.commands[0], process)
        else:
            status = await self._run_pipeline_stages(pipeline.commands, process)
        return int(status == 0) if pipeline.is_negated else status

    async def _run_pipeline_stages(self, commands: tuple[Command, ...], process: Process) -> int:
        """Run the commands of a pipeline at the same time; return the exit code of the last one."""
        work: list[asyncio.Task[int]] = []
        stdin, pipe = process.stdin, None
        try:
            for command in commands:
                reads, pipe = pipe, None if command is commands[-1] else Pipe()
                stdout = ProgramOutputStream(pipe.write_nowait, pipe.drain) if pipe else process.stdout
                part = replace(process, stdin=reads or stdin, stdout=stdout)
                work.append(process.fork(self._run_pipeline_stage, command, part, reads, pipe))
            return [await task for task in work][-1]
        finally:
            for task in work:
                task.cancel()

    async def _run_pipeline_stage(
        self, command: Command, process: Process, reads: Pipe | None, writes: Pipe | None
    ) -> int:
        try:
            return await self.run_in_subshell((Pipeline((command,), "", False, False),), process)
        finally:
            if reads is not None:
                reads.close_read_end()
            if writes is not None:
                writes.close_write_end()

    async def _run_background_job(self, commands: Commands, process: Process) -> int:
        """Run a shell job that was started with `&`, and return its exit code.

        Exceptions are caught and turned into exit code 1, because no caller is waiting to handle them.
        """
        try:
            return await self.run_in_subshell(commands, process)
        except BrokenPipe:
            return 1
        except Exception as error:  # noqa: BLE001 - a bug ends this job, not the shell
            report_unexpected_exception("background job of a shell", error)
            return 1

    async def run_in_subshell(self, commands: Commands, process: Process) -> int:
        """Run commands in a subshell; return their exit code."""
        inner = Shell(process, self)
        try:
            return await inner.run_pipelines(commands, inner.process)
        except ShellExit as end:
            return end.code
        except (ShellSyntaxError, UnsupportedUsage, ShellLimitExceeded, BreakOrContinue) as error:
            return inner._report_error(error)

    async def _run_command(self, command: Command, process: Process) -> int:
        process = replace(
            process, environment=self.process.environment, working_directory=self.process.working_directory
        )
        try:
            process = apply_redirections(self, command.redirections, process)
            if isinstance(command, SimpleCommand):
                return await self._run_simple_command(command, process)
            return await self._run_compound_command(command, process)
        except NoSpaceLeftError:
            return process.fail(f"{self.name}: No space left on device")
        except OSError as error:
            return process.fail(f"{self.name}: {error}")

    async def _run_compound_command(self, command: CompoundCommand, process: Process) -> int:
        parts = command.parts
        match command.kind:
            case "if":
                condition, *bodies = parts
                chosen = (
                    bodies[:1]
                    if await _run_condition(self, self.run_pipelines(condition, process)) == 0
                    else bodies[1:]
                )
                return await self.run_pipelines(chosen[0], process) if chosen else 0
            case "while" | "until":
                status = 0
                while (await _run_condition(self, self.run_pipelines(parts[0], process)) == 0) == (
                    command.kind == "while"
                ):
                    if not await self._run_loop_body(parts[1], process):
                        break
                    status = self.status
                return status
            case _:
                self.status = 0
                for value in expand_words(self, command.words):
                    self.set_variable(command.name, value)
                    if not await self._run_loop_body(parts[0], process):
                        break
                return self.status

    async def _run_loop_body(self, body: Commands, process: Process) -> bool:
        """Run the body of a loop once; return False after `break`."""
        await process.clock.sleep(ITERATION_S)
        try:
            await self.run_pipelines(body, process)
        except BreakOrContinue as end:
            self.status = 0
            return end.is_continued
        return True

    async def _run_simple_command(self, command: SimpleCommand, process: Process) -> int:
        """Set variables, or run a built-in command or a program."""
        words = list(command.words)
        changes: dict[str, str] = {}
        while words and not words[0][0].is_quoted and _ASSIGNMENT.match(words[0][0].text):
            text = "".join(expand_word_part(self, piece) for piece in words.pop(0))
            name, _, value = text.partition("=")
            changes[name] = value
        arguments = expand_words(self, tuple(words))
        if not arguments:
            for name, value in changes.items():
                self.set_variable(name, value)
            return 0
        process = replace(process, arguments=tuple(arguments), environment={**process.environment, **changes})
        if builtin := BUILTINS.get(arguments[0]):
            return await builtin(self, process)
        return await self.run_program(process)

    async def run_program(self, process: Process) -> int:
        """Run a program as a process of its own; return its exit code."""
        name = process.arguments[0]
        program = find_program_or_report_missing(name, process)
        if program is None:
            instead = (
                advice_for_missing_stub(name) or f": this container has only a few stub programs; {REAL_ONES}"
            )
            return process.fail(f"{self.name}: {name}: not found{instead}", NOT_FOUND_CODE)
        userland = process.userland
        entry = userland.add_process(
            " ".join(process.arguments), process.pid, process.user, terminal=process.tty
        )
        child = replace(process, pid=entry.pid, signals=SignalHandlers())
        try:
            work = process.fork(run_stub_program, program, child)
            self._foreground[work] = child.signals
            work.add_done_callback(self._foreground.pop)
            return await work
        except BrokenPipe:
            return BROKEN_PIPE_CODE
        finally:
            userland.remove_process(entry)


async def _run_condition(running: Shell, condition: Awaitable[int]) -> int:
    """Await a command that is tested by `if`, a loop, `!`, `&&` or `||`, and return its exit code.

    If such a command fails, the shell does not exit, even with `set -e`.
    """
    running.tests += 1
    try:
        return await condition
    finally:
        running.tests -= 1


async def shell(process: Process) -> int:
    """Run `sh [-e] [-c TEXT | FILE] [ARGUMENT ...]`. Without TEXT or FILE, commands come from stdin."""
    options = read(process, "ce", until_word=True)
    running = Shell(process)
    running.exits_on_error = "-e" in options
    if process.tty:
        process.signals.on(SIGINT, running.handle_ctrl_c)
    try:
        if "-c" in options:
            if not options.words:
                raise MissingArgument
            if len(options.words) > 1:
                running.name = options.words[1]
            running.arguments = options.words[2:]
            return await running.run_source(options.words[0])
        if options.words:
            content = process.userland.files.read(process.path(options.words[0]))
            if content is None:
                return process.fail(f"{running.name}: can't open '{options.words[0]}': No such file", 2)
            running.arguments = options.words[1:]
            return await running.run_source(content.decode(errors="replace"))
        return await _run_stdin_lines(running)
    except IncompleteInput as error:
        return process.fail(f"{running.name}: {error}", REFUSED_CODE)
    except ShellExit as end:
        return end.code
    finally:
        for work in running.background:
            work.cancel()


async def _run_stdin_lines(running: Shell) -> int:
    """Read shell commands from stdin and run them until EOF. On a terminal, also print a prompt."""
    pending = ""
    while True:
        process = running.process
        if process.tty:
            process.stdout.write("> " if pending else f"{process.working_directory} # ")
        line = (await process.stdin.read_line()).decode(errors="replace")
        try:
            await running.run_source(pending + line)
            pending = ""
        except IncompleteInput:
            if not line:
                raise
            pending += line
        if not line:
            process.stdout.write("\n" if process.tty else "")
            return running.status
