"""Runs the console: it provides the cluster "default", and makes its ports reachable, until SIGTERM.

If SHOAL_COMPOSE_STORE is set, the hosts are other containers. Otherwise they run in this one. These
environment variables configure it:

    NODES             the number of hosts to start here; with 0, no cluster is started
    ENGINE_PORTS      the TLS ports for the Engine APIs of node-1, node-2, ... of the default cluster
    SHOAL_WEB_PORTS   the ports for live pages
    PORTS             the ports that the cluster's containers can publish
"""

import asyncio
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from functools import partial
from pathlib import Path

from shoal.cli.in_container import certificates, compose_hosts, layout
from shoal.cli.in_container.cluster_keys import provide_keys
from shoal.cli.in_container.host_watcher import HostWatcher
from shoal.cli.in_container.relay import start_engine_api_relay, start_port_relay
from shoal.cli.in_container.user_files import (
    describe_unwritable_folder,
    prepare_python_environment,
    require_own_home,
)
from shoal.cluster import lifecycle
from shoal.cluster.record import (
    ClusterError,
    cluster_directory_path,
    cluster_names,
    load,
    require_running_cluster,
)
from shoal.cluster.stored_data import find_resumable_cluster
from shoal.node.edge.http.access_control import tls_server_context
from shoal.node.edge.sockets.address_discovery import discover_node_address
from shoal.system.advice.suggestions import DEFAULT_CLUSTER, SCRIPT, suggested_command
from shoal.system.machine import descriptor_limit, timeouts
from shoal.web.address import PORTS_VARIABLE, port_range_from_env

READY = Path(tempfile.gettempdir(), "shoal-ready")
"""The health check looks for this file, and each new shell prints it."""
POLL_S = 0.05


def main() -> int:
    """Run the cluster and forward its ports until SIGTERM or SIGINT; return the exit code."""
    try:
        asyncio.run(_run_cluster_until_signal())
    except (ClusterError, OSError) as error:
        print(f"Error: {error}", file=sys.stderr)
        return 1
    except subprocess.CalledProcessError as error:
        return error.returncode  # the command has printed its error
    except asyncio.CancelledError:
        pass  # a signal
    return 0


async def _run_cluster_until_signal() -> None:
    serving = asyncio.current_task()
    assert serving is not None
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, serving.cancel)
    require_own_home(Path.home())
    descriptor_limit.raise_open_file_limit()  # each connection takes two file descriptors
    await _start_port_relays()
    prepare_python_environment(Path.home() / "venv")
    await _stop_all_clusters()  # clean up after a container that was killed
    try:
        await (_serve_compose_hosts() if layout.STORE_VARIABLE in os.environ else _serve_own_hosts())
    finally:
        await _stop_all_clusters()


async def _serve_own_hosts() -> None:
    if (nodes := os.environ.get("NODES", "3")) != "0":
        await _start_or_resume_own_hosts(nodes)
    _report_ready('For a container for each host, run "docker compose up --wait" in the root of the clone.')
    await asyncio.Event().wait()


async def _start_or_resume_own_hosts(nodes: str) -> None:
    """Start the default cluster with at least ``nodes`` hosts. Raises CalledProcessError if it is new."""
    if not cluster_directory_path(DEFAULT_CLUSTER).exists():
        await _run_shoal("up", "--detach", "--nodes", nodes)
        return
    try:
        kept = find_resumable_cluster(DEFAULT_CLUSTER)
        keeps_size = kept and (kept.is_simulated or (nodes.isdecimal() and int(nodes) <= len(kept.nodes)))
        await _run_shoal("up", "--detach", *(() if keeps_size else ("--nodes", nodes)))
    except ClusterError, subprocess.CalledProcessError:  # the user needs the console to repair that
        print(
            f'Warning: the cluster has not resumed. "{suggested_command("up -d")}" says why', file=sys.stderr
        )


