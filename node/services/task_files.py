"""Collects the secrets and configs that are mounted into a task's container.

    secret "pw"      /run/secrets/pw, or the path that the service names
    config "site"    /site, or likewise

Source: moby, container/container_unix.go (SecretMounts, ConfigMounts).
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Sequence

from ..errors import Failed
from ..model.service import TaskRecord
from ..model.service_spec import FileTarget
from ..runtime.runtime import PrivateFile
from ..state.service_index import ServiceIndex
from .secret_access import SecretAccess
from .templates import Values, expand

SECRETS = "/run/secrets"

_ID = re.compile("[0-9]{1,9}")


def files_of(
    task: TaskRecord, services: ServiceIndex, access: SecretAccess, values: Values
) -> Sequence[PrivateFile] | None:
    """Return the files of a task; None while this node has no access to one of its secrets.

    ``values`` are for configs and secrets that are templates. Raises Failed.
    """
    container, files = task.spec.container_spec, []
    for wanted in container.secrets if container is not None else ():
        secret = services.secrets.get(wanted.secret_id)
        if secret is None:
            raise Failed(f"secret {wanted.secret_name} not found")
        data = access.read(secret)
        if data is None:
            return None
        if wanted.file is not None:
            data = _expanded(secret.name, data, values) if secret.templating else data
            files.append(_file(SECRETS, wanted.file, data))
    for one in container.configs if container is not None else ():
        config = services.configs.get(one.config_id)
        if config is None:
            raise Failed(f"config {one.config_name} not found")
        if one.file is not None:
            data = _expanded(config.name, config.data, values) if config.templating else config.data
            files.append(_file("/", one.file, data))
    return files


def _file(folder: str, target: FileTarget, data: bytes) -> PrivateFile:
    return PrivateFile(
        path=posixpath.normpath(posixpath.join(folder, target.name)),
        data=data,
        uid=_number(target.uid),
        gid=_number(target.gid),
        mode=target.mode,
    )


def _number(text: str) -> int:
    """Parse a numeric uid or gid. As in the engine, names are not resolved. Raises Failed."""
    if text and not _ID.fullmatch(text):
        raise Failed(f'strconv.Atoi: parsing "{text}": invalid syntax')
    return int(text or 0)


def _expanded(name: str, data: bytes, values: Values) -> bytes:
    try:
        return expand(data.decode(), values).encode()
    except ValueError as error:
        raise Failed(f"{name} cannot be expanded: {error}") from None
