"""Defines the networks and containers of a scenario."""

from __future__ import annotations

import posixpath
from typing import TypeAlias

from shoal.scenario.schema.values import Struct

Folders: TypeAlias = str | tuple[str, ...]
"""One path in a container, or a list."""


def listed_folders(folders: Folders) -> tuple[str, ...]:
    """Return each folder once, in its normal form."""
    given = (folders,) if isinstance(folders, str) else folders
    return tuple(dict.fromkeys(map(posixpath.normpath, given)))


class ScenarioNetwork(Struct, frozen=True, kw_only=True):
    """`docker network create`. Local networks are created on every node, or only on those in `on`."""

    driver: str = "overlay"
    subnet: str = ""
    range: str = ""
    gateway: str = ""
    enable_ipv4: bool = True
    enable_ipv6: bool = False
    """For bridge, macvlan and ipvlan. `subnet6` implies it; without one, each host chooses a subnet."""
    subnet6: str = ""
    range6: str = ""
    gateway6: str = ""
    internal: bool = False
    ingress: bool = False
    """Whether it replaces the network `ingress`, which carries the published ports of services."""
    options: dict[str, str] = {}
    on: tuple[str, ...] = ()


class Program(Struct, frozen=True, kw_only=True):
    """The fields that containers and services share: image, command, networks and published ports."""

    network: str = ""
    networks: tuple[str, ...] = ()
    image: str = "alpine"
    command: tuple[str, ...] = ()
    files: str = ""
    """A folder beside the scenario file. It is mounted read-only at /app, the working directory."""
    environment: dict[str, str] = {}
    user: str = ""
    """The user to run as, as for `-u`: "www-data" or "1000:1000"."""
    cap_add: tuple[str, ...] = ()
    """Added capabilities, such as NET_ADMIN, which lets a container configure its own network."""
    publish: tuple[str, ...] = ()
    """Ports as for `-p`: "8080:80", "53:53/udp"."""


class ScenarioContainer(Program, frozen=True, kw_only=True):
    """`docker run -d`, on one node."""

    on: str
    address: str = ""
    address6: str = ""
    aliases: tuple[str, ...] = ()
    restart: str = "no"
    data: Folders = ()
    """The folders with its data. Real programs lose unsynced writes, and notice `disk`, only in these."""

    @property
    def joins(self) -> tuple[str, ...]:
        """The networks that it is connected to."""
        return self.networks or (self.network or "bridge",)
