"""shoal metrics: prints a node's metrics, or a Prometheus configuration for the cluster."""

from __future__ import annotations

import base64
import urllib.error
import urllib.request

import click

from shoal.advice.suggestions import suggested_command
from shoal.cli.output import name_option
from shoal.cli.parameter_types import NODE
from shoal.cluster.record import Cluster, ClusterError, require_live_cluster
from shoal.node.config import NodeConfig
from shoal.node.text import decode_text

ANSWER_S = 5.0
USER = "shoal"
"""Nodes only check the password, but HTTP needs a user name, too."""


@click.command()
@click.argument("node", required=False, type=NODE)
@click.option("--prometheus", is_flag=True, help="Print a Prometheus configuration that scrapes all nodes.")
@name_option
def command(node: str | None, prometheus: bool, name: str) -> None:
    """Show the metrics of a node in Prometheus format. See docs/observing.md.

    \b
    shoal metrics node-1
    shoal metrics --prometheus > prometheus.yaml
    prometheus --config.file prometheus.yaml
    """
    cluster = require_live_cluster(name, "metrics endpoint")
    if prometheus:
        click.echo(prometheus_configuration(cluster), nl=False)
    elif node is None:
        raise click.UsageError(f"name a node: {suggested_command('metrics node-1', name)}")
    else:
        click.echo(_fetch_metrics(cluster.require_node_on_this_machine(node).config), nl=False)


def prometheus_configuration(cluster: Cluster) -> str:
    """Return the YAML configuration for Prometheus."""
    import yaml  # slow to import, and only needed here

    configs = [entry.config for entry in cluster.nodes if entry.config.metrics_port]
    job: dict[str, object] = {
        "job_name": "shoal",
        "static_configs": [{"targets": [_metrics_address(config) for config in configs]}],
    }
    if configs and (file := configs[0].metrics_password_file):
        job["basic_auth"] = {"username": USER, "password_file": str(file)}
    return yaml.safe_dump({"global": {"scrape_interval": "5s"}, "scrape_configs": [job]}, sort_keys=False)


def _metrics_address(config: NodeConfig) -> str:
    return f"{config.underlay_address}:{config.metrics_port}"


def _fetch_metrics(config: NodeConfig) -> str:
    """Read the metrics of a node. Raises ClusterError."""
    if not config.metrics_port:
        raise ClusterError(f"{config.name} has no metrics: it was started with metrics_port=0")
    request = urllib.request.Request(f"http://{_metrics_address(config)}/metrics")
    if (file := config.metrics_password_file) is not None:
        password = decode_text(file.read_bytes(), strict=False).partition("\n")[0]
        credentials = f"{USER}:{password}".encode()
        request.add_header("Authorization", f"Basic {base64.b64encode(credentials).decode()}")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(request, timeout=ANSWER_S) as answer:
            return str(answer.read().decode())
    except urllib.error.HTTPError as error:
        raise ClusterError(f"{config.name}: {error.read().decode(errors='replace').strip()}") from None
    except OSError as error:
        raise ClusterError(f"{config.name} does not answer: {error}") from None
