"""Says what a partition will do to the hosts that it leaves without a majority of the managers."""

from collections.abc import Sequence

from shoal.node.config import NodeConfig

NAMED_HOSTS_MAX = 8
REJOIN_S = 2.0
"""How much the end of a lease and the return of a host may shift a failover."""


def describe_loss_of_majority(
    outvoted: Sequence[str], running: Sequence[NodeConfig], lasts_s: float, flap_s: float
) -> str:
    """Describe what follows for the ``outvoted`` hosts, and promise only what the cut is long enough for."""
    if not outvoted:
        return "No host loses etcd through this cut, so none counts as Down, and no task moves."
    if len(outvoted) == len(running):
        return (
            "No side has a majority of the managers, so the swarm refuses all changes. "
            "Containers run on, and no task moves."
        )
    if len(outvoted) == 1:
        who, subject = f"{outvoted[0]} reaches no majority of the managers, but its", "It"
    else:
        names = ", ".join(outvoted) if len(outvoted) <= NAMED_HOSTS_MAX else f"{len(outvoted)} hosts"
        who, subject = f"{names} reach no majority of the managers, but their", "Each"
    return f"{who} containers run on.\n{subject} {_describe_failover(running[0], lasts_s, flap_s)}"


def _describe_failover(config: NodeConfig, lasts_s: float, flap_s: float) -> str:
    lease_s, wait_s = config.lease_s, config.node_down_after_s
    if lasts_s <= wait_s:
        is_sure = lasts_s > lease_s and not flap_s
        when = "once its lease ends" if is_sure else "only if its lease ends meanwhile"
        reason = f"the leader waits {wait_s:g} s"
        return f"counts as Down {when}. This cut is too short to move a task, because {reason}."
    if flap_s or lasts_s <= lease_s + wait_s + REJOIN_S:
        tasks = f"its tasks move only if it then stays away for {wait_s:g} s"
        return f"counts as Down only if its lease ends, and {tasks}."
    return f"counts as Down once its lease ends, and {wait_s:g} s later its tasks move."
