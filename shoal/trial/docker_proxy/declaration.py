"""Compares the project that the tests' Compose commands define with the project that Shoal has started.

Compose writes its files, env files and name into the labels of each container. With those, and with the
environment of its process, `docker compose config` prints the project that the tests mean.
"""

import asyncio
import json
import os
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from shoal.docker.compose import deploy
from shoal.docker.compose.hooks import without_inherited_keys
from shoal.docker.compose.idle import ALL_PROFILES, with_services_enabled
from shoal.docker.compose.names import PROJECT_LABEL, SERVICE_LABEL, Model
from shoal.docker.compose.placed import without_keys
from shoal.docker.compose.program import secrets
from shoal.docker.compose.program.builds import with_prebuilt_images
from shoal.docker.compose.program.project_files import compose_command, run_command
from shoal.docker.compose.program.refusals import describe_unsupported_keys
from shoal.docker.compose.program.variable_files import with_values_of_variables
from shoal.docker.deployment.commands import last_line
from shoal.system.masking.known import known_secrets
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.command_lines import read_client
from shoal.trial.stage.plugins.link import without_plugins

FILES_LABEL, ENV_FILES_LABEL = f"{PROJECT_LABEL}.config_files", f"{PROJECT_LABEL}.environment_file"
FOLDER_LABEL, HASH_LABEL = f"{PROJECT_LABEL}.working_dir", "com.docker.compose.config-hash"
KNOWN_MAX = 1000
"""Each comparison runs `docker compose config`, so its result is kept. A full table is cleared."""
QUIET_S = 3.0
"""Compose creates all containers of one command within this time of each other."""


@dataclass(frozen=True, slots=True)
class Definition:
    """A project, as its Compose ``files`` and the tests define it."""

    model: Model
    files: tuple[Path, ...]
    reason: str = ""
    """Why it differs from the project that was started before."""
    needs_one_host: bool = False
    own_services: frozenset[str] = frozenset()
    """The services that end by themselves, and that the tests start. Shoal does not start them."""
    has_prepared_files: bool = False
    """Whether the tests have written the files for its builds and mounts before Shoal starts it."""
    is_renamed: bool = False
    """Whether it has got its name from the tests."""


class ProjectRedefined(Exception):
    """The tests need another project than the running one, so Shoal must start again."""

    def __init__(self, definition: Definition) -> None:
        super().__init__(definition.reason)
        self.definition = definition


@dataclass(slots=True)
class Declarations:
    """Learns from the tests what the project is. ``started`` is the running project."""

    started: Definition
    named_files: tuple[Path, ...] = ()
    """The Compose files, if the user has named them. They win over a part of them that the tests name."""
    is_fixed: bool = False
    """Whether the experiments have begun, so that the project cannot change any more."""
    wanted: Definition | None = None
    _is_asked: asyncio.Event = field(default_factory=asyncio.Event)
    _known: dict[tuple[str, ...], bool] = field(default_factory=dict)

    @property
    def latest(self) -> Definition:
        """The project with all changes that the tests have asked for."""
        return self.wanted or self.started

    def ask_for(self, definition: Definition) -> None:
        """Note that the project must start again. Raises Unsupported if it is too late for that."""
        if self.is_fixed:
            raise Unsupported(f"{definition.reason}, which they did not do in their first runs")
        self.wanted = definition
        self._is_asked.set()

    async def wait_for_other_project(self) -> None:
        """Return once the tests have asked for another project, and Compose has created all of it."""
        await self._is_asked.wait()
        while self._is_asked.is_set():
            self._is_asked.clear()
            await asyncio.sleep(QUIET_S)

    def leave_to_tests(self, name: str) -> None:
        """Ask for the project without a service that the tests run as a command. Raises Unsupported."""
        latest = self.latest
        model = {**latest.model, "services": without_keys(latest.model["services"], name)}
        reason = f"the tests start {name}, which ends by itself and so counts as a part of them"
        self.ask_for(replace(latest, model=model, reason=reason, own_services=latest.own_services | {name}))

    @property
    def may_lack_prepared_files(self) -> bool:
        """Whether the running project may be older than the files that the tests prepare for it."""
        return not (self.is_fixed or self.latest.has_prepared_files)

    def start_with_prepared_files(self, reason: str) -> None:
        """Ask for another start of the same project. One is enough, since each run prepares the same."""
        if self.may_lack_prepared_files:
            self.ask_for(replace(self.latest, reason=reason, has_prepared_files=True))

    def adopt_name(self, name: str) -> None:
        """Ask for the project under the tests' name, from which its containers get their names in DNS.

        It is renamed only once, since some tests invent a name for each run.
        """
        latest = self.latest
        if name != latest.model["name"] and not (self.is_fixed or latest.is_renamed):
            reason = f"the tests call the project {name}"
            self.ask_for(replace(latest, model=_renamed(latest.model, name), reason=reason, is_renamed=True))

    async def learn(self, labels: Mapping[str, str], client: int, replica: int) -> bool:
        """Take the labels of a container that the Compose process ``client`` creates. Raises Unsupported.

        Return whether it is a service of the project. ``replica`` is its number, or 0 for `compose run`.
        """
        name = labels[SERVICE_LABEL]
        if name not in self.latest.own_services and name == read_client(client).exit_code_source:
            self.leave_to_tests(name)
        key = name, labels.get(HASH_LABEL, ""), labels.get(FILES_LABEL, ""), str(replica)
        if key not in self._known:
            if len(self._known) >= KNOWN_MAX:
                self._known.clear()
            files = self._files_in(labels)
            declared = await asyncio.to_thread(_read_declared, files, labels, client)
            self._known[key] = self._compare(declared, files, name, replica)
        return self._known[key]

    def _compare(self, declared: Model, files: tuple[Path, ...], name: str, replica: int) -> bool:
        latest = self.latest
        running = latest.model["services"]
        if name not in declared["services"]:
            raise Unsupported(f"its Compose files do not define {name} any more")
        if self.named_files and running.keys().isdisjoint(declared["services"]):
            return False  # a second project, which belongs to the tests
        needed = [name] if replica else [*declared["services"][name].get("depends_on", ())]
        model = _with_services(declared, [*running, *needed], latest.own_services)
        services = {
            other: _scaled_like(service, running.get(other)) for other, service in model["services"].items()
        }
        if name in services and replica > deploy.replica_count(services[name]):
            services[name] = _with_replicas(services[name], replica)
        changed = [
            other
            for other in (name, *needed)
            if other in services and _comparable(services[other]) != _comparable(running.get(other, {}))
        ]
        if changed:
            model = {**model, "services": services}
            if reason := next(describe_unsupported_keys(model), None):
                raise Unsupported(reason)
            how = f"define {changed[0]} otherwise" if changed[0] in running else f"also start {changed[0]}"
            self.ask_for(replace(latest, model=model, files=files, reason=f"the tests {how}"))
        return name in services

    def _files_in(self, labels: Mapping[str, str]) -> tuple[Path, ...]:
        files = tuple(Path(name) for name in labels.get(FILES_LABEL, "").split(","))
        if not all(file.is_absolute() and file.is_file() for file in files):
            raise Unsupported("Compose has read it from no file that Shoal can read again: save it in a file")
        return self.named_files if set(files) < set(self.named_files) else files


