"""Resolves the settings that are set to "auto", for a node in a container or on a machine of its own.

Each row below shows a setting and how its value is determined:

    underlay_address   the source address of the route to the store, or to the manager that the node joins, or
                       else of the default route
    name               the container's name without the cluster's name, or else the machine's host name
    lan_address        takes the underlay address's last octet: 172.18.0.7 becomes 192.168.65.7. Docker may
                       change that address, so the container CLUSTER-node-N of Compose gets N + 1 instead
    directory          {name} expands to the node's name, so that nodes can share a volume

A container finds its name by a reverse lookup of its address. Docker runs a name server for this in every
user-defined network; the name is nowhere else inside the container.

A container that loses its network may come back with another address. Other nodes would still send to the
old one, so the node must start again (`wait_for_address_change`).
"""

import asyncio
import re
import socket
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import dns.exception
import dns.resolver

from shoal.kvstore.errors import StoreError
from shoal.kvstore.store import Store

from ...config import InvalidSetting
from ...settings import AUTO
from ...state import keys

LAN = "192.168.65.{}/24"
TAKEN = (0, 1, 255)
"""The last octets of the LAN's network address, its router and its broadcast address."""
ANSWER_S = 5.0
"""How long a name server may take to answer."""
SOMEWHERE = "192.0.2.1"
"""A documentation address (RFC 5737), used to find the default route."""
DISCARD = 9
"""The discard port (RFC 863)."""
LOOK_S = 1.0
"""Time between two checks whether the node still has its address."""


def resolve_auto_settings(settings: dict[str, Any]) -> dict[str, Any]:
    """Replace every "auto" in the settings. Raises ConfigError if a value cannot be found."""
    resolved = dict(settings)
    if AUTO in (resolved.get("underlay_address"), resolved.get("lan_address"), resolved.get("name")):
        address = resolved.get("underlay_address", AUTO)
        if address == AUTO:
            others = resolved.get("store") or ([resolved["join"]] if resolved.get("join") else [])
            address = resolved["underlay_address"] = discover_node_address(others)
        replica = None
        if resolved.get("name") == AUTO:
            found, prefix = discover_node_name(address), f"{resolved.get('cluster', '')}-"
            resolved["name"] = found.removeprefix(prefix)
            replica = re.fullmatch(rf"{re.escape(prefix)}node-([1-9][0-9]*)", found)
        if resolved.get("lan_address") == AUTO:
            resolved["lan_address"] = LAN.format(int(replica[1]) + 1) if replica else lan_address(address)
    if "directory" in resolved:
        directory = str(resolved["directory"]).replace("{name}", str(resolved.get("name")))
        resolved["directory"] = str(Path(directory).absolute())  # containers mount volumes that lie in it
    return resolved


def discover_node_address(others: Sequence[str]) -> str:
    """Return the local IP address that this machine would use to connect to the servers in ``others``.

    Each "host:port" is tried in order, and is skipped if it cannot be resolved or has no route. Raises
    ConfigError if all are skipped. If the list is empty, the address of the default route is returned.
    """
    for host in [other.rpartition(":")[0] for other in others] or [SOMEWHERE]:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            try:
                probe.connect((host, DISCARD))  # sends nothing, only finds the route
            except OSError:
                continue
            return str(probe.getsockname()[0])
    towards = f"from which {' or '.join(others)} can be reached" if others else "that leads anywhere"
    raise InvalidSetting(
        "underlay_address",
        f' "auto": this machine has no address {towards}; '
        "connect it to their network and start them, or give the address",
    )


def lan_address(address: str) -> str:
    """Derive a node's address on the emulated LAN from its real IP address, by keeping the last octet.

    Raises ConfigError if the resulting LAN address is reserved.
    """
    number = int(address.rpartition(".")[2])
    if number in TAKEN:
        raise InvalidSetting(
            "lan_address",
            f' "auto": nothing there corresponds to {address}; give one, such as 192.168.65.2/24',
        )
    return LAN.format(number)


def discover_node_name(address: str) -> str:
    """Find this node's name by a reverse DNS lookup of ``address``, or else use the machine's host name.

    In Docker, the lookup gives the container's name. Raises ConfigError if the name server does not answer,
    because a guessed name would change the node's identity.
    """
    try:
        name = str(dns.resolver.resolve_address(address, lifetime=ANSWER_S)[0])
    except dns.resolver.NXDOMAIN, dns.resolver.NoAnswer:
        name = socket.gethostname()
    except dns.exception.DNSException as error:
        raise InvalidSetting(
            "name", f' "auto": no name server knows the name of {address} ({error}); give one'
        ) from None
    return name.partition(".")[0]


async def wait_for_address_change(address: str, store: Store | None) -> None:
    """Wait until this machine's IP address is no longer ``address``.

    The change counts only once the store is reachable again. Until then, the machine may just be
    disconnected, and could get its old address back.
    """
    if address.startswith("127."):  # every machine keeps its loopback addresses
        await asyncio.Event().wait()
    while True:
        await asyncio.sleep(LOOK_S)
        if store is None or _is_local_address(address):
            continue
        try:
            await store.get(keys.ROOT)
        except StoreError:
            continue
        if not _is_local_address(address):
            return


def _is_local_address(address: str) -> bool:
    """Return whether an address belongs to this machine."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, 0))
        except OSError:
            return False
        return True
