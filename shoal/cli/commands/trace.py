"""shoal trace: shows the path of one ping or TCP connection (shoal/cli/packet_trace.py)."""

import shutil
import sys

import click
import msgspec

from shoal.cli.machine_trace import trace_from_machine
from shoal.cli.output import json_option, name_option, print_json, print_next_step, warn_of_slow_path
from shoal.cli.packet_trace import trace
from shoal.cli.parameter_types import NODE
from shoal.cli.trace_text import format_path, warnings_about, wrap_to_width
from shoal.cluster.capture.hops import Hop
from shoal.cluster.node_containers import list_node_containers, resolve_container_names
from shoal.cluster.record import require_running_cluster
from shoal.system.advice.suggestions import suggested_command


@click.command()
@click.argument("source", metavar="HOST/CONTAINER", type=NODE)
@click.argument("destination", metavar="DESTINATION[:PORT]", required=False)
@name_option
@json_option
def command(source: str, destination: str | None, name: str, as_json: bool) -> None:
    """Send one ping, or open one TCP connection, and show every hop of its packets.

    \b
    shoal trace node-1/web 10.0.1.4
    shoal trace node-3/probe web
    shoal trace node-3/probe 192.168.65.2:8080       connect to a published port
    shoal trace node-1/probe "[fd00:1::2]:80"        connect over IPv6
    shoal trace localhost:8080                       connect from your own machine
    """
    cluster = require_running_cluster(name)
    node, slash, container = source.partition("/")
    if destination is None:
        walk = trace_from_machine(cluster, source)
        node = walk.steps[0].node if walk.steps else cluster.nodes[0].config.name
    elif not slash or not container:
        raise click.UsageError("name a host and a container, as in node-1/web")
    else:
        entry = cluster.node_by_name(node)
        found, *_ = resolve_container_names(container, list_node_containers(entry) or ())
        walk = trace(cluster, entry, found, destination)
    if as_json:
        for warning in warnings_about(walk):
            click.echo(warning, err=True)
        print_json(
            [_hop_as_json(step, reason) for step, reason in zip(walk.steps, walk.reasons, strict=True)]
        )
    else:
        warn_of_slow_path(cluster)
        width = shutil.get_terminal_size().columns if sys.stdout.isatty() else 0
        click.echo("\n".join(line for whole in format_path(walk) for line in wrap_to_width(whole, width)))
        if walk.culprits or walk.suspects:
            print_next_step(suggested_command("chaos heal", name))
        else:
            print_next_step(suggested_command(f"tables {node}" if walk.answered else "drops", name))
    if not walk.answered:
        raise SystemExit(1)


def _hop_as_json(step: Hop, reason: str) -> dict[str, object]:
    return {
        "node": step.node,
        "at_ns": step.at_ns,
        **msgspec.to_builtins(step.point),
        "verdict": step.loss,
        "reason": reason,
        "frame": msgspec.to_builtins(step.frame),
    }
