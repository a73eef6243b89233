"""Describes the sites of a cluster, and the links between them.

This is the form that nodes get as a setting. shoal/scenario reads the shorter form that users write.
"""

import re
from collections import Counter
from itertools import permutations

import msgspec

SITE_LABEL = "site"
"""The label of a swarm's node that names its site, as in the constraint node.labels.site==eu."""
REAL_MACHINE = "your machine"
"""The name by which a fault selects the user's machine as a peer. No host can have it."""
SITES_MAX = 64
"""Each node's settings, and the file of the shared queues, grow with the square of the number of sites."""
SITE_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}")
DELAY_S_MAX = 0.5
"""The longest delay in one direction. A lease of 3 seconds must survive a renewal over the link."""


class Link(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """One direction of the link between two sites. A field that is 0 has no effect."""

    source: str
    destination: str
    delay_s: float = 0.0
    jitter_s: float = 0.0
    """The delay varies evenly by so much, up and down."""
    loss: float = 0.0
    """The fraction of packets that are lost."""
    bits_per_s: float = 0.0
    """The rate for whole IP packets, which all hosts of the site share."""
    queue_bytes: int = 0
    """The room in front of a link with a limited rate. With 0, node/sites/links.py chooses it."""
    mtu: int = 0

    def __post_init__(self) -> None:
        if not 0 <= self.delay_s <= DELAY_S_MAX:
            raise ValueError(f"the delay {self.route} is 0 to {DELAY_S_MAX:g} s, not {self.delay_s:g} s")
        if self.queue_bytes and not self.bits_per_s:
            raise ValueError(f"the link {self.route} has a queue, so it needs a bandwidth")
        if self.jitter_s and not self.delay_s:
            raise ValueError(f"the link {self.route} has jitter, so it needs a delay")

    @property
    def route(self) -> str:
        """The words "from SOURCE to DESTINATION"."""
        return f"from {self.source} to {self.destination}"


class Topology(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The sites of a cluster with their hosts, and a link in each direction between any two sites.

    The constructor raises ValueError if the parts contradict each other.
    """

    sites: dict[str, tuple[str, ...]]
    """The names of the hosts in each site. A site may have none."""
    links: tuple[Link, ...] = ()
    machine_site: str
    """The site of the user's machine, from which her connections to published ports come."""
    store_site: str
    """The site of the swarm's etcd."""

    def __post_init__(self) -> None:
        if not 1 <= len(self.sites) <= SITES_MAX:
            raise ValueError(f"a cluster has 1 to {SITES_MAX} sites, not {len(self.sites)}")
        hosts = Counter(host for members in self.sites.values() for host in members)
        for site in self.sites:
            if not SITE_NAME.fullmatch(site):
                raise ValueError(f'the site "{site}" needs a name of letters, digits and . _ - (at most 63)')
            if site in hosts:
                raise ValueError(f'"{site}" names a site and a host: rename the site')
        for host, count in hosts.items():
            if count > 1:
                raise ValueError(f"{host} is listed {count} times, but a host lies in one site")
        for owner, site in ((REAL_MACHINE, self.machine_site), ("etcd", self.store_site)):
            if site not in self.sites:
                raise ValueError(f'{owner} lies in "{site}", which is none of: {", ".join(self.sites)}')
        self._check_links()

    def _check_links(self) -> None:
        given = Counter((link.source, link.destination) for link in self.links)
        for source, destination in permutations(self.sites, 2):
            if (count := given.pop((source, destination), 0)) != 1:
                raise ValueError(f"there must be one link from {source} to {destination}, not {count}")
        for source, destination in given:
            raise ValueError(f"the link from {source} to {destination} does not join two sites")

    def with_ideal_links(self) -> Topology:
        """Return the same sites with links that have no effect."""
        links = tuple(Link(source=link.source, destination=link.destination) for link in self.links)
        return msgspec.structs.replace(self, links=links)

    def site_of(self, host: str) -> str:
        """Return the site of a host; "" if no site lists it."""
        return next((site for site, hosts in self.sites.items() if host in hosts), "")

    def problem_of_host(self, host: str, lease_s: float) -> str:
        """Say why a host with this lease cannot run in this topology; "" if it can."""
        if not self.site_of(host):
            return f"{host} lies in no site; add it to one"
        # A node renews its lease a third of its duration after the last answer.
        if lease_s < (least_s := 2 * self.round_trip_to_store_s(host)):
            return f"{host} needs a lease of at least {least_s:g} s, twice its round trip to etcd"
        return ""

    def link_between(self, source: str, destination: str) -> Link:
        """Return the link from one site to another site."""
        return next(link for link in self.links if (link.source, link.destination) == (source, destination))

    def round_trip_s(self, site: str, other: str) -> float:
        """Return the mean round trip between two sites on idle links; 0 within a site."""
        if site == other:
            return 0.0
        return self.link_between(site, other).delay_s + self.link_between(other, site).delay_s

    def round_trip_to_store_s(self, host: str) -> float:
        """Return the mean round trip between a host and etcd."""
        return self.round_trip_s(self.site_of(host), self.store_site)
