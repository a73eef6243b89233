"""Creates, starts and kills the containers of a run through the Engine API of their hosts."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

from shoal.cluster.record import ClusterError
from shoal.docker import api
from shoal.docker.api.containers import Action
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.container_body import container_create_request_body
from shoal.engines.live.testbed import LiveTestbed
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.testbed.response import Response

NETWORK = "maelstrom"
CARRIER_AT = "/carrier"
"""The mount point, in a container, of the folder with carrier.py and the judge's socket."""
HOME = "/data"
"""The program's working directory. Its files survive a restart."""
NETWORK_S = 10.0
"""The timeout for the overlay network to appear on a host."""
POLL_S = 0.05


class CancellationSafeDockerClient:
    """Sends Engine API requests, shielded from cancellation so that an interrupted run can clean up."""

    def __init__(self, testbed: LiveTestbed) -> None:
        self._testbed = testbed
        self._running: dict[asyncio.Task[Response], None] = {}

    async def request(self, node: str, method: str, path: str, body: object = None) -> Response:
        """Send a request to a host. It runs to completion even if the caller is cancelled."""
        task = asyncio.create_task(self._testbed.request(node, method, path, body))
        self._running[task] = None
        task.add_done_callback(self._forget)
        return await asyncio.shield(task)

    def _forget(self, task: asyncio.Task[Response]) -> None:
        del self._running[task]
        if not task.cancelled():
            task.exception()  # else asyncio logs the error of a request whose caller has gone

    async def wait_for_network(self, host: str) -> None:
        """Poll until the overlay network exists on a host. Raises ClusterError on timeout."""
        for _ in range(round(NETWORK_S / POLL_S)):
            if await api.try_send(self, host, api.networks.inspect(NETWORK, scope="swarm")):
                return
            await asyncio.sleep(POLL_S)
        raise ClusterError(f"{host} does not learn of the network {NETWORK}: is it cut off from the store?")

    async def wait_for_pending_requests(self) -> None:
        """Wait for all requests in flight."""
        while self._running:
            await asyncio.wait(self._running)


class Container:
    """A handle for one container, which is controlled through its host's Engine API."""

    def __init__(self, requests: CancellationSafeDockerClient, host: str, name: str) -> None:
        self._requests = requests
        self._name = name
        self.host = host

    async def create(self, files: str, folder: Path, command: Sequence[str]) -> None:
        """Create the container through the Engine API. Raises ClusterError.

        It mounts two folders: ``files`` with the program, and ``folder`` with the sidecar that relays its
        messages.
        """
        spec = ScenarioContainer(
            on=self.host, image="python", command=tuple(command), files=files, network=NETWORK
        )
        body = container_create_request_body(spec)
        body["WorkingDir"] = HOME
        body["HostConfig"]["Mounts"].append(
            {"Type": "bind", "Source": str(folder), "Target": CARRIER_AT, "ReadOnly": True}
        )
        try:
            await api.send(self._requests, self.host, api.containers.create(body, self._name))
        except EngineApiError as error:
            raise ClusterError(f"{self.host} cannot create container {self._name}: {error}") from None

    async def change_state(self, verb: Action) -> None:
        """Start, pause or unpause the container, as ``verb`` says. Raises ClusterError."""
        try:
            await api.send(self._requests, self.host, api.containers.change_state(self._name, verb))
        except EngineApiError as error:
            raise ClusterError(f"docker {verb} {self._name} has failed: {error}") from None

    async def kill(self) -> None:
        """Kill the container if it is running, and wait for it to exit."""
        await api.try_send(self._requests, self.host, api.containers.change_state(self._name, "kill"))
        await api.try_send(self._requests, self.host, api.containers.wait(self._name))
