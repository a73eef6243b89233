"""Warns about swarm settings that have no effect in Shoal.

Each warning is logged once, and appears in `docker info` for as long as the setting is in use. The responses
to `docker swarm init`, `join` and `update` have no field that could carry a warning.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from ..interfaces import Telemetry
from ..model.gaps import EVENT, Gap
from ..model.member import Member
from ..model.swarm import CaConfig, Raft, SwarmRecord, SwarmSpec
from ..state.store_cache import StoreCache
from ..state.view import Changes
from .data_path import VxlanPortBinding

RAFT_OPTIONS = {
    "snapshot_interval": "--snapshot-interval",
    "keep_old_snapshots": "--max-snapshots",
    "log_entries_for_slow_followers": "Raft.LogEntriesForSlowFollowers",
    "election_tick": "Raft.ElectionTick",
    "heartbeat_tick": "Raft.HeartbeatTick",
}


@dataclass(eq=False, repr=False)
class IgnoredSwarmSettingReporter:
    """Warns about swarm settings that Shoal accepts but does not apply, such as `--cert-expiry`."""

    _cache: StoreCache
    _data_path: VxlanPortBinding
    _telemetry: Telemetry

    def __post_init__(self) -> None:
        self._logged: tuple[str, ...] = ()
        self._cache.listeners.append(self._log_new_warnings)

    def warning_lines(self) -> Iterator[str]:
        """Yield the warnings for `docker info`."""
        return (f"WARNING: {text}" for text in self._current_warnings())

    def _log_new_warnings(self, changes: Changes) -> None:
        if changes.of_record_types(SwarmRecord, Member):
            logged, self._logged = self._logged, tuple(self._current_warnings())
            for text in self._logged:
                if text in logged:
                    continue
                if text in self._ignored_settings():
                    self._telemetry.emit(EVENT, **Gap("dropped", text, "leave it out").as_event_fields())
                else:
                    self._telemetry.emit("swarm.setting_ignored", reason=text)

    def _ignored_settings(self) -> list[str]:
        swarm = self._cache.view.swarm
        ignored = [] if swarm is None else list(_ignored_setting_warnings(swarm.spec))
        if self._data_path.address:
            ignored.append("--data-path-addr has no effect: VXLAN uses the host's underlay address")
        return ignored

    def _current_warnings(self) -> Iterator[str]:
        view, port = self._cache.view, self._data_path.current_udp_port
        if not self._cache.is_present:
            return
        yield from self._ignored_settings()
        if view.swarm is not None and view.swarm.data_port != port:
            yield (
                f"this host uses data path port {port}, not {view.swarm.data_port}: its own settings say so"
            )
        if others := sorted(member.name for member in view.members.values() if member.data_port != port):
            yield (
                f"overlays do not reach {', '.join(others)}: the data path port there is not {port}. "
                "Give all hosts the same data_port, and let them join again"
            )


def _ignored_setting_warnings(spec: SwarmSpec) -> Iterator[str]:
    if spec.ca_config.node_cert_expiry != CaConfig().node_cert_expiry:
        yield "--cert-expiry has no effect: it changes no certificate of a host"
    if spec.ca_config.external_cas:
        yield "--external-ca has no effect: no other authority is asked to sign"
    for field, option in RAFT_OPTIONS.items():
        if getattr(spec.raft, field) != getattr(Raft(), field):
            yield f"{option} has no effect: the swarm's store is etcd, which has its own Raft settings"
    if any(spec.task_defaults.values()):
        yield "TaskDefaults has no effect: give each service its --log-driver"
