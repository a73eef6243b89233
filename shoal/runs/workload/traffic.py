"""Sends the background traffic of a scenario, runs its workloads, and records the results."""

import asyncio
import math
import random
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import NamedTuple

from msgspec import structs

from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.timed_request import SKIPPED
from shoal.node.tasks import TaskScope
from shoal.runs.faults.record import FaultHistory
from shoal.runs.workload.clients import WorkloadRunner
from shoal.runs.workload.recording import WorkloadRecording
from shoal.runs.workload.request_forms import describe_failure
from shoal.runs.workload.request_sender import RequestResult, RequestSender
from shoal.runs.workload.settling import IsIntact, Unsettled
from shoal.runs.workload.store_tracker import StoreObserver
from shoal.scenario.results.samples import SAMPLES_MAX, Failure, Sample, Samples
from shoal.scenario.results.traffic_figures import LATE_S, RequestRate
from shoal.scenario.results.workload_samples import samples_of_workload
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.distance import request_allowance_s
from shoal.scenario.schema.model import PauseStep
from shoal.scenario.schema.values import Seconds
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Testbed

TOO_MANY = f"the traffic has ended early, because a run keeps {SAMPLES_MAX:,} requests: send fewer"
NOTICEABLE_S = 0.01
"""A shorter delay is not worth a search for the pause that may have caused it."""
_NO_FAILURE = Failure()


def sample_failure(sample: Sample) -> FailureFacts:
    """Return the facts about a request of the background traffic that has failed."""
    return FailureFacts(sample.cause, is_unknown=sample.is_unknown)


def describe_unsent_requests(name: str, count: int) -> str:
    """Return the message that Shoal was too slow to send ``count`` requests."""
    return f"{name}: {count:,} requests were not sent, because Shoal could not keep up: choose a lower rate"


class FinishedTrafficSamples(NamedTuple):
    """The recorded requests of a finished `traffic` entry whose error rate or latency must be checked."""

    spec: ScenarioTraffic
    samples: Sequence[Sample]
    unsent: int = 0
    is_cut: bool = False
    """Whether requests may be missing in ``samples``."""
    overhead_s: float = 0.0
    """How much of a latency can be the start of the request's command."""
    lost: int = 0
    """How many requests have failed, including those that ``samples`` lacks."""


def _finished_workload(recording: WorkloadRecording) -> FinishedTrafficSamples:
    samples = samples_of_workload(recording)
    return FinishedTrafficSamples(
        recording.spec,
        samples,
        overhead_s=recording.overhead_s or 0.0,
        lost=len(samples.failed()),
    )


class LatestSuccessTracker:
    """Tracks when the latest successful request began, and lets tasks wait for a newer success."""

    def __init__(self) -> None:
        self._began: dict[str, float] = {}
        """By the container that has sent the request."""
        self._added = asyncio.Event()

    def record_success(self, began: float, container: str) -> None:
        """Record that a request which started at time ``began`` has succeeded, and wake the waiting tasks."""
        self._began[container] = max(self._began.get(container, -math.inf), began)
        self._added.set()

    async def wait_for_success(self, since: float, ignored: Collection[str] = ()) -> None:
        """Wait for the success of a request that began at ``since`` or later, and not in ``ignored``."""
        while not any(began >= since and name not in ignored for name, began in self._began.items()):
            self._added.clear()
            await self._added.wait()


