"""The drivers of the predefined networks `none` and `host`, which create no interfaces."""

from ..errors import Forbidden
from ..model.network import NetworkSpec, Scope
from .base import Driver


class NullDriver(Driver):
    """The driver of the network `none`: a sandbox has only its loopback interface (moby: drivers/null)."""

    name = "null"
    data_scope: Scope = "local"

    def validate_options(self, spec: NetworkSpec) -> None:
        """Always raise Forbidden: the only network of this driver is the predefined one."""
        raise Forbidden(f'only one instance of "{self.name}" network is allowed')


class HostDriver(NullDriver):
    """The driver for `--network host`, where a container shares the emulated host's network stack.

    All such containers use the same interfaces, ports and routes, so no two of them can bind the same port
    (moby: drivers/host).
    """

    name = "host"
