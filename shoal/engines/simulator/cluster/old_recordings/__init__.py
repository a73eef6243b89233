"""Supports replaying the recordings of older Shoal versions.

Formats 1 and 2 hold only inputs. Those refer to ids and addresses that depended on the seed, and on the old
latencies and node behaviour, so those must be reproduced. The first replay rewrites the recording with its
results. Up to format 3, hosts also kept using the members that they could not reach.
"""

from collections.abc import Callable

from shoal.engines.simulator.cluster.old_recordings.first_rules import LegacyBehaviorPatcher
from shoal.engines.simulator.latencies import Timing
from shoal.engines.simulator.transport import Latency, Transport
from shoal.engines.simulator.world import World, WorldListener, rng_for_component
from shoal.node.agent import Agent

TIMING = Timing(transport=Latency(0.000_05, 0.000_05), store=Latency(0.001, 0.0), watch=Latency(0.0, 0.0))


def apply_legacy_behavior(world: World, first_inputs: int | None, applied: Callable[[], int]) -> None:
    """Make a simulated world behave like an older Shoal, so that an old recording replays correctly.

    Call this before the world starts. It restores the old latencies. Nodes also behave as in Shoal 0.3.0
    until ``applied()``, the number of inputs replayed so far, reaches ``first_inputs``, the number of inputs
    that were recorded in format version 1.
    """
    world.timing = TIMING
    world.transport = Transport(world.clock, rng_for_component(world.seed, "fabric"), TIMING.transport)
    world.listeners.append(FixedIngressSubnet())
    if first_inputs is not None:
        world.listeners.append(LegacyBehaviorPatcher(lambda: applied() < first_inputs))


class FixedIngressSubnet(WorldListener):
    """Makes the network ingress ignore the setting default_addr_pool, as up to Shoal 0.6.0."""

    def on_agent_created(self, node: str, agent: Agent) -> None:
        agent.formation.participation.networks.has_own_swarm_pools = False


class LivenessByLeaseOnly(WorldListener):
    """Makes nodes behave as up to Shoal 0.5.0, as long as ``applies()`` is true.

    They then use every host that has a lease, and no other host, not even on the LAN.
    """

    def __init__(self, applies: Callable[[], bool]) -> None:
        self._applies = applies

    def on_agent_created(self, node: str, agent: Agent) -> None:
        self._disable_method(agent.peers, "suspect")
        self._disable_method(agent.reconciler, "keep_on_lan")

    def _disable_method(self, part: object, name: str) -> None:
        today = getattr(part, name)
        setattr(part, name, lambda member: None if self._applies() else today(member))
