"""Tells when an answer needs a newer docker command or Compose than the grader has.

A run cannot show this: an old Compose ignores some keys without a word. So the tables name the newer keys and
flags that matter for networks and services, with the releases that have introduced them.
"""

import re
from collections.abc import Mapping
from pathlib import Path

from shoal.system.machine.program_versions import (
    ProgramVersionUnknown,
    Version,
    format_version,
    read_program_version,
)

NEWER_SYNTAX: dict[str, dict[str, Version]] = {
    "docker": {
        r"--format[ =]['\"]?json|stack config|network rm (-f|--force)|(-v|--volume) ['\"]?\./": (23,),
        r"--annotation": (24,),
        r"--health-start-interval|start_interval:": (25,),
        r"stack (deploy|rm) .{0,200}--(detach|quiet)": (26,),
        r"--ipv4\b|gw-priority": (28,),
    },
    "docker-compose": {
        r"\b(include|start_interval):": (2, 20, 3),
        r"\bmac_address:|!override": (2, 24, 4),
        r"\b(post_start|pre_stop):": (2, 30),
        r"\blabel_file:": (2, 32, 2),
        r"(?<![\w.])(enable_ipv4|gw_priority):": (2, 33, 1),
        r"\binterface_name:": (2, 36),
    },
}
_COMMENT = re.compile(rb"^[ \t]*#.*", re.MULTILINE)


def needed_version(program: str, files: Mapping[str, bytes]) -> Version:
    """Return the oldest release of a program that understands an answer; () if any release does."""
    texts = [_COMMENT.sub(b"", text) for name, text in files.items() if not name.endswith(".md")]
    versions = [
        version
        for syntax, version in NEWER_SYNTAX[program].items()
        if any(re.search(syntax.encode(), text) for text in texts)
    ]
    return max(versions, default=())


def describe_outdated_clients(programs: Mapping[str, Path], files: Mapping[str, bytes]) -> tuple[str, ...]:
    """Describe each of the grader's programs that is too old for an answer, with what to install."""
    gaps = []
    for program, path in programs.items():
        if not (needed := needed_version(program, files)):
            continue
        try:
            version = read_program_version(path, ("--version" if program == "docker" else "version",))
        except ProgramVersionUnknown:
            version = ()
        if version < needed:
            gaps.append(
                f"the answer needs {program} {format_version(needed)} or newer, but the grader's version is "
                f"{format_version(version) or 'unknown'}: see https://docs.docker.com/engine/install/"
            )
    return tuple(gaps)
