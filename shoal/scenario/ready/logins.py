"""Finds the credentials of a ready client: in its workload, or else in the settings of its server."""

from __future__ import annotations

import io
import itertools
import json
import shlex
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from string import Template
from typing import NamedTuple
from urllib.parse import quote

from shoal.masking.known import REFERENCE, known_secrets
from shoal.masking.rules import Source
from shoal.scenario.docker.client import DockerClient, error_message, ok
from shoal.scenario.docker.stores import Login
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.worlds.failure_facts import FailureFacts
from shoal.scenario.worlds.testbed import StepFailed

_UNREADABLE = FailureFacts("credentials", is_unknown=True)


class Account(NamedTuple):
    """The environment variables or the command's options that define a user of a server."""

    password: str
    user: str = ""
    default_user: str = ""


_MYSQL = (
    Account("MARIADB_ROOT_PASSWORD", default_user="root"),
    Account("MYSQL_ROOT_PASSWORD", default_user="root"),
    Account("MARIADB_PASSWORD", "MARIADB_USER"),
    Account("MYSQL_PASSWORD", "MYSQL_USER"),
)
ACCOUNTS: Mapping[str, Sequence[Account]] = {
    "consul": [Account("CONSUL_HTTP_TOKEN")],
    "etcd": [Account("ETCD_ROOT_PASSWORD", default_user="root")],
    "mariadb": _MYSQL,
    "mongodb": [Account("MONGO_INITDB_ROOT_PASSWORD", "MONGO_INITDB_ROOT_USERNAME")],
    "mysql": _MYSQL,
    "nats": [Account("--pass", "--user"), Account("--auth")],
    "postgres": [
        Account("POSTGRES_PASSWORD", "POSTGRES_USER", "postgres"),
        Account("PGPASSWORD", "PGUSER", "postgres"),
    ],
    "redis": [Account("--requirepass"), Account("REDIS_PASSWORD"), Account("REDISCLI_AUTH")],
    "zookeeper": [],
}
"""The first account that has a password is used."""
DATABASES = {
    "mariadb": ("MARIADB_DATABASE", "MYSQL_DATABASE"),
    "mysql": ("MYSQL_DATABASE", "MARIADB_DATABASE"),
    "postgres": ("POSTGRES_DB", "PGDATABASE"),
}


def mask_password(system: str, password: str | None) -> None:
    """Keep a ready client's password out of reports and saved scenarios."""
    if password and not REFERENCE.search(password):
        known_secrets.add_public_names([system])
        known_secrets.add_variables({f"{system.upper()}_CLIENT_PASSWORD": password}, Source.AMBIENT)


async def find_login(spec: ScenarioTraffic, container: str, docker: DockerClient) -> Login:
    """Return the credentials for the clients in a container. Raises StepFailed."""
    server = spec.to if spec.to in docker.containers else container
    inspected = await docker.send_container_request(server, "GET", "/json")
    if not ok(inspected):
        raise StepFailed(f"the settings of {server} cannot be read: {error_message(inspected)}", _UNREADABLE)
    settings = _settings_of(json.loads(inspected.text)["Config"])

    async def look_up(name: str) -> str:
        if not settings.get(name) and (path := settings.get(f"{name}_FILE")):
            return await _read_file(server, path, docker)
        return settings.get(name, "")

    user, password, database = spec.user, spec.password, spec.database
    for account in ACCOUNTS[spec.system]:
        name = spec.user if spec.user and password is not None else await look_up(account.user)
        name = name or account.default_user
        user = user or name
        if password is None and spec.user in (None, name) and (found := await look_up(account.password)):
            user, password = name, found
    for variable in DATABASES.get(spec.system, ()):
        database = database or await look_up(variable)
    mask_password(spec.system, password)
    return Login(user or "", password or "", database or "")


def _settings_of(config: Mapping[str, Sequence[str] | None]) -> dict[str, str]:
    """Return a container's environment variables, and the value of each `--option` of its command."""
    settings = dict(entry.partition("=")[::2] for entry in config.get("Env") or ())
    words = list(
        _split_shell_lines([*(config.get("Entrypoint") or ()), *(config.get("Cmd") or ())], settings)
    )
    for word, following in itertools.pairwise([*words, ""]):
        if word.startswith("--"):
            option, has_value, value = word.partition("=")
            settings[option] = value if has_value else following
    return settings


def _split_shell_lines(command: Sequence[str], environment: Mapping[str, str]) -> Iterator[str]:
    for previous, word in itertools.pairwise(["", *command]):
        if previous in ("-c", "-ec", "-euc"):
            try:
                yield from (Template(part).safe_substitute(environment) for part in shlex.split(word))
            except ValueError:
                continue  # only a shell understands this script
        else:
            yield word


async def _read_file(container: str, path: str, docker: DockerClient) -> str:
    """Return the text of a file that a variable such as POSTGRES_PASSWORD_FILE names."""
    archive = await docker.send_container_request(container, "GET", f"/archive?path={quote(path)}")
    if ok(archive):
        with tarfile.open(fileobj=io.BytesIO(archive.text.encode())) as packed:
            if (member := packed.next()) and member.isfile() and (file := packed.extractfile(member)):
                return file.read().decode(errors="replace").rstrip("\n")
    advice = "give the workload its `user` and `password`"
    raise StepFailed(f"{path} in {container} cannot be read: {advice}", _UNREADABLE)
