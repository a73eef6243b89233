"""Describes a container's extra access to the real machine: paths, privileges and published ports."""

import msgspec
from msgspec.structs import replace

from shoal.system.decoding import prepared

from ..errors import InvalidParameter
from .mount import VOLUMES_ROOT
from .service_spec import TaskContainerSpec, TaskSpec

LIMIT_LABEL = "shoal.access-limit"
"""The container label with the limit of a service's tasks, as JSON.

Clients send a label back when they update a service. They would drop a field that Docker lacks.
"""
ALL_VOLUMES = f"write access to {VOLUMES_ROOT}"


class RealMachinePermissions(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A set of paths, privileges and ports of the real machine; empty by default.

    It describes either what a container can access, or the limit on what it may access.
    """

    readable: tuple[str, ...] = ()
    """Files and folders of the machine, with all below them."""
    writable: tuple[str, ...] = ()
    rights: tuple[str, ...] = ()
    """Everything else, in the words of error messages: "--privileged", "--cap-add SYS_ADMIN" ..."""
    ports: tuple[int, ...] = ()
    """The published ports that open on the machine."""

    def describe_limit_violation(self, limit: RealMachinePermissions) -> str:
        """Check this access against ``limit``, and describe the first path or privilege that exceeds it.

        Return "" if the limit allows all paths and privileges.
        """
        missing = [
            *(right for right in self.rights if not _limit_allows_privilege(limit, right)),
            *(
                f"write access to {path}"
                for path in self.writable
                if not is_path_in_folders(path, *limit.writable)
            ),
            *(
                path
                for path in self.readable
                if not is_path_in_folders(path, *limit.readable, *limit.writable)
            ),
        ]
        return missing[0] if missing else ""


def volume_write_permission(name: str) -> str:
    """Return the text "write access to the volume NAME", which identifies that right in an access limit."""
    return f"write access to the volume {name}"


def _limit_allows_privilege(limit: RealMachinePermissions, right: str) -> bool:
    """Return whether an access limit allows ``right``, such as "--privileged".

    Write access to a volume also allows writing to that volume's files under /var/lib/docker/volumes.
    """
    if right.startswith(f"{ALL_VOLUMES}/") and is_path_in_folders(right, ALL_VOLUMES):
        name = right.removeprefix(f"{ALL_VOLUMES}/").partition("/")[0]
        if volume_write_permission(name) in limit.rights or ALL_VOLUMES in limit.rights:
            return True
    return right in limit.rights


def is_path_in_folders(path: str, *folders: str) -> bool:
    """Return whether a path is one of these folders or lies inside one of them.

    Only the text is compared. A path with a ".." component never counts as inside.
    """
    return ".." not in path.split("/") and any(
        f"{path}/".startswith(f"{folder.rstrip('/')}/") for folder in folders
    )


def access_limit_of(template: TaskSpec) -> RealMachinePermissions | None:
    """Read from a task template the limit on what its tasks may access on the real machine.

    Only a service that was created from inside a container has such a limit; otherwise return None. Raises
    InvalidParameter if the label that holds the limit is malformed.
    """
    text = (template.container_spec or TaskContainerSpec()).labels.get(LIMIT_LABEL)
    try:
        return None if text is None else msgspec.json.decode(text, type=prepared(RealMachinePermissions))
    except msgspec.DecodeError as error:
        raise InvalidParameter(f"the container label {LIMIT_LABEL} is damaged ({error}): remove it") from None


def with_access_limit(template: TaskSpec, limit: RealMachinePermissions) -> TaskSpec:
    """Return a copy of a task template whose access-limit label is set to ``limit``."""
    container = template.container_spec or TaskContainerSpec()
    # JSON's escape for "{" inside strings keeps a path from looking like a template.
    text = "{" + msgspec.json.encode(limit).decode()[1:].replace("{", "\\u007b")
    return replace(
        template, container_spec=replace(container, labels={**container.labels, LIMIT_LABEL: text})
    )
