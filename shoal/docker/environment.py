"""Builds the environment in which the docker command and Compose use an emulated host."""

import os
from pathlib import Path


def environment_without_own_engine() -> dict[str, str]:
    """Return the environment without the variables that would keep `docker` from a node's unix socket."""
    own = ("DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH")
    return {name: value for name, value in os.environ.items() if name not in own}


def docker_environment_for_socket(socket: Path) -> dict[str, str]:
    """Return the environment in which the docker command uses the host at ``socket``."""
    own = environment_without_own_engine()
    # With the user's COMPOSE_COMPATIBILITY, Compose would give containers other names than Shoal looks for.
    return {
        **own,
        "DOCKER_HOST": f"unix://{socket}",
        "DOCKER_BUILDKIT": "0",
        "COMPOSE_COMPATIBILITY": "false",
    }
