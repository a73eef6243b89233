"""Small programs for files and text: cat, echo, grep, head, ls, mkdir, rm, tail, tee, touch and wc."""

import posixpath
import re
from collections.abc import AsyncIterator

from ..model.pattern import InvalidRegex, compile_regex
from .files import NoSpaceLeftError
from .kernel_files import list_kernel_directory, read_file
from .options import UnsupportedUsage, read
from .process import Process
from .shell.expansion import open_writer

ZEROS = bytes(65_536)
ZEROS_S = 0.000_1
"""The time to read one block of /dev/zero, so that an endless reader lets other tasks run."""
_TURNED = re.compile(r"(\\?)([+?|(){}])")
"""Operators that need a backslash in basic regular expressions, and must not have one in extended ones."""


async def _read_chunks(process: Process, names: tuple[str, ...]) -> AsyncIterator[bytes]:
    """Yield the content of files, or of standard input if there are none. Raises OSError."""
    for name in names or ("-",):
        if name == "/dev/zero":
            while True:
                yield ZEROS
                await process.clock.sleep(ZEROS_S)
        if name == "-":
            while data := await process.stdin.read():
                yield data
            continue
        content = read_file(process, name)
        if content is None:
            raise OSError(f"can't open '{name}': No such file or directory")
        yield content


async def _read_lines(process: Process, names: tuple[str, ...]) -> AsyncIterator[str]:
    """Yield the lines of files, or of standard input. Raises OSError."""
    rest = b""
    async for data in _read_chunks(process, names):
        *lines, rest = (rest + data).split(b"\n")
        for line in lines:
            yield line.decode(errors="replace")
    if rest:
        yield rest.decode(errors="replace")


async def cat(process: Process) -> int:
    """Copy files or stdin to stdout: `cat [FILE ...]`."""
    async for data in _read_chunks(process, read(process).words):
        process.stdout.write(data)
        await process.stdout.drain()
    return 0


async def echo(process: Process) -> int:
    """Print the arguments: `echo [-n] [WORD ...]`."""
    words = process.arguments[1:]
    if words[:1] in (("-e",), ("-ne",), ("-en",)):
        raise UnsupportedUsage(words[0])
    if words[:1] == ("-n",):
        process.stdout.write(" ".join(words[1:]))
    else:
        process.stdout.write(" ".join(words) + "\n")
    return 0


async def grep(process: Process) -> int:
    """Print the lines that match a pattern: `grep [-Eciqv] PATTERN [FILE ...]`."""
    options = read(process, "Eciqv", least=1)
    text = options.words[0]
    if "-E" not in options:
        text = _TURNED.sub(lambda match: match[2] if match[1] else f"\\{match[2]}", text)
    found = 0
    try:
        pattern = compile_regex(text, ignores_case="-i" in options)
        async for line in _read_lines(process, options.words[1:]):
            if pattern.is_found_in(line) == ("-v" in options):
                continue
            found += 1
            if "-q" in options:
                return 0
            if "-c" not in options:
                process.stdout.write(line + "\n")
                await process.stdout.drain()
    except InvalidRegex as error:
        return process.fail(f"grep: {error}", 2)
    if "-c" in options:
        process.stdout.write(f"{found}\n")
    return 0 if found else 1


async def head(process: Process) -> int:
    """Print the beginning of a file or of stdin: `head [-n LINES | -c BYTES] [FILE]`."""
    options = read(process, "n:c:", most=1)
    if "-c" in options:
        left = options.integer_option("-c", 0)
        async for data in _read_chunks(process, options.words):
            process.stdout.write(data[:left])
            await process.stdout.drain()
            left -= len(data)
            if left <= 0:
                break
        return 0
    left = options.integer_option("-n", 10)
    async for line in _read_lines(process, options.words):
        if left <= 0:
            break
        process.stdout.write(line + "\n")
        left -= 1
    return 0


async def ls(process: Process) -> int:
    """List files, one name per line: `ls [FILE ...]`."""
    files, code = process.userland.files, 0
    for name in read(process, "1").words or (".",):
        path = process.path(name)
        if files.is_directory(path):
            for above, entry in map(posixpath.split, files.list_recursively(path)):
                process.stdout.write(f"{entry}\n" if above == path and entry[0] != "." else "")
        elif entries := list_kernel_directory(process, path):
            process.stdout.write("".join(f"{entry}\n" for entry in entries))
        elif read_file(process, name) is not None:
            process.stdout.write(f"{name}\n")
        else:
            code = process.fail(f"ls: {name}: No such file or directory")
    return code


async def make_directory(process: Process) -> int:
    """Create directories: `mkdir [-p] DIRECTORY ...`."""
    options = read(process, "p", least=1)
    files = process.userland.files
    for name in options.words:
        if files.read(process.path(name)) is not None or (
            "-p" not in options and files.is_directory(process.path(name))
        ):
            return process.fail(f"mkdir: can't create directory '{name}': File exists")
        try:
            files.make_directory(process.path(name))
        except NoSpaceLeftError:
            return process.fail(f"mkdir: can't create directory '{name}': No space left on device")
    return 0


async def remove(process: Process) -> int:
    """Remove files or directories: `rm [-rf] FILE ...`."""
    options = read(process, "rf", least=1)
    files, code = process.userland.files, 0
    for name in options.words:
        path = process.path(name)
        if files.is_directory(path) and "-r" not in options:
            code = process.fail(f"rm: '{name}' is a directory")
        elif files.is_directory(path) or files.read(path) is not None:
            files.remove(path)
        elif "-f" not in options:
            code = process.fail(f"rm: can't remove '{name}': No such file or directory")
    return code


async def tail(process: Process) -> int:
    """Wait for ever, as `tail -f /dev/null` does. No other usage is supported."""
    if process.arguments[1:] != ("-f", "/dev/null"):
        raise UnsupportedUsage(" ".join(process.arguments[1:]))
    while True:
        await process.clock.sleep(86_400)


async def tee(process: Process) -> int:
    """Copy stdin to stdout and to files: `tee [-a] [FILE ...]`."""
    options = read(process, "a")
    files = [open_writer(process, name, is_added="-a" in options) for name in options.words]
    async for data in _read_chunks(process, ()):
        for output in (process.stdout, *files):
            output.write(data)
        await process.stdout.drain()
    return 0


async def touch(process: Process) -> int:
    """Create files, or update their modification time: `touch FILE ...`."""
    files = process.userland.files
    for name in read(process, least=1).words:
        files.write(process.path(name), files.read(process.path(name)) or b"")
    return 0


async def count_bytes_or_lines(process: Process) -> int:
    """Count the bytes or lines of a file or of stdin: `wc { -c | -l } [FILE]`."""
    options = read(process, "lc", most=1)
    if len(options.given) != 1:
        raise UnsupportedUsage("anything but -c or -l")
    found = 0
    async for data in _read_chunks(process, options.words):
        found += len(data) if "-c" in options else data.count(b"\n")
    process.stdout.write(" ".join([str(found), *options.words]) + "\n")
    return 0
