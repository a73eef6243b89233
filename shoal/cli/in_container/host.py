"""Starts the node in the container of one host, with the name, files and certificate that belong to it."""

import os
import sys
import time
from pathlib import Path

from shoal.cli.in_container.layout import CERTIFIED_SUBNET, HOST_KEYS, HOSTS_NAME, STORE_NAME, subnet_around
from shoal.cluster.record import METRICS_PASSWORD, ClusterError
from shoal.node.config import CONTROL_PORT, ConfigError
from shoal.node.edge.fast_path import process as fast_path
from shoal.node.edge.sockets.address_discovery import discover_node_address, resolve_auto_settings
from shoal.node.settings import AUTO
from shoal.system.advice.seen import remember_advice_in
from shoal.system.machine import timeouts
lazy from shoal.scenario.files.load import ScenarioError
lazy from shoal.scenario.files.sites_file import load_topology
lazy from shoal.scenario.schema.topology import settings_for

HOSTS_MAX = 50
"""The number of hosts that get a certificate."""
MANAGERS = ("node-1", "node-2", "node-3")
"""Further hosts are workers, so that removing their containers never costs the quorum."""
USER_FILES = Path("/files")
POLL_S = 0.05
FAST_PATH_S = 10.0
"""How long a host waits for the service fast-path, before it starts without."""


def main() -> None:
    """Become the node. Exit with code 1 if it cannot start."""
    try:
        settings = _discover_settings()
        settings |= _site_settings(settings["name"], os.environ.get("SITES", ""))
        _prepare_fast_path(Path.home(), os.environ.get("FAST_PATH", "0"))
    except (ClusterError, ConfigError, OSError) as error:
        sys.exit(f"Error: {error}")
    os.environ["XDG_CACHE_HOME"] = str(Path.home() / "caches" / settings["name"])
    flags = [f"--{key.replace('_', '-')}={value}" for key, value in settings.items()]
    os.execv(sys.executable, [sys.executable, "-P", "-m", "shoal.node", *flags])  # noqa: S606 - our own module


def _discover_settings() -> dict[str, str]:
    """Return the settings that differ between hosts. Raises ClusterError, ConfigError, OSError."""
    address = discover_node_address([f"{neighbor}:{CONTROL_PORT}" for neighbor in (HOSTS_NAME, STORE_NAME)])
    project = os.environ.get("SHOAL_NODE_CLUSTER", "")
    settings = resolve_auto_settings(
        {"cluster": project, "underlay_address": address, "name": AUTO, "lan_address": AUTO}
    )
    name = settings["name"]
    _wait_for_certificates(address)
    if not (HOST_KEYS / name).is_dir():
        raise ClusterError(
            f'there is no certificate for a host "{name}": '
            f"its container must have one of the names {project}-node-1 to {project}-node-{HOSTS_MAX}"
        )
    remember_advice_in(Path.home())  # all hosts share this volume
    return settings | {
        "role": "manager" if name in MANAGERS else "worker",
        "directory": str(Path.home() / name),
        "certificates": str(HOST_KEYS / name),
        "metrics_password_file": str(HOST_KEYS / METRICS_PASSWORD),
    }


def _site_settings(name: str, file: str) -> dict[str, str]:
    """Return the settings that the file of sites gives this host, if there is one. Raises ClusterError."""
    if not file:
        return {}
    try:
        topology = load_topology(USER_FILES / file)
    except ScenarioError as error:
        raise ClusterError(f"SITES, a path in the folder that is {USER_FILES} here: {error}") from None
    if not topology.site_of(name):
        count = sum(map(len, topology.sites.values()))
        raise ClusterError(f"{name} lies in no site of {file}: add a host to a site, or set NODES={count}")
    return settings_for(topology)


def _wait_for_certificates(address: str) -> None:
    """Wait until the certificates are valid for this address. Raises ClusterError, OSError."""
    deadline = timeouts.Deadline()
    while _certified_subnet() != str(subnet_around(address)):
        if deadline.is_over():
            raise ClusterError(
                f'the console has made no certificate for {address}: see "docker compose logs shoal"'
            )
        time.sleep(POLL_S)


def _certified_subnet() -> str:
    try:
        return (HOST_KEYS / CERTIFIED_SUBNET).read_text()
    except FileNotFoundError:  # the console removes the file while it makes certificates
        return ""


def _prepare_fast_path(volume: Path, setting: str) -> None:
    """Wait for the service fast-path, or remove its old socket if it is off. Raises ClusterError, OSError.

    A node looks for the socket once, when its first container starts. After a reboot that is at once, and
    Docker then starts the services in any order.
    """
    if setting not in ("0", "1"):
        raise ClusterError(f'FAST_PATH is "{setting}": set it to 1 for the fast path, or to 0 for none')
    if setting == "0":
        (volume / fast_path.SOCKET).unlink(missing_ok=True)
        return
    deadline = timeouts.Deadline(FAST_PATH_S)
    while not fast_path.is_listening(volume):
        if deadline.is_over():
            (volume / fast_path.SOCKET).touch()  # so that the node reports it as lost, and not as off
            return
        time.sleep(POLL_S)


if __name__ == "__main__":
    main()
