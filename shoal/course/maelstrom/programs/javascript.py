"""Decides whether a JavaScript program can run on virtual time."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

from shoal.course.maelstrom.programs.invocation import ProgramInvocation

_IMPORT = re.compile(r"""\b(?:require\s*\(|import\s*\(?|from)\s*['"](?:node:)?([^'"\n]+)['"]""")
_COMMENT = re.compile(r"^\s*(?://.*$|/\*(?s:.*?)\*/)", re.MULTILINE)
_ZLIB_STREAM = re.compile(r"\bcreate(?:Gzip|Gunzip|Unzip|Deflate|Inflate|Brotli|Zstd)\w*")
REAL_TIME_MODULES = ("worker_threads", "child_process", "cluster")
"""shim.js cannot tell when their work is done, so the clock would run on meanwhile."""


def invocation(node: str, command: tuple[str, ...]) -> ProgramInvocation:
    """Return how the Node.js ``node`` runs a program: in real time if virtual time would not wait for it."""
    used = next(_real_time_features(Path(command[0]).resolve(), set()), "")
    why_real = used and f"It uses {used}, which has no virtual time."
    return ProgramInvocation("" if used else "javascript", node, command, why_real=why_real, is_node_js=True)


def _real_time_features(file: Path, seen: set[Path]) -> Iterator[str]:
    """Yield what needs real time in a file, and in those of the program's own files that it imports."""
    if file in seen or not os.path.isfile(file):
        return
    seen.add(file)
    source = _COMMENT.sub("", file.read_text("utf-8", errors="replace"))
    for name in _IMPORT.findall(source):
        if name in REAL_TIME_MODULES:
            yield name
        elif name == "zlib":
            yield from (f"zlib.{function}" for function in _ZLIB_STREAM.findall(source))
        elif name.startswith(".") and "\0" not in name:
            for suffix in ("", ".js", "/index.js"):
                imported = Path(os.path.normpath(file.parent / f"{name}{suffix}"))
                if imported.suffix in (".js", ".mjs", ".cjs"):
                    yield from _real_time_features(imported, seen)
