"""Parses `--security-opt` (moby: daemon/daemon_unix.go, parseSecurityOpt)."""

from collections.abc import Sequence
from dataclasses import dataclass

from ..errors import InvalidParameter

TRUE, FALSE = ("1", "t", "T", "TRUE", "true", "True"), ("0", "f", "F", "FALSE", "false", "False")
UNCONFINED = "unconfined"
BUILT_IN = ("", "builtin")


@dataclass(frozen=True, slots=True)
class SecurityOptions:
    """The parsed values of `--security-opt`."""

    no_new_privileges: bool = False
    seccomp: str = ""
    """"unconfined", the text of a profile, or one of BUILT_IN."""


def parse_security_options(texts: Sequence[str]) -> SecurityOptions:
    """Parse the values of `--security-opt`. If a setting is repeated, its last value wins.

    Raises InvalidParameter with Docker's message.
    """
    no_new_privileges, seccomp = False, ""
    for text in texts:
        key, separator, value = text.partition("=" if "=" in text else ":")
        if text == "no-new-privileges" or (key == "no-new-privileges" and value in TRUE):
            no_new_privileges = True
        elif key == "no-new-privileges" and value in FALSE:
            no_new_privileges = False
        elif key == "seccomp" and separator:
            seccomp = value
        elif text == "disable" or (key in ("label", "apparmor") and separator):
            continue  # SELinux and AppArmor of the machine apply to the user who starts Shoal
        else:
            quoted = text.replace('"', '\\"')
            raise InvalidParameter(f'invalid --security-opt {2 if separator else 1}: "{quoted}"')
    return SecurityOptions(no_new_privileges, seccomp)
