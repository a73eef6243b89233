"""Describes what a container has of the real machine, beyond what every container has."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from ..errors import InvalidParameter
from .mount import VOLUMES_ROOT
from .service_spec import TaskContainerSpec, TaskSpec

LIMIT_LABEL = "shoal.access-limit"
"""The container label with the limit of a service's tasks, as JSON.

Clients send a label back when they update a service. They would drop a field that Docker lacks.
"""
ALL_VOLUMES = f"write access to {VOLUMES_ROOT}"


class MachineAccess(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a container has or may have of the real machine. The default is nothing."""

    readable: tuple[str, ...] = ()
    """Files and folders of the machine, with all below them."""
    writable: tuple[str, ...] = ()
    rights: tuple[str, ...] = ()
    """Everything else, in the words of error messages: "--privileged", "--cap-add SYS_ADMIN" ..."""
    ports: tuple[int, ...] = ()
    """The published ports that open on the machine."""

    def excess_over(self, limit: MachineAccess) -> str:
        """Name the first path or right that ``limit`` lacks; "" if there is none."""
        missing = [
            *(right for right in self.rights if not _has_right(limit, right)),
            *(f"write access to {path}" for path in self.writable if not is_below(path, *limit.writable)),
            *(path for path in self.readable if not is_below(path, *limit.readable, *limit.writable)),
        ]
        return missing[0] if missing else ""


def volume_right(name: str) -> str:
    """Return the right of a container that can write to all of a volume."""
    return f"write access to the volume {name}"


def _has_right(limit: MachineAccess, right: str) -> bool:
    """Return whether a limit has a right. That to a volume includes the paths of its files on the host."""
    if right.startswith(f"{ALL_VOLUMES}/") and is_below(right, ALL_VOLUMES):
        name = right.removeprefix(f"{ALL_VOLUMES}/").partition("/")[0]
        if volume_right(name) in limit.rights or ALL_VOLUMES in limit.rights:
            return True
    return right in limit.rights


def is_below(path: str, *folders: str) -> bool:
    """Return whether a path is one of these folders or lies in one, going by its text. Never with ".."."""
    return ".." not in path.split("/") and any(
        f"{path}/".startswith(f"{one.rstrip('/')}/") for one in folders
    )


def limit_of(template: TaskSpec) -> MachineAccess | None:
    """Return the limit of a service's tasks; None if the user has made it. Raises InvalidParameter."""
    text = (template.container_spec or TaskContainerSpec()).labels.get(LIMIT_LABEL)
    try:
        return None if text is None else msgspec.json.decode(text, type=MachineAccess)
    except msgspec.DecodeError as error:
        raise InvalidParameter(f"the container label {LIMIT_LABEL} is damaged ({error}): remove it") from None


def with_limit(template: TaskSpec, limit: MachineAccess) -> TaskSpec:
    """Return a task template with this limit, in place of any other."""
    container = template.container_spec or TaskContainerSpec()
    # JSON's escape for "{" inside strings keeps a path from looking like a template.
    text = "{" + msgspec.json.encode(limit).decode()[1:].replace("{", "\\u007b")
    return replace(
        template, container_spec=replace(container, labels={**container.labels, LIMIT_LABEL: text})
    )
