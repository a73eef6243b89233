"""The earlier names of docker_client.py."""

from shoal.scenario.docker_client import DockerClient, error_message, ok

__all__ = ["User", "complaint", "ok"]
User = DockerClient
complaint = error_message
