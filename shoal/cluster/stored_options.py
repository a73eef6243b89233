"""Applies the options of `shoal up` to a cluster that exists, and refuses those that contradict it."""

from collections.abc import Collection, Mapping

from msgspec.structs import asdict, replace

from shoal.cluster import layout
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.record import Cluster, ClusterError, NodeEntry
from shoal.node.config import ConfigError, NodeConfig
from shoal.node.topology import Topology
from shoal.scenario.files.node_settings import has_internet
from shoal.system.advice.suggestions import suggested_command

FIXED_SETTINGS = (
    *("seed", "layer_store", "icc", "lan_gateway", "default_addr_pool", "default_addr_pool_mask_length"),
    *("data_port", "cable_port", "control_port", "join_port"),
)
"""The settings on which stored images, networks or swarms depend."""
SETTINGS_WITH_OPTIONS = ("lease_s", "plugin_timeout_s", "lan_hairpin", "seed")


def contradiction(name: str, fact: str, option: str) -> ClusterError:
    """Return the error for an option that contradicts a fact of a cluster, such as "has 3 hosts"."""
    return ClusterError(
        f'cluster "{name}" {fact}, so {option} contradicts it. Nothing was changed. Leave that option out, '
        f"start another cluster with --name, or delete this cluster and its volumes with "
        f'"{suggested_command("down", name)}"'
    )


def apply_options(stored: Cluster, options: ClusterOptions, given: Collection[str]) -> Cluster:
    """Return a copy of a cluster's record with changed settings and added hosts. Raises ClusterError.

    ``given`` names the fields of ``options`` that the user has set. The other fields keep their stored value.
    """
    as_new = layout.build_node_entries(options, 0)  # what is invalid for a new cluster is invalid here, too
    _check_sites(stored, as_new[0].config.topology, options.nodes if "nodes" in given else 0)
    _check_shape(stored, options, given)
    settings: dict[str, object] = {}
    if stored.is_stopped and not stored.is_simulated:
        settings |= _machine_settings()
    settings |= {key: getattr(options, key) for key in SETTINGS_WITH_OPTIONS if key in given}
    settings |= layout.requested_settings(options)
    own_broker = stored.own_broker
    if options.broker is not None:
        settings["broker"], own_broker = options.broker, False
    nodes = [NodeEntry(config=_with_settings(entry.config, settings)) for entry in stored.nodes]
    planned = replace(stored, nodes=nodes, own_broker=own_broker)
    for key, value in changed_settings(stored, planned).items():
        if key in FIXED_SETTINGS or stored.is_simulated:
            before = getattr(stored.nodes[0].config, key)
            fact = f"has no {key}" if before is None else f"has the setting {key}={before}"
            raise contradiction(stored.name, fact, f"{key}={value}")
    if "nodes" in given:
        managers = options.managers
        if "managers" not in given and stored.manager_count < len(stored.nodes):
            managers = stored.manager_count
        layout.add_node_entries(planned, options.nodes, managers)
    return planned


def changed_settings(stored: Cluster, planned: Cluster) -> dict[str, object]:
    """Return the settings of the nodes that differ between two records, with their new values."""
    if stored.block != planned.block:  # its addresses are not settings of the user
        stored = layout.move_to_block(stored, planned.block)
    before, after = asdict(stored.nodes[0].config), asdict(planned.nodes[0].config)
    return {key: value for key, value in after.items() if value != before[key] and key != "neighbors"}


def _check_sites(stored: Cluster, wanted: Topology | None, hosts: int) -> None:
    """Raise ClusterError if the cluster cannot get these sites, or would have hosts in no site."""
    name, present = stored.name, stored.topology
    if wanted is None and present is not None and hosts > len(stored.nodes):
        remedy = (
            f'stop it with "{suggested_command("stop", name)}", and resume it with --sites and more hosts'
        )
        raise ClusterError(
            f'cluster "{name}" has sites, and --hosts does not say where new hosts lie: '
            f"{'start another simulated cluster with --name' if stored.is_simulated else remedy}"
        )
    if wanted is None or wanted == present:
        return
    if stored.is_simulated:
        raise contradiction(name, "is simulated, and cannot change its sites or links", "--sites")
    if lacking := [entry.config.name for entry in stored.nodes if not wanted.site_of(entry.config.name)]:
        raise contradiction(name, f"has {lacking[0]}, which lies in none of these sites", "--sites")
    if not stored.is_stopped:
        raise ClusterError(
            f'cluster "{name}" is already running, so its sites and links cannot change: '
            f'first stop it with "{suggested_command("stop", name)}"'
        )


def _check_shape(stored: Cluster, options: ClusterOptions, given: Collection[str]) -> None:
    """Raise ClusterError if the options ask for other hosts, roles, stores or addresses."""
    name, count = stored.name, len(stored.nodes)
    if "nodes" in given and options.nodes < count:
        raise contradiction(name, f"has {count} hosts", f"--hosts {options.nodes}")
    if "nodes" in given and options.nodes > count and stored.is_simulated:
        raise contradiction(name, "is simulated, and cannot grow", f"--hosts {options.nodes}")
    if "managers" in given and min(options.managers, count) != stored.manager_count:
        raise contradiction(name, f"has --managers {stored.manager_count}", f"--managers {options.managers}")
    if stored.swarm and not options.swarm:
        raise contradiction(name, "has a swarm", "--no-swarm")
    if "etcd_members" in given and options.etcd_members != stored.etcd_members:
        fact = f"has --etcd-members {stored.etcd_members}"
        raise contradiction(name, fact, f"--etcd-members {options.etcd_members}")
    if options.block not in (None, stored.block) and not stored.is_stopped:
        raise contradiction(name, f"has the addresses 127.0.{stored.block}.0/24", f"--block {options.block}")
    if options.insecure and stored.tls:
        raise contradiction(name, "uses TLS", "--insecure")
    if "tls" in given and not (stored.tls or stored.is_simulated):
        raise contradiction(name, "was created with --insecure", "--tls")


def _machine_settings() -> dict[str, str]:
    """Return the settings that the environment changes for a cluster that resumes."""
    settings = layout.settings_from_environment()
    settings.pop("layer_store", None)  # the images are in the stored folder
    if has_internet():
        settings.pop("internet", None)  # a variable must not undo --no-internet
    return settings


def _with_settings(config: NodeConfig, settings: Mapping[str, object]) -> NodeConfig:
    try:
        return config.with_overrides(settings)
    except ConfigError as error:
        raise ClusterError(str(error)) from None
