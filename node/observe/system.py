"""Describes the node for `docker info` and `docker version`."""

from collections.abc import Callable, Iterable, Mapping

import msgspec

from ..config import NodeConfig
from ..containers.runtimes import Runtimes
from ..drivers.base import Driver
from ..model.facts import StaticNodeInfo
from ..model.host_resources import HostResources
from ..state.unreadable import UnreadableRecordReporter

OPERATING_SYSTEM = "Shoal (a simulated Docker host)"
KERNEL = "0.0.0-shoal"


def describe_host(config: NodeConfig, engine_id: str, resources: HostResources) -> StaticNodeInfo:
    """Return the facts of a node that do not depend on its drivers and runtimes."""
    return StaticNodeInfo(
        id=engine_id,
        name=config.name,
        cpus=resources.cpus,
        memory_bytes=resources.memory_bytes,
        generic_resources=resources.generic,
        kernel=KERNEL,
        operating_system=OPERATING_SYSTEM,
        architecture=resources.architecture,
        directory=str(config.directory),
        network_drivers=(),
        address_pools=tuple((pool.base, pool.size) for pool in config.default_address_pools),
    )


class SystemInfoProvider:
    """Returns the facts that `docker info` and `docker version` show."""

    def __init__(
        self,
        host: StaticNodeInfo,
        drivers: Mapping[str, Driver],
        runtimes: Runtimes,
        unreadable: UnreadableRecordReporter,
        swarm_warnings: Callable[[], Iterable[str]],
    ) -> None:
        self._facts = msgspec.structs.replace(
            host,
            runtimes=tuple(runtimes.names),
            security_options=tuple(runtimes.default_runtime.security_options),
        )
        self._runtimes = runtimes
        self._drivers = drivers
        self._unreadable = unreadable
        self._swarm_warnings = swarm_warnings

    def node_info(self) -> StaticNodeInfo:
        """Return the node's static facts, with its current network drivers, limits and warnings."""
        drivers = tuple(sorted(name for name, driver in self._drivers.items() if driver.active))
        warnings = (*self._unreadable.warnings(), *self._swarm_warnings())
        limits = tuple(self._runtimes.default_runtime.limits)
        return msgspec.structs.replace(self._facts, network_drivers=drivers, limits=limits, warnings=warnings)
