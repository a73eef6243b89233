"""Finds the credentials of a ready client: in its workload, or else in the settings of its server."""

from __future__ import annotations

import io
import json
import tarfile
from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple
from urllib.parse import quote

from shoal.masking.known import REFERENCE, known_secrets
from shoal.masking.rules import Source
from shoal.scenario.docker.client import DockerClient, error_message, ok
from shoal.scenario.docker.stores import Login
from shoal.scenario.ready.settings import ServerSettings
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.worlds.failure_facts import FailureFacts
from shoal.scenario.worlds.testbed import StepFailed

_UNREADABLE = FailureFacts("credentials", is_unknown=True)


class Account(NamedTuple):
    """The environment variables or the command's options that define a user of a server."""

    password: str
    user: str = ""
    default_user: str = ""
    empty_if: tuple[str, ...] = ()
    """The variables that allow the password to be empty."""
    random_if: tuple[str, ...] = ()
    """The variables that replace the password with a random one."""


_EMPTY_ROOT = ("MYSQL_ALLOW_EMPTY_PASSWORD", "MARIADB_ALLOW_EMPTY_ROOT_PASSWORD", "ALLOW_EMPTY_PASSWORD")
_RANDOM_ROOT = ("MYSQL_RANDOM_ROOT_PASSWORD", "MARIADB_RANDOM_ROOT_PASSWORD")
_MYSQL = (
    Account("MARIADB_ROOT_PASSWORD", default_user="root", random_if=_RANDOM_ROOT),
    Account("MYSQL_ROOT_PASSWORD", default_user="root", empty_if=_EMPTY_ROOT, random_if=_RANDOM_ROOT),
    Account("MARIADB_PASSWORD", "MARIADB_USER"),
    Account("MYSQL_PASSWORD", "MYSQL_USER"),
)
ACCOUNTS: Mapping[str, Sequence[Account]] = {
    "consul": [Account("CONSUL_HTTP_TOKEN")],
    "etcd": [Account("ETCD_ROOT_PASSWORD", default_user="root")],
    "mariadb": _MYSQL,
    "mongodb": [
        Account("MONGO_INITDB_ROOT_PASSWORD", "MONGO_INITDB_ROOT_USERNAME"),
        Account("MONGODB_ROOT_PASSWORD", "MONGODB_ROOT_USER", "root"),
    ],
    "mysql": _MYSQL,
    "nats": [Account("--pass", "--user"), Account("--auth")],
    "postgres": [
        Account("POSTGRES_PASSWORD", "POSTGRES_USER", "postgres"),
        Account("POSTGRESQL_PASSWORD", "POSTGRESQL_USERNAME", "postgres"),
        Account("POSTGRESQL_POSTGRES_PASSWORD", default_user="postgres"),
        Account("PGPASSWORD", "PGUSER", "postgres"),
    ],
    "redis": [
        Account("--requirepass"),
        Account("REDIS_PASSWORD"),
        Account("VALKEY_PASSWORD"),
        Account("REDISCLI_AUTH"),
    ],
    "zookeeper": [],
}
"""In the order in which they are tried. Those whose password is not known come last."""
DATABASES = {
    "mariadb": ("MARIADB_DATABASE", "MYSQL_DATABASE"),
    "mysql": ("MYSQL_DATABASE", "MARIADB_DATABASE"),
    "postgres": ("POSTGRES_DB", "POSTGRESQL_DATABASE", "PGDATABASE"),
}


def mask_password(system: str, password: str | None) -> None:
    """Keep a ready client's password out of reports and saved scenarios."""
    if system:
        known_secrets.add_public_names([system])
    if password and not REFERENCE.search(password):
        known_secrets.add_variables({f"{system.upper()}_CLIENT_PASSWORD": password}, Source.AMBIENT)


async def find_logins(spec: ScenarioTraffic, container: str, docker: DockerClient) -> list[Login]:
    """Return the credentials to try for the clients in a container, the best first. Raises StepFailed."""
    server = spec.to if spec.to in docker.containers else container
    inspected = await docker.send_container_request(server, "GET", "/json")
    if not ok(inspected):
        raise StepFailed(f"the settings of {server} cannot be read: {error_message(inspected)}", _UNREADABLE)
    settings = ServerSettings(
        json.loads(inspected.text)["Config"], partial(_read_file, server, docker=docker)
    )
    database = spec.database or await _first_value(settings, DATABASES.get(spec.system, ()))
    known: list[tuple[str, str]] = []
    others: list[tuple[str, str]] = []
    for account in ACCOUNTS[spec.system]:
        user = await settings.look_up(account.user) or account.default_user
        if spec.user not in (None, user):
            continue
        if spec.password is None and (found := await _password_of(account, settings)) is not None:
            known.append((user, found))
            docker.found_passwords[f"{server}/{account.password.lstrip('-')}"] = found
        elif user:
            others.append((user, spec.password or ""))
    mask_password(spec.system, spec.password)
    known_secrets.add_variables(docker.found_passwords, Source.AMBIENT)
    return [
        Login(user, password, database or (user if spec.system == "postgres" else ""))
        for user, password in dict.fromkeys(known + others or [(spec.user or "", spec.password or "")])
    ]


async def _password_of(account: Account, settings: ServerSettings) -> str | None:
    """Return an account's password, which may be empty; None if it is not known."""
    if await _first_value(settings, account.random_if):
        return None
    password = await settings.look_up(account.password)
    return password if password or await _first_value(settings, account.empty_if) else None


async def _first_value(settings: ServerSettings, names: Sequence[str]) -> str:
    return next(filter(None, [await settings.look_up(name) for name in names]), "")


async def _read_file(container: str, path: str, docker: DockerClient) -> str:
    """Return the text of a file that a setting such as POSTGRES_PASSWORD_FILE names, or ""."""
    archive = await docker.send_container_request(container, "GET", f"/archive?path={quote(path)}")
    if ok(archive):
        with tarfile.open(fileobj=io.BytesIO(archive.text.encode())) as packed:
            if (member := packed.next()) and member.isfile() and (file := packed.extractfile(member)):
                return file.read().decode(errors="replace").rstrip("\n")
    return ""
