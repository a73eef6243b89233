"""Defines the networks and containers of a scenario."""

import posixpath

from shoal.node.runtime import catalogue
from shoal.scenario.schema.values import Struct

type Folders = str | tuple[str, ...]
"""One path in a container, or a list."""


def normalize_folder_paths(folders: Folders) -> tuple[str, ...]:
    """Return one or several folder paths as a tuple of normalized paths, without duplicates."""
    given = (folders,) if isinstance(folders, str) else folders
    return tuple(dict.fromkeys(map(posixpath.normpath, given)))


class ScenarioSubnet(Struct, frozen=True, kw_only=True):
    """A further subnet of a network."""

    subnet: str
    """Its `--subnet`, `--ip-range` and `--gateway`."""
    range: str = ""
    """Its `--subnet`, `--ip-range` and `--gateway`."""
    gateway: str = ""
    """Its `--subnet`, `--ip-range` and `--gateway`."""
    aux_addresses: dict[str, str] = {}
    """Its addresses that no container gets, each with a name (`--aux-address`)."""


class ScenarioNetwork(Struct, frozen=True, kw_only=True):
    """A network, as `docker network create` makes it."""

    driver: str = "overlay"
    """The driver, such as overlay, bridge, macvlan or ipvlan."""
    subnet: str = ""
    """The IPv4 `--subnet`, `--ip-range` (the part for containers) and `--gateway`."""
    range: str = ""
    """The IPv4 `--subnet`, `--ip-range` (the part for containers) and `--gateway`."""
    gateway: str = ""
    """The IPv4 `--subnet`, `--ip-range` (the part for containers) and `--gateway`."""
    enable_ipv4: bool = True
    """With false, the network has only IPv6."""
    enable_ipv6: bool = False
    """Enables IPv6 in a bridge, macvlan or ipvlan network. `subnet6` implies it; otherwise each host chooses
    a subnet."""
    subnet6: str = ""
    """The IPv6 `--subnet`, `--ip-range` and `--gateway`."""
    range6: str = ""
    """The IPv6 `--subnet`, `--ip-range` and `--gateway`."""
    gateway6: str = ""
    """The IPv6 `--subnet`, `--ip-range` and `--gateway`."""
    aux_addresses: dict[str, str] = {}
    """The addresses of `subnet` and `subnet6` that no container gets, each with a name (`--aux-address`)."""
    further_subnets: tuple[ScenarioSubnet, ...] = ()
    """More subnets, which the network uses when the first is full, or for a container's fixed address."""
    internal: bool = False
    """Isolates the network (`--internal`)."""
    ingress: bool = False
    """Replaces the `ingress` network, which carries the published ports of services."""
    options: dict[str, str] = {}
    """The driver's options (`--opt`)."""
    ipam_options: dict[str, str] = {}
    """The options of address management (`--ipam-opt`)."""
    labels: dict[str, str] = {}
    """The labels (`--label`)."""
    on: tuple[str, ...] = ()
    """The hosts that each get a copy of a local network, such as a bridge; by default all."""
    alias: str = ""
    """A second name for DNS and docker commands, which reverse lookups return."""

    @property
    def subnets(self) -> list[ScenarioSubnet]:
        """All subnets of which anything is given."""
        aux6 = {name: address for name, address in self.aux_addresses.items() if ":" in address}
        aux4 = {name: address for name, address in self.aux_addresses.items() if name not in aux6}
        first = (
            ScenarioSubnet(subnet=self.subnet, range=self.range, gateway=self.gateway, aux_addresses=aux4),
            ScenarioSubnet(subnet=self.subnet6, range=self.range6, gateway=self.gateway6, aux_addresses=aux6),
        )
        return [*(block for block in first if block != ScenarioSubnet(subnet="")), *self.further_subnets]


class ContainerOrServiceSpec(Struct, frozen=True, kw_only=True):
    """The fields that containers and services share: image, command, networks and published ports."""

    network: str = ""
    """The network to join."""
    networks: tuple[str, ...] = ()
    """Several networks, in place of `network`."""
    image: str = "alpine"
    """The image `python` runs your Python programs, and `host` any program of your machine."""
    command: tuple[str, ...] = ()
    """The program and its arguments; by default the image's command."""
    files: str = ""
    """A folder beside the scenario file, mounted read-only at /app, the working directory."""
    environment: dict[str, str] = {}
    """Environment variables (`-e`)."""
    user: str = ""
    """The user (`-u`): "www-data" or "1000:1000"."""
    cap_add: tuple[str, ...] = ()
    """Added capabilities, such as NET_ADMIN to configure the container's network."""
    publish: tuple[str, ...] = ()
    """Published ports (`-p`): "8080:80" or "53:53/udp"."""

    @property
    def runs_user_program(self) -> bool:
        """Whether this container or service runs the user's code, rather than only built-in tools."""
        image = catalogue.find_built_in_image(self.image)
        return bool(self.files) or image is None or image.name in ("host", "python")


class ScenarioContainer(ContainerOrServiceSpec, frozen=True, kw_only=True):
    """A container, as `docker run -d` starts it."""

    on: str
    """The container's host, which only `replicas` can leave out."""
    address: str = ""
    """Its address in its first network (`--ip`, `--ip6`)."""
    address6: str = ""
    """Its address in its first network (`--ip`, `--ip6`)."""
    aliases: tuple[str, ...] = ()
    """More DNS names (`--network-alias`)."""
    restart: str = "no"
    """The restart policy (`--restart`)."""
    data: Folders = ()
    """The data folders. Real programs get disk faults and crash points there."""

    @property
    def joined_networks(self) -> tuple[str, ...]:
        """The names of the networks that the container joins. The default is the `bridge` network."""
        return self.networks or (self.network or "bridge",)
