"""The sysctls that a stub container has: whether it forwards IPv4, and whether it forwards IPv6.

`docker run --sysctl`, the program sysctl and the files in /proc/sys all lead here.
"""

from __future__ import annotations

import errno
import re

from ..stack.errors import os_error
from ..stack.stack import Stack
from .options import Refusal, read
from .process import Process

FORWARDING = {"net.ipv4.ip_forward": 4, "net.ipv6.conf.all.forwarding": 6}
"""The IP version of each sysctl."""
FILES = {f"/proc/sys/{name.replace('.', '/')}": name for name in FORWARDING}


async def sysctl(process: Process) -> int:
    """sysctl [-n] [-q] [-w] NAME[=VALUE] ..."""
    options, stack = read(process, "nqw", least=1), process.sandbox.stack
    for word in options.words:
        given, is_set, value = word.partition("=")
        if (name := given.replace("/", ".")) not in FORWARDING or ("-w" in options and not is_set):
            raise Refusal(word)
        if is_set:
            try:
                check_writable(process)
            except OSError as error:
                return process.fail(f"sysctl: error setting key '{name}': {error.strerror}")
            try:
                set_value(stack, name, value)
            except OSError as error:
                return process.fail(f"sysctl: write error: {error.strerror}")
        if not (is_set and "-q" in options):
            label = "" if "-n" in options else f"{name} = "
            process.stdout.write(f"{label}{value_of(stack, name)}\n")
    return 0


def value_of(stack: Stack, name: str) -> int:
    """Return the value of a sysctl of FORWARDING."""
    return int(stack.forwards(FORWARDING[name]))


def set_value(stack: Stack, name: str, value: str) -> None:
    """Set a sysctl of FORWARDING. Raises OSError EINVAL."""
    if not re.fullmatch(r"-?[0-9]{1,9}", value.strip()):
        raise os_error(errno.EINVAL)
    if int(value):
        stack.forwarded_versions.add(FORWARDING[name])
    else:
        stack.forwarded_versions.discard(FORWARDING[name])


def check_writable(process: Process) -> None:
    """Raise OSError unless the process may change sysctls. Those of a host are never writable."""
    if "NET_ADMIN" not in process.userland.capabilities or process.sandbox.stack.forwarding:
        raise os_error(errno.EROFS)
    if not process.is_network_admin:
        raise os_error(errno.EACCES)


def read_file(process: Process, name: str) -> bytes | None:
    """Return the bytes of a file of the container, which may be a sysctl; None if it does not exist."""
    if (path := process.path(name)) in FILES:
        return f"{value_of(process.sandbox.stack, FILES[path])}\n".encode()
    return process.userland.files.read(path)
