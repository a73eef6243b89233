"""The default IPAM: allocates the subnet of a new network and the address of a new endpoint.

The rules are those of the engine's default IPAM (moby: libnetwork/ipams/defaultipam, ipamutils/utils.go) and
of the swarm's allocator (swarmkit: manager/allocator). Locally, a network gets the lowest free subnet and an
endpoint the lowest free address. The swarm allocates the *next* address after the last one, so that a
released address is reused as late as possible.
"""

import hashlib
import random
from collections.abc import Collection, Container, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import lru_cache
from ipaddress import ip_interface, ip_network
from itertools import chain, islice, repeat

import msgspec

from ..config import NodeConfig
from ..errors import Failed, Forbidden, InvalidParameter
from ..model.address import format_ip, parse_cidr, parse_ip
from ..model.encryption import CURSOR_MARK, is_encrypted
from ..model.network import LAN_SUBNET6, Family, NetworkRecord, Scope, Subnet, address_family_of
from ..model.swarm import SwarmRecord
from .network_index import NetworkIndex
from .pools import AllocatedSubnets, Block, Pools

LOCAL_POOLS: Pools = (
    ("172.17.0.0/16", 16),
    ("172.18.0.0/16", 16),
    ("172.19.0.0/16", 16),
    ("172.20.0.0/14", 16),
    ("172.24.0.0/14", 16),
    ("172.28.0.0/14", 16),
    ("192.168.0.0/16", 20),
)
"""Pools of local networks: a base, and the prefix length of the subnets that it is cut into."""

SERIAL_OPTION = "com.docker.network.ipam.serial"
"""If set to anything but "true", the swarm allocates the lowest address (moby: ipamapi/labels.go)."""

SWARM_POOLS: Pools = (("10.0.0.0/8", 24),)
"""Pools of overlay networks."""
SUBNETS_REMEMBERED_MAX = 1024
ADDRESSES_REMEMBERED_MAX = 4096

type Lane = tuple[int, int]
"""(remainder, modulus): selects the addresses whose integer value leaves that remainder (reservations.py)."""
WHOLE: Lane = 0, 1


@dataclass(frozen=True, slots=True)
class DefaultSubnetPools:
    """The pools from which networks get their subnet if the user names none."""

    local: Pools = LOCAL_POOLS
    swarm: Pools = SWARM_POOLS
    reserved: tuple[Block, ...] = ()
    """Subnets that the host itself reaches, such as its LAN: no local network gets them."""
    local6: Pools = ()
    rng: random.Random | None = None
    """The node's random generator, through which a recording saves and replays the chosen subnets and VNIs.
    """

    @classmethod
    def from_config(cls, config: NodeConfig, rng: random.Random | None = None) -> DefaultSubnetPools:
        """Return the pools in a node's config, sorted by address (moby: newAddrSpace)."""
        configured = tuple((pool.base, pool.size) for pool in config.default_address_pools)
        size = config.default_addr_pool_mask_length
        return cls(
            local=_sort_pools(tuple(pool for pool in configured if address_family_of(pool[0]) == 4))
            or LOCAL_POOLS,
            local6=_sort_pools(tuple(pool for pool in configured if address_family_of(pool[0]) == 6)),
            swarm=_sort_pools(tuple((base, size) for base in config.default_addr_pool)),
            reserved=(ip_interface(config.lan_address).network, ip_network(LAN_SUBNET6)),
            rng=rng,
        )

    def with_ipv6_pool(self, engine_id: str) -> DefaultSubnetPools:
        """Return a copy of these address pools, with an IPv6 pool added if none is configured.

        The added pool is a unique local /48 (RFC 4193) derived from ``engine_id`` (moby: daemon/daemon.go,
        deriveULABaseNetwork).
        """
        global_id = hashlib.sha256(engine_id.encode()).digest()[3:8]
        base = format_ip(b"\xfd" + global_id + bytes(10))
        return replace(self, local6=self.local6 or ((f"{base}/48", 64),))

    def with_swarm_pools(self, swarm: SwarmRecord | None) -> DefaultSubnetPools:
        """Return a copy whose swarm pools are those chosen at `docker swarm init`, if there is a swarm."""
        if swarm is None:
            return self
        chosen = _sort_pools(tuple((base, swarm.subnet_size) for base in swarm.address_pools))
        return replace(self, swarm=chosen)

    def choose_free_subnet(self, scope: Scope, family: Family, index: NetworkIndex) -> Block:
        """Return the lowest free subnet in the default pools for ``scope``, which is "local" or "swarm".

        Raises InvalidParameter if the pools are exhausted.
        """
        if scope == "swarm":
            return choose_pool(self.swarm, index.pools[4])
        reserved = [block for block in self.reserved if block.version == family]
        return choose_pool(self.local if family == 4 else self.local6, index.pools[family], reserved)


