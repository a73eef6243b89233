"""shoal chaos: injects, lists and heals faults.

Most subcommands are generated from the classes that define the faults of scenario files (FAULT_STEPS).
"""

import time
from functools import partial
from typing import Any

import click

from shoal.cli.commands import chaos_custom
from shoal.cli.fault_injection import (
    fault_scope_options,
    generate_fault_command,
    inject_and_print_fault,
    pop_scope_options,
    running_nodes,
)
from shoal.cli.node_calls import call_nodes
from shoal.cli.output import CommandGroup, json_option, name_option, print_json, print_next_step, print_table
from shoal.cli.parameter_types import NODE_OR_SITE, TIME
from shoal.cluster.lifecycle import send_supervisor_command
from shoal.cluster.record import Cluster, ClusterError, require_running_cluster
from shoal.node.chaos.faults import Direction
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Flows, Mode, Plane
from shoal.node.chaos.table import ActiveFault
from shoal.scenario.schema.fault_steps import EVERYWHERE, FAULT_STEPS, PartitionStep
from shoal.scenario.schema.fault_text import CUT_WHILE_AWAY, NO_MAJORITY, describe_active_fault
from shoal.scenario.schema.injections import WITHOUT_PEERS
from shoal.scenario.schema.site_members import all_others
from shoal.scenario.schema.values import Seconds
from shoal.system.advice.suggestions import suggested_command


@click.group(cls=CommandGroup)
def command() -> None:
    """Inject faults into a cluster, and end them. Every fault also ends by itself.

    \b
    shoal chaos partition node-1 node-2,node-3 --for 10s
    shoal chaos loss 10% --on node-2 --for 1m
    shoal chaos delay 200ms --container web --to db
    shoal chaos store away --on node-1
    shoal chaos list
    shoal chaos heal

    To kill, freeze or restart whole hosts, use shoal kill, pause, resume and restart.
    """


@command.command()
@click.argument("groups", nargs=-1, type=NODE_OR_SITE)
@click.option(
    "--one-way", is_flag=True, help="Drop only the packets that the first group (or --container) sends."
)
@click.option("--reject", is_flag=True, help="Reject packets with an error, instead of dropping them.")
@click.option(
    "--flows",
    type=click.Choice([flows.value for flows in Flows]),
    default="all",
    show_default=True,
    help="What to cut: all connections, established connections, new connections, or only TCP payload.",
)
@click.option(
    "--flap",
    type=TIME,
    default=0.0,
    help="Alternately cut and restore the network, switching at this interval.",
)
@click.option(
    "--unplug",
    is_flag=True,
    help="Cut the group off from etcd even if it has a majority of the managers.",
)
@fault_scope_options(Partition, on=False)
def partition(groups: tuple[str, ...], name: str, as_json: bool, **values: Any) -> None:
    """Cut the network between groups of hosts. A single group is cut off from all other hosts.

    As on Docker, a host that no longer reaches a majority of the managers refuses changes to the swarm,
    while its containers run on. If the cut lasts, it counts as Down, and later its tasks move. --plane,
    --network, --port, --protocol and --flows cut only that traffic.

    Separate the hosts of a group with commas. A site stands for its hosts, and for your machine if it lies
    there. With --container, the partition cuts off containers instead of hosts.

    \b
    shoal chaos partition node-1 node-2 --for 10s
    shoal chaos partition eu us                               between two sites
    shoal chaos partition node-3                              from all others
    shoal chaos partition node-1,node-2 node-3 --plane data   only containers
    shoal chaos partition node-1 node-2 --one-way             only one way
    shoal chaos partition node-1 --flap 2s --for 1m           on and off
    shoal chaos partition node-1 --plane store                only from etcd
    shoal chaos partition --container db                      from everybody
    shoal chaos partition --container web --to db --port 5432
    shoal chaos partition --port 4789 --protocol udp          no VXLAN
    shoal chaos partition node-1 node-2 --protocol esp        no IP protocol 50
    """
    sides = tuple(tuple(part for part in group.split(",") if part) for group in groups)
    mode = Mode.REJECT if values.pop("reject") else Mode.DROP
    flows, flap = Flows(values.pop("flows")), Seconds(values.pop("flap"))
    one_way, unplug = values.pop("one_way"), values.pop("unplug")
    scope = pop_scope_options(values)
    if unplug:
        if len(sides) != 1 or scope["planes"]:
            raise ClusterError("--unplug is for one group of hosts, and for all planes")
        scope["planes"] = EVERYWHERE
    if len(sides) > 1:
        scope |= {"groups": sides, "one_way": one_way}
    else:
        scope["direction"] = Direction.OUTGOING if one_way else Direction.BOTH
    if len(sides) == 1:
        scope["on"] = sides[0]
        is_alone = scope["planes"] and {*scope["planes"]} <= {Plane.STORE, *WITHOUT_PEERS}
        scope["peers"] = () if is_alone else _nodes_not_in_group(name, sides[0])
    step = PartitionStep(mode=mode, flows=flows, flap=flap, **scope)
    if not sides and not step.selects_packets:
        raise ClusterError("say what is cut off: hosts, as in node-1, or --container")
    inject_and_print_fault(name, step, as_json=as_json)


