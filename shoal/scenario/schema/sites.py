"""Defines how users write the sites of a cluster, and the links between them."""

from __future__ import annotations

from typing import TypeAlias

import msgspec

from shoal.scenario.schema.values import Seconds, Struct

SITE_KEYS = ("sites", "round_trips", "links", "machine_site", "etcd_site")
"""The keys of a scenario that describe its sites. A file for `shoal up --sites` has only these."""
Hosts: TypeAlias = int | tuple[str, ...]


class ScenarioSite(Struct, frozen=True, kw_only=True):
    """A site whose row in the table of round trips has another name."""

    hosts: Hosts
    """The number of its hosts, or their names."""
    region: str = ""
    """The name of its row and column in `round_trips`; by default the site's name."""


class ScenarioLink(Struct, frozen=True, kw_only=True):
    """Sets properties of the links between sites. Without `between`, `from` and `to`, it sets all links."""

    between: tuple[str, ...] = ()
    """The two sites of the link. The entry sets both directions."""
    source: str = msgspec.field(name="from", default="")
    """The entry sets only the directions that leave this site."""
    to: str = ""
    """The entry sets only the directions that lead to this site."""
    round_trip: Seconds | None = None
    """The time there and back, at most 1s. Each direction gets half of it."""
    delay: Seconds | None = None
    """The time in one direction, in place of `round_trip`."""
    jitter: Seconds | None = None
    """The delay of each direction varies by up to this time, up and down."""
    loss: str | float | None = None
    """The packets that each direction loses, as in `0.1%` or `0.001`."""
    bandwidth: str | float | None = None
    """The rate of each direction, as in `50mbit`, which all hosts share. With 0, it has no limit."""
    queue: str | int | None = None
    """The bytes that can wait for the bandwidth, as in `256kb`. By default, those of one round trip."""
    mtu: int | None = None
    """Longer packets are lost, without an error message. With 0, there is no limit."""


def hosts_of(site: Hosts | ScenarioSite) -> Hosts:
    """Return the number or the names of a site's hosts, in whichever form the site is written."""
    return site.hosts if isinstance(site, ScenarioSite) else site
