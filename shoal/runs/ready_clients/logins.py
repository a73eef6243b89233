"""Finds the credentials of a ready client: in its workload, or else in the settings of its server."""

import re
from collections.abc import Sequence

from shoal.databases.catalog import SYSTEMS
from shoal.databases.credentials import Login, mask_password
from shoal.databases.record import Account, Database
from shoal.docker.deployment.tracker import DockerClient
from shoal.runs.ready_clients.settings import ServerSettings, read_server_settings
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.masking.known import known_secrets
from shoal.system.masking.rules import Source

FURTHER_PASSWORDS_MAX = 4
"""These passwords are guesses, and each wrong one costs a rejected login at each port."""
_PASSWORD_VARIABLE = re.compile(r"(?i)(?:^|_)(?:PASS|PASSWORD|PASSWD)$")
"""Matches the variables from which an entrypoint of the user's own may take the password."""


async def find_logins(spec: ScenarioTraffic, server: str, docker: DockerClient) -> list[Login]:
    """Return the credentials to try with the server in a container, the best first. Raises StepFailed."""
    settings = await read_server_settings(server, docker)
    record = SYSTEMS[spec.system]
    database = spec.database or await _first_value(settings, record.database_variables)
    known: dict[str, tuple[str, str]] = {}  # by the name under which reports mask the password
    users: list[str] = []
    for account in record.accounts:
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
            for name, login in (await _logins_in_files(record, settings)).items()
            if spec.user in (None, login[0])
        }
        further = _further_passwords(settings, without_password[0][0])
    docker.found_passwords |= {f"{server}/{name}": found for name, (_, found) in (further | known).items()}
    mask_password(spec.system, spec.password)
    known_secrets.add_variables(docker.found_passwords, Source.AMBIENT)
    pairs = dict.fromkeys([*known.values(), *without_password, *further.values()])
    if database:
        return [Login(user, password, database) for user, password in pairs]
    return [
        Login(user, password, name) for user, password in pairs for name in record.default_databases(user)
    ]


async def _logins_in_files(record: Database, settings: ServerSettings) -> dict[str, tuple[str, str]]:
    texts = await settings.read_files()
    texts += [await settings.look_up(name) for name in record.configuration_variables]
    logins = [login for text in texts for login in record.logins_in_file(text)]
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
