"""shoal etcdctl: execs etcdctl with a cluster's endpoints and certificates."""

import os

import click

from shoal.cli.output import name_option
from shoal.cluster.record import require_live_cluster
lazy from shoal.cluster.connections import etcdctl_path_and_environment


@click.command(context_settings={"ignore_unknown_options": True, "help_option_names": []})
@click.argument("words", nargs=-1, type=click.UNPROCESSED, metavar="COMMAND...")
@name_option
@click.pass_context
def command(context: click.Context, words: tuple[str, ...], name: str) -> None:
    """Run etcdctl with the endpoints and certificates of a cluster's etcd.

    \b
    shoal etcdctl get --prefix /shoal/v1/
    shoal etcdctl get --prefix --keys-only /shoal/v1/endpoints/
    shoal etcdctl watch --prefix /shoal/v1/networks/
    shoal etcdctl help                              show all commands of etcdctl
    """
    if not words or words[0] in ("-h", "--help"):
        click.echo(context.get_help())
        return
    binary, environment = etcdctl_path_and_environment(require_live_cluster(name, "etcd"))
    os.execve(binary, [str(binary), *words], environment)  # noqa: S606 - etcd's own, and no shell
