"""Finds a Docker Compose that is new enough, or says how to install one."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from shoal.cluster.live.versions import NoVersion, Version, dotted, version_of
from shoal.packages import System, install_command

OLDEST = 2, 19
"""The first version with --progress."""
PLUGIN, STANDALONE = ("docker", "compose"), ("docker-compose",)
PLUGIN_FOLDERS = tuple(
    f"{top}/{name}/docker/cli-plugins" for top in ("/usr/local", "/usr") for name in ("lib", "libexec")
)
FROM_DEBIAN_13 = (
    "curl -fO https://deb.debian.org/debian/pool/main/d/docker-compose/"
    "docker-compose_2.26.1-4_$(dpkg --print-architecture).deb && sudo dpkg -i docker-compose_2.26.1-4_*.deb"
)
"""Debian 12's own package is Compose 1.29. That of Debian 13 needs only a libc that Debian 12 has."""


class NoCompose(Exception):
    """No usable Compose is installed. The message says what was found, and what to install."""


def find() -> tuple[tuple[str, ...], Version]:
    """Return the command that runs Compose, and its version. Raises NoCompose."""
    passed_over = []
    for command in (PLUGIN, STANDALONE):
        try:
            version = version_of(command[0], (*command[1:], "version"))
        except NoVersion as error:
            if command is STANDALONE and shutil.which(command[0]):  # docker also fails without the plugin
                passed_over.append(str(error))
            continue
        if version >= OLDEST:
            return command, version
        passed_over.append(f"{' '.join(command)} has version {dotted(version)}")
    found = " and ".join(passed_over) or "it is not installed"
    raise NoCompose(
        f"Compose projects need Docker Compose {dotted(OLDEST)} or newer, but {found}: {remedy()}"
    )


def program() -> Path:
    """Return the file of the Compose that `find` finds. A plugin runs by itself, too. Raises NoCompose."""
    own = Path(os.environ.get("DOCKER_CONFIG") or Path.home() / ".docker") / "cli-plugins"
    folders = os.pathsep.join((str(own), *PLUGIN_FOLDERS)) if find()[0] == PLUGIN else None
    if (found := shutil.which("docker-compose", path=folders)) is None:
        raise NoCompose(f"the plugin docker-compose is in none of the usual folders: link it into {own}")
    return Path(found).resolve()


def remedy() -> str:
    """Return instructions for installing Compose on this system."""
    system = System.current()
    if system.codename == "bookworm":
        return FROM_DEBIAN_13
    if not system.family or system.codename == "bullseye":
        return "install it as in https://docs.docker.com/compose/install/linux/"
    return install_command("docker-compose-v2" if system.family == "ubuntu" else "docker-compose")
