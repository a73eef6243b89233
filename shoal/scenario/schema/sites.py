"""Defines how users write the sites of a cluster, and the links between them."""

import msgspec

from shoal.scenario.schema.values import Seconds, Struct

SITE_KEYS = ("sites", "round_trips", "links", "machine_site", "etcd_site")
"""The keys of a scenario that describe its sites. A file for `shoal up --sites` has only these."""
type Hosts = int | tuple[str, ...]


class ScenarioSite(Struct, frozen=True, kw_only=True):
    """A site that has another name in `round_trips`."""

    hosts: Hosts
    """The number or names of its hosts."""
    region: str = ""
    """Its row and column in `round_trips`; by default the site's name."""


class ScenarioLink(Struct, frozen=True, kw_only=True):
    """Sets properties of links between sites. Without `between`, `from` and `to`, it sets all links."""

    between: tuple[str, ...] = ()
    """Selects both directions between two sites."""
    source: str = msgspec.field(name="from", default="")
    """Selects only the directions from, or to, this site."""
    to: str = ""
    """Selects only the directions from, or to, this site."""
    round_trip: Seconds | None = None
    """The time there and back, at most 1s. Each direction gets half."""
    delay: Seconds | None = None
    """The time in one direction, in place of `round_trip`."""
    jitter: Seconds | None = None
    """Each direction's delay varies by up to this time, up and down."""
    loss: str | float | None = None
    """Each direction's packet loss, as in `0.1%` or `0.001`."""
    bandwidth: str | float | None = None
    """Each direction's rate, which all hosts share, as in `50mbit`; 0 is no limit."""
    queue: str | int | None = None
    """The bytes that can wait for the bandwidth, as in `256kb`; by default those of one round trip."""
    mtu: int | None = None
    """Longer packets are lost silently; 0 is no limit."""


def hosts_of(site: Hosts | ScenarioSite) -> Hosts:
    """Return the number or the names of a site's hosts, in whichever form the site is written."""
    return site.hosts if isinstance(site, ScenarioSite) else site
