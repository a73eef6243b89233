"""Collects what a service and its image declare about a server: whether one runs, and where its data lies."""

from __future__ import annotations

import posixpath
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from typing import Any

from shoal.node.model.access import is_path_in_folders
from shoal.scenario.compose import databases
from shoal.scenario.compose.binds import binds_of, declared_data_folders
from shoal.scenario.compose.placed import ComposeProjectOnHosts
from shoal.scenario.compose.server_settings import (
    CONFIG_OPTIONS,
    CONFIG_SUFFIXES,
    DATA_VARIABLES,
    KINDS,
    OTHER_KIND,
    ServerKind,
    mounted_config_files,
    read_settings,
)
from shoal.scenario.schema.systems import SYSTEMS

STOCK_ENTRYPOINTS = ("docker-entrypoint.sh", "entrypoint.sh")
NOT_DATA = (
    "/docker-entrypoint-initdb.d", "/etc", "/mosquitto/log", "/opt/emqx/log", "/run", "/usr/local/etc",
    "/var/log", "/var/run",
)  # fmt: skip
"""Where a server has its settings, sockets and logs, also if its image declares a volume there."""
COMPLETED = "service_completed_successfully"


class ServiceFacts:
    """The facts about one service of a project. ``image`` is the `Config` of its image."""

    def __init__(self, project: ComposeProjectOnHosts, name: str, image: Mapping[str, Any]) -> None:
        self._project, self._name, self._image = project, name, image
        self._service = service = project.model["services"][name]
        self._binds = [bind for bind in binds_of(project) if bind.service == name]
        self._programs = databases.programs_of(service, image)
        self._entrypoint, self._command = databases.entrypoint_and_command(service, image)
        self.declared_folders = declared_data_folders(project, name)
        self.is_server_image = databases.is_server_image(service, image)
        self.targets = [posixpath.normpath(mount["target"]) for mount in service.get("volumes", ())]
        """Where the service mounts anything."""
        self.targets += [bind.target for bind in self._binds]

    @cached_property
    def runs_server(self) -> bool:
        """Whether the service names a server's port or program, or has the command of a server's image."""
        service = self._service
        if databases.declares_server_port(service) or not databases.PROGRAMS.isdisjoint(self._programs):
            return True
        is_stock = databases.image_name(service) in databases.IMAGES and "build" not in service
        has_only_options = all(word.startswith("-") for word in (service.get("command") or ())[:1])
        return is_stock and service.get("entrypoint") is None and (has_only_options or self._names_config)

    @cached_property
    def is_client(self) -> bool:
        """Whether the service runs the user's tests, or nothing but a server's client programs."""
        programs = self._own_programs - databases.WAITING_PROGRAMS
        is_known = bool(programs) and all(map(databases.is_client_program, programs))
        return not self.runs_server and (self._name in self._project.idle or is_known)

    @cached_property
    def serves_nobody(self) -> bool:
        """Whether the service only waits, or all services that depend on it wait for its end."""
        conditions = set(self._conditions_of_dependents)
        if (
            self.runs_server
            or conditions - {COMPLETED}
            or self._service.get("ports")
            or self._service.get("expose")
        ):
            return False
        only_waits = bool(self._own_programs) and self._own_programs <= databases.WAITING_PROGRAMS
        return only_waits or COMPLETED in conditions

    @cached_property
    def kind(self) -> ServerKind:
        """The kind of server that the service's program or image has."""
        ports = {port.partition("/")[0] for port in self._image.get("ExposedPorts") or ()}
        systems = [(KINDS[name], SYSTEMS[name]) for name in KINDS]
        by_program = [kind for kind, system in systems if not self._programs.isdisjoint(system.programs)]
        by_image = [
            kind
            for kind, system in systems
            if databases.image_name(self._service) in system.images or str(system.port) in ports
        ]
        return (*by_program, *by_image, OTHER_KIND)[0]

    @cached_property
    def data_directory(self) -> str:
        """The server's data directory if its settings are known, and otherwise "".

        They are known if a known server starts without a script, and is given no unread file.
        """
        words = [*self._entrypoint, *self._command]
        has_stock_entrypoint = bool(words) and posixpath.basename(words[0]) in STOCK_ENTRYPOINTS
        if has_stock_entrypoint and self._service.get("entrypoint") is None:
            words = words[1:]
        first = next(iter(words), "")
        if posixpath.basename(first) in databases.PROGRAMS - {"patroni", "pg_ctlcluster"}:
            words = words[1:]
        elif not (has_stock_entrypoint and (first.startswith("-") or self._names_config)):
            return ""
        directories = set(self._named_directories or self._default_directories)
        return directories.pop() if len(directories) == 1 and not self._has_unread_files(words) else ""

    def _has_unread_files(self, arguments: Sequence[str]) -> bool:
        """Return whether a server's arguments or settings name a file that may hold further settings."""
        words = " ".join(arguments).replace("=", " ").split()
        files = {word for word in words[:1] if not word.startswith("-")}
        files |= {
            word for word in words if word.endswith(CONFIG_SUFFIXES) or ("/" in word and "://" not in word)
        }
        files |= {value for name, value in self._settings if name in CONFIG_OPTIONS and "=" not in value}
        places = (*self.kind.data_settings, *self.kind.further_settings)
        folders = {value for name, value in self._settings if name in places and "$" not in value}
        includes = any(name.lstrip("!").startswith("include") for name, _ in self._settings)
        return includes or bool(files - folders - self._configs.keys())

    @cached_property
    def usual_folders(self) -> list[str]:
        """The volumes of a server's image, and the mounts at the usual places of servers' data."""
        is_server = self.runs_server or self.is_server_image
        volumes = [*map(posixpath.normpath, self._image.get("Volumes") or ())] if is_server else []
        volumes = [path for path in volumes if not is_path_in_folders(path, *NOT_DATA)]
        usual = {*databases.DATA_FOLDERS, *(f"{folder}/data" for folder in databases.DATA_FOLDERS)}
        return volumes + [target for target in self.targets if target in usual]

    @cached_property
    def data_folders(self) -> list[str]:
        """The paths in the container where its server, if it runs one, may keep its data."""
        if not (self.runs_server or self.is_server_image):
            return self.usual_folders
        further = self._paths(self.kind.further_settings, self._settings)
        if self.data_directory:
            return [self.data_directory, *further]
        default = self._default_directories if self.runs_server else []
        return [*self.usual_folders, *self._named_directories, *further, *default]

    def is_certain(self, data_folder: str) -> bool:
        """Return False if the option that names a data folder may belong to another program."""
        others = self._own_programs - databases.WAITING_PROGRAMS - databases.PROGRAMS
        has_other_programs = bool(others) and not self._programs.isdisjoint(("bash", "sh"))
        declared = [*self.usual_folders, *self._paths(self.kind.data_settings, self._data_variables)]
        return data_folder in declared or not has_other_programs

    @cached_property
    def own_files(self) -> tuple[str, ...]:
        """Patterns for all that the server writes into its data directory; empty if they are not known."""
        renamed = [value for name, value in self._settings if name in self.kind.file_settings]
        return (*self.kind.own_files, *map(posixpath.basename, renamed))

    @cached_property
    def mounts_its_data(self) -> bool:
        """Whether the service mounts a volume or a folder at its data directory."""
        folders = (*self.data_folders, *self.declared_folders)
        return any(is_path_in_folders(folder, *self.targets) for folder in folders)

    @property
    def _named_directories(self) -> list[str]:
        return self._paths(self.kind.data_settings, [*self._options, *self._data_variables])

    @property
    def _default_directories(self) -> list[str]:
        default = self.kind.default_directory
        return [posixpath.normpath(posixpath.join(self._working_directory, default))] if default else []

    def _paths(self, names: Collection[str], settings: Iterable[tuple[str, str]]) -> list[str]:
        values = [value for name, value in settings if name in names and "$" not in value]
        return [posixpath.normpath(posixpath.join(self._working_directory, value)) for value in values]

    @property
    def _working_directory(self) -> str:
        return posixpath.normpath(self._service.get("working_dir") or self._image.get("WorkingDir") or "/")

    @property
    def _own_programs(self) -> set[str]:
        """The programs of the command, without the image's entrypoint."""
        own = {"entrypoint": self._service.get("entrypoint") or [], "command": self._command}
        return databases.programs_of(own, {}) - databases.SHELL_WORDS

    @property
    def _names_config(self) -> bool:
        return any(word.endswith(".conf") for word in self._command[:1])

    @property
    def _conditions_of_dependents(self) -> list[str]:
        every = [other.get("depends_on", {}) for other in self._project.model["services"].values()]
        return [needed[self._name]["condition"] for needed in every if self._name in needed]

    @cached_property
    def _words(self) -> list[str]:
        return " ".join((*self._entrypoint, *self._command)).replace("=", " ").split()

    @cached_property
    def _configs(self) -> dict[str, str]:
        texts = mounted_config_files(self._project.model, self._service, self._binds, self._words)
        if self.kind is KINDS["redis"]:  # it has no default file, and other programs have a `dir` too
            return {path: text for path, text in texts.items() if path in self._words}
        return texts

    @cached_property
    def _options(self) -> list[tuple[str, str]]:
        lines = [" ".join((*self._entrypoint, *self._command)), *self._configs.values()]
        return [*read_settings("\n".join(lines))]

    @cached_property
    def _variables(self) -> dict[str, str]:
        variables = dict(entry.partition("=")[::2] for entry in self._image.get("Env") or ())
        variables |= self._service.get("environment") or {}
        return {name: value for name, value in variables.items() if value}

    @property
    def _data_variables(self) -> list[tuple[str, str]]:
        return [(name.lower(), value) for name, value in self._variables.items() if name in DATA_VARIABLES]

    @cached_property
    def _settings(self) -> list[tuple[str, str]]:
        """The options and all variables, which may hold further options."""
        lines = (f"{name}={value}" for name, value in self._variables.items())
        return [*self._options, *read_settings("\n".join(lines))]
