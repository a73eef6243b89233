"""A cluster that a test may break, and what its users then see."""

import time
from dataclasses import dataclass

from shoal.cluster.record import Cluster, require_running_cluster
from shoal.docker.api.errors import EngineApiError
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S


@dataclass(frozen=True)
class Broken:
    """A cluster by its name; its record is read anew each time, since processes come and go."""

    name: str

    @property
    def cluster(self) -> Cluster:
        return require_running_cluster(self.name)

    def engine(self, node: str) -> RawEngineClient:
        return RawEngineClient(self.cluster.node_by_name(node).config.socket_path, TIMEOUT_S)

    def overlay(self, name: str, node: str = "node-1") -> None:
        self.engine(node).request_json(
            "POST", "/networks/create", {"Name": name, "Driver": "overlay", "Attachable": True}
        )

    def run(self, node: str, name: str, network: str, image: str = "nginx", port: int = 0) -> None:
        """`docker run -d --restart always`, with port 80 published at ``port``."""
        body = {
            "Image": image,
            "HostConfig": {
                "NetworkMode": network,
                "RestartPolicy": {"Name": "always"},
                "PortBindings": {"80/tcp": [{"HostPort": str(port)}]} if port else {},
            },
        }
        identity = self.engine(node).request_json("POST", "/containers/create", body, name=name)["Id"]
        self.engine(node).request_json("POST", f"/containers/{identity}/start")

    def reaches(self, node: str, container: str, target: str) -> bool:
        """By name, so the name servers work as well. A container that does not run yet reaches nobody."""
        try:
            return (
                self.engine(node).exec_in_container(container, ["ping", "-c", "1", "-W", "1", target])[0] == 0
            )
        except EngineApiError:
            return False

    def can_change(self, node: str = "node-1") -> bool:
        """Whether the swarm takes a new network."""
        try:
            self.overlay(f"n{time.monotonic_ns()}", node)
        except EngineApiError:
            return False
        return True

    def ready(self, node: str = "node-1") -> list[str]:
        """Names of the nodes that count as alive, as `docker node ls` shows them."""
        try:
            nodes = self.engine(node).request_json("GET", "/nodes")
        except EngineApiError as error:
            if "store cannot be reached" not in str(error):
                raise
            return []
        return sorted(n["Description"]["Hostname"] for n in nodes if n["Status"]["State"] == "ready")
