"""shoal metrics: prints a node's metrics, or a Prometheus configuration for the cluster."""

from contextlib import closing

import click
lazy import yaml

from shoal.cli.output import manual_epilog, name_option
from shoal.cli.parameter_types import NODE
from shoal.cluster.hosts.logs import METRICS_USER, metrics_address
from shoal.cluster.record import Cluster, require_live_cluster
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.cluster.hosts.host import open_host


@click.command(epilog=manual_epilog("reference/cluster/observing.md"))
@click.argument("node", metavar="[HOST]", required=False, type=NODE)
@click.option("--prometheus", is_flag=True, help="Print a Prometheus configuration that scrapes all hosts.")
@name_option
def command(node: str | None, prometheus: bool, name: str) -> None:
    """Show the metrics of a host in Prometheus format.

    \b
    shoal metrics node-1
    shoal metrics --prometheus > prometheus.yaml
    prometheus --config.file prometheus.yaml
    """
    cluster = require_live_cluster(name, "metrics endpoint")
    if prometheus:
        click.echo(prometheus_configuration(cluster), nl=False)
    elif node is None:
        raise click.UsageError(f"name a host: {suggested_command('metrics node-1', name)}")
    else:
        with closing(open_host(cluster, node)) as host:
            click.echo(host.logs.read_metrics(), nl=False)


def prometheus_configuration(cluster: Cluster) -> str:
    """Return the YAML configuration for Prometheus."""
    configs = [entry.config for entry in cluster.nodes if entry.config.metrics_port]
    job: dict[str, object] = {
        "job_name": "shoal",
        "static_configs": [{"targets": [metrics_address(config) for config in configs]}],
    }
    if configs and (file := configs[0].metrics_password_file):
        job["basic_auth"] = {"username": METRICS_USER, "password_file": str(file)}
    return yaml.safe_dump({"global": {"scrape_interval": "5s"}, "scrape_configs": [job]}, sort_keys=False)
