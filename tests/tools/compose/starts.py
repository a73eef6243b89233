"""Starts the Compose cluster many times from nothing, to find races between its services."""

from tests.tools.compose.cluster import CONTAINERS, UP
from tests.tools.compose.terminal import Console

STARTS = 50
STATES = "docker inspect -f '{{.State.Health.Status}} {{.RestartCount}}' $(docker compose ps -aq)"


def starts_healthy(console: Console) -> str:
    """Docker's restart of a crashed container must not hide the crash."""
    console.outside.run(UP)
    console.outside.shows(STATES, rf"\A(healthy 0\n){{{CONTAINERS}}}\Z")
    console.outside.run("docker compose down --volumes --timeout 0")
    return "a first start: all containers are healthy, and none was restarted"


SCENES = (starts_healthy,) * STARTS
