"""Parses the `--mount` flags of RUN (the Dockerfile reference, "RUN --mount")."""

import posixpath
from collections.abc import Mapping, Sequence

from .dockerfile import Instruction, InstructionError, UnsupportedInstruction, parse_boolean_option
from .settings import Expand

MOUNT_OPTIONS = {
    "bind": ("target", "source", "from", "rw", "ro"),
    "cache": ("target", "id", "sharing", "mode", "uid", "gid", "rw", "ro"),
    "tmpfs": ("target", "size"),
    "secret": ("target", "id", "source", "env", "required", "mode", "uid", "gid", "rw", "ro"),
    "ssh": ("target", "id", "required", "mode", "uid", "gid", "rw", "ro"),
}
FROM_CLIENT = ("secret", "ssh")
"""Mount types whose content needs a BuildKit session. The classic builder's API cannot provide them."""
_SHARINGS = ("shared", "private", "locked")
_SPELLINGS = {"dst": "target", "destination": "target", "src": "source", "readwrite": "rw", "readonly": "ro"}


class UnsupportedMount(UnsupportedInstruction):
    """Raised for a type or option of `RUN --mount` that only BuildKit supports.

    The error is ignored in stages that the build skips.
    """


def parse_mount_flags(instruction: Instruction, value_of: Expand) -> list[dict[str, str]]:
    """Parse the `--mount` flags of a RUN, and validate `--network`. Raises InstructionError."""
    mounts = []
    for flag, text in instruction.flags:
        if flag == "network" and text not in ("default", "none", "host"):
            raise InstructionError("expected default, none or host", "--network")
        if flag == "mount":
            mounts.append(_parse_mount(text, value_of))
    return mounts


def _parse_mount(text: str, value_of: Expand) -> dict[str, str]:
    mount = {}
    for option in value_of(text).strip('"').split(","):
        name, equals, value = option.partition("=")
        mount[_SPELLINGS.get(name.lower(), name.lower())] = value if equals else "true"
    if (kind := mount.pop("type", "bind").lower()) not in MOUNT_OPTIONS:
        raise UnsupportedMount(
            f"RUN --mount=type={kind} is not supported: expected {', '.join(MOUNT_OPTIONS)}", text
        )
    for name in mount:
        if name not in MOUNT_OPTIONS[kind]:
            offered = ", ".join(MOUNT_OPTIONS[kind])
            raise UnsupportedMount(
                f"RUN --mount=type={kind},{name} is not supported: expected {offered}", text
            )
    if (sharing := mount.get("sharing", "shared")) not in _SHARINGS and "$" not in sharing:
        raise InstructionError("expected shared, private or locked", "sharing")
    if kind == "secret" and not any(map(mount.get, ("id", "source", "target"))):
        raise InstructionError("invalid secret mount: expected id=NAME or target=PATH", text)
    if kind not in FROM_CLIENT:
        mount["target"] = mount.get("target") or "."
    return {**mount, "type": kind}


def is_writable(mount: Mapping[str, str]) -> bool:
    """Return whether a `RUN --mount` is writable. By default, cache mounts are and bind mounts are not.

    Raises InstructionError if the option `rw` or `ro` is not a valid boolean.
    """
    if "rw" in mount:
        return parse_boolean_option("rw", mount["rw"])
    return not parse_boolean_option("ro", mount["ro"]) if "ro" in mount else mount["type"] == "cache"


def environment_for_secret_and_ssh_mounts(mounts: Sequence[Mapping[str, str]]) -> dict[str, str]:
    """Return the environment variables for the secret and ssh mounts of a RUN instruction.

    Shoal cannot provide these mounts, so it sets what BuildKit sets when the client supplies no secret or SSH
    agent. Raises InstructionError if such a mount is marked `required`.
    """
    variables: dict[str, str] = {}
    for mount in (candidate for candidate in mounts if candidate["type"] in FROM_CLIENT):
        is_ssh, target = mount["type"] == "ssh", mount.get("target", "")
        if parse_boolean_option("required", mount.get("required", "false")):
            name = (
                mount.get("source")
                or mount.get("id")
                or ("default" if is_ssh else posixpath.basename(target))
            )
            raise InstructionError(
                f"{mount['type']} {name}: not found. Only BuildKit can pass it to a build: make it optional, "
                "or build the image elsewhere and use docker load",
                "required",
            )
        if is_ssh:
            variables.setdefault("SSH_AUTH_SOCK", target or "/run/buildkit/ssh_agent.0")
        elif mount.get("env"):
            variables[mount["env"]] = ""
    return variables
