"""Turns the JSON of network requests into specs."""

from .. import errors
from ..drivers.options import parse_bool
from ..model.address import parse_cidr
from ..model.facts import API_VERSION
from ..model.network import EndpointSpec, NetworkSpec, Subnet
from .fields import JsonFieldReader

ENABLE_IPV4_SINCE = (1, 48)
"""In requests of older clients, the engine ignores the field EnableIPv4."""


def parse_network_spec(body: JsonFieldReader, version: tuple[int, int] = API_VERSION) -> NetworkSpec:
    """Read the body of POST /networks/create. Raises InvalidParameter."""
    ipam = body.read_object("IPAM")
    options = body.read_string_map("Options")
    newer = body if version >= ENABLE_IPV4_SINCE else JsonFieldReader({})
    enable_ipv4 = _read_bool_field_or_driver_option(
        newer, "EnableIPv4", options, "com.docker.network.enable_ipv4", default=True
    )
    enable_ipv6 = _read_bool_field_or_driver_option(
        body, "EnableIPv6", options, "com.docker.network.enable_ipv6", default=False
    )
    subnets = [_parse_subnet(fields) for fields in ipam.read_object_list("Config")]
    return NetworkSpec(
        name=body.read_string("Name"),
        driver=body.read_string("Driver") or "bridge",
        scope=body.read_string("Scope"),
        subnets=tuple(subnet for subnet in subnets if not _is_ipv6(subnet.subnet)),
        subnets6=tuple(subnet for subnet in subnets if _is_ipv6(subnet.subnet)),
        ipam_driver=ipam.read_string("Driver") or "default",
        ipam_options=ipam.read_string_map("Options") if ipam.is_set("Options") else None,
        internal=body.read_bool("Internal"),
        attachable=body.read_bool("Attachable"),
        ingress=body.read_bool("Ingress"),
        config_only=body.read_bool("ConfigOnly"),
        config_from=body.read_object("ConfigFrom").read_string("Network"),
        enable_ipv4=enable_ipv4,
        enable_ipv6=enable_ipv6,
        options=options,
        labels=body.read_string_map("Labels"),
    )


def _read_bool_field_or_driver_option(
    body: JsonFieldReader, key: str, options: dict[str, str], option: str, *, default: bool
) -> bool:
    """Read a boolean network setting that can be given either as a JSON field or as a driver option.

    If the field is set, it takes precedence, and the driver option is removed from ``options``.
    """
    if body.is_set(key):
        options.pop(option, None)
        return body.read_bool(key)
    try:
        return parse_bool(options[option]) if option in options else default
    except ValueError:
        raise errors.InvalidParameter(f'driver-opt "{option}" is not a valid bool') from None


def _parse_subnet(fields: JsonFieldReader) -> Subnet:
    subnet, gateway = fields.read_string("Subnet"), fields.read_string("Gateway")
    return Subnet(
        subnet=subnet,
        gateway=gateway,
        range=fields.read_string("IPRange"),
        auxiliary=fields.read_string_map("AuxiliaryAddresses"),
        given=bool(subnet),
        gateway_given=bool(gateway),
    )


def _is_ipv6(text: str) -> bool:
    try:
        return len(parse_cidr(text)[0]) == 16
    except ValueError:
        return False


def _is_present_but_empty(settings: JsonFieldReader, key: str) -> bool:
    value = settings.get(key, object, None)
    return value is not None and not value


def parse_endpoint_spec(settings: JsonFieldReader) -> EndpointSpec:
    """Parse an EndpointSettings object, which configures a container's connection to one network.

    Only the fields that a user can set are read, such as static addresses and aliases.
    """
    addresses = settings.read_object("IPAMConfig")
    return EndpointSpec(
        address=addresses.read_string("IPv4Address"),
        address6=addresses.read_string("IPv6Address"),
        link_local=addresses.read_strings("LinkLocalIPs"),
        mac=settings.read_string("MacAddress"),
        aliases=settings.read_strings("Aliases"),
        links=settings.read_strings("Links"),
        driver_options=settings.read_string_map("DriverOpts"),
        gateway_priority=settings.read_int("GwPriority"),
        blank=tuple(
            key for key in ("IPAMConfig", "Aliases", "DriverOpts") if _is_present_but_empty(settings, key)
        ),
    )
