"""The names, paths and addresses on which compose.yaml, the console and the hosts agree."""

from ipaddress import IPv4Network
from pathlib import Path

STORE_VARIABLE = "SHOAL_COMPOSE_STORE"
"""The variable with host:port of etcd. It is set only in a console whose hosts are containers."""
CONSOLE_NAME, HOSTS_NAME, STORE_NAME = "shoal-console", "shoal-hosts", "shoal-store"
"""DNS names in the network underlay, each with the addresses of all running containers of its kind."""
HOST_KEYS, ETCD_KEYS = Path("/run/shoal/host-keys"), Path("/run/shoal/etcd-keys")
"""Volumes that only the console can write."""
BROKER = Path("/run/shoal/broker")
"""The volume with the socket of the MQTT broker."""
CERTIFIED_SUBNET = "subnet"
"""The file in HOST_KEYS that says for which addresses the certificates are valid. It is written last."""


def console_keys() -> Path:
    """Return the directory with the keys of the CA and of the operator, which only the console has."""
    return Path.home() / "cluster-keys"


def subnet_around(address: str) -> IPv4Network:
    """Return the addresses that the neighbours of a container can have: Docker gives out the lowest."""
    return IPv4Network(f"{address}/24", strict=False)
