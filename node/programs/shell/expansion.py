"""Expands shell words into a command's arguments, and applies its redirections."""

import posixpath
import re
from dataclasses import replace

from .. import kernel_files, sysctl
from ..process import Process
from ..streams import Pipe, ProgramOutputStream
from .grammar import Redirection
from .state import ShellState
from .words import Word, WordPart


def expand_words(shell: ShellState, words: tuple[Word, ...]) -> list[str]:
    """Expand words into arguments. Unquoted variables undergo field splitting at white space."""
    found: list[str] = []
    for word in words:
        if word[-1] == WordPart("variable", "@", is_quoted=True):
            found += shell.arguments
            continue
        text = ""
        for piece in word:
            value = expand_word_part(shell, piece).replace("\0", "")
            is_split = piece.kind != "text" and not piece.is_quoted
            text += re.sub(r"\s+", "\0", value) if is_split else value
        parts = [part for part in text.split("\0") if part]
        found += parts or ([""] if any(piece.is_quoted for piece in word) else [])
    return found


def expand_word_part(shell: ShellState, piece: WordPart) -> str:
    """Expand one part of a shell word: a variable becomes its value, and literal text stays unchanged."""
    if piece.kind == "text":
        return piece.text
    match piece.text:
        case "?":
            return str(shell.status)
        case "#":
            return str(len(shell.arguments))
        case "$":
            return str(shell.process.pid)
        case "@" | "*":
            return " ".join(shell.arguments)
        case "0":
            return shell.name
    if piece.text.isdecimal():
        return "".join(shell.arguments[int(piece.text) - 1 : int(piece.text)])
    return shell.process.environment.get(piece.text, "")


def apply_redirections(shell: ShellState, redirections: tuple[Redirection, ...], process: Process) -> Process:
    """Return a copy of the process with redirections applied. Raises OSError if a file cannot be opened."""
    for redirection in redirections:
        streams = [process.stdin, process.stdout, process.stderr]
        if redirection.operator.startswith(">&"):
            writer = streams[int(redirection.operator[2:])]
        else:
            names = expand_words(shell, (redirection.target,))
            if len(names) != 1:
                raise OSError("ambiguous redirect")
            if redirection.operator == "<":
                process = replace(process, stdin=open_reader(process, names[0]))
                continue
            writer = open_writer(process, names[0], is_added=redirection.operator == ">>")
        assert isinstance(writer, ProgramOutputStream), "the grammar leads only output to output"
        is_error = redirection.stream == 2
        process = replace(process, stderr=writer) if is_error else replace(process, stdout=writer)
    return process


def open_reader(process: Process, name: str) -> Pipe:
    """Open a file for reading. Raises OSError."""
    content = b"" if name == "/dev/null" else kernel_files.read_file(process, name)
    if content is None:
        raise OSError(f"can't open {name}: no such file")
    pipe = Pipe()
    pipe.write_nowait(content)
    pipe.close_write_end()
    return pipe


def open_writer(process: Process, name: str, *, is_added: bool) -> ProgramOutputStream:
    """Open a file or a sysctl for writing. Raises OSError."""
    files, path = process.userland.files, process.path(name)
    if path == "/dev/null":
        return ProgramOutputStream(lambda data: None)
    if path.startswith("/proc/sys/"):
        try:
            sysctl.check_writable(process)
        except OSError as error:
            raise OSError(f"can't create {name}: {error.strerror}") from None
    if path in sysctl.FILES:
        stack, key = process.sandbox.stack, sysctl.FILES[path]
        return ProgramOutputStream(lambda data: sysctl.set_value(stack, key, data.decode(errors="replace")))
    if files.is_directory(path) or not files.is_directory(posixpath.dirname(path)):
        kernel_files.report_unemulated_kernel_file(process, path)
        raise OSError(f"can't create {name}: nonexistent directory, or a directory itself")
    files.write(path, (files.read(path) or b"") if is_added else b"")
    return ProgramOutputStream(lambda data: files.write(path, (files.read(path) or b"") + data))
