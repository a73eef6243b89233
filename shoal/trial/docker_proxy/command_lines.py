"""Reads from the command line of a client what it is doing, which its single requests do not reveal."""

import itertools
import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePath

STARTING_VERBS = ("up", "run", "create")
STOPPING_VERBS = ("down", "stop", "kill", "rm")
_OTHER_VERBS = ("start", "restart", "exec", "logs", "ps", "cp", "wait", "top", "port")
_OPTIONS_WITH_NAMES = ("-p", "--project-name", "--profile")


@dataclass(frozen=True, slots=True)
class Client:
    """A command of Compose, with the words after its verb. Any other program has no verb."""

    verb: str = ""
    arguments: tuple[str, ...] = ()

    @property
    def exit_code_source(self) -> str:
        """The service that it names after --exit-code-from."""
        pairs = itertools.pairwise(self.arguments)
        return next((value for option, value in pairs if option == "--exit-code-from"), "")

    @property
    def renews_anonymous_volumes(self) -> bool:
        """Whether the containers that it replaces lose their anonymous volumes."""
        return self.verb == "up" and not {"-V", "--renew-anon-volumes"}.isdisjoint(self.arguments)

    @property
    def only_takes_over(self) -> bool:
        """Whether it replaces containers merely because Shoal has made them. On Docker, they would stay."""
        forces = self.renews_anonymous_volumes or "--force-recreate" in self.arguments
        return self.verb in STARTING_VERBS and not forces


def read_client(process: int) -> Client:
    """Return what a process of this machine is doing."""
    words = [""]
    with suppress(OSError):  # it has ended
        words = os.fsdecode(Path(f"/proc/{process}/cmdline").read_bytes()).replace("=", "\0").split("\0")
    if "compose" in PurePath(words[0]).name:
        for place, (before, word) in enumerate(itertools.pairwise(words), start=1):
            if (
                word in (*STARTING_VERBS, *STOPPING_VERBS, *_OTHER_VERBS)
                and before not in _OPTIONS_WITH_NAMES
            ):
                return Client(word, tuple(words[place + 1 :]))
    return Client()
