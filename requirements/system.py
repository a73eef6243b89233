"""Lists the system packages of `make demo` and `make test`, and helps to install those that are missing.

    system.py offer     before: prints the install command, and in a terminal offers to run it
    system.py report    afterwards: says what was left out

The README and docs/reference/install.md repeat the list; tests/checks/test_system_packages.py compares them.
"""

import argparse
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence

import click

from shoal.system.advice.packages import PROGRAMS, LinuxDistribution, install_command

BARE = ("git", "make")
"""What a machine needs, beside Python, before this script can run."""
NEEDED_FOR = {
    "curl": "requests with curl",
    "crun": "real programs in containers",
    "uidmap": "users other than root in containers",
    "nftables": "the fast path, and firewalls in containers",
    "iproute2": "real programs in containers",
    "iputils-ping": "ping in the images host, debian and ubuntu",
    "procps": "ps in the images host, debian and ubuntu",
    "tcpdump": "captures inside containers",
    "busybox-static": "real programs in alpine and other built-in images",
    "nginx": "the real web server in the image nginx",
    "docker-cli": "all that uses the docker command",
}
"""Each package by its name in Debian 13, and what is left out without it."""


def missing_packages() -> list[str]:
    """Return the packages whose program this machine lacks."""
    folders = os.get_exec_path()
    # Debian keeps nft and nginx in /usr/sbin, which is not on the PATH of an ordinary user.
    folders += [os.path.join(os.path.dirname(folder), "sbin") for folder in folders]
    path = os.pathsep.join(folders)
    return [name for name in NEEDED_FOR if not shutil.which(PROGRAMS.get(name, name), path=path)]


def command_for(packages: Sequence[str], system: LinuxDistribution) -> str:
    """Return the command with which this user installs packages, or a hint for an unknown distribution."""
    command = install_command(*packages, system=system)
    if not system.family:
        return command
    if system.has_apt:
        command = f"sudo apt update && {command}"
    without_sudo = command.replace("sudo ", "")
    if os.geteuid() == 0:
        return without_sudo
    # A Debian whose root has a password comes without sudo.
    return command if shutil.which("sudo") else f"su - -c {shlex.quote(without_sudo)}"


def offer(missing: Sequence[str], system: LinuxDistribution) -> None:
    """Print the install command, and run it if a user at a terminal agrees."""
    command = command_for(missing, system)
    click.echo(f"Some system packages are missing. To get them:\n\n  {command}\n")
    can_ask = system.family and sys.stdin.isatty() and sys.stdout.isatty()
    if not (can_ask and _agrees()):
        click.echo("Going on without them.\n")
    elif code := subprocess.run(["/bin/sh", "-c", command], check=False).returncode:  # noqa: S603 - our own text
        click.echo(f"The command has failed with exit code {code}. Going on with what is installed.\n")


def _agrees() -> bool:
    try:
        return input("Run this command now? [y/N] ").strip().lower() in ("y", "yes")
    except EOFError:  # Ctrl-D declines, and leaves the cursor behind the question
        click.echo()
        return False


def report(missing: Sequence[str], system: LinuxDistribution) -> None:
    """Print what was left out for lack of each program, and the install command again."""
    click.echo("\nLeft out, because system packages are missing:")
    for package in missing:
        click.echo(f"  without {PROGRAMS.get(package, package)}: {NEEDED_FOR[package]}")
    click.echo(f"To get them:\n\n  {command_for(missing, system)}\n")


def main() -> int:
    """Return the exit code: 0 also if packages stay missing, and 130 after Ctrl-C."""
    actions = {"offer": offer, "report": report}
    parser = argparse.ArgumentParser()
    parser.add_argument("action", choices=actions)
    action = actions[parser.parse_args().action]
    try:
        if missing := missing_packages():
            action(missing, LinuxDistribution.current())
    except KeyboardInterrupt:
        click.echo()
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
