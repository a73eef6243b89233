"""Tells which failures of an answer cannot follow from a gap in the grader.

A gap can change what containers do, and so each later decision of a script. A *plain* script decides nothing:
it is a list of fixed commands. If it has reached its end, it has asked for the same networks, containers and
services as on any other cluster. All syntax that this module does not know makes a script not plain.
"""

import re
import shlex
from collections import Counter
from collections.abc import Iterator
from string import Template

from msgspec.structs import asdict

from shoal.course.lab import Condition, Lab
from shoal.judge.verdict import Verdict

SCRIPT_BYTES_MAX = 16 << 10
_PIECE = re.compile(
    r"""(?P<skipped>(?<![^ \t\n;])\#.*|\\\n|(?:[ ][12&])?>(?:&[12]|[ ]?/dev/null)|\|\|[ ]*true(?=[ ]*[;\n]))
    |(?P<end>[;\n]|\|(?!\|))
    |'[^']*'
    |(?P<expanded>"[^"\\`]*"|\$\w+|\$\{\w+\})
    |[\w \t.,:=/@%+-]""",
    re.VERBOSE,
)
_CHOICE_OF_HOST = re.compile(r'^eval ("?)\$\((shoal env [\w-]+)\)\1', re.MULTILINE)
_ASSIGNMENT = re.compile(r"(?!IFS=|PATH=|BASH)(\w+)=([\w .,:=/-]{0,200})")
_KNOWN = re.compile(
    r"(echo|sleep|set|shoal|curl|grep|head|tail|jq"
    r"|docker (container )?(run|create|exec|start|ps|ls|logs|inspect|pull|build|images|port)"
    r"|docker (network|service|node) (create|connect|ls|ps|logs|inspect)) "
)
_REMOVAL = re.compile(r"docker (container |network |service )?rm ")
_CREATION = re.compile(r"docker (container |service )?(run|create) ")
_MOUNT = re.compile(r" (-[a-zA-Z]*v|--volume|--mount|--use-api-socket)")
_FIXED_FIELDS = {
    "network": re.compile(r"(Driver|Scope|IPAM|Options|Attachable|Internal|EnableIPv[46]|Labels)\b"),
    "container": re.compile(r"HostConfig\."),
}
"""The fields of `docker inspect` that depend only on the command that has created the object."""


class CertainFailures:
    """Recognises the failures that an answer would have on each cluster."""

    def __init__(self, lab: Lab, script: bytes, *, has_reached_end: bool) -> None:
        assert lab.cluster is not None, "only labs of docker commands have a script"
        self._created = _created_names(script) if has_reached_end else None
        steps = [step for check in lab.checks for part in check.conditions for step in part.steps]
        self._of_lab = {*lab.cluster.containers, *lab.cluster.services}
        self._of_lab |= {
            name
            for step in (*lab.cluster.timeline, *steps)
            if str(step.__struct_config__.tag).startswith(("run", "create-", "remove"))
            for name in asdict(step).values()
            if isinstance(name, str)
        }

    def includes(self, condition: Condition, verdict: Verdict) -> bool:
        """Return whether the condition has failed on an object or an option that the script has left out."""
        asked = condition.inspect
        if self._created is None or asked is None or condition.apart_from or not verdict.findings:
            return False
        name = asked.container or asked.network or asked.service
        if name in self._of_lab:  # the lab's own steps may have stopped at the gap
            return False
        if not (field := verdict.findings[0].subject):  # the object does not exist
            # A worker knows an overlay only while one of its containers runs there.
            return not asked.on if asked.network else not self._created[name]
        fixed = _FIXED_FIELDS["network" if asked.network else "container"]
        return bool(fixed.match(field)) and self._created[name] <= 1


def _created_names(script: bytes) -> Counter[str] | None:
    """Count how often a script gives each name to a container or service; None if it is not plain."""
    if len(script) > SCRIPT_BYTES_MAX:
        return None
    try:
        commands = list(_fixed_commands(script.decode()))
    except ValueError, KeyError:
        return None
    names, has_begun = Counter[str](), False
    for command in commands:
        if _REMOVAL.match(command) and not has_begun:  # later, its success depends on what still runs
            continue
        if not _KNOWN.match(command) or "-socket" in command:
            return None
        has_begun |= command.startswith("docker ")
        if _CREATION.match(command):
            if _MOUNT.search(command):  # with its host's socket, a container can create anything
                return None
            names.update(re.findall(r" --name[ =]/?(\S+)", command))
    return names


def _fixed_commands(script: str) -> Iterator[str]:
    """Yield each command with a space after each word. Raises ValueError or KeyError for other syntax."""
    text, variables = _CHOICE_OF_HOST.sub(r"\2", script) + "\n", dict[str, str]()
    command, position = "", 0
    while position < len(text):
        if (piece := _PIECE.match(text, position)) is None:
            raise ValueError(text[position])
        position = piece.end()
        if piece["end"]:
            words, command = shlex.split(command), ""
            if len(words) == 1 and (assigned := _ASSIGNMENT.fullmatch(words[0])):
                variables[assigned[1]] = assigned[2]
            elif words:
                yield " ".join(words) + " "
        elif piece["expanded"]:
            command += Template(piece[0]).substitute(variables)
        elif not piece["skipped"]:
            command += piece[0]
    if command:
        raise ValueError(command)
