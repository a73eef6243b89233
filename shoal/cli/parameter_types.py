"""Click parameter types for durations, fractions, bandwidths, sizes, and names with tab completion."""

from collections.abc import Callable
from typing import Any

import click
from click.shell_completion import CompletionItem

from shoal.cluster.record import Cluster, ClusterError, NodeEntry, cluster_names, load
from shoal.node.model.times import parse_duration
from shoal.node.settings import parse_size_in_bytes
from shoal.scenario.schema import values
from shoal.system.advice.suggestions import DEFAULT_CLUSTER
lazy from shoal.cluster.node_containers import list_node_containers


class QuantityParam(click.ParamType[Any]):
    """A click parameter type for a number with a unit, such as 10s or 5%.

    ``read`` parses the text. If that fails, the error message shows ``hint`` to explain the format.
    """

    def __init__(self, name: str, read: Callable[[str], float], hint: str) -> None:
        self.name = name
        self._read = read
        self._hint = hint

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        if isinstance(value, (int, float)):
            return float(value)
        try:
            return self._read(value)
        except ValueError, KeyError:
            self.fail(f'"{value}" is not a {self.name}: {self._hint}', param, ctx)


def _parse_seconds(text: str) -> float:
    value = parse_duration(text, ("", "us", "ms", "s", "m", "h"))
    if value < 0:
        raise ValueError
    return value


def _parse_fraction(text: str) -> float:
    value = values.parse_fraction(text)
    if not value:
        raise ValueError
    return value


TIME = QuantityParam("time", _parse_seconds, "write 250ms, 10s, 2m or 1h")
SPAN = QuantityParam("time", parse_duration, "write a number and a unit, as in 50ms or 2s")
"""A duration whose unit is required, because people often mean milliseconds by a bare number."""
FRACTION = QuantityParam("fraction", _parse_fraction, "write 10% or 0.1, above 0 and at most 100%")
BANDWIDTH = QuantityParam("bandwidth", values.parse_bandwidth, values.BANDWIDTH_HINT)
BYTES = QuantityParam("number of bytes", parse_size_in_bytes, values.BYTES_HINT)


class _TabCompletedNameParam(click.ParamType[Any]):
    """A click parameter type that tab-completes a name, or a comma-separated list of names.

    The callback ``known`` supplies the names to choose from.
    """

    name = "text"

    def __init__(self, known: Callable[[click.Context], list[str]]) -> None:
        self._known = known

    def shell_complete(
        self, ctx: click.Context, param: click.Parameter, incomplete: str
    ) -> list[CompletionItem]:
        """Return the tab completions for the last name in the comma-separated text ``incomplete``."""
        before, comma, begun = incomplete.rpartition(",")
        return [
            CompletionItem(f"{before}{comma}{name}") for name in self._known(ctx) if name.startswith(begun)
        ]


def _cluster_nodes(ctx: click.Context) -> list[NodeEntry]:
    try:
        cluster: Cluster | None = load(ctx.params.get("name") or DEFAULT_CLUSTER)
    except ClusterError:
        return []
    return cluster.nodes if cluster is not None else []


def _host_and_site_names(ctx: click.Context) -> list[str]:
    configs = [entry.config for entry in _cluster_nodes(ctx)]
    sites = {site: None for config in configs if config.topology for site in config.topology.sites}
    return [*(config.name for config in configs), *sites]


def _container_names(ctx: click.Context) -> list[str]:
    found = (
        container.name for entry in _cluster_nodes(ctx) for container in list_node_containers(entry) or ()
    )
    return sorted(set(found))


CLUSTER = _TabCompletedNameParam(lambda _: cluster_names())
NODE = _TabCompletedNameParam(lambda ctx: [entry.config.name for entry in _cluster_nodes(ctx)])
NODE_OR_SITE = _TabCompletedNameParam(_host_and_site_names)
CONTAINER = _TabCompletedNameParam(_container_names)