def _read_declared(files: tuple[Path, ...], labels: Mapping[str, str], client: int) -> Model:
    """Return the project with all profiles, as the Compose process ``client`` sees it."""
    try:
        entries = Path(f"/proc/{client}/environ").read_bytes().split(b"\0")
        folder = os.readlink(f"/proc/{client}/cwd")
    except OSError as error:
        raise Unsupported(f"the variables of its Compose process cannot be read: {error}") from None
    variables = without_plugins(dict(os.fsdecode(entry).split("=", 1) for entry in entries if b"=" in entry))
    variables.pop("DOCKER_CLI_PLUGIN_SOCKET", None)  # it leads to the docker command that has started it
    options = ["--project-name", labels[PROJECT_LABEL], "--project-directory", labels[FOLDER_LABEL]]
    options += [f"--file={file}" for file in files]
    options += [f"--env-file={file}" for file in labels.get(ENV_FILES_LABEL, "").split(",") if file]
    command = *compose_command(), *options, "--profile=*", "config", "--format=json"
    done = run_command(*command, env=variables, cwd=folder)
    if done.returncode:
        raise Unsupported(f"Compose cannot read it: {known_secrets.mask_text(last_line(done.stderr))}")
    model = json.loads(done.stdout)
    secrets.learn_project_secrets(files, model, {}, lambda _: None)
    return with_values_of_variables(with_prebuilt_images(without_inherited_keys(model)), files, variables)


def _with_services(whole: Model, names: list[str], left_out: frozenset[str]) -> Model:
    """Return the part of a project that has these services, and what they need."""
    empty = {**without_keys(whole, "networks", "volumes", "secrets", "configs"), "services": {}}
    return with_services_enabled({**empty, ALL_PROFILES: whole}, set(names) - left_out)


def _renamed(model: Model, name: str) -> Model:
    """Return a project as Compose prints it under another name."""
    renamed = {**model, "name": name}
    for section in model.keys() & {"networks", "volumes"}:
        renamed[section] = dict(model[section])
        for key, entry in model[section].items():
            if (entry or {}).get("name") == f"{model['name']}_{key}":
                renamed[section][key] = {**entry, "name": f"{name}_{key}"}
    if ALL_PROFILES in model:
        renamed[ALL_PROFILES] = _renamed(model[ALL_PROFILES], name)
    return renamed


def _scaled_like(service: deploy.Service, running: deploy.Service | None) -> deploy.Service:
    """Keep the replicas that an earlier `--scale` has asked for."""
    count = deploy.replica_count(running) if running else 0
    return _with_replicas(service, count) if count > deploy.replica_count(service) else service


def _with_replicas(service: deploy.Service, count: int) -> deploy.Service:
    return {**without_keys(service, "scale"), "deploy": {**service.get("deploy", {}), "replicas": count}}


def _comparable(service: deploy.Service) -> Mapping[str, object]:
    """Leave out the keys that depend on the active profiles, and do not change the container."""
    return without_keys(service, "depends_on", "profiles")
