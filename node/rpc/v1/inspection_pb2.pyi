from shoal.node.rpc.v1 import chaos_pb2 as _chaos_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class StepsRequest(_message.Message):
    __slots__ = ("session", "with_heartbeats", "is_last")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    WITH_HEARTBEATS_FIELD_NUMBER: _ClassVar[int]
    IS_LAST_FIELD_NUMBER: _ClassVar[int]
    session: str
    with_heartbeats: bool
    is_last: bool
    def __init__(self, session: _Optional[str] = ..., with_heartbeats: _Optional[bool] = ..., is_last: _Optional[bool] = ...) -> None: ...

class StepsResponse(_message.Message):
    __slots__ = ("report",)
    REPORT_FIELD_NUMBER: _ClassVar[int]
    report: bytes
    def __init__(self, report: _Optional[bytes] = ...) -> None: ...

class OverviewRequest(_message.Message):
    __slots__ = ("count_for_s", "published_ports", "ended_after")
    COUNT_FOR_S_FIELD_NUMBER: _ClassVar[int]
    PUBLISHED_PORTS_FIELD_NUMBER: _ClassVar[int]
    ENDED_AFTER_FIELD_NUMBER: _ClassVar[int]
    count_for_s: float
    published_ports: _containers.RepeatedScalarFieldContainer[int]
    ended_after: float
    def __init__(self, count_for_s: _Optional[float] = ..., published_ports: _Optional[_Iterable[int]] = ..., ended_after: _Optional[float] = ...) -> None: ...

class OverviewResponse(_message.Message):
    __slots__ = ("overview", "faults", "now")
    OVERVIEW_FIELD_NUMBER: _ClassVar[int]
    FAULTS_FIELD_NUMBER: _ClassVar[int]
    NOW_FIELD_NUMBER: _ClassVar[int]
    overview: bytes
    faults: _containers.RepeatedCompositeFieldContainer[_chaos_pb2.Fault]
    now: float
    def __init__(self, overview: _Optional[bytes] = ..., faults: _Optional[_Iterable[_Union[_chaos_pb2.Fault, _Mapping]]] = ..., now: _Optional[float] = ...) -> None: ...

class StatusRequest(_message.Message):
    __slots__ = ("skips_probes",)
    SKIPS_PROBES_FIELD_NUMBER: _ClassVar[int]
    skips_probes: bool
    def __init__(self, skips_probes: _Optional[bool] = ...) -> None: ...

