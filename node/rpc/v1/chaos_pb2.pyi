from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Direction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DIRECTION_UNSPECIFIED: _ClassVar[Direction]
    DIRECTION_BOTH: _ClassVar[Direction]
    DIRECTION_OUTGOING: _ClassVar[Direction]
    DIRECTION_INCOMING: _ClassVar[Direction]

class Plane(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PLANE_UNSPECIFIED: _ClassVar[Plane]
    PLANE_DATA: _ClassVar[Plane]
    PLANE_CABLE: _ClassVar[Plane]
    PLANE_CONTROL: _ClassVar[Plane]
    PLANE_STORE: _ClassVar[Plane]
    PLANE_TELEMETRY: _ClassVar[Plane]
    PLANE_NAMES: _ClassVar[Plane]
    PLANE_PORTS: _ClassVar[Plane]
    PLANE_CLOCK: _ClassVar[Plane]
    PLANE_TRACKING: _ClassVar[Plane]
    PLANE_CONTAINERS: _ClassVar[Plane]
    PLANE_BALANCERS: _ClassVar[Plane]
DIRECTION_UNSPECIFIED: Direction
DIRECTION_BOTH: Direction
DIRECTION_OUTGOING: Direction
DIRECTION_INCOMING: Direction
PLANE_UNSPECIFIED: Plane
PLANE_DATA: Plane
PLANE_CABLE: Plane
PLANE_CONTROL: Plane
PLANE_STORE: Plane
PLANE_TELEMETRY: Plane
PLANE_NAMES: Plane
PLANE_PORTS: Plane
PLANE_CLOCK: Plane
PLANE_TRACKING: Plane
PLANE_CONTAINERS: Plane
PLANE_BALANCERS: Plane

class InjectRequest(_message.Message):
    __slots__ = ("fault_id", "duration_s", "scope", "partition", "loss", "delay", "reorder", "duplicate", "corrupt", "bandwidth", "mtu_limit", "stalled_watch", "clock_skew", "lost_reply", "lost_request", "held_reply", "forged_answer", "delayed_call", "link_down")
    FAULT_ID_FIELD_NUMBER: _ClassVar[int]
    DURATION_S_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LOSS_FIELD_NUMBER: _ClassVar[int]
    DELAY_FIELD_NUMBER: _ClassVar[int]
    REORDER_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    CORRUPT_FIELD_NUMBER: _ClassVar[int]
    BANDWIDTH_FIELD_NUMBER: _ClassVar[int]
    MTU_LIMIT_FIELD_NUMBER: _ClassVar[int]
    STALLED_WATCH_FIELD_NUMBER: _ClassVar[int]
    CLOCK_SKEW_FIELD_NUMBER: _ClassVar[int]
    LOST_REPLY_FIELD_NUMBER: _ClassVar[int]
    LOST_REQUEST_FIELD_NUMBER: _ClassVar[int]
    HELD_REPLY_FIELD_NUMBER: _ClassVar[int]
    FORGED_ANSWER_FIELD_NUMBER: _ClassVar[int]
    DELAYED_CALL_FIELD_NUMBER: _ClassVar[int]
    LINK_DOWN_FIELD_NUMBER: _ClassVar[int]
    fault_id: str
    duration_s: float
    scope: Scope
    partition: Partition
    loss: Loss
    delay: Delay
    reorder: Reorder
    duplicate: Duplicate
    corrupt: Corrupt
    bandwidth: Bandwidth
    mtu_limit: MtuLimit
    stalled_watch: StalledWatch
    clock_skew: ClockSkew
    lost_reply: LostReply
    lost_request: LostRequest
    held_reply: HeldReply
    forged_answer: ForgedAnswer
    delayed_call: DelayedCall
    link_down: LinkDown
    def __init__(self, fault_id: _Optional[str] = ..., duration_s: _Optional[float] = ..., scope: _Optional[_Union[Scope, _Mapping]] = ..., partition: _Optional[_Union[Partition, _Mapping]] = ..., loss: _Optional[_Union[Loss, _Mapping]] = ..., delay: _Optional[_Union[Delay, _Mapping]] = ..., reorder: _Optional[_Union[Reorder, _Mapping]] = ..., duplicate: _Optional[_Union[Duplicate, _Mapping]] = ..., corrupt: _Optional[_Union[Corrupt, _Mapping]] = ..., bandwidth: _Optional[_Union[Bandwidth, _Mapping]] = ..., mtu_limit: _Optional[_Union[MtuLimit, _Mapping]] = ..., stalled_watch: _Optional[_Union[StalledWatch, _Mapping]] = ..., clock_skew: _Optional[_Union[ClockSkew, _Mapping]] = ..., lost_reply: _Optional[_Union[LostReply, _Mapping]] = ..., lost_request: _Optional[_Union[LostRequest, _Mapping]] = ..., held_reply: _Optional[_Union[HeldReply, _Mapping]] = ..., forged_answer: _Optional[_Union[ForgedAnswer, _Mapping]] = ..., delayed_call: _Optional[_Union[DelayedCall, _Mapping]] = ..., link_down: _Optional[_Union[LinkDown, _Mapping]] = ...) -> None: ...

class Scope(_message.Message):
    __slots__ = ("peers", "direction", "planes", "networks", "containers", "to", "protocols", "ports", "hosts", "is_on_all_hosts", "is_mutual", "bridges", "cuts")
    PEERS_FIELD_NUMBER: _ClassVar[int]
    DIRECTION_FIELD_NUMBER: _ClassVar[int]
    PLANES_FIELD_NUMBER: _ClassVar[int]
    NETWORKS_FIELD_NUMBER: _ClassVar[int]
    CONTAINERS_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    PROTOCOLS_FIELD_NUMBER: _ClassVar[int]
    PORTS_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    IS_ON_ALL_HOSTS_FIELD_NUMBER: _ClassVar[int]
    IS_MUTUAL_FIELD_NUMBER: _ClassVar[int]
    BRIDGES_FIELD_NUMBER: _ClassVar[int]
    CUTS_FIELD_NUMBER: _ClassVar[int]
    peers: _containers.RepeatedScalarFieldContainer[str]
    direction: Direction
    planes: _containers.RepeatedScalarFieldContainer[Plane]
    networks: _containers.RepeatedScalarFieldContainer[str]
    containers: _containers.RepeatedScalarFieldContainer[str]
    to: _containers.RepeatedScalarFieldContainer[str]
    protocols: _containers.RepeatedScalarFieldContainer[str]
    ports: _containers.RepeatedScalarFieldContainer[int]
    hosts: _containers.RepeatedScalarFieldContainer[str]
    is_on_all_hosts: bool
    is_mutual: bool
    bridges: _containers.RepeatedScalarFieldContainer[str]
    cuts: _containers.RepeatedCompositeFieldContainer[Cut]
    def __init__(self, peers: _Optional[_Iterable[str]] = ..., direction: _Optional[_Union[Direction, str]] = ..., planes: _Optional[_Iterable[_Union[Plane, str]]] = ..., networks: _Optional[_Iterable[str]] = ..., containers: _Optional[_Iterable[str]] = ..., to: _Optional[_Iterable[str]] = ..., protocols: _Optional[_Iterable[str]] = ..., ports: _Optional[_Iterable[int]] = ..., hosts: _Optional[_Iterable[str]] = ..., is_on_all_hosts: _Optional[bool] = ..., is_mutual: _Optional[bool] = ..., bridges: _Optional[_Iterable[str]] = ..., cuts: _Optional[_Iterable[_Union[Cut, _Mapping]]] = ...) -> None: ...

class Cut(_message.Message):
    __slots__ = ("hosts", "peers", "direction")
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    PEERS_FIELD_NUMBER: _ClassVar[int]
    DIRECTION_FIELD_NUMBER: _ClassVar[int]
    hosts: _containers.RepeatedScalarFieldContainer[str]
    peers: _containers.RepeatedScalarFieldContainer[str]
    direction: Direction
    def __init__(self, hosts: _Optional[_Iterable[str]] = ..., peers: _Optional[_Iterable[str]] = ..., direction: _Optional[_Union[Direction, str]] = ...) -> None: ...

class Partition(_message.Message):
    __slots__ = ("mode", "flows", "period_s")
    class Mode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        MODE_UNSPECIFIED: _ClassVar[Partition.Mode]
        MODE_DROP: _ClassVar[Partition.Mode]
        MODE_REJECT: _ClassVar[Partition.Mode]
    MODE_UNSPECIFIED: Partition.Mode
    MODE_DROP: Partition.Mode
    MODE_REJECT: Partition.Mode
    class Flows(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        FLOWS_UNSPECIFIED: _ClassVar[Partition.Flows]
        FLOWS_ALL: _ClassVar[Partition.Flows]
        FLOWS_ESTABLISHED: _ClassVar[Partition.Flows]
        FLOWS_NEW: _ClassVar[Partition.Flows]
        FLOWS_PAYLOAD: _ClassVar[Partition.Flows]
    FLOWS_UNSPECIFIED: Partition.Flows
    FLOWS_ALL: Partition.Flows
    FLOWS_ESTABLISHED: Partition.Flows
    FLOWS_NEW: Partition.Flows
    FLOWS_PAYLOAD: Partition.Flows
    MODE_FIELD_NUMBER: _ClassVar[int]
    FLOWS_FIELD_NUMBER: _ClassVar[int]
    PERIOD_S_FIELD_NUMBER: _ClassVar[int]
    mode: Partition.Mode
    flows: Partition.Flows
    period_s: float
    def __init__(self, mode: _Optional[_Union[Partition.Mode, str]] = ..., flows: _Optional[_Union[Partition.Flows, str]] = ..., period_s: _Optional[float] = ...) -> None: ...

class Loss(_message.Message):
    __slots__ = ("rate", "burst")
    RATE_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    rate: float
    burst: float
    def __init__(self, rate: _Optional[float] = ..., burst: _Optional[float] = ...) -> None: ...

class Delay(_message.Message):
    __slots__ = ("delay_s", "jitter_s")
    DELAY_S_FIELD_NUMBER: _ClassVar[int]
    JITTER_S_FIELD_NUMBER: _ClassVar[int]
    delay_s: float
    jitter_s: float
    def __init__(self, delay_s: _Optional[float] = ..., jitter_s: _Optional[float] = ...) -> None: ...

class Reorder(_message.Message):
    __slots__ = ("rate", "hold_s")
    RATE_FIELD_NUMBER: _ClassVar[int]
    HOLD_S_FIELD_NUMBER: _ClassVar[int]
    rate: float
    hold_s: float
    def __init__(self, rate: _Optional[float] = ..., hold_s: _Optional[float] = ...) -> None: ...

class Duplicate(_message.Message):
    __slots__ = ("rate",)
    RATE_FIELD_NUMBER: _ClassVar[int]
    rate: float
    def __init__(self, rate: _Optional[float] = ...) -> None: ...

class Corrupt(_message.Message):
    __slots__ = ("rate",)
    RATE_FIELD_NUMBER: _ClassVar[int]
    rate: float
    def __init__(self, rate: _Optional[float] = ...) -> None: ...

class Bandwidth(_message.Message):
    __slots__ = ("bits_per_s", "queue_bytes")
    BITS_PER_S_FIELD_NUMBER: _ClassVar[int]
    QUEUE_BYTES_FIELD_NUMBER: _ClassVar[int]
    bits_per_s: float
    queue_bytes: int
    def __init__(self, bits_per_s: _Optional[float] = ..., queue_bytes: _Optional[int] = ...) -> None: ...

class MtuLimit(_message.Message):
    __slots__ = ("mtu",)
    MTU_FIELD_NUMBER: _ClassVar[int]
    mtu: int
    def __init__(self, mtu: _Optional[int] = ...) -> None: ...

class LinkDown(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class LostReply(_message.Message):
    __slots__ = ("request", "skip", "times", "outside", "partly")
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    TIMES_FIELD_NUMBER: _ClassVar[int]
    OUTSIDE_FIELD_NUMBER: _ClassVar[int]
    PARTLY_FIELD_NUMBER: _ClassVar[int]
    request: str
    skip: int
    times: int
    outside: bool
    partly: bool
    def __init__(self, request: _Optional[str] = ..., skip: _Optional[int] = ..., times: _Optional[int] = ..., outside: _Optional[bool] = ..., partly: _Optional[bool] = ...) -> None: ...

class LostRequest(_message.Message):
    __slots__ = ("request", "skip", "times", "outside", "silent")
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    TIMES_FIELD_NUMBER: _ClassVar[int]
    OUTSIDE_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    request: str
    skip: int
    times: int
    outside: bool
    silent: bool
    def __init__(self, request: _Optional[str] = ..., skip: _Optional[int] = ..., times: _Optional[int] = ..., outside: _Optional[bool] = ..., silent: _Optional[bool] = ...) -> None: ...

class HeldReply(_message.Message):
    __slots__ = ("request", "skip", "times", "outside", "until_next_request")
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    TIMES_FIELD_NUMBER: _ClassVar[int]
    OUTSIDE_FIELD_NUMBER: _ClassVar[int]
    UNTIL_NEXT_REQUEST_FIELD_NUMBER: _ClassVar[int]
    request: str
    skip: int
    times: int
    outside: bool
    until_next_request: bool
    def __init__(self, request: _Optional[str] = ..., skip: _Optional[int] = ..., times: _Optional[int] = ..., outside: _Optional[bool] = ..., until_next_request: _Optional[bool] = ...) -> None: ...

class ForgedAnswer(_message.Message):
    __slots__ = ("request", "skip", "times", "outside", "status")
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    TIMES_FIELD_NUMBER: _ClassVar[int]
    OUTSIDE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    request: str
    skip: int
    times: int
    outside: bool
    status: int
    def __init__(self, request: _Optional[str] = ..., skip: _Optional[int] = ..., times: _Optional[int] = ..., outside: _Optional[bool] = ..., status: _Optional[int] = ...) -> None: ...

class DelayedCall(_message.Message):
    __slots__ = ("request", "skip", "times", "outside", "delay_s")
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    TIMES_FIELD_NUMBER: _ClassVar[int]
    OUTSIDE_FIELD_NUMBER: _ClassVar[int]
    DELAY_S_FIELD_NUMBER: _ClassVar[int]
    request: str
    skip: int
    times: int
    outside: bool
    delay_s: float
    def __init__(self, request: _Optional[str] = ..., skip: _Optional[int] = ..., times: _Optional[int] = ..., outside: _Optional[bool] = ..., delay_s: _Optional[float] = ...) -> None: ...

class StalledWatch(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ClockSkew(_message.Message):
    __slots__ = ("rate", "offset_s")
    RATE_FIELD_NUMBER: _ClassVar[int]
    OFFSET_S_FIELD_NUMBER: _ClassVar[int]
    rate: float
    offset_s: float
    def __init__(self, rate: _Optional[float] = ..., offset_s: _Optional[float] = ...) -> None: ...

class InjectResponse(_message.Message):
    __slots__ = ("fault_id", "warning", "cuts_store")
    FAULT_ID_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    CUTS_STORE_FIELD_NUMBER: _ClassVar[int]
    fault_id: str
    warning: str
    cuts_store: bool
    def __init__(self, fault_id: _Optional[str] = ..., warning: _Optional[str] = ..., cuts_store: _Optional[bool] = ...) -> None: ...

class ListRequest(_message.Message):
    __slots__ = ("with_counts", "with_witnessed")
    WITH_COUNTS_FIELD_NUMBER: _ClassVar[int]
    WITH_WITNESSED_FIELD_NUMBER: _ClassVar[int]
    with_counts: bool
    with_witnessed: bool
    def __init__(self, with_counts: _Optional[bool] = ..., with_witnessed: _Optional[bool] = ...) -> None: ...

class ListResponse(_message.Message):
    __slots__ = ("faults", "counts")
    FAULTS_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    faults: _containers.RepeatedCompositeFieldContainer[Fault]
    counts: _containers.RepeatedCompositeFieldContainer[FaultCount]
    def __init__(self, faults: _Optional[_Iterable[_Union[Fault, _Mapping]]] = ..., counts: _Optional[_Iterable[_Union[FaultCount, _Mapping]]] = ...) -> None: ...

class FaultCount(_message.Message):
    __slots__ = ("fault_id", "hits", "matched", "is_over", "number", "own_hits", "own_matched", "unread", "dropped_peers", "has_cut_store")
    FAULT_ID_FIELD_NUMBER: _ClassVar[int]
    HITS_FIELD_NUMBER: _ClassVar[int]
    MATCHED_FIELD_NUMBER: _ClassVar[int]
    IS_OVER_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OWN_HITS_FIELD_NUMBER: _ClassVar[int]
    OWN_MATCHED_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    DROPPED_PEERS_FIELD_NUMBER: _ClassVar[int]
    HAS_CUT_STORE_FIELD_NUMBER: _ClassVar[int]
    fault_id: str
    hits: int
    matched: int
    is_over: bool
    number: int
    own_hits: int
    own_matched: int
    unread: str
    dropped_peers: _containers.RepeatedScalarFieldContainer[str]
    has_cut_store: bool
    def __init__(self, fault_id: _Optional[str] = ..., hits: _Optional[int] = ..., matched: _Optional[int] = ..., is_over: _Optional[bool] = ..., number: _Optional[int] = ..., own_hits: _Optional[int] = ..., own_matched: _Optional[int] = ..., unread: _Optional[str] = ..., dropped_peers: _Optional[_Iterable[str]] = ..., has_cut_store: _Optional[bool] = ...) -> None: ...

class Fault(_message.Message):
    __slots__ = ("fault_id", "remaining_s", "scope", "hits", "unread", "age_s", "cuts_store", "partition", "loss", "delay", "reorder", "duplicate", "corrupt", "bandwidth", "mtu_limit", "stalled_watch", "clock_skew", "lost_reply", "lost_request", "held_reply", "forged_answer", "delayed_call", "link_down")
    FAULT_ID_FIELD_NUMBER: _ClassVar[int]
    REMAINING_S_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    HITS_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    AGE_S_FIELD_NUMBER: _ClassVar[int]
    CUTS_STORE_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LOSS_FIELD_NUMBER: _ClassVar[int]
    DELAY_FIELD_NUMBER: _ClassVar[int]
    REORDER_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    CORRUPT_FIELD_NUMBER: _ClassVar[int]
    BANDWIDTH_FIELD_NUMBER: _ClassVar[int]
    MTU_LIMIT_FIELD_NUMBER: _ClassVar[int]
    STALLED_WATCH_FIELD_NUMBER: _ClassVar[int]
    CLOCK_SKEW_FIELD_NUMBER: _ClassVar[int]
    LOST_REPLY_FIELD_NUMBER: _ClassVar[int]
    LOST_REQUEST_FIELD_NUMBER: _ClassVar[int]
    HELD_REPLY_FIELD_NUMBER: _ClassVar[int]
    FORGED_ANSWER_FIELD_NUMBER: _ClassVar[int]
    DELAYED_CALL_FIELD_NUMBER: _ClassVar[int]
    LINK_DOWN_FIELD_NUMBER: _ClassVar[int]
    fault_id: str
    remaining_s: float
    scope: Scope
    hits: int
    unread: str
    age_s: float
    cuts_store: bool
    partition: Partition
    loss: Loss
    delay: Delay
    reorder: Reorder
    duplicate: Duplicate
    corrupt: Corrupt
    bandwidth: Bandwidth
    mtu_limit: MtuLimit
    stalled_watch: StalledWatch
    clock_skew: ClockSkew
    lost_reply: LostReply
    lost_request: LostRequest
    held_reply: HeldReply
    forged_answer: ForgedAnswer
    delayed_call: DelayedCall
    link_down: LinkDown
    def __init__(self, fault_id: _Optional[str] = ..., remaining_s: _Optional[float] = ..., scope: _Optional[_Union[Scope, _Mapping]] = ..., hits: _Optional[int] = ..., unread: _Optional[str] = ..., age_s: _Optional[float] = ..., cuts_store: _Optional[bool] = ..., partition: _Optional[_Union[Partition, _Mapping]] = ..., loss: _Optional[_Union[Loss, _Mapping]] = ..., delay: _Optional[_Union[Delay, _Mapping]] = ..., reorder: _Optional[_Union[Reorder, _Mapping]] = ..., duplicate: _Optional[_Union[Duplicate, _Mapping]] = ..., corrupt: _Optional[_Union[Corrupt, _Mapping]] = ..., bandwidth: _Optional[_Union[Bandwidth, _Mapping]] = ..., mtu_limit: _Optional[_Union[MtuLimit, _Mapping]] = ..., stalled_watch: _Optional[_Union[StalledWatch, _Mapping]] = ..., clock_skew: _Optional[_Union[ClockSkew, _Mapping]] = ..., lost_reply: _Optional[_Union[LostReply, _Mapping]] = ..., lost_request: _Optional[_Union[LostRequest, _Mapping]] = ..., held_reply: _Optional[_Union[HeldReply, _Mapping]] = ..., forged_answer: _Optional[_Union[ForgedAnswer, _Mapping]] = ..., delayed_call: _Optional[_Union[DelayedCall, _Mapping]] = ..., link_down: _Optional[_Union[LinkDown, _Mapping]] = ...) -> None: ...

class HealRequest(_message.Message):
    __slots__ = ("fault_ids", "all")
    FAULT_IDS_FIELD_NUMBER: _ClassVar[int]
    ALL_FIELD_NUMBER: _ClassVar[int]
    fault_ids: _containers.RepeatedScalarFieldContainer[str]
    all: bool
    def __init__(self, fault_ids: _Optional[_Iterable[str]] = ..., all: _Optional[bool] = ...) -> None: ...

class HealResponse(_message.Message):
    __slots__ = ("fault_ids", "is_pending")
    FAULT_IDS_FIELD_NUMBER: _ClassVar[int]
    IS_PENDING_FIELD_NUMBER: _ClassVar[int]
    fault_ids: _containers.RepeatedScalarFieldContainer[str]
    is_pending: bool
    def __init__(self, fault_ids: _Optional[_Iterable[str]] = ..., is_pending: _Optional[bool] = ...) -> None: ...

class FollowCallsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class FollowCallsResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ChangeLinksRequest(_message.Message):
    __slots__ = ("topology",)
    TOPOLOGY_FIELD_NUMBER: _ClassVar[int]
    topology: bytes
    def __init__(self, topology: _Optional[bytes] = ...) -> None: ...

class ChangeLinksResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
