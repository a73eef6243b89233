"""A user's terminal, wherever it is, and the commands that the manual tells her to type there."""

import re
import time
from collections.abc import Callable

from tests.tools.compose.images import ROOT
from tests.tools.compose.project import POLL_S, Expectations, Failed, Project

BLOCK = re.compile(r"^```(?:sh|console)\n(.*?)^```$", re.DOTALL | re.MULTILINE)
PRELUDE = """exec 2>&1
on() ( chosen=$(shoal env "node-$1") && eval "$chosen" && shift && docker "$@" )
"""
SCRIPT_S_MAX = 2400
"""A whole `shoal try` takes several minutes, and can exceed fifteen beside the tests of `make test-all`."""


def block_of(page: str, words: str) -> str:
    """The commands of the first block of a page that has these words, without prompts and output."""
    for block in BLOCK.findall((ROOT / page).read_text()):
        if words in block:
            return "".join(re.findall(r"(?m)^\$ (.*\n)", block)) or block
    raise Failed(f'{page} has no block with "{words}"')


class Terminal(Expectations):
    """Runs scripts in which `on N ...` is a docker command on node-N. Every method raises Failed."""

    def __init__(self, execute: Callable[[list[str]], str]) -> None:
        self._execute = execute

    def run(self, script: str) -> str:
        """Return all that a script prints. It must succeed."""
        return self._execute(["bash", "-ec", PRELUDE + script])

    def shows(self, script: str, *patterns: str) -> str:
        """The same, and the output must match each regular expression."""
        said = self.run(script)
        for pattern in patterns:
            self.expect(bool(re.search(pattern, said)), f"{script!r} prints {pattern!r}", said)
        return said

    def soon(self, script: str, *patterns: str) -> str:
        """The same, repeated until it holds."""
        deadline = time.monotonic() + self.timeout_s
        while True:
            try:
                return self.shows(script, *patterns)
            except Failed:
                if time.monotonic() > deadline:
                    raise
            time.sleep(POLL_S)


class Console(Terminal):
    """The shell of a project's service shoal. ``outside`` is a terminal on the machine of the engine."""

    def __init__(self, project: Project) -> None:
        enter = ["docker", "compose", "exec", "shoal"]
        super().__init__(lambda command: project.execute([*enter, *command], SCRIPT_S_MAX))
        self.project = project
        self.outside = Terminal(lambda command: project.execute(command, SCRIPT_S_MAX))
