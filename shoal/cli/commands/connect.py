"""shoal connect: registers a swarm on other machines as a cluster."""

import asyncio
from pathlib import Path

import click

from shoal.cli.output import manual_epilog, name_option, print_next_step
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.cluster.remote import connect


@click.command(epilog=manual_epilog("reference/cluster/machines.md"))
@click.argument("store", nargs=-1, required=True, metavar="HOST:PORT...")
@click.option(
    "--certificates",
    type=click.Path(path_type=Path, file_okay=False, exists=True),
    help='The directory that "shoal certs client" made.',
)
@name_option
def command(store: tuple[str, ...], certificates: Path | None, name: str) -> None:
    """Connect to a swarm on other machines. HOST:PORT is the address of its etcd.

    Afterwards, the commands work as with a cluster on this machine, also for hosts that join later.

    \b
    shoal connect 10.0.0.1:2379 --certificates certificates/bench --name classroom
    shoal chaos partition node-1 node-2 --for 20s --name classroom
    """
    cluster = asyncio.run(connect(name, store, certificates))
    names = ", ".join(entry.config.name for entry in cluster.nodes)
    click.echo(f"Cluster {name}: {names}", err=True)
    for entry in cluster.nodes:
        if entry.no_access and cluster.tls:
            click.echo(f"{entry.no_access}.", err=True)
    print_next_step(suggested_command("status", name))
