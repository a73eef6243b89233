"""Reads the variables, options and configuration files of a server's container and its processes."""

import io
import itertools
import posixpath
import re
import tarfile
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from functools import partial
from shlex import quote

from shoal.docker import api
from shoal.docker.api.containers import Config
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.processes import read_processes
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.processes import ProcessDetails
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed

FILES_MAX = 8
"""How many configuration files of a container are read."""
_CONFIGURATION_FILE = re.compile(r"[^\s'\"=<>]+\.(?:acl|cfg|cnf|conf|ya?ml)\b")
_UNREADABLE = FailureFacts("credentials", is_unknown=True)
_EXPANSION = r"\$\([^)]*\)|`[^`]*`|\$\{[^}]*\}|\$\w+"
_QUOTED = rf"""'[^']*'|"(?:{_EXPANSION}|\\.|[^"\\])*+\""""
_COMMENT_OR_WORD = re.compile(rf"#.*|((?:{_QUOTED}|{_EXPANSION}|\\.|[^\s;&|])+)")
_SPECIAL = re.compile(rf"({_QUOTED}|{_EXPANSION}|\\.)")
_SPECIAL_IN_QUOTES = re.compile(rf"""({_EXPANSION}|\\[$`"\\])""")
_VARIABLE = re.compile(r"\$\{?(?P<name>\w+)(?::?\?[^}]*|:?[-=](?P<default>[^}]*))?\}?")
_FILE_CONTENT = re.compile(r"(?:\$\(|`)\s*(?:cat\s|<)\s*(?P<path>\S+)\s*[)`]")
_OPTION = re.compile(r"--?(?P<name>[\w-]+)(?:(?P<separator>=|\s+)(?P<value>.*))?", re.DOTALL)


class _NeedsShell(Exception):
    """Only running the container's script would tell the value."""


async def read_server_settings(container: str, docker: DockerClient) -> ServerSettings:
    """Return the settings of a container, with those of the processes that run in it. Raises StepFailed."""
    try:
        config = (await docker.inspect(container)).config
    except EngineApiError as error:
        raise StepFailed(f"the settings of {container} cannot be read: {error}", _UNREADABLE) from None
    processes = (await read_processes(docker, container)).processes
    return ServerSettings(config, partial(_read_file, container, docker), processes)


async def _read_file(container: str, docker: DockerClient, path: str) -> str:
    """Return the text of a file that a setting such as POSTGRES_PASSWORD_FILE names, or ""."""
    try:
        archive = await docker.send_to_host_of(container, api.containers.archive(container, path))
    except EngineApiError:
        return ""
    with tarfile.open(fileobj=io.BytesIO(archive)) as packed:
        if (member := packed.next()) and member.isfile() and (file := packed.extractfile(member)):
            return file.read().decode(errors="replace").rstrip("\n")
    return ""


class ServerSettings:
    """The `Config` of a container, as its shell would expand it, and what its entrypoint has made of that.

    ``read_file`` returns the text of one of its files, or "".
    """

    def __init__(
        self,
        config: Config,
        read_file: Callable[[str], Awaitable[str]],
        processes: Sequence[ProcessDetails] = (),
    ) -> None:
        self._read_file = read_file
        variables = [
            *(entry for process in processes for entry in process.environment),
            *(config.env or ()),
        ]
        self._values: dict[str, str] = dict(entry.partition("=")[::2] for entry in variables)
        self._unexpanded: dict[str, str] = {}
        command = [*(config.entrypoint or ()), *(config.cmd or ())]
        self._commands = [(process.folder, process.command) for process in processes]
        self._commands.append((config.working_dir or "/", tuple(command)))
        words = [word for _, command in self._commands for word in (*_shell_words(command), "")]
        for word, following in itertools.pairwise([*words, ""]):
            if option := _OPTION.fullmatch(word):
                self._unexpanded[f"--{option['name']}"] = option["value"] or following
            elif assignment := re.fullmatch(r"(\w+)=(.*)", word):
                self._unexpanded[assignment[1]] = assignment[2]

    @property
    def variables(self) -> Mapping[str, str]:
        """The environment variables."""
        return self._values

    async def read_files(self) -> list[str]:
        """Return the texts of the configuration files that the commands name."""
        paths = dict.fromkeys(
            posixpath.join(folder, path)
            for folder, command in self._commands
            for path in _CONFIGURATION_FILE.findall(" ".join(command))
        )
        return [await self._read_file(path) for path in list(paths)[:FILES_MAX]]

    async def look_up(self, name: str) -> str:
        """Return the value of a variable or an `--option`; "" if it is not set, or cannot be known."""
        if not self._values.get(name) and name in self._unexpanded:
            try:
                self._values[name] = await self._expand(self._unexpanded.pop(name))
            except _NeedsShell:
                self._values[name] = ""
        if not self._values.get(name) and (path := self._values.get(f"{name}_FILE")):
            self._values[name] = await self._read_file(path)
        return self._values.get(name, "")

    async def _expand(self, word: str, special: re.Pattern[str] = _SPECIAL) -> str:
        pieces = special.split(word)
        pieces[1::2] = [await self._expand_piece(piece) for piece in pieces[1::2]]
        return "".join(pieces)

    async def _expand_piece(self, piece: str) -> str:
        if piece.startswith("\\"):
            return piece[1:]
        if piece.startswith("'"):
            return piece[1:-1]
        if piece.startswith('"'):
            return await self._expand(piece[1:-1], _SPECIAL_IN_QUOTES)
        if variable := _VARIABLE.fullmatch(piece):
            return await self.look_up(variable["name"]) or await self._expand(variable["default"] or "")
        if file := _FILE_CONTENT.fullmatch(piece):
            return await self._read_file(await self._expand(file["path"]))
        raise _NeedsShell


def _shell_words(command: Sequence[str]) -> Iterator[str]:
    """Yield the words of a command, and of the script in `sh -c SCRIPT`, with the quotes of a shell."""
    for previous, word in itertools.pairwise(["", *command]):
        if re.fullmatch(r"-[elux]*c[elux]*", previous):
            yield from filter(None, _COMMENT_OR_WORD.findall(word.replace("\\\n", "")))
        elif (option := _OPTION.fullmatch(word)) and option["separator"]:
            # Redis reads the one word `--requirepass "secret"` as a line of its configuration.
            value = option["value"] if option["separator"] == "=" else option["value"].strip("\"'")
            yield f"--{option['name']}={quote(value)}"
        else:
            yield quote(word)
