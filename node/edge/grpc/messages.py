"""Converts the node's msgspec Structs and faults to protobuf messages and back (proto/node/rpc/v1).

Fields are matched by name, also in nested Structs. In the message of a fault, a parameter of 0 stands for
that parameter's default value.
"""

from collections.abc import Mapping
from dataclasses import MISSING, fields
from enum import StrEnum
from typing import Any

import msgspec

from shoal.system.decoding import prepared

from ...chaos.changes import FaultChange
from ...chaos.faults import Cut, Direction, Fault, FaultInjectionRequest, IpProtocol, Scope
from ...chaos.impairments.catalog import KINDS
from ...chaos.impairments.selective import Loss
from ...chaos.kinds import Kind, Plane, default_planes
from ...chaos.table import ActiveFault, FaultCount
from ...errors import InvalidParameter
from ...model.capture import CapturedFrames
from ...model.network import EndpointRecord
from ...model.status import CheckerState
from ...rpc.v1 import chaos_pb2
from ...rpc.v1 import inspection_pb2 as rpc
from ...state.codec import decode, encode

# These tables name classes instead of holding them, so that a command loads only the faults that it handles.
_KINDS: dict[str, str] = {
    field.name: type(getattr(chaos_pb2.Fault(), field.name)).__name__
    for field in chaos_pb2.Fault.DESCRIPTOR.oneofs_by_name["kind"].fields
}
"""The class of each kind of fault, by the name of its field in an InjectRequest."""
_ENUMS: dict[str, Any] = {
    "Plane": chaos_pb2.Plane,
    "Direction": chaos_pb2.Direction,
    "Mode": chaos_pb2.Partition.Mode,
    "Flows": chaos_pb2.Partition.Flows,
}


def struct_to_protobuf(kind: Any, record: msgspec.Struct, **others: Any) -> Any:
    """Convert a Struct to a protobuf message of the class ``kind``; ``others`` adds or overrides fields."""
    return kind(**(msgspec.to_builtins(record, builtin_types=(bytes,)) | others))


def protobuf_to_struct[Record: msgspec.Struct](kind: type[Record], message: Any, **others: Any) -> Record:
    """Convert a protobuf message to a Struct of the class ``kind``; unset fields keep their defaults."""
    return msgspec.convert(_fields_as_dict(message) | others, prepared(kind))


def _fields_as_dict(message: Any) -> dict[str, Any]:
    """Recursively convert a protobuf message to a dict, omitting optional fields that are not set."""
    values = {}
    for field in message.DESCRIPTOR.fields:
        if field.has_presence and not message.HasField(field.name):
            continue
        value = getattr(message, field.name)
        if isinstance(value, Mapping):  # protobuf counts a map among the repeated messages
            value = dict(value)
        elif field.is_repeated:
            value = [_fields_as_dict(element) for element in value] if field.message_type else list(value)
        elif field.message_type:
            value = _fields_as_dict(value)
        values[field.name] = value
    return values


def build_capture_response(
    caught: CapturedFrames, changes: tuple[FaultChange, ...], told_until: float
) -> Any:
    """Convert captured frames and fault changes to a CaptureResponse."""
    faults = [
        rpc.FaultChange(fault=active_fault_to_protobuf(change.seen), at=change.at, is_over=change.is_over)
        for change in changes
    ]
    return struct_to_protobuf(rpc.CaptureResponse, caught, faults=faults, told_until=told_until)


def parse_fault_changes(message: Any) -> tuple[FaultChange, ...]:
    """Parse the starts and ends of faults that a CaptureResponse message reports."""
    return tuple(
        FaultChange(parse_active_fault(change.fault), change.at, change.is_over) for change in message.faults
    )


