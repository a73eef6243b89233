"""What answer.sh has in a simulation and in the guest alike, and a lab's tests too: a shell and docker."""

import asyncio
import os
import re
import shutil
from collections.abc import Callable, Collection, Mapping
from contextlib import ExitStack, suppress
from pathlib import Path

from shoal.course.client_versions import describe_outdated_clients, needed_version
from shoal.course.lab import LabError
from shoal.course.students import SCRIPT
from shoal.docker.compose.program import compose_binary
from shoal.system.advice.packages import install_command

PRELUDE = Path(__file__).with_name("prelude.sh")
VIRTUAL_S_MAX = 600.0
TOO_LONG = f"it takes more than {VIRTUAL_S_MAX:g} virtual seconds"
PROCESSES_MAX = 128
OUTPUT_BYTES_MAX = 1 << 20
ERROR_LINES, ERROR_LINE_CHARACTERS = 5, 300
BUILDER_NOTICE = re.compile(rb"DEPRECATED: The legacy builder .*\n(?: .*\n)*\n?")
"""What docker prints before each build without BuildKit, which is Shoal's choice and not the student's."""
NON_ERROR_PREFIXES = ("WARNING: ", "Run 'docker", " Container ", " Network ", " Volume ")
"""Prefixes that docker and Compose give to stderr lines that are not errors."""
COMPOSE = "docker-compose"
TOOLS = {
    name: name for name in ("bc", "curl", "gawk", "jq", "make", "openssl", "perl", "python3", "wget", "yq")
} | {
    "envsubst": "gettext-base",
    "ip": "iproute2",
    "watch": "procps",
    "dig": "bind9-dnsutils",
    "nc": "netcat-openbsd",
    "ping": "iputils-ping",
}
"""The packages of the tools that a script may rely on. Any other unknown command is the student's mistake."""


def find_docker() -> Path:
    """Return the path of the docker command. Raises LabError."""
    if (found := shutil.which("docker")) is None:
        raise LabError(f"this lab needs the docker command, but no engine: {install_command('docker-cli')}")
    return Path(found).resolve()


def mentions(files: Mapping[str, bytes], word: str) -> bool:
    """Return whether a file has this word. It saves looking for programs that an answer does not name."""
    return any(has_word(content, word) for content in files.values())


def has_word(text: bytes, word: str) -> bool:
    """Return whether a text has this word, and not only a longer word that contains it."""
    return re.search(rf"\b{re.escape(word)}\b".encode(), text) is not None


def docker_programs(files: Mapping[str, bytes]) -> dict[str, Path]:
    """Return docker, and Compose if the answer may need it, by their names. Raises LabError."""
    programs = {"docker": find_docker()}
    if mentions(files, "compose"):
        with suppress(compose_binary.ComposeNotFound):  # the prelude reports it if the script calls it
            programs[COMPOSE] = compose_binary.compose_executable()
            if needed := needed_version(COMPOSE, files):  # another Compose on this machine may be newer
                programs[COMPOSE] = compose_binary.compose_executable(needed)
    return programs


def outdated_clients(files: Mapping[str, bytes]) -> tuple[str, ...]:
    """Describe the gaps that docker or Compose is too old for an answer. Raises LabError."""
    return describe_outdated_clients(docker_programs(files), files)


def link_compose_plugin(home: Path, programs: Path) -> None:
    """Make `docker compose` start the Compose that the script sees in the folder ``programs``."""
    (plugins := home / ".docker/cli-plugins").mkdir(parents=True)
    (plugins / COMPOSE).symlink_to(programs / COMPOSE)


def command() -> tuple[str, ...]:
    """Return the command that runs the answer.sh of the working directory."""
    return "/bin/bash", "-c", PRELUDE.read_text(), f"./{SCRIPT}"


def environment(home: Path, hosts: Path, programs: Path) -> dict[str, str]:
    """Return the script's variables. ``hosts`` has the API sockets, and ``programs`` has docker."""
    return {
        "PATH": f"{programs}:/usr/local/bin:/usr/bin:/bin",
        "HOME": str(home),
        "USER": "student",
        "LANG": "C.UTF-8",
        "TERM": "xterm",  # without it, `clear` and `tput` fail, which ends a script with `set -e`
        "SHOAL_HOSTS": str(hosts),
        "DOCKER_BUILDKIT": "0",  # as `shoal env` sets it
        "GOMAXPROCS": "1",  # with many CPUs, docker's threads would exceed the process limit
    }


def describe_missing_tools(commands: Collection[str], caller: str) -> list[str]:
    """Describe the common tools among the unknown ``commands``, with the way to install each."""
    return [
        f"the grader has no {name}, which {caller} has used: "
        + (compose_binary.install_instructions() if name == COMPOSE else install_command(TOOLS[name]))
        for name in sorted({COMPOSE, *TOOLS}.intersection(commands))
    ]


class ScriptMonitor:
    """Collects a script's output and the tools that it has missed, and tells when it must end."""

    def __init__(self) -> None:
        self.is_over = asyncio.Event()
        self.output = b""
        self.has_reached_end = False
        self._errors = b""
        self._missing: set[str] = set()
        self._stopped_because = ""

    def open_streams(self, opened: ExitStack) -> list[int]:
        """Return the script's file descriptors 1, 2 and 3, and read them until ``opened`` closes."""
        loop, ends = asyncio.get_running_loop(), []

        def read(end: int, record: Callable[[bytes], None]) -> None:
            record(os.read(end, OUTPUT_BYTES_MAX))

        for record in (self._record_output, self._record_error, self._record_unknown_commands):
            ours, theirs = os.pipe()
            os.fchmod(theirs, 0o622)  # the script's user opens it again for `>/dev/stderr`
            opened.callback(os.close, ours)
            opened.callback(os.close, theirs)
            loop.add_reader(ours, read, ours, record)
            opened.callback(loop.remove_reader, ours)
            ends.append(theirs)
        return ends

    def stop(self, because: str) -> None:
        """Ask for the end of the script, unless it is over."""
        if not self.is_over.is_set():
            self._stopped_because = because
            self.is_over.set()

    def _record_output(self, data: bytes) -> None:
        if len(self.output) + len(data) > OUTPUT_BYTES_MAX:
            self._errors = b""  # how much stderr has arrived by now is nondeterministic
            self.stop(f"it prints more than {OUTPUT_BYTES_MAX >> 20} MiB")
        else:
            self.output += data

    def _record_error(self, data: bytes) -> None:
        self._errors += data
        self._record_output(data)

    def _record_unknown_commands(self, data: bytes) -> None:
        lines = data.decode(errors="replace").splitlines()
        self._missing |= {COMPOSE, *TOOLS}.intersection(lines)
        self.has_reached_end |= "/end" in lines

    def missing_tools(self) -> list[str]:
        """Describe each common tool that the script has called in vain, with the way to install it."""
        return describe_missing_tools(self._missing, SCRIPT)

    def notes_for_student(self, warnings: Collection[str] = ()) -> list[str]:
        """Return the first error lines, except the cluster's ``warnings``, and why it was stopped."""
        lines = dict.fromkeys(BUILDER_NOTICE.sub(b"", self._errors).decode(errors="replace").splitlines())
        errors = [
            line
            for line in lines
            if line and line not in warnings and not line.startswith(NON_ERROR_PREFIXES)
        ]
        notes = [f"{SCRIPT} printed: {line[:ERROR_LINE_CHARACTERS]}" for line in errors[:ERROR_LINES]]
        if self._stopped_because:
            notes.append(f"{SCRIPT} was stopped, because {self._stopped_because}. What it had built counts.")
        return notes
