"""The DNS zone of one network: maps the names of its endpoints to addresses, and back.

Several endpoints may share a name. Names are kept in lower case, because DNS ignores case (RFC 4343). The
rules are Docker's (moby: libnetwork/network.go, addSvcRecords and ResolveName).
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from ..errors import Unavailable
from ..model.causes import active_recorder

ENDPOINTS_MAX = 65_536
"""The number of addresses in the largest default pool, a /16."""
NAMES_PER_ENDPOINT_MAX = 256


@dataclass(frozen=True, slots=True)
class _EndpointDnsEntry:
    names: tuple[str, ...]
    address: str
    has_pointer_record: bool


@dataclass(slots=True)
class _Index:
    """Finds entries by name and by address. The inner keys are endpoint ids, oldest first."""

    addresses: dict[str, dict[str, str]] = field(default_factory=dict)
    primary_names: dict[str, dict[str, str]] = field(default_factory=dict)

    def add(self, endpoint: str, entry: _EndpointDnsEntry) -> None:
        for name in entry.names:
            self.addresses.setdefault(_lower_case(name), {})[endpoint] = entry.address
        if entry.has_pointer_record:
            self.primary_names.setdefault(entry.address, {})[endpoint] = entry.names[0]

    def remove(self, endpoint: str, entry: _EndpointDnsEntry) -> None:
        for name in dict.fromkeys(map(_lower_case, entry.names)):
            _remove_endpoint_from_index(self.addresses, name, endpoint)
        if entry.has_pointer_record:
            _remove_endpoint_from_index(self.primary_names, entry.address, endpoint)


class Zone:
    """The names and addresses of the endpoints in the network called ``network``."""

    def __init__(self, network: str, alias: str = "") -> None:
        self.network = network
        self.domain = alias or network
        """The name of the network in reverse lookups. Other lookups take either name."""
        self._table: dict[str, tuple[str, ...]] | None = None
        """The cached result of addresses_by_name(); None after a change."""
        self._entries: dict[str, _EndpointDnsEntry] = {}
        self._index: _Index | None = None
        """Built at the first lookup: every host of a network has all its names, and many never ask."""

    def _current_index(self) -> _Index:
        if self._index is None:
            self._index = _Index()
            for endpoint, entry in self._entries.items():
                self._index.add(endpoint, entry)
        return self._index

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
        self._record_rows(names, address, is_added=True)
        entry = self._entries[endpoint] = _EndpointDnsEntry(tuple(names), address, has_pointer_record)
        if self._index is not None:
            self._index.add(endpoint, entry)

    def remove_endpoint(self, endpoint: str) -> None:
        """Remove an endpoint; without effect if it is not known."""
        entry = self._entries.pop(endpoint, None)
        if entry is None:
            return
        self._table = None
        if self._index is not None:
            self._index.remove(endpoint, entry)
        self._record_rows(entry.names, entry.address, is_added=False)

    def _record_rows(self, names: Sequence[str], address: str, *, is_added: bool) -> None:
        """Tell a trace of the names that no other endpoint gives this address."""
        if (recorder := active_recorder()) is not None:
            for name in dict.fromkeys(names):
                if address not in self.addresses_for_name(name):
                    recorder.record_row("name", self.network, name, address, is_added=is_added)

    def addresses_for_name(self, name: str) -> tuple[str, ...]:
        """Return a name's distinct addresses, oldest first; empty if the name is unknown."""
        owners = self._current_index().addresses.get(name.lower())
        return tuple(dict.fromkeys(owners.values())) if owners else ()

    def addresses_by_name(self) -> dict[str, tuple[str, ...]]:
        """Return each name's addresses, sorted as text. The result is cached until the zone changes."""
        if self._table is None:
            self._table = {
                name: tuple(owners.values()) if len(owners) == 1 else tuple(sorted({*owners.values()}))
                for name, owners in self._current_index().addresses.items()
            }
        return self._table

    def name_of(self, address: str) -> str | None:
        """Return "NAME.NETWORK" for an IP address, as a reverse DNS lookup does; None if it is unknown.

        NAME is the primary name of the oldest endpoint with the address.
        """
        owners = self._current_index().primary_names.get(address)
        return f"{next(iter(owners.values()))}.{self.domain}" if owners else None


def _lower_case(name: str) -> str:
    return name if name.islower() else name.lower()  # lower() would copy each name


def _remove_endpoint_from_index(table: dict[str, dict[str, str]], key: str, endpoint: str) -> None:
    owners = table[key]
    del owners[endpoint]
    if not owners:
        del table[key]
