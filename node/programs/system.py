"""Small programs about the container and its processes: sleep, hostname, ps, env, id, test and others."""

import asyncio
import contextlib
import re
from datetime import UTC, datetime

from ..model.ids import short
from ..model.times import parse_duration
from ..runtime import users
from ..runtime.signals import SIGTERM
from .alternatives import advice_for_missing_stub
from .kernel_files import list_kernel_directory, read_file
from .options import UnsupportedUsage, WrongUsage, read
from .process import Process
from .table import find_program_or_report_missing, run_stub_program

SLEEP_MAX_S = 10 * 365 * 86_400
_RELATIONS = {
    "-eq": (0,), "-ne": (-1, 1), "-lt": (-1,), "-le": (-1, 0), "-gt": (1,), "-ge": (0, 1),
}  # fmt: skip
"""For each comparison operator: the signs of left - right for which it is true."""


async def sleep(process: Process) -> int:
    """Wait for a duration: `sleep DURATION`."""
    await process.clock.sleep(_parse_seconds(read(process, least=1, most=1).words[0]))
    return 0


async def timeout(process: Process) -> int:
    """Run a command, and terminate it if it takes too long: `timeout DURATION COMMAND`."""
    words = read(process, least=2, until_word=True).words
    program = find_program_or_report_missing(words[1], process)
    if program is None:
        reason = f"No such file or directory{advice_for_missing_stub(words[1])}"
        return process.fail(f"timeout: can't execute '{words[1]}': {reason}", 127)
    try:
        async with asyncio.timeout(_parse_seconds(words[0])):
            return await run_stub_program(program, process.with_arguments(words[1:]))
    except TimeoutError:
        return process.fail("Terminated", 128 + SIGTERM)


def _parse_seconds(duration: str) -> float:
    """Parse "1.5", "2m" or "infinity". Raises UnsupportedUsage."""
    if duration.lower() in ("inf", "infinity"):
        return SLEEP_MAX_S
    with contextlib.suppress(ValueError):
        if (seconds := parse_duration(duration, ("", "s", "m", "h", "d"))) >= 0:
            return min(seconds, SLEEP_MAX_S)
    if duration.isalpha():
        raise WrongUsage(f"invalid number '{duration}'")
    raise UnsupportedUsage(f"the duration {duration}")


async def hostname(process: Process) -> int:
    """Print the container's hostname, or with -i its addresses."""
    options = read(process, "i", most=0)
    own = process.userland.hostname
    if "-i" in options:
        lines = [line.split() for line in process.userland.files.read_text("/etc/hosts").splitlines()]
        own = " ".join(words[0] for words in lines if own in words[1:])
    process.stdout.write(own + "\n")
    return 0


async def ps(process: Process) -> int:
    """Print the container's processes."""
    read(process, most=0)
    process.stdout.write("PID   USER     TIME  COMMAND\n")
    for entry in sorted(process.userland.processes.values(), key=lambda entry: entry.pid):
        user = process.userland.user_name_of(entry)
        process.stdout.write(f"{entry.pid:>5} {user:<8.8}  0:00 {entry.command}\n")
    return 0


async def env(process: Process) -> int:
    """Print the environment variables."""
    read(process, most=0)
    process.stdout.write("".join(f"{name}={value}\n" for name, value in process.environment.items()))
    return 0


async def print_user_ids(process: Process) -> int:
    """Print the user's ids and groups, or only the uid: `id [-u]`."""
    options = read(process, "u", most=0)
    files = process.userland.files
    described = users.format_user_ids(
        process.user, files.read_text("/etc/passwd"), files.read_text("/etc/group")
    )
    process.stdout.write(f"{process.user.uid if '-u' in options else described}\n")
    return 0


async def whoami(process: Process) -> int:
    """Print the name of the current user."""
    read(process, most=0)
    passwd = process.userland.files.read_text("/etc/passwd")
    process.stdout.write(users.name_for_id(process.user.uid, passwd) + "\n")
    return 0


async def date(process: Process) -> int:
    """Print the date and time in UTC."""
    read(process, most=0)
    now = datetime.fromtimestamp(process.clock.wall(), UTC)
    process.stdout.write(f"{now:%a %b %e %H:%M:%S UTC %Y}\n")
    return 0


async def true(process: Process) -> int:
    """Exit with code 0."""
    return 0


async def false(process: Process) -> int:
    """Exit with code 1."""
    return 1


async def test(process: Process) -> int:
    """Exit with code 0 if a condition is true, else 1: `test CONDITION` or `[ CONDITION ]`."""
    words = process.arguments[1:]
    if process.arguments[0].endswith("["):
        if words[-1:] != ("]",):
            return process.fail("[: missing ]", 2)
        words = words[:-1]
    if words[:1] == ("!",):
        return 1 if _evaluate_condition(process, words[1:]) else 0
    return 0 if _evaluate_condition(process, words) else 1


def _evaluate_condition(process: Process, words: tuple[str, ...]) -> bool:
    """Evaluate the arguments of `test`. Raises UnsupportedUsage."""
    files = process.userland.files
    match words:
        case [] | [""]:
            return False
        case [_]:
            return True
        case ["-n" | "-z" as sign, text]:
            return bool(text) == (sign == "-n")
        case ["-f" | "-d" | "-e" as sign, name]:
            path = process.path(name)
            if files.is_directory(path) or list_kernel_directory(process, path):
                return sign != "-f"
            return read_file(process, name) is not None and sign != "-d"
        case [first, "=" | "!=" as sign, second]:
            return (first == second) == (sign == "=")
        case [first, sign, second] if sign in _RELATIONS:
            left, right = _parse_signed_integer(first), _parse_signed_integer(second)
            return (left > right) - (left < right) in _RELATIONS[sign]
    raise UnsupportedUsage(f"the condition {' '.join(words)}")


def _parse_signed_integer(word: str) -> int:
    """Parse an operand of `test`, which may have a sign and blanks around it. Raises UnsupportedUsage."""
    if not re.fullmatch(r"[+-]?[0-9]{1,18}", word.strip()):  # 18 digits fit the 64 bits of the real `test`
        raise UnsupportedUsage(f"the number {word}")
    return int(word)


async def print_hello_world(process: Process) -> int:
    """Print the greeting of Shoal's built-in hello-world image."""
    process.stdout.write(
        "\nHello from Shoal!\n"
        "This message shows that your emulated Docker host works: the docker CLI asked it for a\n"
        f"container ({short(process.userland.hostname)}), it made one, and this program ran in it.\n\n"
    )
    return 0


async def exec_program_from_arguments(process: Process) -> int:
    """Execute the program in the arguments, as `/docker-entrypoint.sh PROGRAM` and `busybox PROGRAM` do."""
    words = process.arguments[1:]
    program = find_program_or_report_missing(words[0], process) if words else None
    if program is None:
        reason = f"not found{advice_for_missing_stub(words[0]) if words else ''}"
        return process.fail(f"{process.arguments[0]}: exec: {' '.join(words)}: {reason}", 127)
    entry = process.userland.processes.get(process.pid)
    if entry is not None:
        entry.command = " ".join(words)  # as after exec: the same process, another program
    return await program(process.with_arguments(words))
