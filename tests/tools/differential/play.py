"""Plays a script against one engine with the docker command, and notes what each line came to."""

import contextlib
import os
import re
import shlex
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from shoal.docker.api.errors import EngineApiError
from tests.support.raw_engine import RawEngineClient
from tests.tools.differential.normalise import MARKS, RANDOM_NAME, has_unknown_id, normalise
from tests.tools.differential.script import FOLDER, SWARM, Script, Step

COMMAND_S_MAX = 30
RETRY_S_MAX = 10.0
RETRY_PAUSE_S = 0.1
PREDEFINED = ("bridge", "host", "none")

_SUBSTITUTION = re.compile(r"\$\((docker [^)]+)\)")


class Stopped(Exception):
    """Somebody else has set ``Player.stopped``."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """What is compared of one command: its exit code and its normalised output."""

    code: int
    out: str
    err: str

    def lines(self) -> list[str]:
        """As a reader sees it."""
        words = [f"exit code {self.code}"]
        words += [f"stdout: {line}" for line in self.out.splitlines()]
        return words + [f"stderr: {line}" for line in self.err.splitlines()]


@dataclass(frozen=True, slots=True)
class Way:
    """How the docker command reaches an engine: what stands before it, and its DOCKER_HOST."""

    docker_host: str
    before: tuple[str, ...] = ()


@dataclass
class Player:
    """One engine, at its socket. ``home`` is where the docker command keeps its own files."""

    socket: Path
    home: Path
    names: dict[str, str] = field(default_factory=dict)
    stopped: threading.Event = field(default_factory=threading.Event)
    """Set from another thread when nobody wants the rest any more."""
    command_s_max: int = COMMAND_S_MAX
    timeout_s: float = RETRY_S_MAX
    """How long a command is given again that waits for something."""

    def __post_init__(self) -> None:
        self._engine = RawEngineClient(self.socket, COMMAND_S_MAX)

    def play(self, script: Script) -> list[Outcome]:
        """Every step's outcome, from a clean engine on."""
        if self.stopped.is_set():
            raise Stopped
        self.clean()
        self.names.clear()
        begin = _now()
        return [self._outcome(step, script, begin) for step in script.steps]

    def way(self, host: int) -> Way:
        """To the engine of a host."""
        assert host == 1, "there is only one"
        return Way(f"unix://{self.socket}")

    def clean(self) -> None:
        """Remove all containers, and all networks that a script made. Raises EngineApiError."""
        containers = self._engine.request_json("GET", "/containers/json?all=1")
        with ThreadPoolExecutor(max_workers=8) as several:
            list(several.map(self._remove, [container["Id"] for container in containers]))
        for network in self._engine.request_json("GET", "/networks"):
            if network["Name"] not in PREDEFINED:
                self._engine.request_json("DELETE", f"/networks/{network['Id']}")

    def _remove(self, container: str) -> None:
        with contextlib.suppress(EngineApiError):  # it may go by itself meanwhile
            self._engine.request_json("DELETE", f"/containers/{container}?force=1&v=1")

    def _outcome(self, step: Step, script: Script, begin: str) -> Outcome:
        if self.stopped.is_set():
            raise Stopped
        code, out, err = self._until_it_is_so(step, begin)
        if has_unknown_id(out + err, self.names):
            self.learn_names()
        streams = [normalise(text, self.names, script.text) for text in (out, err)]
        for mark in step.marks:
            if mark in MARKS:
                streams = [MARKS[mark](text) for text in streams]
        return Outcome(code, *streams)

    def _until_it_is_so(self, step: Step, begin: str) -> tuple[int, str, str]:
        """The outcome of a step, or, if it is to be given again, the first that it waits for."""
        deadline = time.monotonic() + self.timeout_s
        while True:
            done = self.run(step.command, begin, step.host)
            is_so = (done[0] == 0 or not step.retried) and step.has_come(done[1] + done[2])
            if is_so or time.monotonic() > deadline or self.stopped.is_set():
                return done
            time.sleep(RETRY_PAUSE_S)

    def run(self, command: str, begin: str = "", host: int = 1) -> tuple[int, str, str]:
        """The exit code, stdout and stderr of a docker command."""
        command = command.replace("$BEGIN", begin).replace("$NOW", _now())
        command = _SUBSTITUTION.sub(lambda found: self.run(found[1], begin)[1].strip(), command)
        way = self.way(host)
        done = subprocess.run(
            # The docker command forwards SIGTERM to the container: only SIGKILL surely ends one that hangs.
            [*way.before, "timeout", "-s", "KILL", str(self.command_s_max), *shlex.split(command)],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            cwd=FOLDER / SWARM,
            env={
                "DOCKER_HOST": way.docker_host,
                "HOME": str(self.home),
                "PATH": os.environ["PATH"],
                "TZ": "UTC",
            },
            check=False,
        )
        return done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")

    def learn_names(self) -> None:
        """Ask who has which identity. What is gone keeps the name that it had."""
        with contextlib.suppress(EngineApiError):
            for container in self._engine.request_json("GET", "/containers/json?all=1"):
                self.names[container["Id"]] = f"container {_own_name(container['Names'])}"
            for network in self._engine.request_json("GET", "/networks"):
                self.names[network["Id"]] = f"network {network['Name']}"


def _own_name(names: list[str]) -> str:
    """A container is also listed under its links: /other/alias."""
    name = next(name for name in names if name.count("/") == 1).lstrip("/")
    return "with a random name" if RANDOM_NAME.fullmatch(name) else name


def _now() -> str:
    """Seconds since 1970 with nine decimals, as `docker events --since` takes them."""
    return f"{time.time_ns() / 1e9:.6f}"