class StatusResponse(_message.Message):
    __slots__ = ("name", "id", "role", "started", "revision", "newest_announced", "store_connected", "store_since_ago_s", "store_reason", "members", "containers", "containers_running", "memory_bytes", "revision_ago_s", "open_ports", "now", "ineffective_changes", "fast_path", "fast_path_reason", "broker_problem", "site", "links", "delays", "recent_delays", "faults")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    NEWEST_ANNOUNCED_FIELD_NUMBER: _ClassVar[int]
    STORE_CONNECTED_FIELD_NUMBER: _ClassVar[int]
    STORE_SINCE_AGO_S_FIELD_NUMBER: _ClassVar[int]
    STORE_REASON_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    CONTAINERS_FIELD_NUMBER: _ClassVar[int]
    CONTAINERS_RUNNING_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    REVISION_AGO_S_FIELD_NUMBER: _ClassVar[int]
    OPEN_PORTS_FIELD_NUMBER: _ClassVar[int]
    NOW_FIELD_NUMBER: _ClassVar[int]
    INEFFECTIVE_CHANGES_FIELD_NUMBER: _ClassVar[int]
    FAST_PATH_FIELD_NUMBER: _ClassVar[int]
    FAST_PATH_REASON_FIELD_NUMBER: _ClassVar[int]
    BROKER_PROBLEM_FIELD_NUMBER: _ClassVar[int]
    SITE_FIELD_NUMBER: _ClassVar[int]
    LINKS_FIELD_NUMBER: _ClassVar[int]
    DELAYS_FIELD_NUMBER: _ClassVar[int]
    RECENT_DELAYS_FIELD_NUMBER: _ClassVar[int]
    FAULTS_FIELD_NUMBER: _ClassVar[int]
    name: str
    id: str
    role: str
    started: str
    revision: int
    newest_announced: int
    store_connected: bool
    store_since_ago_s: float
    store_reason: str
    members: _containers.RepeatedCompositeFieldContainer[MemberStatus]
    containers: int
    containers_running: int
    memory_bytes: int
    revision_ago_s: float
    open_ports: _containers.RepeatedCompositeFieldContainer[OpenPort]
    now: float
    ineffective_changes: _containers.RepeatedScalarFieldContainer[str]
    fast_path: str
    fast_path_reason: str
    broker_problem: str
    site: str
    links: _containers.RepeatedCompositeFieldContainer[LinkTraffic]
    delays: DelayTotals
    recent_delays: DelayTotals
    faults: int
    def __init__(self, name: _Optional[str] = ..., id: _Optional[str] = ..., role: _Optional[str] = ..., started: _Optional[str] = ..., revision: _Optional[int] = ..., newest_announced: _Optional[int] = ..., store_connected: _Optional[bool] = ..., store_since_ago_s: _Optional[float] = ..., store_reason: _Optional[str] = ..., members: _Optional[_Iterable[_Union[MemberStatus, _Mapping]]] = ..., containers: _Optional[int] = ..., containers_running: _Optional[int] = ..., memory_bytes: _Optional[int] = ..., revision_ago_s: _Optional[float] = ..., open_ports: _Optional[_Iterable[_Union[OpenPort, _Mapping]]] = ..., now: _Optional[float] = ..., ineffective_changes: _Optional[_Iterable[str]] = ..., fast_path: _Optional[str] = ..., fast_path_reason: _Optional[str] = ..., broker_problem: _Optional[str] = ..., site: _Optional[str] = ..., links: _Optional[_Iterable[_Union[LinkTraffic, _Mapping]]] = ..., delays: _Optional[_Union[DelayTotals, _Mapping]] = ..., recent_delays: _Optional[_Union[DelayTotals, _Mapping]] = ..., faults: _Optional[int] = ...) -> None: ...

class LinkTraffic(_message.Message):
    __slots__ = ("source", "destination", "packets", "bytes", "drops")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    DESTINATION_FIELD_NUMBER: _ClassVar[int]
    PACKETS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    DROPS_FIELD_NUMBER: _ClassVar[int]
    source: str
    destination: str
    packets: int
    bytes: int
    drops: int
    def __init__(self, source: _Optional[str] = ..., destination: _Optional[str] = ..., packets: _Optional[int] = ..., bytes: _Optional[int] = ..., drops: _Optional[int] = ...) -> None: ...

class DelayTotals(_message.Message):
    __slots__ = ("delay_s", "delivered", "late_s", "lost")
    DELAY_S_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    LATE_S_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    delay_s: float
    delivered: int
    late_s: float
    lost: int
    def __init__(self, delay_s: _Optional[float] = ..., delivered: _Optional[int] = ..., late_s: _Optional[float] = ..., lost: _Optional[int] = ...) -> None: ...

class OpenPort(_message.Message):
    __slots__ = ("container", "protocol", "address", "number")
    CONTAINER_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    container: str
    protocol: str
    address: str
    number: int
    def __init__(self, container: _Optional[str] = ..., protocol: _Optional[str] = ..., address: _Optional[str] = ..., number: _Optional[int] = ...) -> None: ...

class MemberStatus(_message.Message):
    __slots__ = ("name", "lan_address", "underlay_address", "control_address", "round_trip_s", "answered_ago_s", "failures")
    NAME_FIELD_NUMBER: _ClassVar[int]
    LAN_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    UNDERLAY_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    CONTROL_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ROUND_TRIP_S_FIELD_NUMBER: _ClassVar[int]
    ANSWERED_AGO_S_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    name: str
    lan_address: str
    underlay_address: str
    control_address: str
    round_trip_s: float
    answered_ago_s: float
    failures: int
    def __init__(self, name: _Optional[str] = ..., lan_address: _Optional[str] = ..., underlay_address: _Optional[str] = ..., control_address: _Optional[str] = ..., round_trip_s: _Optional[float] = ..., answered_ago_s: _Optional[float] = ..., failures: _Optional[int] = ...) -> None: ...

