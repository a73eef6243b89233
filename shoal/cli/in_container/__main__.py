"""Runs a cluster inside a Docker container, and makes its ports reachable from outside, until SIGTERM.

These environment variables configure it:

    NODES             the number of hosts to start; with 0, no cluster is started
    ENGINE_PORTS      the TLS ports for the Engine APIs of node-1, node-2, ... of the default cluster
    SHOAL_WEB_PORTS   the ports for live pages
    PORTS             the ports that the cluster's containers can publish
"""

from __future__ import annotations

import asyncio
import os
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from functools import partial
from pathlib import Path

from shoal.advice.suggestions import DEFAULT_CLUSTER, SCRIPT
from shoal.cli.in_container import certificates
from shoal.cli.in_container.relay import start_engine_api_relay, start_port_relay
from shoal.cluster.record import ClusterError, require_running_cluster
from shoal.node.edge.http.access_control import tls_server_context
from shoal.web.address import PORTS_VARIABLE, port_range_from_env

READY = Path(tempfile.gettempdir(), "shoal-ready")
"""The health check looks for this file."""


def main() -> int:
    """Run the cluster and forward its ports until SIGTERM or SIGINT; return the exit code."""
    try:
        asyncio.run(_run_cluster_until_signal())
    except (ClusterError, OSError) as error:
        print(f"Error: {error}", file=sys.stderr)
        return 1
    except subprocess.CalledProcessError as error:
        return error.returncode  # the command has printed its error
    return 0


async def _run_cluster_until_signal() -> None:
    stopping = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stopping.set)
    _check_folder_permissions()
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))  # each connection takes two file descriptors
    await _start_port_relays()
    await _run_shoal("down", "--all")  # clean up after a container that was killed
    try:
        if (nodes := os.environ.get("NODES", "3")) != "0":
            await _run_shoal("up", "--detach", "--nodes", nodes)
        await asyncio.to_thread(READY.touch)
        await stopping.wait()
    finally:
        await _run_shoal("down", "--all")


def _check_folder_permissions() -> None:
    """Check the permissions of the two directories that are mounted into Shoal's container.

    Raises ClusterError unless the current user can write to the working directory and owns the home
    directory.
    """
    folder, home = Path.cwd(), Path.home()
    if not os.access(folder, os.R_OK | os.W_OK | os.X_OK):
        owner = folder.stat()
        remedy = (
            f"start with USER_ID={owner.st_uid} GROUP_ID={owner.st_gid}"
            if owner.st_uid not in (0, os.getuid())
            else "set FOLDER to an existing folder that an ordinary user owns and can write"
        )
        raise ClusterError(f"user {os.getuid()} cannot write to your folder, which is at {folder}: {remedy}")
    if (owner_id := home.stat().st_uid) != os.getuid():
        raise ClusterError(
            f"the volume at {home} belongs to user {owner_id}, not to {os.getuid()}: "
            'delete it with "docker compose down --volumes"'
        )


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
    address = socket.gethostbyname(socket.gethostname())
    for number, port in enumerate(engines, start=1):
        await start_engine_api_relay(address, port, context, partial(_engine_socket_path, f"node-{number}"))
    for port in (*pages, *others):
        await start_port_relay(address, port)


def _engine_socket_path(node: str) -> Path:
    return require_running_cluster(DEFAULT_CLUSTER).require_node_on_this_machine(node).config.socket_path


async def _run_shoal(*arguments: str) -> None:
    """Run the shoal command. Raises CalledProcessError."""
    process = await asyncio.create_subprocess_exec(SCRIPT, *arguments)
    if code := await process.wait():
        raise subprocess.CalledProcessError(code, SCRIPT)


if __name__ == "__main__":
    sys.exit(main())