def _nodes_not_in_group(name: str, group: tuple[str, ...]) -> tuple[str, ...]:
    cluster = require_running_cluster(name)
    others = all_others(group, [entry.config.name for entry in cluster.nodes], cluster.topology)
    if not others:
        raise ClusterError("there is no other host: name a second group")
    return others


def _describe_row(seen: ActiveFault, cluster: Cluster) -> str:
    text = describe_active_fault(seen, topology=cluster.topology)
    return f"{text}; {NO_MAJORITY}" if seen.cuts_store and not seen.fault.scope.is_witness else text


@command.command("list")
@name_option
@json_option
def list_faults(name: str, as_json: bool) -> None:
    """Show the active faults, when they end, and how many packets and calls they hit.

    \b
    shoal chaos list
    shoal chaos list --json
    """
    cluster = require_running_cluster(name)
    entries = running_nodes(cluster)
    for member, back_at in cluster.lost_members.items():
        click.echo(f"Store member {member} is down for another {back_at - time.time():.1f} s.", err=True)
    answers = call_nodes(entries, lambda client: client.list_active_faults(with_witnessed=True))
    known = [
        (entry.config.name, seen) for entry, faults in zip(entries, answers, strict=True) for seen in faults
    ]
    active_faults = [
        (node, seen) for node, seen in known if seen.cuts_store or not seen.fault.scope.is_witness
    ]
    applied = {seen.fault.id for _, seen in known if not seen.fault.scope.is_witness}
    waiting = {seen.fault.id: seen.fault.scope.cuts for _, seen in known if seen.fault.id not in applied}
    for identity, cuts in waiting.items():  # the hosts that drop its packets are dead or frozen
        hosts = ", ".join(host for cut in cuts for host in cut.hosts)
        click.echo(f"Fault {identity} on {hosts}: {CUT_WHILE_AWAY}.", err=True)
    for node, seen in active_faults:
        if seen.unread:
            click.echo(f"Fault {seen.fault.id} on {node}: {seen.unread}.", err=True)
    if as_json:
        print_json(
            [
                {
                    "node": node,
                    "id": seen.fault.id,
                    "kind": type(seen.fault.kind).__name__,
                    "what": describe_active_fault(seen, topology=cluster.topology),
                    "peers": seen.fault.scope.peers,
                    "planes": seen.fault.scope.planes,
                    "networks": seen.fault.scope.networks,
                    "containers": seen.fault.scope.containers,
                    "to": seen.fault.scope.to,
                    "protocols": seen.fault.scope.protocols,
                    "ports": seen.fault.scope.ports,
                    "remaining_s": round(seen.remaining_s, 3),
                    "hits": seen.hits,
                    "without_majority": seen.cuts_store,
                }
                for node, seen in active_faults
            ]
        )
    elif active_faults:
        rows = [
            (node, seen.fault.id, _describe_row(seen, cluster), f"{seen.remaining_s:.1f}", seen.hits)
            for node, seen in active_faults
        ]
        print_table(("HOST", "ID", "WHAT", "SECONDS LEFT", "HITS"), rows)
        print_next_step(suggested_command("chaos heal", name), "to end all of them; add an ID to end one")
    elif not (cluster.lost_members or waiting):
        click.echo("No fault is active.")


@command.command()
@click.argument("ids", nargs=-1)
@name_option
@json_option
def heal(ids: tuple[str, ...], name: str, as_json: bool) -> None:
    """End the faults with the given IDs, or all faults if no ID is given.

    \b
    shoal chaos heal
    shoal chaos heal k7wq
    """
    cluster = require_running_cluster(name)
    entries = running_nodes(cluster)
    if cluster.lost_members and not ids:
        send_supervisor_command(cluster, command="restore-store-members")
        click.echo(f"Store members {', '.join(map(str, cluster.lost_members))} are running again.", err=True)
    answers = call_nodes(entries, lambda client: client.end_faults(ids) if ids else client.heal_all())
    healed = sorted({identity for answer in answers for identity in answer})
    if unknown := sorted(set(ids) - set(healed)):
        list_command = suggested_command("chaos list", name)
        raise ClusterError(
            f'there is no active fault {", ".join(unknown)}: "{list_command}" shows the active ones'
        )
    if as_json:
        print_json({"healed": healed})
    else:
        click.echo(f"Healed {len(healed)} {'fault' if len(healed) == 1 else 'faults'}.", err=True)


for verb in chaos_custom.COMMANDS:
    command.add_command(verb)
for row in FAULT_STEPS:
    if row.command is not None:
        group = chaos_custom.store if row.command.name.startswith("store ") else command
        group.add_command_factory(
            row.command.name.split()[-1], partial(generate_fault_command, row, row.command)
        )
