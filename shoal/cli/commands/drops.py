"""shoal drops: shows the nodes' counters of dropped packets."""

import click

from shoal.cli.fault_injection import running_nodes
from shoal.cli.node_calls import call_nodes
from shoal.cli.output import json_option, name_option, print_json, print_table
from shoal.cli.parameter_types import NODE
from shoal.cluster.record import require_running_cluster
from shoal.node.datapath.drops import EXPLANATIONS


@click.command()
@click.argument("node", metavar="[HOST]", required=False, type=NODE)
@name_option
@json_option
def command(node: str | None, name: str, as_json: bool) -> None:
    """Show how many packets were dropped, and why, on one host or on all.

    \b
    shoal drops
    shoal drops node-2
    """
    cluster = require_running_cluster(name)
    entries = [cluster.node_by_name(node)] if node else running_nodes(cluster)
    answers = call_nodes(entries, lambda client: client.fetch_drop_counts())
    meanings = {drop.value: text for drop, text in EXPLANATIONS.items()}
    rows = [
        (entry.config.name, drop.segment or "-", drop.name, drop.count, meanings.get(drop.name, ""))
        for entry, drops in zip(entries, answers, strict=True)
        for drop in drops
    ]
    if as_json:
        keys = ("node", "segment", "drop", "count", "meaning")
        print_json([dict(zip(keys, row, strict=True)) for row in rows])
        return
    if not rows:
        click.echo("Nothing was dropped.")
        return
    print_table(("HOST", "SEGMENT", "DROP", "COUNT", "MEANING"), rows)
