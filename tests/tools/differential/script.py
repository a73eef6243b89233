"""Scripts: text files with one docker command a line.

    # A comment: what is tried, and why.
    docker run -d --name web --network app nginx
    [retry, exit code] docker exec probe wget -qO- http://web

Marks in front say what of the output is compared (normalise.MARKS), or that a command is given again until
it succeeds. `$(docker ...)` stands for the output of another command, `$BEGIN` and `$NOW` for the time at
which the script began and the present one, as `docker events` takes them. Nothing goes through a shell.

Scripts in the folder swarm are played on two hosts that can form one. `[on node-2]` says that a command is
not for node-1, and `[until 2/2]` that it is given again until its output has these words. `[until 2 times
begun]` waits for two tasks, of which either can be first. These scripts may also have the lines in FAULTS.
"""

import re
from dataclasses import dataclass
from pathlib import Path

from tests.tools.differential.normalise import MARKS

FOLDER = Path(__file__).parent / "scripts"
RETRY = "retry"
SWARM = "swarm"
"""The folder of the scripts for two hosts."""
_ROUTE = "docker run --rm --network host --cap-add NET_ADMIN alpine ip route {} blackhole 192.168.65.2"
FAULTS = {
    "shoal chaos partition node-2 --for 1h": _ROUTE.format("add"),
    "shoal chaos heal": _ROUTE.format("del"),
}
"""Each command of Shoal's, and what does the same on the real node-2."""

_ON = re.compile(r"on node-(\d)")
_UNTIL = re.compile(r"until (?:(\d) times )?(.+)")
_LINE = re.compile(rf"(?:\[([^\]]+)\] )?(docker .+|{'|'.join(FAULTS)})")


class ScriptError(ValueError):
    """A script cannot be read; the message names the line."""


@dataclass(frozen=True, slots=True)
class Step:
    """One command, where it stands, and its marks."""

    place: str
    command: str
    marks: tuple[str, ...] = ()

    @property
    def retried(self) -> bool:
        """Given again until it succeeds, for what becomes ready by itself."""
        return RETRY in self.marks

    @property
    def host(self) -> int:
        """Whose engine it is for: 1 is node-1."""
        return next((int(found[1]) for mark in self.marks if (found := _ON.fullmatch(mark))), 1)

    def has_come(self, output: str) -> bool:
        """Whether an output has all the words that it waits for."""
        awaited = filter(None, map(_UNTIL.fullmatch, self.marks))
        return all(output.count(found[2]) >= int(found[1] or 1) for found in awaited)


@dataclass(frozen=True, slots=True)
class Script:
    """One file."""

    name: str
    text: str
    steps: tuple[Step, ...]
    hosts: int = 1
    """How many engines it needs."""


def parse(name: str, text: str, hosts: int = 1) -> Script:
    """A script from its text. Raises ScriptError."""
    steps = []
    for number, line in enumerate(text.splitlines(), start=1):
        if not line.strip() or line.startswith("#"):
            continue
        found = _LINE.fullmatch(line.strip())
        if found is None:
            raise ScriptError(f"{name}.txt:{number}: neither a docker command nor a comment: {line}")
        marks = tuple(mark.strip() for mark in (found[1] or "").split(",") if mark.strip())
        for mark in marks:
            if mark not in MARKS and mark != RETRY and not (_ON.fullmatch(mark) or _UNTIL.fullmatch(mark)):
                known = ", ".join([*MARKS, RETRY, "on node-2", "until WORDS"])
                raise ScriptError(f"{name}.txt:{number}: there is no mark [{mark}], only {known}")
        steps.append(Step(f"{name}.txt:{number}", found[2], marks))
    return Script(name, text, tuple(steps), hosts)


def load(only: list[str]) -> list[Script]:
    """All scripts in the order of their names, or those named. Raises ScriptError."""
    there = {path.stem: path for path in sorted([*FOLDER.glob("*.txt"), *(FOLDER / SWARM).glob("*.txt")])}
    if unknown := [name for name in only if name not in there]:
        raise ScriptError(f"there is no script {', '.join(unknown)}, only {', '.join(there)}")
    return [
        parse(name, path.read_text(), hosts=2 if path.parent.name == SWARM else 1)
        for name, path in there.items()
        if not only or name in only
    ]
