"""shoal down: stops clusters and deletes their files."""

from __future__ import annotations

import os

import click

from shoal.advice.suggestions import suggested_command
from shoal.cli.in_container import compose_hosts
from shoal.cli.output import name_option, print_error, print_next_step
from shoal.cluster.lifecycle import stop
from shoal.cluster.record import (
    ClusterError,
    ClusterFromNewerVersion,
    cluster_directory_path,
    cluster_names,
    load,
)


@click.command()
@click.option("--all", "everything", is_flag=True, help="Stop all your clusters.")
@name_option
def command(everything: bool, name: str) -> int:
    """Stop a cluster and delete its files. If the cluster is not running, nothing happens.

    A swarm on other machines keeps running. Shoal only disconnects from it.

    \b
    shoal down
    shoal down --name other
    shoal down --all
    """
    docker_host = os.environ.get("DOCKER_HOST", "")
    code = 0
    for cluster_name in cluster_names() if everything else [name]:
        try:
            elsewhere = _is_remote_cluster(cluster_name)
            is_compose = compose_hosts.is_connected(cluster_name)
            was_found = stop(cluster_name)
        except ClusterError as error:
            print_error(str(error))
            code = 1
            continue
        if not was_found:
            click.echo(f"Cluster {cluster_name} is not running.", err=True)
        elif is_compose:
            click.echo(
                f"Disconnected from the hosts of Docker Compose. They keep running, with their containers.\n"
                f'"{suggested_command("up -d")}" connects again. To delete them, leave the console and run '
                '"docker compose down --volumes".',
                err=True,
            )
        elif elsewhere:
            click.echo(f"Disconnected from cluster {cluster_name}. It keeps running.", err=True)
        else:
            click.echo(f"Cluster {cluster_name} is stopped.", err=True)
            if docker_host.startswith(f"unix://{cluster_directory_path(cluster_name)}/"):
                print_next_step(
                    f'eval "$({suggested_command("env --unset")})"',
                    "docker commands in this terminal still go to it",
                )
    return code


def _is_remote_cluster(name: str) -> bool:
    try:
        cluster = load(name)
    except ClusterFromNewerVersion:
        raise
    except ClusterError:
        return False
    return cluster is not None and cluster.is_remote