async def _serve_compose_hosts() -> None:
    subnet = layout.subnet_around(socket.gethostbyname(layout.CONSOLE_NAME))
    provide_keys(layout.console_keys(), layout.HOST_KEYS, layout.ETCD_KEYS, subnet, time.time())
    watcher = HostWatcher()
    watching = asyncio.create_task(watcher.run())
    deadline = timeouts.Deadline()
    while not (watcher.have_all_joined or watching.done()):
        if deadline.is_over():  # the user needs the console to repair that
            print('Warning: not all hosts have joined: see "docker compose logs node"', file=sys.stderr)
            break
        await asyncio.sleep(POLL_S)
    again = suggested_command("up -d")
    greeting = f'docker commands go to node-1. "{again}" prints the address of the live page.'
    try:
        _, page = await asyncio.to_thread(compose_hosts.connect)
        print(f"See the cluster in your browser: {page}", file=sys.stderr)
    except ClusterError as error:
        greeting = (
            f"Warning: at its start, the console could not connect to the hosts of Compose: {error}.\n"
            f'"{again}" connects if you have no other cluster "{DEFAULT_CLUSTER}".'
        )
    _report_ready(greeting)
    await watching


def _report_ready(greeting: str) -> None:
    """Turn the health check to healthy. The hosts are useful even if the user's folder is read-only."""
    if problem := describe_unwritable_folder(Path.cwd()):
        greeting += f"\nWarning: {problem}. Until then, reports and labs cannot be saved there."
    print(greeting, file=sys.stderr)
    READY.write_text(f"{greeting}\n")


async def _stop_all_clusters() -> None:
    await asyncio.gather(*(asyncio.to_thread(_stop_cluster, name) for name in cluster_names()))


def _stop_cluster(name: str) -> None:
    """Stop one of the console's own clusters and keep it. Delete a connection, or a single run's cluster."""
    try:
        cluster = load(name)
        if cluster is not None and (cluster.is_remote or cluster.is_temporary):
            lifecycle.delete(name)
        else:
            lifecycle.halt(name)
    except ClusterError as error:  # the user needs the console to repair that
        print(f"Warning: {error}", file=sys.stderr)


async def _start_port_relays() -> None:
    """Start forwarding the container's ports to the Engine APIs, live pages and published ports inside it.

    Raises ClusterError, OSError.
    """
    engines, pages, others = (port_range_from_env(name) for name in ("ENGINE_PORTS", PORTS_VARIABLE, "PORTS"))
    if twice := [port for port, count in Counter((*engines, *pages, *others)).items() if count > 1]:
        raise ClusterError(
            f"port {twice[0]} is in two of ENGINE_PORTS, {PORTS_VARIABLE} and PORTS: change one"
        )
    directory = Path.home() / "certificates"
    certificates.create_certificates_if_missing(directory, time.time())
    context = tls_server_context(directory / certificates.SERVER.name, verifies_clients=True)
    # Not 0.0.0.0: the same ports of 127.0.0.1 must stay free for the pages and the emulated hosts.
    address = discover_node_address([])  # Docker publishes ports through the network with the default route
    for number, port in enumerate(engines, start=1):
        await start_engine_api_relay(address, port, context, partial(_engine_socket_path, f"node-{number}"))
    for port in (*pages, *others):
        await start_port_relay(address, port)


def _engine_socket_path(node: str) -> Path:
    cluster = load(DEFAULT_CLUSTER) or require_running_cluster(DEFAULT_CLUSTER)  # a refresh would block
    return cluster.node_by_name(node).config.socket_path


async def _run_shoal(*arguments: str) -> None:
    """Run the shoal command. Raises CalledProcessError."""
    process = await asyncio.create_subprocess_exec(SCRIPT, *arguments)
    if code := await process.wait():
        raise subprocess.CalledProcessError(code, SCRIPT)


if __name__ == "__main__":
    sys.exit(main())
