"""Defines the faults of the store and of the hosts' own services. They are rows of fault_steps.py's table."""

from shoal.node.chaos.durations import span
from shoal.node.chaos.impairments.agent import StalledWatch
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Mode, Plane
from shoal.scenario.schema.step import ChaosCommand, FaultStep
from shoal.scenario.schema.values import Seconds


class StoreUnavailableStep(FaultStep, tag="store-unavailable", frozen=True, kw_only=True):
    """The hosts cannot reach the store, the etcd database that holds the swarm's shared state."""

    only_planes = (Plane.STORE,)
    text = "the store cannot be reached"
    command = ChaosCommand(
        "store away",
        """Cut hosts off from the store.

        Their containers still talk to each other, but networks cannot change. The hosts lose their lease.

        shoal chaos store away --on node-1 --for 10s
        """,
        after=("status", "to see which hosts are connected to the store"),
    )

    def to_impairment(self) -> Partition:
        return Partition()


class StoreSlowStep(FaultStep, tag="store-slow", frozen=True, kw_only=True):
    """Adds a `delay` to each request to the store, and to each response."""

    delay: Seconds
    """The time that is added to each request, and to each response."""

    only_planes = (Plane.STORE,)
    command = ChaosCommand(
        "store slow",
        """Delay every request to the store, and every answer, by this time.

        shoal chaos store slow 500ms --on node-2
        """,
    )

    @property
    def is_baseline(self) -> bool:
        return not self.delay

    def to_impairment(self) -> Delay:
        return Delay(self.delay)

    def breaks_connections(self) -> bool:
        return True  # a node that renews its lease too late is dropped by the others

    def describe(self) -> str:
        return f"the store answers {span(self.delay)} late"


class StoreMemberLostStep(FaultStep, tag="store-member-lost", frozen=True, kw_only=True):
    """Takes down one etcd member of the store. The simulator lacks this step."""

    member: int = 1
    """The number of that member."""

    def describe(self) -> str:
        return f"member {self.member} of the store is lost"


class WatchStalledStep(FaultStep, tag="watch-stalled", frozen=True, kw_only=True):
    """The hosts can read and write the store, but are not notified of changes."""

    only_planes = (Plane.STORE,)
    command = ChaosCommand(
        "watch",
        """Stall the watches of the store. Hosts can still read and write it, but do not learn of changes.

        shoal chaos watch --on node-2 --for 20s
        """,
        after=("status", "to compare the revisions of the hosts"),
    )

    def to_impairment(self) -> StalledWatch:
        return StalledWatch()


class NameServerSilentStep(FaultStep, tag="name-server-silent", frozen=True, kw_only=True):
    """The hosts' DNS servers stop answering their containers."""

    only_planes = (Plane.NAMES,)
    text = "name servers are silent"

    def to_impairment(self) -> Partition:
        return Partition()


class PortDeadStep(FaultStep, tag="port-dead", frozen=True, kw_only=True):
    """The hosts' published ports do not work."""

    mode: Mode = Mode.DROP
    """With `drop`, connections hang. With `reject`, they are refused."""

    only_planes = (Plane.PORTS,)
    text = "published ports are dead"

    def to_impairment(self) -> Partition:
        return Partition(self.mode)


class FlowsKeptStep(FaultStep, tag="flows-kept", frozen=True, kw_only=True):
    """The hosts keep stale connection tracking (conntrack) entries of removed containers."""

    only_planes = (Plane.TRACKING,)
    text = "connection tracking keeps removed containers"
    command = ChaosCommand(
        "flows",
        """Keep stale conntrack entries of removed containers.

        A client that sends UDP all the time then still reaches the old container, and never the new one.

        shoal chaos flows --on node-1
        """,
        after=(
            "docker run --rm --network host nicolaka/netshoot conntrack -L",
            "to see what a host remembers",
        ),
    )

    def to_impairment(self) -> Partition:
        return Partition()


class BackendsKeptStep(FaultStep, tag="backends-kept", frozen=True, kw_only=True):
    """The hosts' load balancers keep sending requests to stopped tasks."""

    only_planes = (Plane.BALANCERS,)
    text = "balancers keep tasks that have stopped"
    command = ChaosCommand(
        "backends",
        """Keep tasks that have stopped in the load balancers of services.

        Some of the requests to a service then get no answer.

        shoal chaos backends --on node-2
        """,
        after=("docker service ps SERVICE", "to see which tasks have stopped"),
    )

    def to_impairment(self) -> Partition:
        return Partition()


HOST_FAULT_STEPS = tuple(row for row in FaultStep.__subclasses__() if row.__module__ == __name__)
