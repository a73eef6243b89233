"""Decodes and validates stored values. The key determines the type of record.

Each row below shows an example of a key and the value that it must hold:

    /shoal/v1/networks/...      -> NetworkRecord, with valid subnets, and under its own key
    /shoal/v1/last_address/...  -> text: addresses separated by spaces

A value may come from another version, or from a person with etcdctl. It is validated here and nowhere else.
"""

from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Interface, IPv6Network

from ..model.address import parse_cidr, parse_ip, parse_ipv4, parse_mac
from ..model.compensation import PluginUndoCallRecord
from ..model.container import ContainerRecord
from ..model.encryption import CURSOR_MARK, KeyRing
from ..model.image import ImageRecord
from ..model.join_token import JoinTokens
from ..model.member import FormerNode, Member, NodeRecord
from ..model.mount import VolumeRecord
from ..model.network import EndpointRecord, NetworkRecord, Subnet
from ..model.service import (
    ConfigRecord,
    LeaderRecord,
    SecretKeyRecord,
    SecretRecord,
    ServiceRecord,
    TaskRecord,
    TaskStatusRecord,
)
from ..model.swarm import SwarmRecord
from ..model.times import parse_rfc3339
from . import keys
from .codec import UndecodableRecord, decode
from .service_index import ServicePart
from .shared_parts import with_shared_parts
from .vni import VNI_LAST

Record = (
    NetworkRecord
    | EndpointRecord
    | Member
    | NodeRecord
    | FormerNode
    | SwarmRecord
    | ContainerRecord
    | VolumeRecord
    | ImageRecord
    | PluginUndoCallRecord
    | JoinTokens
    | KeyRing
    | ServicePart
)

_KINDS: tuple[tuple[str, type[Record], tuple[str, ...]], ...] = (
    (keys.NETWORKS, NetworkRecord, ("id",)),
    (keys.ENDPOINTS, EndpointRecord, ("network", "id")),
    (keys.MEMBERS, Member, ("name",)),
    (keys.NODES, NodeRecord, ("name",)),
    (keys.FORMER_NODES, FormerNode, ("id",)),
    (keys.SWARM, SwarmRecord, ()),
    (keys.CONTAINERS, ContainerRecord, ("id",)),
    (keys.IMAGES, ImageRecord, ("id",)),
    (keys.VOLUMES, VolumeRecord, ("name",)),
    (keys.COMPENSATIONS, PluginUndoCallRecord, ("number",)),
    (keys.JOIN_TOKENS, JoinTokens, ()),
    (keys.NETWORK_KEYS, KeyRing, ()),
    (keys.SERVICES, ServiceRecord, ("id",)),
    (keys.TASKS, TaskRecord, ("id",)),
    (keys.TASK_STATUS, TaskStatusRecord, ("task",)),
    (keys.LEADER, LeaderRecord, ()),
    (keys.SECRETS, SecretRecord, ("id",)),
    (keys.SECRET_KEYS, SecretKeyRecord, ("secret", "node")),
    (keys.CONFIGS, ConfigRecord, ("id",)),
)
"""(key prefix, record type, the record's fields that make up the rest of the key)."""
_KIND_BY_PREFIX = {prefix: kind for prefix, kind, _ in _KINDS}
_KEY_BY_KIND: dict[type, tuple[str, tuple[str, ...]]] = {
    kind: (prefix, fields) for prefix, kind, fields in _KINDS
}

PORT_MAX = 65_535
PUBLIC_KEY_BYTES = 32


def key_of_record(record: object) -> str:
    """Return the key under which a record is stored."""
    prefix, fields = _KEY_BY_KIND[type(record)]
    return prefix + "/".join([str(getattr(record, field)) for field in fields])


def decode_stored_value(key: str, value: bytes) -> Record | str:
    """Decode a stored value: a record, or plain text for keys that hold none. Raises UndecodableRecord."""
    prefix = key[: key.find("/", len(keys.ROOT)) + 1] or key
    if prefix in _KIND_BY_PREFIX:
        kind = _KIND_BY_PREFIX[prefix]
        record = decode(value, kind)
        try:
            _validate_record(record)
        except (ValueError, OverflowError) as error:
            raise UndecodableRecord(f"not a {kind.__name__}: {error}") from None
        expected_key = key_of_record(record)
        if expected_key != key:
            raise UndecodableRecord(f"not its own record, but that of {expected_key}")
        return with_shared_parts(record)
    try:
        return _validate_text(key, value.decode())
    except ValueError as error:
        raise UndecodableRecord(str(error)) from None


