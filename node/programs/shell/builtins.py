"""The shell's built-in commands: those that read or change its state."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping

from ..alternatives import advice_for_missing_stub
from ..kernel_files import list_kernel_directory
from ..options import UnsupportedUsage, read, whole
from ..process import Process
from ..table import find_program_or_report_missing, run_stub_program
from .state import BreakOrContinue, ShellExit, ShellState


async def _builtin_cd(shell: ShellState, process: Process) -> int:
    words = read(process, most=1).words
    path = process.path(words[0] if words else process.environment.get("HOME", "/"))
    if not (process.userland.files.is_directory(path) or list_kernel_directory(process, path)):
        return process.fail(f"cd: can't cd to {path}: No such file or directory", 2)
    shell.process.working_directory = path
    return 0


async def _builtin_pwd(shell: ShellState, process: Process) -> int:
    read(process, most=0)
    process.stdout.write(process.working_directory + "\n")
    return 0


async def _builtin_exit(shell: ShellState, process: Process) -> int:
    words = read(process, most=1).words
    raise ShellExit(whole(words[0], 255, "exit") if words else shell.status)


async def _builtin_break_or_continue(shell: ShellState, process: Process) -> int:
    read(process, most=0)
    raise BreakOrContinue(is_continued=process.arguments[0] == "continue")


async def _builtin_read(shell: ShellState, process: Process) -> int:
    """Run the shell built-in `read NAME ...`, which splits a line of stdin into variables.

    Each variable gets one word, except that the last variable gets the rest of the line.
    """
    names = read(process, "r", least=1).words
    line = await process.stdin.read_line()
    values = line.decode(errors="replace").rstrip("\n").split(None, len(names) - 1)
    for index, name in enumerate(names):
        shell.set_variable(name, values[index].strip() if index < len(values) else "")
    return 0 if line else 1


async def _builtin_export(shell: ShellState, process: Process) -> int:
    """Run the shell built-in `export NAME=VALUE ...`.

    It only assigns the variables, because this shell exports every variable anyway.
    """
    for word in read(process).words:
        name, equals, value = word.partition("=")
        if not name.isidentifier():
            raise UnsupportedUsage(word)
        if equals:
            shell.set_variable(name, value)
    return 0


async def _builtin_set(shell: ShellState, process: Process) -> int:
    """Turn exiting on errors on (`set -e`) or off (`set +e`)."""
    words = process.arguments[1:]
    if words not in (("-e",), ("+e",), ("-o", "errexit")):
        usage = " ".join(process.arguments)
        return UnsupportedUsage(usage).print_error(process, shell.name)
    shell.exits_on_error = words != ("+e",)
    return 0


async def _builtin_wait(shell: ShellState, process: Process) -> int:
    """Wait for all background jobs."""
    read(process, most=0)
    await asyncio.gather(*shell.background, return_exceptions=True)
    shell.background.clear()
    return 0


async def _builtin_exec(shell: ShellState, process: Process) -> int:
    """Replace the shell by another program, keeping its PID and signal handlers."""
    words = process.arguments[1:]
    if not words or words[0].startswith("-"):
        raise UnsupportedUsage(" ".join(process.arguments[:2]))
    if (program := find_program_or_report_missing(words[0], process)) is None:
        raise ShellExit(process.fail(f"exec: {words[0]}: not found{advice_for_missing_stub(words[0])}", 127))
    raise ShellExit(await run_stub_program(program, process.with_arguments(words)))


BUILTINS: Mapping[str, Callable[[ShellState, Process], Awaitable[int]]] = {
    "cd": _builtin_cd, "pwd": _builtin_pwd, "exit": _builtin_exit,
    "break": _builtin_break_or_continue, "continue": _builtin_break_or_continue, "read": _builtin_read,
    "export": _builtin_export, "wait": _builtin_wait, "exec": _builtin_exec, "set": _builtin_set,
}  # fmt: skip
