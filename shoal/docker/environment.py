"""Builds the environment in which the docker command and Compose use an emulated host."""

import os
from pathlib import Path

CLIENT_VARIABLES = {
    # With BuildKit, `docker build` would start its own builder instead of using the host's.
    "DOCKER_BUILDKIT": "0",
    # In a container, Testcontainers would look for published ports at the gateway of the emulated bridge,
    # and so reach whatever has that address on the real network. Its library for Python needs the mode, too.
    "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
    "TESTCONTAINERS_CONNECTION_MODE": "docker_host",
}
"""What the clients of an emulated host need beside DOCKER_HOST."""


def environment_without_own_engine() -> dict[str, str]:
    """Return the environment without the variables that would keep `docker` from a node's unix socket."""
    own = ("DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH")
    return {name: value for name, value in os.environ.items() if name not in own}


def docker_environment_for_socket(socket: Path) -> dict[str, str]:
    """Return the environment in which the docker command uses the host at ``socket``."""
    own = environment_without_own_engine()
    # With the user's COMPOSE_COMPATIBILITY, Compose would give containers other names than Shoal looks for.
    return {**own, "DOCKER_HOST": f"unix://{socket}", **CLIENT_VARIABLES, "COMPOSE_COMPATIBILITY": "false"}
