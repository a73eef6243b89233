"""shoal status: shows the nodes, services, faults and open ports of a cluster."""

import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import click
lazy from rich.console import Group
lazy from rich.table import Table

from shoal.cli import fault_status, service_status, site_status
from shoal.cli.output import (
    build_table,
    json_option,
    name_option,
    print_error,
    print_json,
    print_next_step,
    print_table,
)
from shoal.cluster.record import NodeEntry, require_cluster, stopped_advice
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.node.model.network import lan_address6
from shoal.system.advice.suggestions import docker_env_command, suggested_command
lazy from shoal.cli.node_status import node_statuses, query_statuses
lazy from shoal.cluster.health import describe_failed_processes

TIMEOUT_S = 1.0
GAP = 2
"""Spaces between columns: few enough that the tables fit in 80 columns."""
OPEN = "Open on your machine:"
COLUMNS = (
    "HOST",
    "STATE",
    "ROLE",
    "STORE",
    "SEEN BY",
    "LAN ADDRESS",
    "UNDERLAY",
    "RUNNING",
)


def gather_status(name: str) -> dict[str, Any]:
    """Query a cluster's nodes, services and open ports, and return the data for `shoal status --json`."""
    cluster = require_cluster(name)
    with ThreadPoolExecutor(max_workers=16) as pool:
        nodes = list(pool.map(_query_node, cluster.nodes))
    open_ports: list[dict[str, Any]] = []
    statuses = query_statuses(cluster.nodes)
    for node, view in zip(nodes, node_statuses(cluster.nodes, statuses).values(), strict=True):
        open_ports += view.pop("open")
        node["ineffective_changes"] = view.pop("ineffective_changes", [])
        node["broker_problem"] = view.pop("broker_problem", "")
        node["fast_path"] = view.pop("fast_path")
        if node["role"] != "alone":
            node.update(view)
    return {
        "name": cluster.name,
        "state": "stopped" if cluster.is_stopped else "running",
        "errors": describe_failed_processes(cluster),
        "nodes": nodes,
        "services": service_status.fetch_services(_manager_clients(cluster.nodes, nodes)),
        "faults": fault_status.faults_json(cluster, statuses),
        "open": sorted(open_ports, key=lambda port: (port["port"], port["address"], port["protocol"])),
        **site_status.sites_json(cluster.nodes[0].config.topology, filter(None, statuses.values())),
    }


def _manager_clients(entries: list[NodeEntry], nodes: list[dict[str, Any]]) -> list[EngineClient]:
    """Return an Engine API client for each swarm manager that is reachable.

    ``entries`` lists the cluster's nodes, and ``nodes`` holds their queried statuses in the same order.
    """
    return [
        EngineClient(entry.config.socket_path, TIMEOUT_S)
        for entry, node in zip(entries, nodes, strict=True)
        if node["containers"] is not None and node["role"] == "manager"
        if node.get("store") in (None, "connected")
    ]


def _query_node(entry: NodeEntry) -> dict[str, Any]:
    config = entry.config
    state = entry.current_state
    containers = None
    role = config.role if config.store else "alone"
    if state in ("ready", "elsewhere"):
        try:
            info = EngineClient(config.socket_path, TIMEOUT_S).send(api.system.info())
            containers, swarm = info.containers_running, info.swarm
            if swarm.control_available:
                role = "manager"
            elif swarm.node_id:
                role = "worker"
            else:
                role = "alone"
        except EngineApiError:
            state = "silent" if state == "ready" else state
    docker_host = f"unix://{config.socket_path}"
    return {
        "name": config.name,
        "state": state,
        "role": role,
        "lan_address": config.lan_address.partition("/")[0],
        "lan_address6": lan_address6(config.lan_address),
        "underlay_address": config.underlay_address,
        "docker_host": docker_host,
        "current": docker_host == os.environ.get("DOCKER_HOST"),
        "containers": containers,
    }


def _node_rows(gathered: dict[str, Any]) -> list[tuple[object, ...]]:
    nodes = gathered["nodes"]
    assert isinstance(nodes, list)
    cut_off = {name for fault in gathered["faults"] for name in fault["without_majority"]}
    return [
        (
            node["name"] + (" *" if node["current"] else ""),
            "cut off" if node["name"] in cut_off else node["state"],
            node["role"],
            _format_store_column(node),
            f"{len(node['seen_by'])} of {len(nodes) - 1}" if "seen_by" in node else "-",
            node["lan_address"],
            node["underlay_address"],
            "-" if node["containers"] is None else node["containers"],
        )
        for node in nodes
    ]


def _format_store_column(node: dict[str, Any]) -> str:
    """Format the STORE column: the node's etcd revision, or how long it has been disconnected."""
    if node.get("store") is None:
        return "-"
    return f"r{node['revision']}" if node["store"] == "connected" else f"away {node['store_since_s']:.0f} s"


