"""Collects the secrets and configs that are mounted into a task's container.

Unless the service specifies another path, a secret is mounted at /run/secrets/NAME, and a config at /NAME.

Source: moby, container/container_unix.go (SecretMounts, ConfigMounts).
"""

import posixpath
import re
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from ..errors import Failed
from ..model.service import TaskRecord
from ..model.service_spec import SecretOrConfigFileTarget, TaskContainerSpec
from ..runtime.runtime import MemoryOnlyFile
from ..state.service_index import ServiceIndex
from .go_template.values import from_bytes
from .secret_access import SecretKeyManager
from .templates import Values, expand_secret_or_config

SECRETS = "/run/secrets"

_ID = re.compile("[0-9]{1,9}")


class _SecretOrConfig(NamedTuple):
    """A secret or config of a task, before its templates are expanded."""

    kind: str
    identity: str
    target: SecretOrConfigFileTarget
    data: bytes
    templating: Mapping[str, object] | None


def secret_and_config_files(
    task: TaskRecord, services: ServiceIndex, access: SecretKeyManager, values: Values
) -> Sequence[MemoryOnlyFile] | None:
    """Return the secret and config files to mount into a task's container. Raises Failed.

    Return None if this node cannot decrypt one of the secrets yet. ``values`` is the data for expanding
    secrets and configs that are Go templates.
    """
    container = task.spec.container_spec or TaskContainerSpec()
    secrets: dict[str, _SecretOrConfig] = {}
    configs: dict[str, _SecretOrConfig] = {}
    for wanted in container.secrets:
        secret = services.secrets.get(wanted.secret_id)
        if secret is None:
            raise Failed(f"secret {wanted.secret_name} not found")
        data = access.read(secret)
        if data is None:
            return None
        if wanted.file is not None:
            secrets[wanted.file.name] = _SecretOrConfig(
                "secret", secret.id, wanted.file, data, secret.templating
            )
    for reference in container.configs:
        config = services.configs.get(reference.config_id)
        if config is None:
            raise Failed(f"config {reference.config_name} not found")
        if reference.file is not None:
            configs[reference.file.name] = _SecretOrConfig(
                "config", config.id, reference.file, config.data, config.templating
            )
    lookups = {
        "secret": partial(_look_up_secret_or_config, "secret", secrets),
        "config": partial(_look_up_secret_or_config, "config", configs),
        "env": partial(_look_up_environment_variable, container.env),
    }
    return [
        _file_to_mount(folder, source.target, _expand_templates(source, values, lookups))
        for folder, sources in ((SECRETS, secrets), ("/", configs))
        for source in sources.values()
    ]


def _file_to_mount(folder: str, target: SecretOrConfigFileTarget, data: bytes) -> MemoryOnlyFile:
    return MemoryOnlyFile(
        path=posixpath.normpath(posixpath.join(folder, target.name)),
        data=data,
        uid=_parse_numeric_id(target.uid),
        gid=_parse_numeric_id(target.gid),
        mode=target.mode,
    )


def _parse_numeric_id(text: str) -> int:
    """Parse the UID or GID of a secret or config file. An empty string means 0.

    Raises Failed if the text is not a number: as in Docker, user and group names are not accepted.
    """
    if text and not _ID.fullmatch(text):
        raise Failed(f'strconv.Atoi: parsing "{text}": invalid syntax')
    return int(text or 0)


def _look_up_secret_or_config(kind: str, sources: Mapping[str, _SecretOrConfig], target: str) -> str:
    """Implement the template functions `secret` and `config`: return the data of the file ``target``.

    As in Swarm, any templates inside that data are left unexpanded.
    """
    if target not in sources:
        raise ValueError(f"{kind} target {target} not found")
    return from_bytes(sources[target].data)


def _look_up_environment_variable(environment: Sequence[str], name: str) -> str:
    """Implement the template function `env`: return a variable's unexpanded value, or "" if it is not set."""
    return next(
        (variable.partition("=")[2] for variable in environment if variable.startswith(f"{name}=")), ""
    )


def _expand_templates(
    source: _SecretOrConfig, values: Values, lookups: Mapping[str, Callable[[str], str]]
) -> bytes:
    if not source.templating:
        return source.data
    failure = f"failed to expand templated {source.kind} {source.identity}"
    if source.templating.get("Name") != "golang":
        raise Failed(f"{failure}: unrecognized template type")
    try:
        return expand_secret_or_config(source.data, values, lookups)
    except ValueError as error:
        raise Failed(f"{failure}: {error}") from None
