"""shoal events: shows the events that nodes publish over MQTT."""

import asyncio
import json
from contextlib import aclosing, suppress
from functools import partial
from itertools import starmap
from typing import Any

import click
import msgspec

from shoal.cli.output import name_option
from shoal.cli.parameter_types import NODE
from shoal.cli.terminal import styled
from shoal.cluster.record import Cluster, ClusterError, require_live_cluster
from shoal.node.edge.telemetry.log_lines import field
from shoal.node.model.telemetry import TelemetryEvent
from shoal.node.model.telemetry import schema as described
lazy from shoal.cluster.event_stream import stream_events

COLOURS = {
    "container": "green",
    "network": "cyan",
    "member": "blue",
    "node": "blue",
    "fault": "magenta",
    "drop": "red",
}


@click.command()
@click.option("-f", "--follow", is_flag=True, help="Wait for new events until Ctrl-C.")
@click.argument("nodes", metavar="[HOST]...", nargs=-1, type=NODE)
@click.option(
    "--kind", help="Show only this kind of event: container, network, member, node, fault, drop, ..."
)
@click.option("--broker", metavar="HOST:PORT", help="Show events of all clusters that use this MQTT broker.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object per line.")
@click.option("--schema", is_flag=True, help="Print the JSON schema of everything that hosts publish.")
@name_option
def command(name: str, nodes: tuple[str, ...], broker: str | None, schema: bool, **options: Any) -> None:
    """Show the last 50 events of each host. Without HOST, show the events of all hosts.

    Events come from the MQTT broker. `shoal logs` shows older events, too.

    \b
    shoal events
    shoal events node-1 -f
    shoal events -f --kind fault
    shoal events --json | jq -r .action
    shoal events --broker 10.0.0.1:1883
    """
    if schema:
        click.echo(json.dumps(described(), indent=2, sort_keys=True))
        return
    cluster = None if broker else require_live_cluster(name, "MQTT broker")
    if cluster is not None:
        for node in nodes:
            cluster.node_by_name(node)
        if not cluster.mqtt_broker_address:
            raise ClusterError(f'cluster "{name}" has no MQTT broker of its own: name one with --broker')
        broker = cluster.mqtt_broker_address
    assert broker is not None
    with suppress(KeyboardInterrupt):
        asyncio.run(_print_events(broker, cluster, nodes, **options))


async def _print_events(
    broker: str,
    cluster: Cluster | None,
    nodes: tuple[str, ...],
    *,
    follow: bool,
    kind: str | None,
    as_json: bool,
) -> None:
    shown = 0
    async with aclosing(
        stream_events(broker, cluster, follow=follow, warn=partial(click.echo, err=True))
    ) as events:
        async for event in events:
            if (not nodes or event.node in nodes) and kind in (None, event.kind):
                shown += 1
                click.echo(msgspec.json.encode(event).decode() if as_json else format_event(event))
    if not shown and not follow:
        click.echo("No events match.", err=True)


def format_event(event: TelemetryEvent) -> str:
    """Format an event like a line of a node's log, with the node's name."""
    what = styled(f"{event.kind}.{event.action}", fg=COLOURS.get(event.kind))
    words = [styled(event.at, dim=True), event.node, what]
    return " ".join([*words, *starmap(field, event.fields.items())])
