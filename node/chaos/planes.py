"""Names the kinds of traffic that faults can apply to."""

from enum import StrEnum


class Plane(StrEnum):
    """Names the kinds of traffic that faults can apply to."""

    DATA = "data"
    """Frames of overlay networks."""
    CABLE = "cable"
    """Frames of the LAN that joins the hosts."""
    CONTROL = "control"
    """Calls between nodes."""
    STORE = "store"
    """Operations on the swarm's store. The store is not a node, so it has no name as a peer."""
    TELEMETRY = "telemetry"
    """Telemetry events that a node exports."""
    NAMES = "names"
    """Queries of containers to their name server."""
    PORTS = "ports"
    """Traffic to the published ports of a node. Its direction is always incoming."""
    TRACKING = "tracking"
    """Updates that remove a container's connections from the host's connection tracking."""
    BALANCERS = "balancers"
    """Updates to a node's load balancers that a service's task is draining or gone."""
    CONTAINERS = "containers"
    """Frames of containers, at the ports that send and receive them: also between two of one host."""
    CLOCK = "clock"
    """The clock of a node's leases and timers."""