class BackgroundTrafficRunner:
    """Runs a scenario's background traffic: its periodic requests and its workloads.

    Periodic requests do not wait for earlier responses. The callback ``lost`` is called once for a `traffic`
    entry when more of its requests have failed than its `may_lose` allows.
    """

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        faults: FaultHistory,
        tasks: TaskScope,
        lost: Callable[[str, str, FailureFacts], None],
    ) -> None:
        self.samples = Samples()
        self.rates: dict[int, RequestRate] = {}
        self.workloads: list[WorkloadRunner] = []
        self.finished: list[FinishedTrafficSamples] = []
        self.writes, self.answers = LatestSuccessTracker(), LatestSuccessTracker()
        self.stores = StoreObserver(testbed, docker, faults, tasks)
        self._report = lost
        self._lost: dict[int, int] = {}
        self._testbed = testbed
        self._docker = docker
        self._faults = faults
        self._tasks = tasks
        self._with_status: set[int] = set()
        self._senders: dict[int, RequestSender] = {}
        self._with_samples: set[WorkloadRunner] = set()
        """The workloads that ``finished`` has."""
        self._unfinished: dict[int, asyncio.Task[None]] = {}
        """The task of each sender, which ends with its last request."""
        self._sending: dict[int, ScenarioTraffic] = {}

    def start(
        self,
        number: int,
        spec: ScenarioTraffic,
        seed: int = 0,
        *,
        is_scripted: bool = False,
        has_bursts: bool = False,
    ) -> None:
        """Start the periodic requests or the workload of one `traffic` entry in the background.

        Set ``is_scripted`` if a user's script will stop the workload, so that ``stop_and_do_final_reads``
        leaves it alone.
        """
        if spec.timeout is None and (distance_s := request_allowance_s(self._testbed.topology)):
            spec = structs.replace(spec, timeout=Seconds(round(spec.timeout_s + distance_s, 3)))
        if not spec.model:
            self.samples = self.samples[:]  # an earlier result may share them
            self._sending[number], self.rates[number] = spec, RequestRate()
            sender = self._senders[number] = self._new_sender(spec, partial(self._record, number, spec))
            self._unfinished[number] = self._tasks.start(sender.run(), f"traffic {number}")
            return
        workload = WorkloadRunner(
            spec, self._testbed, self._docker, self._faults, self._tasks, f"{seed}/traffic/{number}"
        )
        workload.is_scripted, workload.recording_so_far.traffic = is_scripted, number
        if not is_scripted:  # a script can end a workload, and remove its servers
            workload.on_store = self.stores.follow
        if has_bursts:
            workload.pace.rng = random.Random(f"{seed}/bursts/{number}")
        workload.make_name_unique([other for other in self.workloads if not other.is_finished])
        self.workloads.append(workload)
        self._tasks.start(workload.run_clients(self.client_count, self._on_write), f"traffic {number}")

    def _new_sender(
        self, spec: ScenarioTraffic, report: Callable[[float, RequestResult], None]
    ) -> RequestSender:
        return RequestSender(spec, self._testbed, self._docker, self._tasks, report)

    @property
    def is_full(self) -> bool:
        """Whether the requests have ended because the run can keep no more."""
        return len(self.samples) >= SAMPLES_MAX

    def uses_commands(self, number: int) -> bool:
        """Return whether the requests of this entry of `traffic` are commands in the client's container."""
        return number in self._senders and self._senders[number].uses_commands

    def samples_so_far(self) -> Samples:
        """Return the recorded requests, to which nothing will be added."""
        return self.samples[:] if self._unfinished else self.samples

    def _on_write(self, began: float, container: str) -> None:
        self.writes.record_success(began, container)
        self.stores.on_confirmed_write()

    def count_operations(self) -> int:
        """Count the recorded requests, and the operations of all workloads."""
        return len(self.samples) + sum(len(load.recording_so_far.operations) for load in self.workloads)

    def client_count(self) -> int:
        """Count the clients of all workloads that still run."""
        return sum(workload.spec.client_count for workload in self.workloads if not workload.is_finished)

    def unfinished_workloads(self) -> list[WorkloadRunner]:
        """Return the workloads that are still running, except those that a user's script controls."""
        return [workload for workload in self.workloads if not (workload.is_finished or workload.is_scripted)]

    def stop_requests(self) -> dict[int, ScenarioTraffic]:
        """Stop the periodic pings, DNS queries and HTTP requests.

        Return the `traffic` entries that were stopped, keyed by their index.
        """
        stopped, self._sending = self._sending, {}
        for number in stopped:
            self._senders[number].stop()
        return stopped

    async def stop_and_do_final_reads(
        self,
        unsettled: Unsettled,
        say: Callable[[str], None] = lambda _: None,
        is_intact: IsIntact | None = None,
    ) -> None:
        """Stop all traffic, and let the workloads do their final reads.

        Open requests are awaited, because they are the slow ones.
        """
        self.stop_requests()
        stopped = [*self._unfinished.items()]
        await asyncio.gather(
            *(
                workload.stop_and_do_final_reads(unsettled, say, is_intact)
                for workload in self.unfinished_workloads()
            )
        )
        await self.stores.look()
        for workload in self.workloads:
            if workload.is_finished and workload.spec.has_limits and workload not in self._with_samples:
                self._with_samples.add(workload)
                self.finished.append(_finished_workload(workload.recording_so_far))
        for number, task in stopped:
            await asyncio.wait([task])
            spec = self._senders[number].spec
            if self._unfinished.pop(number, None) and spec.has_limits:
                self.finished.append(await self._finished_traffic(number, spec))

    async def _finished_traffic(self, number: int, spec: ScenarioTraffic) -> FinishedTrafficSamples:
        samples, overhead_s = self.samples.of_traffic(number), 0.0
        if spec.latency and self._senders[number].uses_commands:
            overhead_s = await self._docker.overhead_s(spec.source_containers[0])
        lost, unsent = self._lost.get(number, 0), self.rates[number].unsent
        return FinishedTrafficSamples(spec, samples, unsent, self.is_full, overhead_s, lost)

    async def send_unrecorded_request(self, number: int) -> Sample:
        """Send one request, without recording or counting it."""
        regular, samples = self._senders[number], list[Sample]()
        spec = regular.spec
        sender = self._new_sender(spec, lambda *ended: samples.append(self._sample(number, spec, *ended)))
        sender.server, sender.uses_commands = regular.server, regular.uses_commands
        await sender.run(is_single=True)
        regular.server = sender.server
        return samples[0]

    def _sample(self, number: int, spec: ScenarioTraffic, due: float, result: RequestResult) -> Sample:
        failure = _NO_FAILURE if result.failure is None else describe_failure(spec, result.failure)
        wait_s = result.wait_s
        if wait_s > NOTICEABLE_S:
            wait_s = max(0.0, wait_s - self._time_in_pauses(spec.source_containers[0], due, due + wait_s))
        return Sample(
            traffic=number,
            at=round(due, 9),
            took_s=round(result.took_s, 9),
            ok=result.failure is None,
            said=failure.said,
            status=failure.status,
            cause=failure.cause,
            is_unknown=failure.is_unknown,
            wait_s=round(wait_s, 6),
            server=result.server,
        )

    def _time_in_pauses(self, container: str, since: float, until: float) -> float:
        """Return how long a fault has paused a container's host in this period. That is no delay of Shoal."""
        if (placed := self._docker.containers.get(container)) is None:
            return 0.0
        return sum(
            max(0.0, min(until, math.inf if fault.ended is None else fault.ended) - max(since, fault.began))
            for fault in self._faults.faults.values()
            if isinstance(fault.step, PauseStep) and fault.step.node == placed.node
        )

    def _record(self, number: int, spec: ScenarioTraffic, due: float, result: RequestResult) -> None:
        sample, rate = self._sample(number, spec, due, result), self.rates[number]
        rate.due += 1
        if result.failure == SKIPPED and sample.wait_s >= sample.took_s / 2:  # not by a pause of its host
            rate.unsent += 1
            return
        if sample.wait_s > LATE_S and sample.wait_s > spec.every_s:
            rate.late += 1
        self.samples.append(sample)
        if self.is_full:
            for sender in self._senders.values():
                sender.stop()
        if sample.ok:
            self.answers.record_success(sample.at, spec.source_containers[0])
            return
        if sample.status:
            self._with_status.add(number)
        self._lost[number] = lost = self._lost.get(number, 0) + 1
        if isinstance(spec.may_lose, int) and lost == spec.may_lose + 1:
            how = "failed" if number in self._with_status else "got no answer"
            what = f"{lost} requests {how}, and only {lost - 1} may" if lost > 1 else f"a request {how}"
            self._report(spec.name, f"{spec.name}: {what}: {sample.said}", sample_failure(sample))
