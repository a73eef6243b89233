"""Defines the recording of a run for playback in the browser, and records a run on a live cluster."""

import asyncio
import contextlib
import math
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

from shoal.node.swarm.address_book import LAN
from shoal.report.data_folders import FolderCopy
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import measures_throughput, planned_duration_of
from shoal.testbed.interface import Testbed
from shoal.testbed.transcript import ContainerOutput
from shoal.web.journal import ClusterEventJournal
lazy from shoal.web.collector import ClusterPoller

STEP_S, STEPS = 0.5, 600
"""The length of a sample of throughput. A long run gets longer ones, so that it has about STEPS."""
NETWORKS_MAX = 6
"""Packets are recorded on at most this many networks."""


@dataclass(slots=True)
class RunRecording:
    """The events and container output recorded during a scenario run, for its HTML report.

    ``origin`` is the event timestamp that corresponds to second 0 of the scenario.
    """

    journal: ClusterEventJournal = field(default_factory=ClusterEventJournal)
    origin: float = 0.0
    keeps_output: bool = False
    """Whether to read the output of a live cluster's containers at the end."""
    batch_s: float = 0.0
    """How long the nodes of a live cluster may collect packets. It can change during the recording."""
    printed: ContainerOutput = field(default_factory=ContainerOutput)
    copies: list[FolderCopy] = field(default_factory=list)
    """The data folders as starting containers found them, for `--keep`."""


def networks_to_capture(journal: ClusterEventJournal) -> list[str]:
    """Return the networks whose packets a recording holds."""
    hosts = journal.latest_values_by_key("host").values()
    return [*dict.fromkeys([LAN, *(name for host in hosts for name in host["networks"])])][:NETWORKS_MAX]


def step_s_for(scenario: Scenario) -> float:
    """Return the length of a sample of throughput in the recording of a scenario."""
    return STEP_S * max(1, math.ceil((planned_duration_of(scenario) + scenario.recovery) / STEPS / STEP_S))


@contextlib.asynccontextmanager
async def record_live_cluster(
    recording: RunRecording, scenario: Scenario, name: str, testbed: Testbed, *, captures: bool = True
) -> AsyncIterator[None]:
    """Record the states, faults and packets of the live cluster ``name`` during the `with` block.

    Traffic on the fast path is not captured, so it keeps its speed. No packets are captured at all if the
    scenario measures throughput, or if ``captures`` is false.
    """
    journal, captures = recording.journal, captures and not measures_throughput(scenario)
    collector = ClusterPoller(
        name,
        journal,
        lambda: networks_to_capture(journal) if captures else (),
        is_passive=True,
        batch_s=lambda: recording.batch_s,
        wait_for_change=testbed.wait_for_change if testbed.avoids_polling else None,
    )
    collecting = asyncio.create_task(collector.run(step_s_for(scenario)))
    try:
        yield
        await collector.poll_for_last_samples()
    finally:
        if recording.keeps_output:
            recording.printed = await testbed.read_container_output()
        recording.origin = collector.monotonic_unix_time - testbed.now()
        collecting.cancel()
        await asyncio.wait([collecting])
        recording.journal.record_state("unseen", "all", None)
        recording.journal.advance_time(collector.monotonic_unix_time)
    if not collecting.cancelled():
        collecting.result()
