"""Reads what one node of this machine says about itself: its log and its metrics."""

import base64
lazy import urllib.error
lazy import urllib.request

from shoal.cluster.log_files import NodeLogFollower
from shoal.cluster.record import ClusterError, is_disk_full
from shoal.node.config import NodeConfig
from shoal.node.text import decode_text
from shoal.system.machine import timeouts

METRICS_S = 5.0
METRICS_USER = "shoal"
"""Nodes only check the password, but HTTP needs a user name, too."""


def metrics_address(config: NodeConfig) -> str:
    """Return the host:port at which a node serves its metrics."""
    return f"{config.underlay_address}:{config.metrics_port}"


class HostLogs:
    """The log and the metrics of a host. The log can be read while the node is dead or frozen."""

    def __init__(self, config: NodeConfig) -> None:
        self._config = config
        self._follower: NodeLogFollower | None = None

    def read_new_lines(self) -> list[str]:
        """Return the lines of the log since the last call; the first call returns all."""
        self._follower = self._follower or NodeLogFollower(self._config)
        return self._follower.read_new_lines()

    def is_disk_full(self) -> bool:
        """Return whether the node's disk is so full that its writes fail, also those to the log."""
        return is_disk_full(self._config.directory)

    def read_metrics(self) -> str:
        """Return the node's metrics in the format of Prometheus. Raises ClusterError."""
        config = self._config
        if not config.metrics_port:
            raise ClusterError(f"{config.name} has no metrics: it was started with metrics_port=0")
        request = urllib.request.Request(f"http://{metrics_address(config)}/metrics")
        if (file := config.metrics_password_file) is not None:
            password = decode_text(file.read_bytes(), strict=False).partition("\n")[0]
            credentials = f"{METRICS_USER}:{password}".encode()
            request.add_header("Authorization", f"Basic {base64.b64encode(credentials).decode()}")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(request, timeout=METRICS_S * timeouts.timeout_scale_factor()) as answer:
                return str(answer.read().decode())
        except urllib.error.HTTPError as error:
            with error:
                message = error.read().decode(errors="replace").strip()
            raise ClusterError(f"{config.name}: {message}") from None
        except OSError as error:
            raise ClusterError(f"{config.name} does not answer: {error}") from None

    def close(self) -> None:
        """Close the log."""
        if self._follower is not None:
            self._follower.close()