class TablesRequest(_message.Message):
    __slots__ = ("segment",)
    SEGMENT_FIELD_NUMBER: _ClassVar[int]
    segment: str
    def __init__(self, segment: _Optional[str] = ...) -> None: ...

class TablesResponse(_message.Message):
    __slots__ = ("segments",)
    SEGMENTS_FIELD_NUMBER: _ClassVar[int]
    segments: _containers.RepeatedCompositeFieldContainer[SegmentTables]
    def __init__(self, segments: _Optional[_Iterable[_Union[SegmentTables, _Mapping]]] = ...) -> None: ...

class SegmentTables(_message.Message):
    __slots__ = ("segment", "vni", "forwarding", "neighbors", "ports", "back_ends")
    SEGMENT_FIELD_NUMBER: _ClassVar[int]
    VNI_FIELD_NUMBER: _ClassVar[int]
    FORWARDING_FIELD_NUMBER: _ClassVar[int]
    NEIGHBORS_FIELD_NUMBER: _ClassVar[int]
    PORTS_FIELD_NUMBER: _ClassVar[int]
    BACK_ENDS_FIELD_NUMBER: _ClassVar[int]
    segment: str
    vni: int
    forwarding: _containers.RepeatedCompositeFieldContainer[ForwardingRow]
    neighbors: _containers.RepeatedCompositeFieldContainer[NeighborRow]
    ports: _containers.RepeatedCompositeFieldContainer[PortRow]
    back_ends: _containers.RepeatedCompositeFieldContainer[BackEndRow]
    def __init__(self, segment: _Optional[str] = ..., vni: _Optional[int] = ..., forwarding: _Optional[_Iterable[_Union[ForwardingRow, _Mapping]]] = ..., neighbors: _Optional[_Iterable[_Union[NeighborRow, _Mapping]]] = ..., ports: _Optional[_Iterable[_Union[PortRow, _Mapping]]] = ..., back_ends: _Optional[_Iterable[_Union[BackEndRow, _Mapping]]] = ...) -> None: ...

class ForwardingRow(_message.Message):
    __slots__ = ("mac", "port", "vtep", "age_s")
    MAC_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    VTEP_FIELD_NUMBER: _ClassVar[int]
    AGE_S_FIELD_NUMBER: _ClassVar[int]
    mac: str
    port: str
    vtep: str
    age_s: float
    def __init__(self, mac: _Optional[str] = ..., port: _Optional[str] = ..., vtep: _Optional[str] = ..., age_s: _Optional[float] = ...) -> None: ...

class NeighborRow(_message.Message):
    __slots__ = ("address", "mac", "vtep")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    MAC_FIELD_NUMBER: _ClassVar[int]
    VTEP_FIELD_NUMBER: _ClassVar[int]
    address: str
    mac: str
    vtep: str
    def __init__(self, address: _Optional[str] = ..., mac: _Optional[str] = ..., vtep: _Optional[str] = ...) -> None: ...

class PortRow(_message.Message):
    __slots__ = ("name", "mac", "mtu", "addresses")
    NAME_FIELD_NUMBER: _ClassVar[int]
    MAC_FIELD_NUMBER: _ClassVar[int]
    MTU_FIELD_NUMBER: _ClassVar[int]
    ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    name: str
    mac: str
    mtu: int
    addresses: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., mac: _Optional[str] = ..., mtu: _Optional[int] = ..., addresses: _Optional[_Iterable[str]] = ...) -> None: ...

class BackEndRow(_message.Message):
    __slots__ = ("service", "called", "task", "takes_new", "connections")
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    CALLED_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    TAKES_NEW_FIELD_NUMBER: _ClassVar[int]
    CONNECTIONS_FIELD_NUMBER: _ClassVar[int]
    service: str
    called: str
    task: str
    takes_new: bool
    connections: int
    def __init__(self, service: _Optional[str] = ..., called: _Optional[str] = ..., task: _Optional[str] = ..., takes_new: _Optional[bool] = ..., connections: _Optional[int] = ...) -> None: ...

class DropsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DropsResponse(_message.Message):
    __slots__ = ("drops",)
    DROPS_FIELD_NUMBER: _ClassVar[int]
    drops: _containers.RepeatedCompositeFieldContainer[DropCount]
    def __init__(self, drops: _Optional[_Iterable[_Union[DropCount, _Mapping]]] = ...) -> None: ...

class DropCount(_message.Message):
    __slots__ = ("name", "segment", "count")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SEGMENT_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    name: str
    segment: str
    count: int
    def __init__(self, name: _Optional[str] = ..., segment: _Optional[str] = ..., count: _Optional[int] = ...) -> None: ...

class Outer(_message.Message):
    __slots__ = ("source", "destination", "vni", "udp_port", "is_sealed")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    DESTINATION_FIELD_NUMBER: _ClassVar[int]
    VNI_FIELD_NUMBER: _ClassVar[int]
    UDP_PORT_FIELD_NUMBER: _ClassVar[int]
    IS_SEALED_FIELD_NUMBER: _ClassVar[int]
    source: str
    destination: str
    vni: int
    udp_port: int
    is_sealed: bool
    def __init__(self, source: _Optional[str] = ..., destination: _Optional[str] = ..., vni: _Optional[int] = ..., udp_port: _Optional[int] = ..., is_sealed: _Optional[bool] = ...) -> None: ...

class EspKey(_message.Message):
    __slots__ = ("source", "destination", "spi", "key")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    DESTINATION_FIELD_NUMBER: _ClassVar[int]
    SPI_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    source: str
    destination: str
    spi: bytes
    key: bytes
    def __init__(self, source: _Optional[str] = ..., destination: _Optional[str] = ..., spi: _Optional[bytes] = ..., key: _Optional[bytes] = ...) -> None: ...

class CaptureRequest(_message.Message):
    __slots__ = ("container", "network", "expression", "drops_only", "frame_bytes_max", "passive", "sealed", "with_keys", "with_decisions", "batch_s")
    CONTAINER_FIELD_NUMBER: _ClassVar[int]
    NETWORK_FIELD_NUMBER: _ClassVar[int]
    EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    DROPS_ONLY_FIELD_NUMBER: _ClassVar[int]
    FRAME_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    PASSIVE_FIELD_NUMBER: _ClassVar[int]
    SEALED_FIELD_NUMBER: _ClassVar[int]
    WITH_KEYS_FIELD_NUMBER: _ClassVar[int]
    WITH_DECISIONS_FIELD_NUMBER: _ClassVar[int]
    BATCH_S_FIELD_NUMBER: _ClassVar[int]
    container: str
    network: str
    expression: str
    drops_only: bool
    frame_bytes_max: int
    passive: bool
    sealed: bool
    with_keys: bool
    with_decisions: bool
    batch_s: float
    def __init__(self, container: _Optional[str] = ..., network: _Optional[str] = ..., expression: _Optional[str] = ..., drops_only: _Optional[bool] = ..., frame_bytes_max: _Optional[int] = ..., passive: _Optional[bool] = ..., sealed: _Optional[bool] = ..., with_keys: _Optional[bool] = ..., with_decisions: _Optional[bool] = ..., batch_s: _Optional[float] = ...) -> None: ...

