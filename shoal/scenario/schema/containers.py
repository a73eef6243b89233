"""Defines the networks and containers of a scenario."""

from __future__ import annotations

import posixpath
from typing import TypeAlias

from shoal.node.runtime import catalogue
from shoal.scenario.schema.values import Struct

Folders: TypeAlias = str | tuple[str, ...]
"""One path in a container, or a list."""


def normalize_folder_paths(folders: Folders) -> tuple[str, ...]:
    """Return one or several folder paths as a tuple of normalized paths, without duplicates."""
    given = (folders,) if isinstance(folders, str) else folders
    return tuple(dict.fromkeys(map(posixpath.normpath, given)))


class ScenarioNetwork(Struct, frozen=True, kw_only=True):
    """A network, as `docker network create` makes it."""

    driver: str = "overlay"
    """The network driver, such as overlay, bridge, macvlan or ipvlan."""
    subnet: str = ""
    """The IPv4 subnet, as for `--subnet`."""
    range: str = ""
    """The part of `subnet` from which containers get their addresses, as for `--ip-range`."""
    gateway: str = ""
    """The IPv4 gateway, as for `--gateway`."""
    enable_ipv4: bool = True
    """With false, the network has only IPv6."""
    enable_ipv6: bool = False
    """Enables IPv6 in a bridge, macvlan or ipvlan network.

    `subnet6` implies this key. Without `subnet6`, each host chooses a subnet.
    """
    subnet6: str = ""
    """The IPv6 subnet."""
    range6: str = ""
    """The part of `subnet6` from which containers get their addresses."""
    gateway6: str = ""
    """The IPv6 gateway."""
    internal: bool = False
    """Isolates the network, as `--internal` does."""
    ingress: bool = False
    """Whether this network replaces the `ingress` network, which carries the published ports of services."""
    options: dict[str, str] = {}
    """The options of the driver, as for `--opt`."""
    ipam_options: dict[str, str] = {}
    """The options of address management, as for `--ipam-opt`."""
    on: tuple[str, ...] = ()
    """The hosts that each get their own copy of a local network, such as a bridge; by default all."""
    alias: str = ""
    """A second name for DNS and docker commands, which reverse lookups return."""


class ContainerOrServiceSpec(Struct, frozen=True, kw_only=True):
    """The fields that containers and services share: image, command, networks and published ports."""

    network: str = ""
    """The network to join."""
    networks: tuple[str, ...] = ()
    """Several networks to join, in place of `network`."""
    image: str = "alpine"
    """The image. `python` runs your Python programs, and `host` any program of your machine."""
    command: tuple[str, ...] = ()
    """The program and its arguments. The default is the image's own command."""
    files: str = ""
    """A folder beside the scenario file. It is mounted read-only at /app, the working directory."""
    environment: dict[str, str] = {}
    """Environment variables, as for `-e`."""
    user: str = ""
    """The user, as for `-u`: "www-data" or "1000:1000"."""
    cap_add: tuple[str, ...] = ()
    """Added capabilities, such as NET_ADMIN, which lets a container configure its own network."""
    publish: tuple[str, ...] = ()
    """Published ports, as for `-p`: "8080:80" or "53:53/udp"."""

    @property
    def runs_user_program(self) -> bool:
        """Whether this container or service runs the user's code, rather than only built-in tools."""
        image = catalogue.find_built_in_image(self.image)
        return bool(self.files) or image is None or image.name in ("host", "python")


class ScenarioContainer(ContainerOrServiceSpec, frozen=True, kw_only=True):
    """A container, as `docker run -d` starts it."""

    on: str
    """The host that runs the container."""
    address: str = ""
    """The container's IPv4 address in its first network, as for `--ip`."""
    address6: str = ""
    """The container's IPv6 address in its first network, as for `--ip6`."""
    aliases: tuple[str, ...] = ()
    """More DNS names for the container, as for `--network-alias`."""
    restart: str = "no"
    """The restart policy, as for `--restart`."""
    data: Folders = ()
    """The data folders. For real programs, disk faults and power failures affect only these."""

    @property
    def joined_networks(self) -> tuple[str, ...]:
        """The names of the networks that the container joins. The default is the `bridge` network."""
        return self.networks or (self.network or "bridge",)
