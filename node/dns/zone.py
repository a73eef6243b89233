"""The DNS zone of one network: maps the names of its endpoints to addresses, and back.

Several endpoints may share a name. Names are kept in lower case, because DNS ignores case (RFC 4343). The
rules are Docker's (moby: libnetwork/network.go, addSvcRecords and ResolveName).
"""

from collections.abc import Sequence
from dataclasses import dataclass

from ..errors import Unavailable

ENDPOINTS_MAX = 65_536
"""The number of addresses in the largest default pool, a /16."""
NAMES_PER_ENDPOINT_MAX = 256


@dataclass(frozen=True, slots=True)
class _EndpointDnsEntry:
    names: tuple[str, ...]
    address: str
    has_pointer_record: bool


class Zone:
    """The names and addresses of the endpoints in the network called ``network``."""

    def __init__(self, network: str, alias: str = "") -> None:
        self.network = network
        self.domain = alias or network
        """The name of the network in reverse lookups. Other lookups take either name."""
        self._table: dict[str, tuple[str, ...]] | None = None
        """The cached result of addresses_by_name(); None after a change."""
        self._names: dict[str, dict[str, str]] = {}
        self._reverse: dict[str, dict[str, str]] = {}
        self._entries: dict[str, _EndpointDnsEntry] = {}

    def add_endpoint(
        self, endpoint: str, names: Sequence[str], address: str, *, has_pointer_record: bool = True
    ) -> None:
        """Register the DNS names of the endpoint with this id, replacing its previous names.

        ``address`` is IPv4 or IPv6, without prefix length. With ``has_pointer_record``, a reverse lookup of
        the address returns the first name. Raises Unavailable if the zone is full.
        """
        self.remove_endpoint(endpoint)
        if len(self._entries) >= ENDPOINTS_MAX or len(names) > NAMES_PER_ENDPOINT_MAX:
            raise Unavailable(
                f"the names of network {self.network} are full: it takes {ENDPOINTS_MAX} endpoints "
                f"of at most {NAMES_PER_ENDPOINT_MAX} names each"
            )
        if not names:
            return
        self._table = None
        self._entries[endpoint] = _EndpointDnsEntry(
            tuple(name.lower() for name in names), address, has_pointer_record
        )
        for name in self._entries[endpoint].names:
            self._names.setdefault(name, {})[endpoint] = address
        if has_pointer_record:
            self._reverse.setdefault(address, {})[endpoint] = names[0]

    def remove_endpoint(self, endpoint: str) -> None:
        """Remove an endpoint; without effect if it is not known."""
        entry = self._entries.pop(endpoint, None)
        if entry is None:
            return
        self._table = None
        for name in dict.fromkeys(entry.names):
            _remove_endpoint_from_index(self._names, name, endpoint)
        if entry.has_pointer_record:
            _remove_endpoint_from_index(self._reverse, entry.address, endpoint)

    def addresses_for_name(self, name: str) -> tuple[str, ...]:
        """Return a name's distinct addresses, oldest first; empty if the name is unknown."""
        owners = self._names.get(name.lower())
        return tuple(dict.fromkeys(owners.values())) if owners else ()

    def addresses_by_name(self) -> dict[str, tuple[str, ...]]:
        """Return each name's addresses, sorted as text. The result is cached until the zone changes."""
        if self._table is None:
            self._table = {
                name: tuple(owners.values()) if len(owners) == 1 else tuple(sorted({*owners.values()}))
                for name, owners in self._names.items()
            }
        return self._table

    def name_of(self, address: str) -> str | None:
        """Return "NAME.NETWORK" for an IP address, as a reverse DNS lookup does; None if it is unknown.

        NAME is the primary name of the oldest endpoint with the address.
        """
        owners = self._reverse.get(address)
        return f"{next(iter(owners.values()))}.{self.domain}" if owners else None


def _remove_endpoint_from_index(table: dict[str, dict[str, str]], key: str, endpoint: str) -> None:
    owners = table[key]
    del owners[endpoint]
    if not owners:
        del table[key]
