"""shoal ps: lists the containers of all nodes."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import click

from shoal.cli.output import json_option, name_option, print_json, print_next_step, print_table
from shoal.cluster.node_containers import list_node_containers, task_and_service_names
from shoal.cluster.record import ClusterError, require_running_cluster
from shoal.docker.api.containers import ListedContainer, ListedPort
from shoal.node.model.address import join_address_and_port
from shoal.system.advice.suggestions import docker_env_command, suggested_command

COLUMNS = ("HOST", "CONTAINER", "IMAGE", "STATUS", "ADDRESSES", "PORTS")

EVERYWHERE = ("0.0.0.0", "::")  # noqa: S104 - only compared, never bound


@click.command()
@click.option("-a", "--all", "ended", is_flag=True, help="Show stopped containers, too.")
@name_option
@json_option
def command(ended: bool, name: str, as_json: bool) -> None:
    """Show the containers of all hosts. `docker ps` covers only one host.

    Tasks of services have short names here, such as web.1, which other shoal commands understand.

    \b
    shoal ps
    shoal ps --all
    shoal ps --json | jq -r '.[] | select(.image == "nginx") | .name'
    """
    nodes = require_running_cluster(name).nodes
    with ThreadPoolExecutor(max_workers=16) as pool:
        answers = list(pool.map(lambda entry: list_node_containers(entry, ended=ended), nodes))
    found = []
    for entry, containers in zip(nodes, answers, strict=True):
        if containers is None:
            reason = entry.no_access or f"{entry.config.name} does not answer"
            click.echo(f"{reason}. Its containers are missing from the list.", err=True)
        found += [_container_json(entry.config.name, container) for container in containers or ()]
    if all(containers is None for containers in answers):
        raise ClusterError(f'no host has listed its containers: see "{suggested_command("status", name)}"')
    if as_json:
        print_json(found)
    elif found:
        print_table(COLUMNS, [_table_row(container) for container in found], gap=2)
    elif None in answers:
        click.echo("The other hosts have no containers to show.")
    else:
        click.echo("No container is running." if not ended else "There are no containers.")
        print_next_step(f"{docker_env_command(nodes[0].config.name, name)} && docker run -d --name web nginx")


def _container_json(node: str, container: ListedContainer) -> dict[str, Any]:
    networks = container.network_settings.networks
    return {
        "node": node,
        "name": container.name,
        "task": next(iter(task_and_service_names(container)), None),
        "id": container.id,
        "image": container.image.partition("@")[0],
        "state": container.state,
        "status": container.status,
        "addresses": {network: seen.address for network, seen in networks.items()},
        "addresses6": {network: seen.address6 for network, seen in networks.items()},
        "ports": list(
            dict.fromkeys(_format_port(port) for port in container.ports if port.public_port is not None)
        ),
    }


def _format_port(port: ListedPort) -> str:
    """Format a published port as "8080->80/tcp", prefixed with its address unless that is a wildcard."""
    at = "" if port.address in EVERYWHERE else join_address_and_port(port.address, "")
    return f"{at}{port.public_port}->{port.private_port}/{port.type}"


def _table_row(container: dict[str, Any]) -> tuple[str, ...]:
    addresses = [
        " ".join(filter(None, (network, address, container["addresses6"][network])))
        for network, address in container["addresses"].items()
    ]
    return (
        container["node"],
        container["task"] or container["name"],
        container["image"],
        container["status"],
        ", ".join(addresses) or "-",
        ", ".join(container["ports"]) or "-",
    )
