"""The hand-written subcommands of `shoal chaos`, such as `skew`, `names` and `ports`.

Most other subcommands are generated from the scenario schema. `partition` is hand-written in chaos.py.
"""

from typing import Any

import click

from shoal.cli.fault_injection import duration_option, fault_command_decorator
from shoal.cli.output import CommandGroup, json_option, name_option, print_json, print_next_step
from shoal.cli.parameter_types import CONTAINER, FRACTION, SPAN, TIME
from shoal.cluster.lifecycle import send_supervisor_command
from shoal.cluster.record import ClusterError, require_live_cluster
from shoal.node.chaos.impairments.agent import ClockSkew
from shoal.node.chaos.impairments.carrier import LinkDown
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Mode, Plane
from shoal.scenario.schema.fault_steps import ClockSkewStep, DelayStep, LinkDownStep, LossStep, PartitionStep
from shoal.scenario.schema.host_fault_steps import NameServerSilentStep, PortDeadStep
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.values import Seconds
from shoal.system.advice.suggestions import suggested_command


@click.command()
@click.option("--rate", type=float, default=1.0, help="Speed of the clock: 0.2 is five times too slow.")
@click.option(
    "--offset", default="0s", help="Set the clock forward by this time. A negative value sets it back."
)
@fault_command_decorator(ClockSkew, wire=False, after=("status", "to see which hosts count as alive"))
def skew(rate: float, offset: str, **scope: Any) -> FaultStep:
    """Make the clocks of hosts too fast, too slow, or wrong.

    \b
    shoal chaos skew --rate 0.2 --on node-3   node-3 renews its lease too late
    shoal chaos skew --offset -1h --on node-1
    """
    sign = -1 if offset.startswith("-") else 1
    ahead = sign * TIME.convert(offset.lstrip("+-"), None, None)
    if rate == 1.0 and ahead == 0.0:
        raise ClusterError("say what is wrong with the clock: --rate or --offset")
    return ClockSkewStep(rate=rate, offset=Seconds(ahead), **scope)


@click.group(cls=CommandGroup)
def store() -> None:
    """Cut hosts off from the store (etcd), or make it slow.

    \b
    shoal chaos store away --on node-1
    shoal chaos store slow 500ms
    shoal chaos store lose 2                    kill one member of three
    """


@store.command()
@click.argument("member", type=int, default=1)
@duration_option
@name_option
@json_option
def lose(member: int, lasts: float, name: str, as_json: bool) -> None:
    """Kill one member of the store with SIGKILL. Later it starts again with its data.

    The cluster needs three members: shoal up --etcd-members 3.

    \b
    shoal chaos store lose 2 --for 10s
    """
    cluster = require_live_cluster(name, "etcd")
    if cluster.etcd_members < 2 and not cluster.is_remote:
        raise ClusterError(
            "the store of this cluster has only one member: "
            f'use "{suggested_command("chaos store away", name)}", '
            f"or start a cluster with three members: "
            f'"{suggested_command("up -d --etcd-members 3 --name three")}"'
        )
    send_supervisor_command(cluster, command="lose-store-member", member=str(member), duration_s=f"{lasts:g}")
    if as_json:
        print_json({"member": member, "duration_s": lasts})
        return
    click.echo(f"Store member {member} is down for {lasts:g} s.", err=True)
    print_next_step(suggested_command("chaos heal", name), "to start it now; it also starts by itself")


@click.command()
@click.option("--refuse", is_flag=True, help="Refuse every query.")
@click.option("--delay", type=SPAN, help="Delay every query, and every answer, by this time.")
@click.option("--loss", type=FRACTION, help="Drop this fraction of the queries and answers.")
@fault_command_decorator(
    Partition,
    wire=False,
    after=("docker exec CONTAINER nslookup NAME", "to ask the name server of a container"),
)
def names(refuse: bool, delay: float | None, loss: float | None, **scope: Any) -> FaultStep:
    """Break the name servers of containers (127.0.0.11). Without an option, they do not answer.

    \b
    shoal chaos names --on node-1
    shoal chaos names --refuse
    shoal chaos names --delay 3s
    shoal chaos names --loss 30%
    """
    if sum((refuse, delay is not None, loss is not None)) > 1:
        raise ClusterError("use only one of --refuse, --delay and --loss")
    scope["planes"] = (Plane.NAMES,)
    if refuse:
        return PartitionStep(mode=Mode.REJECT, **scope)
    if delay is not None:
        return DelayStep(delay=Seconds(delay), **scope)
    if loss is not None:
        return LossStep(rate=loss, **scope)
    return NameServerSilentStep(**scope)


@click.command()
@click.option("--reject", is_flag=True, help="Refuse connections at once. By default they time out.")
@fault_command_decorator(Partition, wire=False, after=("drops", "to count what arrives there as port_closed"))
def ports(reject: bool, **scope: Any) -> FaultStep:
    """Make the published ports of a host unreachable for other hosts, containers and your own programs.

    \b
    shoal chaos ports --on node-3
    shoal chaos ports --reject
    """
    return PortDeadStep(mode=Mode.REJECT if reject else Mode.DROP, **scope)


@click.command("link-down")
@click.option(
    "--container",
    "containers",
    multiple=True,
    type=CONTAINER,
    help="Take down the links of this container or service.  [default: all in --network]",
)
@click.option(
    "--network",
    "networks",
    multiple=True,
    help="Take down only the links to this network.  [default: all of --container]",
)
@fault_command_decorator(LinkDown, wire=False)
def link_down(**scope: Any) -> FaultStep:
    """Take the links of containers down, as if their cables were pulled.

    Unlike in a partition, a container notices at once: its interface shows NO-CARRIER. It keeps its
    addresses and routes.

    \b
    shoal chaos link-down --container db                      all its links
    shoal chaos link-down --container router --network left   one link
    shoal chaos link-down --network left --for 10s            as a failed switch
    """
    return LinkDownStep(**scope)


COMMANDS = (skew, store, names, ports, link_down)
