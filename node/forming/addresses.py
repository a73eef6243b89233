"""Checks the addresses of `docker swarm init` and `join` (moby: daemon/cluster/listen_addr.go, utils.go)."""

from collections.abc import Mapping, Sequence
from ipaddress import IPv4Address, IPv4Network

from ..errors import Failed, InvalidParameter

LISTEN = "listen address must be an IP address or network interface (with optional port number)"
ADVERTISE = "advertise address must be a non-zero IP address or network interface (with optional port number)"
DATA_PATH = "data path address must be a non-zero IP address or network interface (without a port number)"
SUBNET_SIZE_MAX = 29
DATA_PORT_MIN, DATA_PORT_MAX = 1024, 49_151
JOIN_PORT = 2377

Address = tuple[str, int]


def listen_address(text: str, interfaces: Mapping[str, str]) -> Address:
    """Parse --listen-addr. ``interfaces`` maps interface names to addresses. Raises InvalidParameter."""
    return _parse_address(text or f"0.0.0.0:{JOIN_PORT}", interfaces, JOIN_PORT, LISTEN)


def advertised_address(text: str, own: str, port: int, interfaces: Mapping[str, str]) -> Address:
    """Parse `--advertise-addr` into an IP address and a port. Raises InvalidParameter.

    The address defaults to ``own``, the node's own IP address, and the port defaults to ``port``.
    """
    parsed = _parse_address(text or own, interfaces, port, ADVERTISE)
    if IPv4Address(parsed[0]).is_unspecified:
        raise InvalidParameter(ADVERTISE)
    return parsed


def check_data_path_address_and_port(address: str, port: int, interfaces: Mapping[str, str]) -> int:
    """Validate --data-path-addr and --data-path-port; return the port. Raises InvalidParameter, Failed."""
    if address:
        parsed = _parse_address(address, interfaces, -1, DATA_PATH)
        if parsed[1] != -1 or IPv4Address(parsed[0]).is_unspecified:
            raise InvalidParameter(DATA_PATH)
    if port and not DATA_PORT_MIN <= port <= DATA_PORT_MAX:
        raise Failed(f"Datapath port number is not in valid range ({DATA_PORT_MIN}-{DATA_PORT_MAX}) : {port}")
    return port


def check_default_address_pools(pools: Sequence[str], size: int) -> None:
    """Validate the default address pools of overlay networks, and their subnet size. Raises Failed."""
    if size > SUBNET_SIZE_MAX:
        raise Failed(f"subnet size is out of range: {size}")
    seen: list[IPv4Network] = []
    for text in pools:
        try:
            pool = IPv4Network(text, strict=False)
        except ValueError:
            raise Failed(f"invalid base pool {text}: invalid CIDR address: {text}") from None
        if size < pool.prefixlen:
            raise Failed(f'invalid CIDR: "{text}". Subnet size is too small for pool: {size}')
        if any(pool.overlaps(other) for other in seen):
            raise Failed(f"invalid pool: Pool {text} overlaps with other pools")
        seen.append(pool)


def _parse_address(text: str, interfaces: Mapping[str, str], port: int, error_message: str) -> Address:
    host, colon, number = text.partition(":")
    try:
        return str(IPv4Address(interfaces.get(host, host))), int(number) if colon else port
    except ValueError:
        raise InvalidParameter(error_message) from None
