"""Helps a user who has named a container where a command expects a node."""

import shlex

from shoal.cluster.record import NoSuchNode
from shoal.cluster.wrong_host import hosts_with_container
from shoal.system.advice.suggestions import docker_env_command

DOCKER_VERBS = {"logs": "logs", "kill": "kill", "pause": "pause", "resume": "unpause", "restart": "restart"}
"""Maps each shoal subcommand that acts on a node to docker's equivalent for a container."""
WITH_OPTION = ("capture", "chaos")
"""The subcommands that take --container."""


def explain_unknown_node(error: NoSuchNode, subcommand: str) -> str:
    """Return the error message for a node name that does not exist.

    If a container has that name, the message also names the container's host and suggests what to type.
    """
    if not (hosts := hosts_with_container(error.cluster, error.name)):
        return str(error)
    name = shlex.quote(error.name)
    remedy = f"write {hosts[0]} for its host"
    if verb := DOCKER_VERBS.get(subcommand):
        remedy = f"{docker_env_command(hosts[0], error.cluster.name)} && docker {verb} {name}"
    elif subcommand in WITH_OPTION:
        remedy += f", or use --container {name}"
    return f"{error}. {error.name} is a container on {', '.join(hosts)}: {remedy}"
