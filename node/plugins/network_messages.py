"""The responses of network plugins (moby: libnetwork/drivers/remote/api/api.go).

Go programs write null for empty values, so nearly everything may be None.
"""

import re
from ipaddress import IPv4Address, IPv4Interface

import msgspec

from ..model.address import is_multicast_or_broadcast, parse_mac

ROUTE_NEXT_HOP, ROUTE_CONNECTED = 0, 1
ROUTES_MAX = 256
"""Maximum number of static routes per endpoint."""
_PREFIX = re.compile(r"[a-zA-Z][a-zA-Z0-9_-]{0,10}")
"""A valid prefix for an interface name, which has at most 15 characters in all."""
_LENGTH = re.compile(r"[0-9]{1,2}")


class Capabilities(msgspec.Struct, frozen=True):
    """The response to NetworkDriver.GetCapabilities."""

    Scope: str | None = None
    ConnectivityScope: str | None = None
    GwAllocChecker: bool | None = None


class GatewayAllocationCheckResponse(msgspec.Struct, frozen=True):
    """The response to NetworkDriver.GwAllocCheck."""

    SkipIPv4: bool | None = None


class AllocateNetworkResponse(msgspec.Struct, frozen=True):
    """The response to NetworkDriver.AllocateNetwork."""

    Options: dict[str, str] | None = None


class EndpointInterface(msgspec.Struct, frozen=True):
    """An endpoint's IP and MAC addresses, as assigned by the engine or added by the plugin."""

    Address: str | None = None
    AddressIPv6: str | None = None
    MacAddress: str | None = None

    def validate_addresses(self, given_address: str, given_mac: str) -> None:
        """Validate the IP and MAC addresses that a network plugin returned for an endpoint.

        Raises ValueError if an address is malformed, or would replace an address that the engine has already
        assigned (``given_address`` or ``given_mac``).
        """
        if self.Address:
            check_cidr(self.Address)
        if self.MacAddress:
            check_mac(self.MacAddress)
        if self.MacAddress and given_mac:
            raise ValueError(
                "driver modified interface MAC address: endpoint interface MAC address present "
                f"({given_mac}). Cannot be modified with {self.MacAddress}."
            )
        if self.Address and given_address:
            raise ValueError(
                f"driver modified interface address: endpoint interface IP present ({given_address}). "
                f"Cannot be modified with ({self.Address})."
            )


class CreateEndpointResponse(msgspec.Struct, frozen=True):
    """The response to NetworkDriver.CreateEndpoint."""

    Interface: EndpointInterface | None = None


class InterfaceNames(msgspec.Struct, frozen=True):
    """The name of the interface that a plugin created, and its name prefix in the container ("eth")."""

    SrcName: str | None = None
    DstPrefix: str | None = None


class StaticRoute(msgspec.Struct, frozen=True):
    """A static route that the plugin wants added to the container, in its response to Join."""

    Destination: str | None = None
    RouteType: int | None = None
    NextHop: str | None = None


class JoinEndpointResponse(msgspec.Struct, frozen=True):
    """The response to NetworkDriver.Join."""

    InterfaceName: InterfaceNames | None = None
    Gateway: str | None = None
    StaticRoutes: tuple[StaticRoute, ...] | None = None
    DisableGatewayService: bool | None = None

    @property
    def interface_name_prefix(self) -> str:
        """The prefix of the interface's name; "" if the container gets no interface."""
        name = self.InterfaceName
        return (name.DstPrefix or "eth") if name is not None and name.SrcName else ""

    def validate(self) -> None:
        """Check the interface name, gateway and routes in a network plugin's response to a Join request.

        Raises ValueError if any is invalid. Where Docker makes the same check, the message is Docker's.
        """
        if self.interface_name_prefix and not _PREFIX.fullmatch(self.interface_name_prefix):
            raise ValueError(
                f'failed to set interface name: "{self.interface_name_prefix[:40]}" is not a valid prefix'
            )
        if self.Gateway:
            try:
                IPv4Address(self.Gateway)
            except ValueError:
                raise ValueError(f'unable to parse Gateway "{self.Gateway[:80]}"') from None
        if len(self.StaticRoutes or ()) > ROUTES_MAX:
            raise ValueError(f"more than {ROUTES_MAX} static routes")
        for route in self.StaticRoutes or ():
            _check_route(route)


def _check_route(route: StaticRoute) -> None:
    check_cidr(route.Destination or "")
    if route.RouteType not in (ROUTE_NEXT_HOP, ROUTE_CONNECTED, None):
        raise ValueError(f"failed to set static route: route type {route.RouteType} is neither 0 nor 1")
    if route.NextHop or route.RouteType != ROUTE_CONNECTED:
        try:
            IPv4Address(route.NextHop or "")
        except ValueError:
            raise ValueError(f"failed to parse nexthop IP {route.NextHop or ''}") from None


def check_cidr(text: str) -> None:
    """Raise ValueError, with the message of Go's net.ParseCIDR, unless ``text`` is in CIDR notation."""
    try:
        IPv4Interface(text)
    except ValueError:
        raise ValueError(f"invalid CIDR address: {text[:80]}") from None
    if not _LENGTH.fullmatch(text.partition("/")[2]):  # Python also accepts a netmask, or no length
        raise ValueError(f"invalid CIDR address: {text[:80]}")


def check_mac(text: str) -> None:
    """Raise ValueError if a MAC is malformed (message as in Go's net.ParseMAC), multicast or all zeros."""
    try:
        mac = parse_mac(text)
    except ValueError:
        raise ValueError(f"address {text[:80]}: invalid MAC address") from None
    if is_multicast_or_broadcast(mac) or not any(mac):
        raise ValueError(f"address {text}: no interface can have this MAC address")
