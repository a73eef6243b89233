"""shoal tables: shows a node's forwarding, neighbor and load balancer tables."""

import click
import msgspec

from shoal.cli.node_calls import call_node
from shoal.cli.output import json_option, name_option, print_json, print_next_step, print_table
from shoal.cli.parameter_types import NODE
from shoal.cluster.record import NodeEntry, require_running_cluster
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.system.advice.suggestions import suggested_command


@click.command()
@click.argument("node", metavar="HOST", type=NODE)
@click.argument("network", required=False, default="")
@name_option
@json_option
def command(node: str, network: str, name: str, as_json: bool) -> None:
    """Show the forwarding tables of a host.

    The tables map each MAC address to a port or a host, and list the ARP requests that the host answers
    itself. For networks with services, they also show the tasks behind the host's load balancer.

    \b
    shoal tables node-1
    shoal tables node-1 app
    """
    cluster = require_running_cluster(name)
    entry = cluster.node_by_name(node)
    segments = call_node(entry, lambda client: client.forwarding_tables(network))
    if as_json:
        print_json(msgspec.to_builtins(segments))
        return
    containers = _container_names(entry)
    nodes = {member.config.underlay_address: member.config.name for member in cluster.nodes}
    for segment in segments:
        tunnel = "" if segment.vni is None else f", VNI {segment.vni}"
        click.echo(f"{segment.segment}{tunnel}")
        rows = [
            (
                "  " + row.mac,
                nodes.get(row.vtep, row.vtep) if row.vtep else _port_label(row.port, containers),
                "static" if row.age_s is None else f"{row.age_s:.0f} s",
            )
            for row in segment.forwarding
        ]
        print_table(("  MAC", "BEHIND", "SEEN"), rows)
        if shared := [(address, port) for port in segment.ports for address in port.addresses]:
            print_table(
                ("  IPVLAN ADDRESS", "MAC", "BEHIND"),
                [("  " + address, port.mac, _port_label(port.name, containers)) for address, port in shared],
            )
        if segment.neighbors:
            print_table(
                ("  ADDRESS", "MAC", "HOST"),
                [("  " + n.address, n.mac, nodes.get(n.vtep, n.vtep)) for n in segment.neighbors],
            )
        if segment.back_ends:
            print_table(
                ("  BALANCED", "SERVICE", "TASK", "CONNECTIONS"),
                [
                    (
                        "  " + backend.called,
                        backend.service,
                        backend.task,
                        f"{backend.connections}{'' if backend.takes_new else ', draining'}",
                    )
                    for backend in segment.back_ends
                ],
            )
        click.echo("")
    print_next_step(suggested_command(f"drops {node}", name))


def _container_names(entry: NodeEntry) -> dict[str, str]:
    """Map the short id of each running container on a node to the container's name, for display.

    The result also maps the node's own name to the label "host". That is its only entry if the node's Engine
    API is unreachable.
    """
    names = {entry.config.name: "host"}
    try:
        known = EngineClient(entry.config.socket_path).send(api.containers.ps())
    except EngineApiError:  # ids are good enough
        return names
    return names | {container.id[:12]: container.name for container in known}


def _port_label(port: str, containers: dict[str, str]) -> str:
    """Turn a bridge port's name, "CONTAINER_ID/eth0", into a readable label such as "web eth0"."""
    whose, _, interface = port.rpartition("/")
    return f"{containers.get(whose, whose)} {interface}"
