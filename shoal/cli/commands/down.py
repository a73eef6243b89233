"""shoal down: stops clusters and deletes their files."""

import shlex

import click

from shoal.cli.in_container import compose_hosts
from shoal.cli.output import name_option, print_error
from shoal.cli.stopping import describe_deletion, suggest_unsetting_docker_host
from shoal.cluster.directories import existing_cluster_directories
from shoal.cluster.lifecycle import delete
from shoal.cluster.record import (
    ClusterError,
    ClusterFromNewerVersion,
    cluster_names,
    load,
)
from shoal.system.advice.suggestions import suggested_command


@click.command()
@click.option("--all", "everything", is_flag=True, help="Delete all your clusters.")
@name_option
def command(everything: bool, name: str) -> int:
    """Stop a cluster and delete it, with its volumes. To keep them, use "shoal stop".

    A swarm on other machines keeps running. Shoal only disconnects from it.

    \b
    shoal down
    shoal down --name other
    shoal down --all
    """
    code = 0
    names = _name_of_each_cluster() if everything else [name]
    for cluster_name in names:
        try:
            if not everything:
                _check_name_is_unique(cluster_name)
            elsewhere = _is_remote_cluster(cluster_name)
            is_compose = compose_hosts.is_connected(cluster_name)
            report = describe_deletion(cluster_name)
            was_found = delete(cluster_name)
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
            click.echo(report, err=True)
            suggest_unsetting_docker_host(cluster_name)
    return code


def _name_of_each_cluster() -> list[str]:
    """Return the names of all clusters. A name that is used in several folders is repeated."""
    return [name for name in cluster_names() for _ in existing_cluster_directories(name)]


def _check_name_is_unique(name: str) -> None:
    """Raise ClusterError if several folders have a cluster of this name."""
    directories = existing_cluster_directories(name)
    if len(directories) > 1:
        choices = " or ".join(f"SHOAL_HOME={shlex.quote(str(each.parent))}" for each in directories)
        raise ClusterError(f'several clusters have the name "{name}": choose which to delete with {choices}')


def _is_remote_cluster(name: str) -> bool:
    try:
        cluster = load(name)
    except ClusterFromNewerVersion:
        raise
    except ClusterError:
        return False
    return cluster is not None and cluster.is_remote
