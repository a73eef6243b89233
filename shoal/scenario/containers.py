"""Defines the parts of a scenario beside its timeline: networks, containers, traffic, watched commands."""

from __future__ import annotations

from typing import Literal

import msgspec


class Seconds(float):
    """A time or a duration; in a file a number with a unit: "250ms", "10s", "2m", "1h"."""


def seconds(default: float) -> Seconds:
    """Return a msgspec field with this duration as its default."""
    return msgspec.field(default_factory=lambda: Seconds(default))


class Struct(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The base of all parts of a scenario."""


class ScenarioNetwork(Struct, frozen=True, kw_only=True):
    """`docker network create`. Local networks are created on every node, or only on those in `on`."""

    driver: str = "overlay"
    subnet: str = ""
    range: str = ""
    gateway: str = ""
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
    aliases: tuple[str, ...] = ()
    restart: str = "no"

    @property
    def joins(self) -> tuple[str, ...]:
        """The networks that it is connected to."""
        return self.networks or (self.network or "bridge",)


class ScenarioTraffic(Struct, frozen=True, kw_only=True):
    """A request that is sent at a regular interval. Every outcome is recorded."""

    source: str = msgspec.field(name="from")
    to: str
    """A container, a service, or any name or address."""
    every: Seconds = seconds(1.0)
    kind: Literal["ping", "resolve", "fetch"] = "ping"
    timeout: Seconds = seconds(1.0)
    may_lose: int | None = None
    """The run fails if more requests than this fail. By default there is no limit."""


class ScenarioWatch(Struct, frozen=True, kw_only=True):
    """A command that runs periodically in some containers. The report shows when its output changed."""

    containers: tuple[str, ...]
    command: tuple[str, ...]
    """Only the last line of its output is compared."""
    every: Seconds = seconds(1.0)
