"""Measures how much of the duration of each operation of a workload can be Shoal's own work."""

import statistics

from shoal.docker import api
from shoal.docker.deployment.commands import OVERHEAD_TRIES
from shoal.docker.deployment.tracker import DockerClient
from shoal.runs.workload.recording import WorkloadRecording
from shoal.scenario.results.traffic_figures import format_latency
from shoal.testbed.interface import Testbed


async def record_overhead(recording: WorkloadRecording, docker: DockerClient, testbed: Testbed) -> None:
    """Measure the overhead of a workload that has `rate` or `latency`, once its clients have stopped."""
    spec = recording.spec
    known = [name for name in spec.source_containers if name in docker.containers]
    living = [name for name in known if not docker.was_container_host_killed(name)]
    if not living or (spec.rate is None and not spec.latency):
        return
    if not spec.has_command_per_operation:
        recording.overhead_s = round(await _relay_s(docker.containers[living[0]].node, testbed), 6)
        return
    recording.overhead_s = overhead_s = round(await docker.overhead_s(living[0]), 6)
    if overhead_s:
        start = f"up to {format_latency(overhead_s)} for the start of its command"
        recording.notes[f"each operation's time includes {start}, which a `client` would not need"] = None


async def _relay_s(node: str, testbed: Testbed) -> float:
    """Return how long a host needs for a request and its answer, which is what it does for each operation."""
    times_s = []
    for _ in range(OVERHEAD_TRIES):
        began = testbed.now()
        if await api.try_send(testbed, node, api.system.ping()) is None:
            return 0.0
        times_s.append(testbed.now() - began)
    return statistics.median(times_s)
