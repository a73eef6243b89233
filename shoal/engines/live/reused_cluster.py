"""Keeps a temporary cluster from one run to the next, as long as it is as clean as a new one."""

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace
from typing import Any

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.processes import ignored_interrupts
from shoal.cluster.record import ClusterError, require_running_cluster
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.engines.live.link_change import change_links
from shoal.engines.live.temporary import cluster_options_for, temporary_cluster
from shoal.scenario.schema.host_fault_steps import StoreMemberLostStep
from shoal.scenario.schema.model import ExecStep, Scenario
from shoal.scenario.schema.swarm_steps import RemoveNodeStep
from shoal.scenario.schema.topology import settings_for, topology_of


class ReusedCluster:
    """Lends a temporary cluster to one run after another. The owner closes it after a run with trouble."""

    def __init__(self) -> None:
        self.has_served = False
        """Whether an earlier run has used the cluster."""
        self._name, self._running = "", ExitStack()
        self._options: ClusterOptions | None = None
        self._objects_at_start: set[tuple[str, str]] | None = None

    @contextmanager
    def lend(
        self, scenario: Scenario, progress: lifecycle.Progress, model: Mapping[str, Any] | None
    ) -> Iterator[str]:
        """Yield the name of a cluster that fits a scenario, and start one if need be. Raises ClusterError."""
        options = fixed_options_for(scenario, model)
        if options != self._options or not self._is_as_new() or not self._try_to_set_links(scenario):
            self.close()
            if ignored_interrupts:
                raise KeyboardInterrupt
            self._name = self._running.enter_context(temporary_cluster(scenario, progress, model))
            self._options, self._objects_at_start = options, _objects_of(self._name)
        try:
            yield self._name
        except BaseException:
            self.close()
            raise
        self.has_served = True
        if _may_change_cluster_for_good(scenario):
            self.close()

    def close(self) -> None:
        """Delete the cluster, if there is one. The next run then gets a new one."""
        self._options, self.has_served = None, False
        self._running.close()

    def _is_as_new(self) -> bool:
        return self._objects_at_start is not None and _objects_of(self._name) == self._objects_at_start

    def _try_to_set_links(self, scenario: Scenario) -> bool:
        # Also if the links stay the same: hosts refuse while packets of the last run fill a link's queue.
        if (topology := topology_of(scenario)) is not None:
            try:
                change_links(self._name, topology)
            except ClusterError:
                return False
        return True


def fixed_options_for(scenario: Scenario, model: Mapping[str, Any] | None) -> ClusterOptions:
    """Return the options of a scenario's cluster without its links, which can change while it runs."""
    options = cluster_options_for(scenario, model)
    if (topology := topology_of(scenario)) is None:
        return options
    return replace(options, settings={**options.settings, **settings_for(topology.with_ideal_links())})


def _objects_of(cluster: str) -> set[tuple[str, str]] | None:
    """Return the host and the name of each container, volume and network; None if a host does not answer."""
    objects = set()
    try:
        for config in (entry.config for entry in require_running_cluster(cluster).nodes):
            with closing(EngineClient(config.socket_path)) as engine:
                names = [container.id for container in engine.send(api.containers.ps(ended=True))]
                names += [volume.name for volume in engine.send(api.volumes.ls()).volumes or ()]
                names += [network.name for network in engine.send(api.networks.ls())]
            objects |= {(config.name, name) for name in names}
    except ClusterError, EngineApiError:
        return None
    return objects


def _may_change_cluster_for_good(scenario: Scenario) -> bool:
    """Return whether a scenario can change what the cleanup of its run does not restore."""
    if any(network.ingress for network in scenario.networks.values()):
        return True
    return any(
        isinstance(step, RemoveNodeStep | StoreMemberLostStep) or (isinstance(step, ExecStep) and step.local)
        for step in scenario.timeline
    )
