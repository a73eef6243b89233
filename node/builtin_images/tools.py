"""Adds programs to the images that show this machine's /usr. The programs go outside /usr."""

import contextlib
import shlex
import shutil
from pathlib import Path

from shoal.system.advice.packages import install_command

from ..errors import Unavailable
from .interpreter import PythonInterpreter
from .layers import write_executable
from .programs import (
    DebianPackageCache,
    copy_program,
    find_busybox,
    find_installed_program,
    list_busybox_applets,
)

NETWORK_TOOLS = {
    "ip": "iproute2",
    "ping": "iputils-ping",
    "conntrack": "conntrack",
    "curl": "curl",
    "dig": "bind9-dnsutils",
    "iperf3": "iperf3",
    "iptables": "iptables",
    "nc": "netcat-openbsd",
    "nft": "nftables",
    "socat": "socat",
    "tcpdump": "tcpdump",
}
"""The programs that the image nicolaka/netshoot must have, and the Debian package of each."""
_out_of_reach: set[DebianPackageCache] = set()


def unpack_missing_network_tools(packages: DebianPackageCache) -> Path | None:
    """Download and unpack the packages of the network tools, such as tcpdump, that this machine lacks.

    Returns their directory, or None if no tool is missing. Raises Unavailable.
    """
    missing = [package for name, package in NETWORK_TOOLS.items() if not find_installed_program(name)]
    try:
        return packages.ensure_unpacked(missing) if missing else None
    except Unavailable as error:
        raise type(error)(f"cannot download them ({error}): {install_command(*missing)}") from None


def try_unpack_missing_network_tools(packages: DebianPackageCache) -> Path | None:
    """Try to download and unpack the network tools that this machine lacks; return their directory.

    Returns None if no tool is missing, or if the download fails. A failed download takes seconds, so this
    process does not try it again.
    """
    if packages not in _out_of_reach:
        with contextlib.suppress(Unavailable):
            return unpack_missing_network_tools(packages)
        _out_of_reach.add(packages)
    return None


def write_network_tools(new: Path, packages: DebianPackageCache, unpacked: Path | None) -> None:
    """Install network tools in /tools/bin of the image that is being built in the folder ``new``.

    The tools come from the Debian packages in the directory ``unpacked``. BusyBox supplies the commands that
    those packages do not provide.
    """
    tools = new / "tools"
    for name in ("bin", "usr/bin"):
        (tools / name).mkdir(parents=True)
    if unpacked is not None:
        shutil.copytree(unpacked, tools / "packages", symlinks=True)
    folders = sorted({f"/{path.parent.relative_to(new)}" for path in tools.glob("packages/**/*.so*")})
    for program in tools.glob("packages/**/*bin/*"):
        command = f'LD_LIBRARY_PATH={":".join(folders)} exec /{program.relative_to(new)} "$@"'
        if extensions := [folder for folder in folders if folder.endswith("/xtables")]:
            command = f"XTABLES_LIBDIR={extensions[0]} {command}"
        # Installed, nc would be a link to nc.openbsd, and iptables to iptables-nft.
        name = program.name.removesuffix(".openbsd").replace("tables-nft", "tables")
        write_executable(tools / "bin" / name, f"#!/bin/sh\n{command}\n")
    busybox = find_busybox(packages)
    copy_program(busybox, tools)
    for name in list_busybox_applets(busybox):
        if not (tools / "bin" / name).exists():
            (tools / "bin" / name).symlink_to("../usr/bin/busybox")


def write_whoami_server(new: Path, interpreter: PythonInterpreter) -> None:
    """Write /whoami, the web server of the image traefik/whoami, into the image folder ``new``."""
    shutil.copy(Path(__file__).with_name("whoami.py"), new / "whoami.py")
    python = shlex.quote(str(interpreter.executable))
    write_executable(new / "whoami", f'#!/bin/sh\nexec {python} -I -S /whoami.py "$@"\n')