def format_published_port_lines(gathered: dict[str, Any]) -> list[str]:
    """Return a line for each published port reachable from this machine: "localhost:8080 -> node-3/web"."""
    lines = []
    for port in gathered["open"]:
        host = "localhost" if port["address"] == "127.0.0.1" else port["address"]
        protocol = "" if port["protocol"] == "tcp" else f"/{port['protocol']}"
        lines.append(f"  {host}:{port['port']}{protocol} -> {port['container']}")
    return lines


def describe_fast_path(gathered: dict[str, Any]) -> Iterator[str]:
    """Yield a warning for each reason why nodes lack all or a part of the fast path."""
    affected: dict[tuple[str, str], list[str]] = {}
    for node in gathered["nodes"]:
        if (fast_path := node["fast_path"]) and fast_path["reason"]:
            first_line = fast_path["reason"].partition("\n")[0]  # nft goes on to quote its input
            affected.setdefault((fast_path["state"], first_line), []).append(node["name"])
    for (state, reason), names in affected.items():
        if state == "limited":
            yield f"Warning: on {', '.join(names)}, {reason}"
        else:
            yield f"Warning: no fast path on {', '.join(names)}: {reason}."
            yield "  Traffic goes through the switchboards, which is slower."
    if any(state == "lost" for state, _ in affected):
        name = gathered["name"]
        if any(
            entry.is_remote for entry in require_cluster(name).nodes
        ):  # only Compose gives them a fast path
            remedy = 'run "docker compose restart fast-path node" on your machine'
        else:
            remedy = f'run "{suggested_command("stop", name)}" and "{suggested_command("up -d", name)}"'
        yield f"  To get it back, {remedy}. That restarts the hosts."


def describe_broker_problems(gathered: dict[str, Any]) -> Iterator[str]:
    """Yield a warning for each reason why the events of nodes do not reach the MQTT broker."""
    affected: dict[str, list[str]] = {}
    for node in gathered["nodes"]:
        if problem := node.get("broker_problem"):
            affected.setdefault(problem, []).append(node["name"])
    for problem, names in affected.items():
        yield f"Warning: on {', '.join(names)}, {problem}."


def render_status(gathered: dict[str, Any]) -> Group:
    """Render the status screen that `shoal up` shows while it runs in the foreground.

    The screen lists the cluster's nodes, services and published ports.
    """
    parts: list[Table | str] = [build_table(COLUMNS, _node_rows(gathered), GAP)]
    for columns, rows in site_status.site_tables(gathered):
        parts += ["", build_table(columns, rows, GAP)]
    if services := gathered["services"]:
        parts += ["", build_table(service_status.COLUMNS, service_status.service_table_rows(services), GAP)]
    if gathered["faults"]:
        parts += ["", build_table(fault_status.COLUMNS, fault_status.fault_table_rows(gathered), GAP)]
    if lines := format_published_port_lines(gathered):
        parts += ["", OPEN, *lines]
    if lines := list(site_status.describe_lateness(gathered)):
        parts += ["", *lines]
    parts += [f"Error: {error}" for error in gathered["errors"]]
    return Group(*parts)


@click.command()
@name_option
@json_option
def command(name: str, as_json: bool) -> int:
    """Show the hosts, sites and active faults of a cluster, and the services of its swarm.

    A host is "cut off" while a partition leaves it without a majority of the managers.
    STORE is the latest etcd revision that the host has seen. SEEN BY is how many other hosts see it
    alive. RUNNING counts the containers of a host, and the tasks of a service. An asterisk marks the host
    that your docker commands go to.

    \b
    shoal status
    shoal status --json | jq '.nodes[].state'

    Exit code 1: an etcd or the supervisor is down, and no fault has asked for that.
    """
    gathered = gather_status(name)
    if as_json:
        print_json(gathered)
    elif gathered["state"] == "stopped":
        click.echo(f"Cluster {name} is stopped: {stopped_advice(require_cluster(name))}.")
    else:
        _print_running_cluster(gathered)
    for error in gathered["errors"]:
        print_error(error)
    return 1 if gathered["errors"] else 0


def _print_running_cluster(gathered: dict[str, Any]) -> None:
    print_table(COLUMNS, _node_rows(gathered), GAP)
    for columns, rows in site_status.site_tables(gathered):
        click.echo()
        print_table(columns, rows, GAP)
    if services := gathered["services"]:
        click.echo()
        print_table(service_status.COLUMNS, service_status.service_table_rows(services), GAP)
    if gathered["faults"]:
        click.echo()
        print_table(fault_status.COLUMNS, fault_status.fault_table_rows(gathered), GAP)
    if lines := format_published_port_lines(gathered):
        click.echo("\n".join(["", OPEN, *lines]))
    nodes: list[dict[str, Any]] = gathered["nodes"]
    for node in nodes:
        for change in node["ineffective_changes"]:
            click.echo(f"Warning: on {node['name']}, {change}")
    for line in (
        *describe_fast_path(gathered),
        *describe_broker_problems(gathered),
        *site_status.describe_lateness(gathered),
    ):
        click.echo(line)
    if any(node["current"] for node in nodes):
        click.echo("* Docker commands in this terminal go to this host.", err=True)
    else:
        first = nodes[0]["name"]
        print_next_step(docker_env_command(first, gathered["name"]), f"to send docker commands to {first}")
