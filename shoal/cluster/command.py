"""The commands that the supervisors of live and simulated clusters accept."""

from typing import Annotated, Literal

import msgspec

from shoal.cluster.record import ClusterError
from shoal.system.decoding import prepared

COMMAND_BYTES_MAX = 4096
WAIT_S_MAX = 3600.0
GRACE_S_MAX = 60.0
"""The longest time that a container gets to exit when its cluster stops."""
NEW_TOPOLOGY = "new-topology.json"
"""The file in a cluster's directory that "record-links" reads, because it may be too long for a command."""


class Command(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A request to a cluster's supervisor process, for example to restart a node.

    In a request about etcd, ``member`` is the number of the etcd member, starting at 1.
    """

    command: Literal[
        "restart", "stop", "add-nodes",
        "lose-store-member", "restore-store-members", "start-swarm-store", "remove-swarm-store",  # live
        "record-links",  # live
        "kill", "pause", "resume", "wait", "save", "rewind",  # simulated
    ]  # fmt: skip
    node: str = ""
    member: int = 0
    duration_s: float = 0.0
    """How long the etcd member stays down."""
    nodes: int = 0
    """How many nodes the cluster is to have."""
    managers: int = 0
    store: str = ""
    seconds: Annotated[float, msgspec.Meta(ge=0, le=WAIT_S_MAX)] = 0.0
    """How long to wait."""
    moment: str = ""


def parse_supervisor_command(data: bytes) -> Command:
    """Decode a command. Raises ClusterError."""
    if len(data) > COMMAND_BYTES_MAX:
        raise ClusterError(f"a command has at most {COMMAND_BYTES_MAX} bytes")
    try:
        return msgspec.json.decode(data, type=prepared(Command), strict=False)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise ClusterError(f"this is not a command: {error}") from None