def _sort_pools(pools: Pools) -> Pools:
    return tuple(sorted(pools, key=lambda pool: parse_cidr(pool[0])))


OVERLAP = "invalid pool request: Pool overlaps with other one on this address space"


def choose_pool(pools: Pools, taken: AllocatedSubnets, reserved: Iterable[Block] = ()) -> Block:
    """Return the lowest subnet in ``pools`` that overlaps no subnet in ``taken`` or ``reserved``.

    Raises InvalidParameter if the pools are exhausted.
    """
    block = taken.lowest_free_subnet(pools, reserved)
    if block is None:
        raise InvalidParameter("all predefined address pools have been fully subnetted")
    return block


def check_no_subnet_overlap(wanted: Subnet, index: NetworkIndex) -> None:
    """Raise Forbidden if a requested subnet overlaps the subnet of an existing network.

    As in Docker, a request with `--ip-range` is rejected only if another network has exactly the same subnet
    and range (moby#46756).
    """
    if wanted.range:
        clash = wanted.range in index.ip_ranges_of_subnet(wanted.subnet)
    else:
        clash = index.pools[address_family_of(wanted.subnet)].overlaps(_parse_subnet(wanted.subnet))
    if clash:
        raise Forbidden(OVERLAP)


def normalize_subnet(request: Subnet) -> Subnet:
    """Return a subnet's configuration with its IPv6 addresses in canonical notation. IPv4 is unchanged.

    Addresses are part of store keys, so each address must have only one spelling.
    """
    if address_family_of(request.subnet) == 4:
        return request
    typed: dict[str, str] = {}

    def normalize_address(text: str) -> str:
        address, slash, length = text.partition("/")
        shortest = text and format_ip(parse_ip(address)) + slash + length
        if shortest != text:
            typed[shortest] = text
        return shortest

    return msgspec.structs.replace(
        request,
        subnet=normalize_address(request.subnet),
        range=normalize_address(request.range),
        gateway=normalize_address(request.gateway),
        auxiliary={name: normalize_address(address) for name, address in request.auxiliary.items()},
        typed=typed,
    )


def reserve_fixed_addresses(request: Subnet, taken: Container[str], *, needs_gateway: bool = True) -> Subnet:
    """Check a new network's gateway and auxiliary addresses, and choose a gateway if it needs one.

    The chosen gateway is the lowest free address of the range. Raises Failed.
    """
    block, subnet = _parse_subnet(request.range or request.subnet), _parse_subnet(request.subnet)
    gateway = request.gateway
    if not gateway and needs_gateway:
        gateway = next(
            (address for address in _candidate_addresses(subnet, block, "") if address not in taken), ""
        )
        if not gateway:
            raise Failed("failed to allocate gateway (): no available addresses on this pool")
    if gateway and (gateway in taken or not _is_assignable_address(subnet, gateway)):
        raise Failed(f"failed to allocate gateway ({gateway}): Address already in use")
    reserved = {gateway}
    for name, address in request.auxiliary.items():
        if address in taken or address in reserved or not _is_assignable_address(subnet, address):
            raise Failed(
                f"failed to allocate secondary ip address ({name}:{address}): Address already in use"
            )
        reserved.add(address)
    return msgspec.structs.replace(request, gateway=gateway)


def with_prefix_length(address: str, subnet: str) -> str:
    """Append a subnet's prefix length to an address, as in "10.0.1.3/24"."""
    return f"{address}/{_parse_subnet(subnet).prefixlen}"


def subnet_of(network: NetworkRecord, address: str) -> Subnet | None:
    """Return the network's subnet that contains an address, or None."""
    wanted = _address_to_int(address)
    for subnet in network.subnets_of(address_family_of(address)):
        block = _parse_subnet(subnet.subnet)
        if int(block.network_address) <= wanted <= int(block.broadcast_address):
            return subnet
    return None


def allocates_ips_sequentially(network: NetworkRecord) -> bool:
    """Return whether a network hands out IP addresses in sequence, instead of reusing the lowest free.

    Swarm networks do so by default; local networks never do.
    """
    return network.scope == "swarm" and (network.ipam_options or {}).get(SERIAL_OPTION, "true") == "true"


