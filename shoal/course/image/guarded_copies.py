"""Makes the copies of a submission's programs with which the tests run a second time.

Code that runs with the tests' permissions can forge their results. So a pass counts only if it repeats while
the tests' folder has no such code. A guarded copy runs its original only where it cannot see the file of the
*plan*: in a container, or in the confinement of reporters/confinement.py.
"""

import re
import shlex
from collections.abc import Sequence
from pathlib import PurePosixPath
from typing import Literal

OTHER_SUFFIXES = (
    *(".js", ".mjs", ".cjs", ".ts", ".rb", ".pl", ".php", ".lua", ".awk", ".mk", ".ipynb", ".pyc", ".so"),
    *(".go", ".rs", ".c", ".h", ".cc", ".cpp", ".java", ".class", ".jar", ".whl", ".gradle"),
)
OTHER_NAMES = ("makefile", "gnumakefile", "package.json", "pom.xml")
_PYTHON_GUARD = """\
if __import__("os").path.exists({plan!r}):
    __import__("shoal_reporters.stand_in", fromlist=["_"]).stand_in(lambda: 0, {path!r}, {plan!r})
else:
    __import__("linecache").cache[__file__] = 0, None, {lines!r}, __file__  # for tracebacks
    exec(compile({source!r}, __file__, "exec"))
"""
_SHELL_GUARD = """\
if [ -e {plan} ]; then
    {launcher} "$(readlink /proc/$$/exe)" {path} "$@"
    code=$?; return $code 2>/dev/null || :; exit $code
fi
"""


def language_of(name: str, content: bytes) -> Literal["python", "shell", "other"] | None:
    """Return in which language a submitted file is a program; None if it is data."""
    path, first = PurePosixPath(name), content.partition(b"\n")[0] if content.startswith(b"#!") else b""
    if not content.strip():
        return None
    if path.suffix == ".py" or b"python" in first:
        return "python"
    if path.suffix in (".sh", ".bash") or re.search(rb"\b(ba|da)?sh\b", first):
        return "shell"
    is_named = path.suffix in OTHER_SUFFIXES or path.name.lower() in OTHER_NAMES
    return "other" if is_named or first or content.startswith(b"\x7fELF") else None


def guarded_copy(path: str, content: bytes, plan: str, launcher: Sequence[str]) -> bytes:
    """Return the guarded copy of the program at ``path``. ``launcher`` runs a command in confinement.

    A program in another language cannot be guarded, so its copy only fails.
    """
    language = language_of(path, content)
    if language == "python":
        lines = [line.decode(errors="replace") for line in content.splitlines(keepends=True)]
        guard = _PYTHON_GUARD.format(plan=plan, path=path, source=content, lines=lines)
        return b"#!/usr/bin/env python3\n" + guard.encode()
    if language == "shell":
        guard = _SHELL_GUARD.format(
            plan=shlex.quote(plan), launcher=shlex.join(launcher), path=shlex.quote(path)
        )
        # Its own first line could name any program, with an argument.
        shell = b"bash" if b"bash" in content.partition(b"\n")[0] or content[:2] != b"#!" else b"sh"
        return b"#!/bin/%b\n%b%b" % (shell, guard.encode(errors="surrogateescape"), content)
    return b"#!/bin/false\nexit 1 # ( The grader has withheld %a.\n(\n" % path