def checker_state_to_protobuf(state: CheckerState) -> Any:
    """Convert a CheckerState to a CheckerStateResponse."""
    return struct_to_protobuf(
        rpc.CheckerStateResponse,
        state,
        zones=_dns_zones_to_protobuf(state.zones),
        back_ends=_dns_zones_to_protobuf(state.back_ends),
        endpoints=[encode(endpoint) for endpoint in state.endpoints],
        taken=[rpc.NodePort(protocol=protocol, number=number) for protocol, number in state.taken],
        published=[rpc.NodePort(protocol=protocol, number=number) for protocol, number in state.published],
    )


def parse_checker_state(message: Any) -> CheckerState:
    """Convert a CheckerStateResponse to a CheckerState."""
    return protobuf_to_struct(
        CheckerState,
        message,
        zones=_parse_dns_zones(message.zones),
        back_ends=_parse_dns_zones(message.back_ends),
        endpoints=[decode(record, EndpointRecord) for record in message.endpoints],
        taken=[(port.protocol, port.number) for port in message.taken],
        published=[(port.protocol, port.number) for port in message.published],
    )


def _dns_zones_to_protobuf(zones: Mapping[str, Mapping[str, tuple[str, ...]]]) -> list[dict[str, Any]]:
    return [
        {
            "network": network,
            "names": [{"name": name, "addresses": addresses} for name, addresses in zone.items()],
        }
        for network, zone in zones.items()
    ]


def _parse_dns_zones(message: Any) -> dict[str, dict[str, list[str]]]:
    return {zone.network: {row.name: [*row.addresses] for row in zone.names} for zone in message}


def fault_injection_to_protobuf(injection: FaultInjectionRequest) -> Any:
    """Convert the description of a fault to inject into a protobuf InjectRequest."""
    return chaos_pb2.InjectRequest(
        fault_id=injection.id,
        duration_s=injection.duration_s,
        scope=_fault_scope_to_protobuf(injection.scope),
        **_fault_kind_to_protobuf_field(injection.kind),
    )


def injection(message: Any) -> FaultInjectionRequest:
    """Parse a protobuf InjectRequest into the description of a fault to inject. Raises InvalidParameter."""
    kind = _parse_fault_kind(message)
    return FaultInjectionRequest(
        kind, _parse_fault_scope(message.scope, kind), message.duration_s, message.fault_id
    )


def active_fault_to_protobuf(seen: ActiveFault) -> Any:
    """Convert an active fault to a Fault message."""
    return chaos_pb2.Fault(
        fault_id=seen.fault.id,
        remaining_s=seen.remaining_s,
        age_s=seen.age_s,
        scope=_fault_scope_to_protobuf(seen.fault.scope),
        hits=seen.hits,
        unread=seen.unread,
        cuts_store=seen.cuts_store,
        **_fault_kind_to_protobuf_field(seen.fault.kind),
    )


def parse_active_fault(message: Any) -> ActiveFault:
    """Convert a protobuf Fault message to an ActiveFault.

    The fault's times are relative to now: its start is 0 or negative.
    """
    kind = _parse_fault_kind(message)
    scope = _parse_fault_scope(message.scope, kind)
    fault = Fault(message.fault_id, kind, scope, -message.age_s, message.remaining_s)
    return ActiveFault(fault, message.remaining_s, message.hits, message.unread, message.cuts_store)


def fault_count_to_protobuf(count: FaultCount) -> Any:
    """Convert the counts of a fault to a FaultCount message."""
    return chaos_pb2.FaultCount(
        fault_id=count.id,
        hits=count.hits,
        matched=count.matched,
        is_over=count.is_over,
        number=count.number,
        own_hits=count.own_hits,
        own_matched=count.own_matched,
        unread=count.unread,
        dropped_peers=count.dropped_peers,
        has_cut_store=count.has_cut_store,
    )


def parse_fault_count(message: Any) -> FaultCount:
    """Convert a FaultCount message to the counts of a fault."""
    own = message.own_hits, message.own_matched
    return FaultCount(
        message.fault_id,
        message.hits,
        message.matched,
        message.is_over,
        message.number,
        *own,
        message.unread,
        tuple(message.dropped_peers),
        message.has_cut_store,
    )