def _validate_text(key: str, text: str) -> str:
    """Validate and return a plain-text value. Raises ValueError."""
    if key == keys.NETWORKS_GUARD:
        if not (text.isascii() and text.isdecimal() and len(text) <= len(str(VNI_LAST))):
            raise ValueError("not a VXLAN network identifier")
    elif key == keys.SERVICES_GUARD:
        if not (text.isascii() and text.isdecimal() and int(text[:6]) <= PORT_MAX):
            raise ValueError("not a port")
    elif key.startswith(keys.LAST_ADDRESS) and text:
        for address in text.split(" "):
            if address != CURSOR_MARK:
                parse_ipv4(address)
    elif key.startswith(keys.ADDRESSES):
        parse_ip(key.rpartition("/")[2])
        if not text:
            raise ValueError("nobody holds the address")
    return text


def _validate_record(record: Record) -> None:  # noqa: PLR0915 - a case for each record
    """Validate what types cannot express, such as the syntax of addresses and times. Raises ValueError."""
    match record:
        case NetworkRecord():
            parse_rfc3339(record.created)
            for subnet in record.subnets:
                _check_subnet(subnet, IPv4Network)
            for subnet in record.subnets_of(6):  # without IPv6, they are whatever the user typed
                _check_subnet(subnet, IPv6Network)
            if record.scope == "swarm" and not record.config_only and len(record.vnis) != len(record.subnets):
                raise ValueError("each subnet needs a VXLAN network identifier")
            if not all(0 < vni <= VNI_LAST for vni in record.vnis):
                raise ValueError("a VXLAN network identifier is out of range")
        case EndpointRecord():
            if record.address:
                IPv4Address(parse_cidr(record.address)[0])
            if record.address6:
                IPv6Interface(parse_cidr(record.address6))
            if record.gateway6:
                IPv6Address(parse_ip(record.gateway6))
            if record.mac:
                parse_mac(record.mac)
            if record.gateway:
                parse_ipv4(record.gateway)
        case Member():
            parse_ipv4(record.underlay_address)
            parse_ipv4(record.lan_address)
            parse_rfc3339(record.started)
            port = record.control_address.rpartition(":")[2]
            if not (port.isascii() and port.isdecimal() and len(port) <= len(str(PORT_MAX))):
                raise ValueError(f"{record.control_address} is not a service address")
        case SwarmRecord():
            parse_rfc3339(record.created)
            parse_rfc3339(record.updated)
            for pool in record.address_pools:
                IPv4Network(pool)
        case FormerNode():
            _validate_record(record.record)
        case NodeRecord():
            parse_rfc3339(record.created)
            parse_ipv4(record.lan_address)
            if len(record.public_key) not in (0, PUBLIC_KEY_BYTES):
                raise ValueError("not a public key")
        case ContainerRecord():
            for timestamp in (record.created, record.state.started, record.state.finished):
                parse_rfc3339(timestamp)
        case VolumeRecord():
            parse_rfc3339(record.created)
        case ServiceRecord() | SecretRecord() | ConfigRecord():
            parse_rfc3339(record.created)
            parse_rfc3339(record.updated)
            if isinstance(record, ServiceRecord):
                for address in record.virtual_addresses.values():
                    parse_cidr(address)
        case TaskRecord():
            for timestamp in (record.created, record.run_after, record.assigned.since):
                parse_rfc3339(timestamp)
        case TaskStatusRecord():
            parse_rfc3339(record.status.since)


def _check_subnet(subnet: Subnet, kind: type[IPv4Network | IPv6Network]) -> None:
    kind(subnet.subnet)
    if subnet.range:
        kind(subnet.range)
    for address in (subnet.gateway, *subnet.auxiliary.values()):
        if address:
            kind(parse_ip(address))
