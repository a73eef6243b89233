"""Finds the credentials of a ready client: in its workload, or else in the settings of its server."""

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from shoal.databases.credentials import Login, mask_password
from shoal.docker.deployment.tracker import DockerClient
from shoal.play.ready_clients.login_files import logins_in_file
from shoal.play.ready_clients.settings import ServerSettings, read_server_settings
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.masking.known import known_secrets
from shoal.system.masking.rules import Source

FURTHER_PASSWORDS_MAX = 4
"""These passwords are guesses, and each wrong one costs a rejected login at each port."""
_PASSWORD_VARIABLE = re.compile(r"(?i)(?:^|_)(?:PASS|PASSWORD|PASSWD)$")
"""Matches the variables from which an entrypoint of the user's own may take the password."""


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
        Account("PATRONI_SUPERUSER_PASSWORD", "PATRONI_SUPERUSER_USERNAME", "postgres"),
        Account("PGPASSWORD_SUPERUSER", "PGUSER_SUPERUSER", "postgres"),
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


async def find_logins(spec: ScenarioTraffic, server: str, docker: DockerClient) -> list[Login]:
    """Return the credentials to try with the server in a container, the best first. Raises StepFailed."""
    settings = await read_server_settings(server, docker)
    database = spec.database or await _first_value(settings, DATABASES.get(spec.system, ()))
    known: dict[str, tuple[str, str]] = {}  # by the name under which reports mask the password
    users: list[str] = []
    for account in ACCOUNTS[spec.system]:
        user = await settings.look_up(account.user) or account.default_user
        if spec.user not in (None, user):
            continue
        if spec.password is None and (found := await _password_of(account, settings)) is not None:
            known[account.password.lstrip("-")] = user, found
        elif user:
            users.append(user)
    without_password = [(user, spec.password or "") for user in users or [spec.user or ""]]
    further: dict[str, tuple[str, str]] = {}
    if spec.password is None:
        known |= {
            name: login
            for name, login in (await _logins_in_files(spec.system, settings)).items()
            if spec.user in (None, login[0])
        }
        further = _further_passwords(settings, without_password[0][0])
    docker.found_passwords |= {f"{server}/{name}": found for name, (_, found) in (further | known).items()}
    mask_password(spec.system, spec.password)
    known_secrets.add_variables(docker.found_passwords, Source.AMBIENT)
    pairs = dict.fromkeys([*known.values(), *without_password, *further.values()])
    if database or spec.system != "postgres":
        return [Login(user, password, database) for user, password in pairs]
    # The official image creates a database with the user's name. Patroni does not.
    return [Login(user, password, name) for user, password in pairs for name in (user, "postgres")]


async def _logins_in_files(system: str, settings: ServerSettings) -> dict[str, tuple[str, str]]:
    texts = [*await settings.read_files(), await settings.look_up("PATRONI_CONFIGURATION")]
    logins = [login for text in texts for login in logins_in_file(system, text)]
    return {
        # NATS reads $NAME from its environment.
        f"password-{number}": (
            user,
            settings.variables.get(password[1:], password) if password[:1] == "$" else password,
        )
        for number, (user, password) in enumerate(logins[:FURTHER_PASSWORDS_MAX], start=1)
    }


def _further_passwords(settings: ServerSettings, user: str) -> dict[str, tuple[str, str]]:
    names = [name for name, value in settings.variables.items() if value and _PASSWORD_VARIABLE.search(name)]
    return {name: (user, settings.variables[name]) for name in names[:FURTHER_PASSWORDS_MAX]}


async def _password_of(account: Account, settings: ServerSettings) -> str | None:
    """Return an account's password, which may be empty; None if it is not known."""
    if await _first_value(settings, account.random_if):
        return None
    password = await settings.look_up(account.password)
    return password if password or await _first_value(settings, account.empty_if) else None


async def _first_value(settings: ServerSettings, names: Sequence[str]) -> str:
    return next(filter(None, [await settings.look_up(name) for name in names]), "")