class CaptureResponse(_message.Message):
    __slots__ = ("interfaces", "points", "where", "at", "again", "lengths", "frames", "wall_offset_s", "left_out", "faults", "told_until", "keys", "decisions", "overflowed")
    class LeftOutEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    INTERFACES_FIELD_NUMBER: _ClassVar[int]
    POINTS_FIELD_NUMBER: _ClassVar[int]
    WHERE_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    AGAIN_FIELD_NUMBER: _ClassVar[int]
    LENGTHS_FIELD_NUMBER: _ClassVar[int]
    FRAMES_FIELD_NUMBER: _ClassVar[int]
    WALL_OFFSET_S_FIELD_NUMBER: _ClassVar[int]
    LEFT_OUT_FIELD_NUMBER: _ClassVar[int]
    FAULTS_FIELD_NUMBER: _ClassVar[int]
    TOLD_UNTIL_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    DECISIONS_FIELD_NUMBER: _ClassVar[int]
    OVERFLOWED_FIELD_NUMBER: _ClassVar[int]
    interfaces: _containers.RepeatedCompositeFieldContainer[CaptureInterface]
    points: _containers.RepeatedCompositeFieldContainer[CapturePoint]
    where: _containers.RepeatedScalarFieldContainer[int]
    at: _containers.RepeatedScalarFieldContainer[float]
    again: _containers.RepeatedScalarFieldContainer[bool]
    lengths: _containers.RepeatedScalarFieldContainer[int]
    frames: _containers.RepeatedScalarFieldContainer[bytes]
    wall_offset_s: float
    left_out: _containers.ScalarMap[str, int]
    faults: _containers.RepeatedCompositeFieldContainer[FaultChange]
    told_until: float
    keys: _containers.RepeatedCompositeFieldContainer[EspKey]
    decisions: _containers.RepeatedCompositeFieldContainer[FlowDecision]
    overflowed: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, interfaces: _Optional[_Iterable[_Union[CaptureInterface, _Mapping]]] = ..., points: _Optional[_Iterable[_Union[CapturePoint, _Mapping]]] = ..., where: _Optional[_Iterable[int]] = ..., at: _Optional[_Iterable[float]] = ..., again: _Optional[_Iterable[bool]] = ..., lengths: _Optional[_Iterable[int]] = ..., frames: _Optional[_Iterable[bytes]] = ..., wall_offset_s: _Optional[float] = ..., left_out: _Optional[_Mapping[str, int]] = ..., faults: _Optional[_Iterable[_Union[FaultChange, _Mapping]]] = ..., told_until: _Optional[float] = ..., keys: _Optional[_Iterable[_Union[EspKey, _Mapping]]] = ..., decisions: _Optional[_Iterable[_Union[FlowDecision, _Mapping]]] = ..., overflowed: _Optional[_Iterable[str]] = ...) -> None: ...

class FlowDecision(_message.Message):
    __slots__ = ("kind", "before", "after", "is_reply", "is_local", "service", "tasks", "next_hop", "is_new")
    KIND_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    IS_REPLY_FIELD_NUMBER: _ClassVar[int]
    IS_LOCAL_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    NEXT_HOP_FIELD_NUMBER: _ClassVar[int]
    IS_NEW_FIELD_NUMBER: _ClassVar[int]
    kind: str
    before: bytes
    after: bytes
    is_reply: bool
    is_local: bool
    service: str
    tasks: int
    next_hop: bytes
    is_new: bool
    def __init__(self, kind: _Optional[str] = ..., before: _Optional[bytes] = ..., after: _Optional[bytes] = ..., is_reply: _Optional[bool] = ..., is_local: _Optional[bool] = ..., service: _Optional[str] = ..., tasks: _Optional[int] = ..., next_hop: _Optional[bytes] = ..., is_new: _Optional[bool] = ...) -> None: ...

class FaultChange(_message.Message):
    __slots__ = ("fault", "at", "is_over")
    FAULT_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    IS_OVER_FIELD_NUMBER: _ClassVar[int]
    fault: _chaos_pb2.Fault
    at: float
    is_over: bool
    def __init__(self, fault: _Optional[_Union[_chaos_pb2.Fault, _Mapping]] = ..., at: _Optional[float] = ..., is_over: _Optional[bool] = ...) -> None: ...

class CaptureInterface(_message.Message):
    __slots__ = ("name", "description")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    name: str
    description: str
    def __init__(self, name: _Optional[str] = ..., description: _Optional[str] = ...) -> None: ...

