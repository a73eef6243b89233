"""Names the interface of an endpoint in its sandbox, and adds link-local addresses and sysctls to it.

The error texts are the engine's (moby: libnetwork/osl/interface_linux.go, libnetwork/network.go).
"""

import contextlib
import random
from collections.abc import Iterable
from ipaddress import ip_address

from ..drivers.options import check_device_name
from ..errors import Failed, InvalidParameter
from ..model.network import EndpointSpec, Family, NetworkRecord, address_family_of
from ..stack.interface import LOOPBACK
from .running_sandbox import RunningSandbox
from .sysctls import disables_ipv6, sysctls_of
from .validate_endpoint import INTERFACE_OPTION

PREFIX_OPTION = "com.docker.network.container_iface_prefix"
"""Bridge option: the prefix of interface names, else "eth" (moby: libnetwork/netlabel/labels.go)."""
LINK_LOCAL_PREFIX = {4: 16, 6: 64}
"""Lengths of the prefixes 169.254.0.0/16 (RFC 3927 section 2.1) and fe80::/64 (RFC 4291 section 2.5.6)."""


def choose_interface_name(
    running: RunningSandbox, network: NetworkRecord, spec: EndpointSpec, rng: random.Random
) -> str:
    """Choose the interface name, such as "eth0", for a container's new connection to a network.

    Return "" if the network gives containers no interface. Raises Failed or InvalidParameter if the
    endpoint's settings are invalid.
    """
    check_link_local_addresses(spec.link_local)
    if not network.has_interfaces:
        return ""
    prefix = network.options.get(PREFIX_OPTION, "") if network.driver == "bridge" else ""
    name = spec.driver_options.get(INTERFACE_OPTION, "") or running.next_free_interface_name(prefix or "eth")
    try:
        check_device_name(name)
        if name == LOOPBACK or name in running.interface_names:
            raise Failed("file exists")
    except Failed as error:
        device = _random_veth_name(rng)  # the engine creates a veth, then renames it
        raise Failed(
            f"failed to add interface {device} to sandbox: "
            f'error renaming interface "{device}" to "{name}": {error}'
        ) from None
    try:
        sysctls_of(spec, name, emulated=running.sandbox.sysctls is None)
    except Failed as error:
        raise Failed(f"failed to add interface {_random_veth_name(rng)} to sandbox: {error}") from None
    if 6 not in address_families(running, network, spec):
        address = next((text for text in spec.link_local if address_family_of(text) == 6), None)
        if address is not None:
            device = _random_veth_name(rng)
            raise Failed(
                f'failed to add interface {device} to sandbox: error setting interface "{device}" '
                f"link local IPs to [{address}/64]: permission denied"
            )
    return name


def address_families(
    running: RunningSandbox, network: NetworkRecord, spec: EndpointSpec
) -> tuple[Family, ...]:
    """Return the IP versions (4, 6) for which an endpoint gets an address. A sysctl can disable IPv6."""
    has_ipv6 = running.has_ipv6 and not disables_ipv6(spec)
    return tuple(family for family in network.address_families if family == 4 or has_ipv6)


def _random_veth_name(rng: random.Random) -> str:
    return f"veth{rng.getrandbits(28):07x}"


def add_sysctls(running: RunningSandbox, interface: str, spec: EndpointSpec) -> None:
    """Save an endpoint's sysctl settings, to be applied when its interface is created in the kernel."""
    if interface and running.sandbox.sysctls is not None:
        running.sandbox.sysctls.update(sysctls_of(spec, interface, emulated=False))


def add_link_local_addresses(running: RunningSandbox, interface: str, spec: EndpointSpec) -> None:
    """Add the addresses given with `--link-local-ip` to an endpoint's interface, if it has an interface."""
    if not interface:
        return
    for address in dict.fromkeys(map(ip_address, spec.link_local)):
        with contextlib.suppress(FileExistsError):  # it is the endpoint's own address
            cidr = f"{address}/{LINK_LOCAL_PREFIX[address.version]}"
            running.sandbox.stack.interfaces[interface].add_address(cidr)


def check_link_local_addresses(addresses: Iterable[str]) -> None:
    """Raise InvalidParameter for an address that is not link-local."""
    for address in addresses:
        if not ip_address(address).is_link_local:
            raise InvalidParameter(f"invalid link local IP address: {address}")