def choose_address(
    network: NetworkRecord,
    taken: Container[str],
    cursors: str,
    *,
    serial: bool,
    family: Family = 4,
    lane: Lane = WHOLE,
) -> str:
    """Choose a free IP address in a network. Raises Failed if there is none.

    By default, the lowest free address is chosen. If ``serial`` is set, the search starts after the most
    recently allocated address, as in swarmkit. ``cursors`` holds that address for each subnet, separated by
    spaces. ``lane`` limits the search to this node's share of the subnet.
    """
    last_allocated = cursors.removeprefix(CURSOR_MARK).split() if serial else []
    for subnet in network.subnets_of(family):
        whole, block = _parse_subnet(subnet.subnet), _parse_subnet(subnet.range or subnet.subnet)
        cursor = next((address for address in last_allocated if subnet_of(network, address) is subnet), "")
        for candidate in _candidate_addresses(whole, block, cursor, lane):
            if candidate not in taken:
                return candidate
    raise Failed(
        f"no available IPv{family} addresses on this network's address pools: {network.name} ({network.id})"
    )


def update_last_allocated_addresses(network: NetworkRecord, cursors: str, address: str) -> str:
    """Record ``address`` as the most recently allocated IP address of its subnet.

    ``cursors`` holds one such address per subnet, separated by spaces. Return the updated string.
    """
    subnet = subnet_of(network, address)
    others = [
        text for text in cursors.removeprefix(CURSOR_MARK).split() if subnet_of(network, text) != subnet
    ]
    mark = [CURSOR_MARK] if is_encrypted(network) else []
    return " ".join([*mark, *others, address])


def check_static_address(network: NetworkRecord, address: str, taken: Container[str]) -> str:
    """Return a user's static address in normal form, if it is usable and free.

    Raises Forbidden, InvalidParameter.
    """
    address = format_ip(parse_ip(address))
    subnet = subnet_of(network, address)
    if subnet is None:
        raise outside_subnets_error(address)
    if address in taken or not _is_assignable_address(_parse_subnet(subnet.subnet), address):
        raise Forbidden("Address already in use")
    return address


def check_address_free(address: str, taken: Container[str]) -> str:
    """Check that an IP address chosen by a plugin is free, and return it. Raises Forbidden if it is taken."""
    if address in taken:
        raise Forbidden("Address already in use")
    return address


def outside_subnets_error(address: str) -> InvalidParameter:
    """Return the error for an address outside all subnets of a network."""
    return InvalidParameter(f"invalid address {address}: It does not belong to any of this network's subnets")


def count_free_addresses(network: NetworkRecord, taken: Collection[str], enough: int) -> int:
    """Count the free IPv4 addresses of a network, but stop counting at ``enough``."""
    blocks = [
        (_parse_subnet(subnet.subnet), _parse_subnet(subnet.range or subnet.subnet))
        for subnet in network.subnets
    ]
    if sum(max(block.num_addresses - 2, 0) for _, block in blocks) - len(taken) >= enough:
        return enough
    free = (
        address
        for whole, block in blocks
        for address in _candidate_addresses(whole, block, "")
        if address not in taken
    )
    return sum(1 for _ in islice(free, enough))


@lru_cache(SUBNETS_REMEMBERED_MAX)
def _parse_subnet(subnet: str) -> Block:
    return ip_network(subnet)


def _address_to_int(address: str) -> int:
    return int.from_bytes(parse_ip(address), "big")


def _assignable_range(network: Block) -> tuple[int, int]:
    """Return the first and last assignable address, as integers.

    In an IPv4 /31 or /32, every address is assignable (RFC 3021). An IPv6 subnet has no broadcast address,
    but its first address is reserved for the routers' anycast (RFC 4291 section 2.6.1).
    """
    first, last = int(network.network_address), int(network.broadcast_address)
    if network.version == 6:
        return first + 1, last
    return (first, last) if network.prefixlen >= 31 else (first + 1, last - 1)


def _is_assignable_address(network: Block, address: str) -> bool:
    first, last = _assignable_range(network)
    return first <= _address_to_int(address) <= last


def _candidate_addresses(subnet: Block, block: Block, last: str, lane: Lane = WHOLE) -> Iterator[str]:
    """Iterate over the assignable IP addresses in ``block``, in the order in which to try them.

    If ``last``, the previously allocated address, is given, start after it and wrap around.
    """
    low, high = _assignable_range(subnet)
    low, high = max(low, int(block.network_address)), min(high, int(block.broadcast_address))
    start = low
    if last and low <= (after := _address_to_int(last) + 1) <= high:
        start = after
    remainder, modulus = lane
    parts = (start, high + 1), (low, start)
    numbers = (range(first + (remainder - first) % modulus, end, modulus) for first, end in parts)
    return map(_int_to_address, chain(*numbers), repeat(subnet.max_prefixlen // 8))


@lru_cache(ADDRESSES_REMEMBERED_MAX)
def _int_to_address(number: int, size: int) -> str:
    return format_ip(number.to_bytes(size, "big"))
