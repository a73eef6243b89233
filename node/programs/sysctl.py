"""Shows the sysctls of an emulated container, and sets its switches for IPv4 and IPv6 forwarding.

Those can be set with `docker run --sysctl`, with the stub program sysctl, or through files in /proc/sys.
"""

import errno
import re

from ..stack.errors import os_error
from ..stack.stack import IpStack
from .kernel_files import FORWARDING, path_of_sysctl, read_file, sysctl_values
from .options import MissingArgument, UnsupportedUsage, WrongUsage, read
from .process import Process

FILES = {path_of_sysctl(name): name for name in FORWARDING}
"""The files that can be written."""


async def sysctl(process: Process) -> int:
    """Show or set sysctls: `sysctl [-n] [-q] { [-w] NAME[=VALUE] ... | -p [FILE] }`."""
    options, stack = read(process, "nqwp"), process.sandbox.stack
    if not options.words and "-p" not in options:
        raise MissingArgument
    words = _read_config_files(process, options.words) if "-p" in options else options.words
    for word in words:
        given, is_set, value = word.partition("=")
        if not (name := given.replace("/", ".")) or ("-w" in options and not is_set):
            raise WrongUsage(f"error: '{word}' must be of the form name=value")
        if is_set:
            try:
                check_writable(process)
            except OSError as error:
                return process.fail(f"sysctl: error setting key '{name}': {error.strerror}")
        if name not in (FORWARDING if is_set else sysctl_values(process)):
            raise UnsupportedUsage(word)
        if is_set:
            try:
                set_value(stack, name, value)
            except OSError as error:
                return process.fail(f"sysctl: write error: {error.strerror}")
        if not (is_set and "-q" in options):
            label = "" if "-n" in options else f"{name} = "
            process.stdout.write(f"{label}{sysctl_values(process)[name]}\n")
    return 0


def _read_config_files(process: Process, names: tuple[str, ...]) -> list[str]:
    """Return the NAME=VALUE lines of the named files, by default of /etc/sysctl.conf. Raises OSError."""
    lines: list[str] = []
    for name in names or ("/etc/sysctl.conf",):
        if (content := read_file(process, name)) is None:
            raise OSError(f"can't open '{name}': No such file or directory")
        lines += content.decode(errors="replace").splitlines()
    return [setting for line in lines if (setting := re.sub(r"[#;].*|\s", "", line))]


def set_value(stack: IpStack, name: str, value: str) -> None:
    """Set an IP forwarding sysctl. Raises OSError EINVAL."""
    if not re.fullmatch(r"-?[0-9]{1,9}", value.strip()):
        raise os_error(errno.EINVAL)
    if int(value):
        stack.forwarded_versions.add(FORWARDING[name])
    else:
        stack.forwarded_versions.discard(FORWARDING[name])


def check_writable(process: Process) -> None:
    """Raise OSError unless the process may change sysctls.

    The process needs CAP_NET_ADMIN, and must not be in the host's network namespace. Its container needs the
    capability too: otherwise /proc/sys is mounted read-only, which `docker exec --privileged` cannot change.
    """
    if "NET_ADMIN" not in process.userland.capabilities or process.sandbox.stack.forwarding:
        raise os_error(errno.EROFS)
    if not process.is_network_admin:
        raise os_error(errno.EACCES)