class CapturePoint(_message.Message):
    __slots__ = ("interface", "stage", "is_outgoing", "outer", "verdict", "vlan", "is_esp", "segment", "port_mac", "is_ipvlan")
    INTERFACE_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    IS_OUTGOING_FIELD_NUMBER: _ClassVar[int]
    OUTER_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    VLAN_FIELD_NUMBER: _ClassVar[int]
    IS_ESP_FIELD_NUMBER: _ClassVar[int]
    SEGMENT_FIELD_NUMBER: _ClassVar[int]
    PORT_MAC_FIELD_NUMBER: _ClassVar[int]
    IS_IPVLAN_FIELD_NUMBER: _ClassVar[int]
    interface: str
    stage: str
    is_outgoing: bool
    outer: Outer
    verdict: str
    vlan: int
    is_esp: bool
    segment: str
    port_mac: str
    is_ipvlan: bool
    def __init__(self, interface: _Optional[str] = ..., stage: _Optional[str] = ..., is_outgoing: _Optional[bool] = ..., outer: _Optional[_Union[Outer, _Mapping]] = ..., verdict: _Optional[str] = ..., vlan: _Optional[int] = ..., is_esp: _Optional[bool] = ..., segment: _Optional[str] = ..., port_mac: _Optional[str] = ..., is_ipvlan: _Optional[bool] = ...) -> None: ...

class CheckerStateRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CheckerStateResponse(_message.Message):
    __slots__ = ("revision", "store_connected", "zones", "running", "endpoints", "taken", "published", "unaccounted", "records", "back_ends", "unreachable", "ineffective_changes")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    STORE_CONNECTED_FIELD_NUMBER: _ClassVar[int]
    ZONES_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    ENDPOINTS_FIELD_NUMBER: _ClassVar[int]
    TAKEN_FIELD_NUMBER: _ClassVar[int]
    PUBLISHED_FIELD_NUMBER: _ClassVar[int]
    UNACCOUNTED_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    BACK_ENDS_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_FIELD_NUMBER: _ClassVar[int]
    INEFFECTIVE_CHANGES_FIELD_NUMBER: _ClassVar[int]
    revision: int
    store_connected: bool
    zones: _containers.RepeatedCompositeFieldContainer[Zone]
    running: _containers.RepeatedScalarFieldContainer[str]
    endpoints: _containers.RepeatedScalarFieldContainer[bytes]
    taken: _containers.RepeatedCompositeFieldContainer[NodePort]
    published: _containers.RepeatedCompositeFieldContainer[NodePort]
    unaccounted: int
    records: _containers.RepeatedCompositeFieldContainer[StoredItem]
    back_ends: _containers.RepeatedCompositeFieldContainer[Zone]
    unreachable: _containers.RepeatedScalarFieldContainer[str]
    ineffective_changes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, revision: _Optional[int] = ..., store_connected: _Optional[bool] = ..., zones: _Optional[_Iterable[_Union[Zone, _Mapping]]] = ..., running: _Optional[_Iterable[str]] = ..., endpoints: _Optional[_Iterable[bytes]] = ..., taken: _Optional[_Iterable[_Union[NodePort, _Mapping]]] = ..., published: _Optional[_Iterable[_Union[NodePort, _Mapping]]] = ..., unaccounted: _Optional[int] = ..., records: _Optional[_Iterable[_Union[StoredItem, _Mapping]]] = ..., back_ends: _Optional[_Iterable[_Union[Zone, _Mapping]]] = ..., unreachable: _Optional[_Iterable[str]] = ..., ineffective_changes: _Optional[_Iterable[str]] = ...) -> None: ...

class Zone(_message.Message):
    __slots__ = ("network", "names")
    NETWORK_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    network: str
    names: _containers.RepeatedCompositeFieldContainer[NameRow]
    def __init__(self, network: _Optional[str] = ..., names: _Optional[_Iterable[_Union[NameRow, _Mapping]]] = ...) -> None: ...

class NameRow(_message.Message):
    __slots__ = ("name", "addresses")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    name: str
    addresses: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., addresses: _Optional[_Iterable[str]] = ...) -> None: ...

class NodePort(_message.Message):
    __slots__ = ("protocol", "number")
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    protocol: str
    number: int
    def __init__(self, protocol: _Optional[str] = ..., number: _Optional[int] = ...) -> None: ...

class StoredItem(_message.Message):
    __slots__ = ("key", "value", "revision")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    key: str
    value: bytes
    revision: int
    def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ..., revision: _Optional[int] = ...) -> None: ...
