"""The drivers of the networks `none` and `host`, which build nothing."""

from __future__ import annotations

from ..errors import Forbidden
from ..model.network import NetworkSpec, Scope
from .base import Driver


class NullDriver(Driver):
    """Of the network `none`: a sandbox has only its loopback interface (moby: drivers/null)."""

    name = "null"
    data_scope: Scope = "local"

    def check(self, spec: NetworkSpec) -> None:
        """Refuse every network: only the node itself creates one. Raises Forbidden."""
        raise Forbidden(f'only one instance of "{self.name}" network is allowed')


class HostDriver(NullDriver):
    """Of the network `host`: a container uses the host's own sandbox (moby: drivers/host).

    Its interfaces, ports and routes are the host's, and two web servers cannot have the same port.
    """

    name = "host"
