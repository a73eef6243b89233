"""Builds the response to GET /containers/{name}/stats (moby: api/types/container/stats.go).

Stub programs use no CPU time and no memory.
"""

from dataclasses import dataclass
from typing import Any

from ...model import times
from ...model.container import ContainerRecord, ContainerResourceUsage, InterfaceTraffic
from ...model.facts import StaticNodeInfo


@dataclass(frozen=True, slots=True)
class UsageSample:
    """One measurement of a container's resource usage, for `docker stats`.

    ``usage`` is None if the container was not running. ``time_s`` is the time of the measurement in seconds
    since 1970, or 0.0 if nothing has been measured.
    """

    time_s: float = 0.0
    usage: ContainerResourceUsage | None = None


def render_stats(
    container: ContainerRecord, facts: StaticNodeInfo, sample: UsageSample, before: UsageSample
) -> dict[str, Any]:
    """Build one JSON update for `docker stats` from a container's current and previous usage samples.

    Clients need both samples to compute the CPU percentage.
    """
    who, usage = {"name": f"/{container.name}", "id": container.id}, sample.usage
    if usage is None:
        return {
            **who,
            **_stats_common_to_all_states(facts, UsageSample(), UsageSample()),
            "pids_stats": {},
            "memory_stats": {},
        }
    limit = container.spec.host_config.get("Memory") or facts.memory_bytes
    return {
        **who,
        **_stats_common_to_all_states(facts, sample, before),
        "pids_stats": {"current": usage.processes},
        "memory_stats": {"usage": usage.memory_bytes, "stats": {}, "limit": limit},
        "networks": {traffic.interface: _network_stats(traffic) for traffic in usage.traffic},
    }


def _stats_common_to_all_states(
    facts: StaticNodeInfo, sample: UsageSample, before: UsageSample
) -> dict[str, Any]:
    """Build the `docker stats` fields that are sent even for a stopped container."""
    return {
        "read": times.format_rfc3339(sample.time_s) if sample.time_s else times.NEVER,
        "preread": times.format_rfc3339(before.time_s) if before.time_s else times.NEVER,
        "blkio_stats": {"io_service_bytes_recursive": None, "io_serviced_recursive": None},
        "num_procs": 0,
        "storage_stats": {},
        "cpu_stats": _cpu_stats(facts, sample),
        "precpu_stats": _cpu_stats(facts, before),
    }


def _cpu_stats(facts: StaticNodeInfo, sample: UsageSample) -> dict[str, Any]:
    """Build the CPU section of a `docker stats` response.

    The system's total CPU time is counted from 1970 rather than from boot. This is harmless, because clients
    only use the difference between two samples.
    """
    used = int(sample.usage.cpu_s * times.NANOSECONDS) if sample.usage is not None else 0
    return {
        "cpu_usage": {"total_usage": used, "usage_in_kernelmode": 0, "usage_in_usermode": used},
        "system_cpu_usage": int(sample.time_s * facts.cpus * times.NANOSECONDS),
        "online_cpus": facts.cpus,
        "throttling_data": {"periods": 0, "throttled_periods": 0, "throttled_time": 0},
    }


def _network_stats(traffic: InterfaceTraffic) -> dict[str, int]:
    return {
        "rx_bytes": traffic.received_bytes,
        "rx_packets": traffic.received_packets,
        "rx_errors": 0,
        "rx_dropped": traffic.received_dropped,
        "tx_bytes": traffic.sent_bytes,
        "tx_packets": traffic.sent_packets,
        "tx_errors": 0,
        "tx_dropped": traffic.sent_dropped,
    }
