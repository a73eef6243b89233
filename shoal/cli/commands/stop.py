"""shoal stop: stops clusters, and keeps their data."""

import click

from shoal.cli.output import name_option, print_error
from shoal.cli.stopping import stop_and_report
from shoal.cluster.record import ClusterError, cluster_names, load


@click.command()
@click.option("--all", "everything", is_flag=True, help="Stop all your clusters on this machine.")
@name_option
def command(everything: bool, name: str) -> int:
    """Stop a cluster and keep its data, so that "shoal up" resumes it.

    Containers get the same time to exit as with "docker stop", up to a minute.

    \b
    shoal stop
    shoal stop --name other
    shoal stop --all
    """
    code = 0
    names = cluster_names() if everything else [name]
    for cluster_name in names:
        try:
            cluster = load(cluster_name)
            if cluster is None:
                click.echo(f"There is no cluster {cluster_name}.", err=True)
            elif not (everything and (cluster.is_remote or cluster.is_temporary)):
                stop_and_report(cluster)
        except ClusterError as error:
            print_error(str(error))
            code = 1
    return code
