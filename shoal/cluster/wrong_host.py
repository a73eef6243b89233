"""Tells a user who has asked the wrong host for a container where that container is."""

import asyncio
import json
import re
from dataclasses import dataclass, replace

from shoal.cluster.node_containers import list_node_containers
from shoal.cluster.record import Cluster, ClusterError, load
from shoal.node.api.http import Answer, Request, Response, json_response
from shoal.node.edge.http.engine_server import Application
from shoal.system.advice.suggestions import docker_env_command

DOCKER_COMMAND = "Docker-Client/"
"""The prefix of the docker command's User-Agent. Other clients get Docker's error message without a hint."""
_MISSING = re.compile(r"No such container: (.+)")
_ID = re.compile(r"[0-9a-f]{12,64}")


def hosts_with_container(cluster: Cluster, term: str, besides: str = "") -> list[str]:
    """Return the names of the reachable nodes that have a container whose name or id matches ``term``."""
    return [
        entry.config.name
        for entry in cluster.nodes
        if entry.config.name != besides
        and any(
            term == container.name or (_ID.fullmatch(term) and container.id.startswith(term))
            for container in list_node_containers(entry, ended=True) or ()
        )
    ]


@dataclass(frozen=True, slots=True)
class WrongHostHintMiddleware:
    """An Engine API wrapper that extends "No such container" errors with the host that has the container."""

    cluster: str
    node: str
    app: Application

    def streams_request_body(self, request: Request) -> bool:
        return self.app.streams_request_body(request)

    async def handle_request(self, request: Request) -> Answer:
        answer = await self.app.handle_request(request)
        if (
            isinstance(answer, Response)
            and answer.status == 404
            and request.headers.get("user-agent", "").startswith(DOCKER_COMMAND)
            and answer.body.startswith(b'{"message":')
            and (missing := _MISSING.fullmatch(json.loads(answer.body)["message"]))
            and (directions := await asyncio.to_thread(self._describe_where_container_is, missing[1]))
        ):
            return replace(answer, body=json_response({"message": f"{missing[0]}{directions}"}).body)
        return answer

    def _describe_where_container_is(self, term: str) -> str:
        try:
            cluster = load(self.cluster)
        except ClusterError:
            return ""
        if cluster is None or not (hosts := hosts_with_container(cluster, term, besides=self.node)):
            return ""
        there = docker_env_command(hosts[0], self.cluster)
        return f". It is on {', '.join(hosts)}, and you have asked {self.node}. Go there with: {there}"