def _fault_scope_to_protobuf(scope: Scope) -> Any:
    return chaos_pb2.Scope(
        peers=scope.peers,
        direction=_enum_number(scope.direction),
        planes=map(_enum_number, scope.planes),
        networks=scope.networks,
        containers=scope.containers,
        to=scope.to,
        protocols=scope.protocols,
        ports=scope.ports,
        hosts=scope.hosts,
        is_on_all_hosts=scope.is_on_all_hosts,
        is_mutual=scope.is_mutual,
        bridges=scope.bridges,
        cuts=[
            chaos_pb2.Cut(hosts=cut.hosts, peers=cut.peers, direction=_enum_number(cut.direction))
            for cut in scope.cuts
        ],
    )


def _parse_direction(number: int) -> Direction:
    return _enum_member(Direction, number) if number else Direction.BOTH


def _parse_fault_scope(message: Any, kind: Kind) -> Scope:
    planes = tuple(_enum_member(Plane, number) for number in dict.fromkeys(message.planes))
    unknown = next((name for name in message.protocols if name not in list(IpProtocol)), None)
    if unknown is not None:
        raise InvalidParameter(f"a fault has a protocol {unknown} that this host does not know")
    protocols = tuple(map(IpProtocol, message.protocols))
    packets = tuple(message.containers), tuple(message.to), protocols, tuple(message.ports)
    cuts = tuple(Cut((*cut.hosts,), (*cut.peers,), _parse_direction(cut.direction)) for cut in message.cuts)
    if not (planes or cuts):
        planes = default_planes(kind, selects_packets=any(packets))
    return Scope(
        tuple(message.peers),
        _parse_direction(message.direction),
        planes,
        tuple(message.networks),
        *packets,
        tuple(message.hosts),
        message.is_on_all_hosts,
        message.is_mutual,
        tuple(message.bridges),
        cuts,
    )


def _fault_kind_to_protobuf_field(kind: Kind) -> dict[str, Any]:
    """Convert a fault's kind, such as loss, to the keyword argument for an InjectRequest or Fault message."""
    values = {field.name: getattr(kind, field.name) for field in fields(kind)}
    numbers = {name: _enum_number(value) for name, value in values.items() if isinstance(value, StrEnum)}
    for name, class_name in _KINDS.items():
        if class_name == type(kind).__name__:
            return {name: values | numbers}
    raise NotImplementedError(f'chaos.proto lacks {type(kind).__name__}: add it to both "oneof kind"')


def _parse_fault_kind(message: Any) -> Kind:
    name = message.WhichOneof("kind")
    if name not in _KINDS:
        raise InvalidParameter(f"a fault needs a kind that this host knows: {', '.join(_KINDS)}")
    kind_class, kind_message = KINDS[_KINDS[name]], getattr(message, name)
    values: dict[str, Any] = {}
    for field in fields(kind_class):
        value = getattr(kind_message, field.name)
        if value == 0 and field.default is not MISSING:
            continue
        default: object = field.default
        values[field.name] = _enum_member(type(default), value) if isinstance(default, StrEnum) else value
    if name == "loss" and kind_message.rate < 1:
        # Older recordings and clients can ask for more than the bursts allow. This is what they always got.
        values["rate"] = min(kind_message.rate, Loss.max_rate_for_burst_length(kind_message.burst))
    return kind_class(**values)


def _enum_number(member: StrEnum) -> Any:
    """Convert a Python enum member to its protobuf value, for example Plane.DATA to PLANE_DATA."""
    class_name = type(member).__name__
    return _ENUMS[class_name].Value(f"{class_name.upper()}_{member.name}")


def _enum_member[Member: StrEnum](kind: type[Member], number: int) -> Member:
    """Return the enum member with this protobuf number. Raises InvalidParameter."""
    for member in kind:
        if _enum_number(member) == number:
            return member
    raise InvalidParameter(f"a fault has a {kind.__name__.lower()} {number} that this host does not know")
