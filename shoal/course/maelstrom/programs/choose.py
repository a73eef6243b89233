"""Detects a program's language and interpreter from its shebang line or file extension."""

import os
import re
import shlex
import shutil
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from shoal.course.maelstrom.programs import javascript, node_js
from shoal.course.maelstrom.programs.compiled.languages import COMPILERS, build
from shoal.course.maelstrom.programs.invocation import Language, ProgramInvocation
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.node.text import TextDecodeError, check_script_encoding, decode_text

__all__ = ["ProgramInvocation", "choose", "find_interpreter"]

SUFFIXES: dict[str, Language] = {
    ".py": "python",
    ".js": "javascript",
    ".mjs": "javascript",
    ".cjs": "javascript",
}
INTERPRETERS: tuple[tuple[re.Pattern[str], Language], ...] = (
    (re.compile(r"python[\d.]*"), "python"),
    (re.compile(r"node(js)?"), "javascript"),
)
FIRST_LINE_BYTES = 256


def choose(program: str, arguments: Sequence[str], *, trusts: bool = True) -> ProgramInvocation:
    """Work out how to run a program, compiling it first if it is Go, Java or Rust. Raises StartError.

    For an untrusted program, pass ``trusts=False``. Its shebang line then determines only the language, not
    the interpreter to execute. This matters because the Python interpreter is started outside the jail.
    """
    path = Path(program)
    if not path.is_file():
        found = shutil.which(program) if os.sep not in program else None
        if found is None:
            raise StartError(
                f"there is no program {program}: --bin needs the path of the file that runs a node"
            )
        path = Path(found)
    language = _language_of(path.name)
    if language and arguments and Path(arguments[0]).is_file():  # as in `--bin python3 mine.py`
        script, *others = arguments
        _read_first_bytes(Path(script))
        command = (str(Path(script).absolute()), *others)
        if language == "javascript":
            node_js.require_supported_version(str(path.absolute()))
            return javascript.invocation(str(path.absolute()), command)
        return ProgramInvocation(language, str(path.absolute()), command)
    if path.suffix in COMPILERS:
        # A Go program may need modules, which a jail cannot download.
        built = build(path, in_jail=not trusts and path.suffix != ".go")
        return replace(built, command=(*built.command, *arguments))
    command = (str(path.absolute() if trusts else path.resolve()), *arguments)
    interpreter = _shebang_interpreter(path)
    language = _language_of(Path(interpreter).name) if interpreter else SUFFIXES.get(path.suffix, "")
    if language:
        if not trusts:
            interpreter = sys.executable if language == "python" else ""
        if language == "javascript":
            return javascript.invocation(find_interpreter(interpreter, language), command)
        return ProgramInvocation(language, find_interpreter(interpreter, language), command)
    if not os.access(path, os.X_OK):
        raise StartError(f"{program} is not executable: type chmod +x {shlex.quote(program)}")
    if re.match(rb"\xef\xbb\xbf#!|#![^\n]*\r", _read_first_bytes(path)):
        raise StartError(
            f"{program}: Linux cannot start a script with a BOM or CRLF: save it as UTF-8 with LF"
        )
    return ProgramInvocation("", "", command)


def _language_of(interpreter: str) -> Language:
    return next((language for pattern, language in INTERPRETERS if pattern.fullmatch(interpreter)), "")


def _read_first_bytes(path: Path) -> bytes:
    """Return the first bytes of a program. Raises StartError for source code in UTF-16."""
    with path.open("rb") as file:
        head = file.read(FIRST_LINE_BYTES)
    try:
        check_script_encoding(b"" if head.startswith(b"\x7fELF") else head)
    except TextDecodeError as error:
        raise StartError(f"{path}: {error}") from None
    return head


def _shebang_interpreter(path: Path) -> str:
    """Return the interpreter that the file's shebang line names, or ""."""
    line = decode_text(_read_first_bytes(path), strict=False).partition("\n")[0]
    if not line.startswith("#!"):
        return ""
    words = [word for word in line[2:].split() if word != "-S"]
    if words and Path(words[0]).name == "env":
        del words[0]
    return words[0] if words else ""


def find_interpreter(interpreter: str, language: Language) -> str:
    """Return the path of an interpreter. Raises StartError."""
    if language == "javascript":
        return node_js.find(interpreter or "node")
    # Many machines have python3, but no python.
    return shutil.which(interpreter or "python3") or sys.executable
