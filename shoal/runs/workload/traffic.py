"""Sends the background traffic of a scenario, runs its workloads, and records the results."""

import asyncio
import math
import random
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from msgspec import structs

from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.tasks import TaskScope
from shoal.runs.faults.record import FaultHistory
from shoal.runs.workload.clients import WorkloadRunner
from shoal.runs.workload.recording import WorkloadRecording
from shoal.runs.workload.request_sender import RequestSender
from shoal.runs.workload.settling import IsIntact, Unsettled
from shoal.runs.workload.store_tracker import StoreObserver
from shoal.scenario.results.samples import Sample, Samples
from shoal.scenario.results.traffic_figures import LATE_S, RequestRate
from shoal.scenario.results.workload_samples import samples_of_workload
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.distance import request_allowance_s
from shoal.scenario.schema.values import Seconds
from shoal.testbed.failure_facts import NO_FACTS, FailureFacts
from shoal.testbed.interface import Testbed, command_failure

OPEN_MAX = 2048
"""The limit on outstanding requests for each traffic entry. Beyond it, requests are skipped."""
STRAINED_OPEN_MAX = 64
"""The limit while each request is a real process, or while the host cannot keep up."""
SAMPLES_MAX = 200_000
"""How many requests are recorded. Later ones are sent and counted only for `may_lose`."""
SAID_MAX = 200
"""How many characters of an error message are kept."""


def sample_failure(sample: Sample) -> FailureFacts:
    """Return the facts about a request of the background traffic that has failed."""
    return FailureFacts(sample.cause, is_unknown=sample.is_unknown)


def describe_unsent_requests(name: str, count: int) -> str:
    """Return the message that ``count`` requests were skipped, because too many others were unanswered."""
    return (
        f"{name}: {count:,} requests were not sent, because too many still waited "
        "for their answers: choose a longer time for every"
    )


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
    waits_s: Sequence[float] = ()
    """How long after its time each request began, sorted. Shoal is about as late in noticing an answer."""


def _finished_workload(recording: WorkloadRecording) -> FinishedTrafficSamples:
    samples = samples_of_workload(recording)
    return FinishedTrafficSamples(
        recording.spec,
        samples,
        overhead_s=recording.overhead_s or 0.0,
        lost=len(samples.failed()),
        waits_s=sorted(samples.column("wait_s")),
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
        self._open: dict[int, dict[asyncio.Task[None], None]] = {}
        self._with_status: set[int] = set()
        self._limited: dict[int, ScenarioTraffic] = {}
        """The unfinished traffic with `may_lose` or `latency`."""
        self._senders: dict[int, RequestSender] = {}
        self._waits_s: dict[int, list[float]] = {}
        self._with_samples: set[WorkloadRunner] = set()
        """The workloads that ``finished`` has."""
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
            self._sending[number], self.rates[number] = spec, RequestRate()
            self._senders[number] = RequestSender(spec, self._testbed, self._docker, self._tasks)
            self._tasks.start(self._send_periodically(number, spec), f"traffic {number}")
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
        return stopped

    async def _send_periodically(self, number: int, spec: ScenarioTraffic) -> None:
        begun, count = self._testbed.now(), 0
        self._open[number] = {}
        if spec.may_lose is not None or spec.latency:
            self._limited[number] = spec
        while number in self._sending:
            # A timer can take longer than `every`, so several requests may be due.
            due = math.floor((self._testbed.now() - begun) / spec.every_s) + 1
            for index in range(count, count := max(count + 1, due)):
                self._start_request(number, spec, begun + index * spec.every_s)
            await self._testbed.sleep_until(begun + count * spec.every_s)

    def _start_request(self, number: int, spec: ScenarioTraffic, due: float) -> None:
        waiting, rate = self._open[number], self.rates[number]
        rate.due += 1
        is_full = len(waiting) >= (STRAINED_OPEN_MAX if self._senders[number].is_strained else OPEN_MAX)
        if is_full or (len(self.samples) >= SAMPLES_MAX and number not in self._limited):
            rate.unsent += 1
            return
        task = self._tasks.start(self._send_and_record(number, spec, due), f"traffic {number}")
        waiting[task] = None
        task.add_done_callback(waiting.pop)

    async def stop_and_do_final_reads(
        self,
        unsettled: Unsettled,
        say: Callable[[str], None] = lambda _: None,
        is_intact: IsIntact | None = None,
    ) -> None:
        """Stop all traffic, and let the workloads do their final reads.

        Outstanding requests are awaited if their `traffic` entry limits failures or latency.
        """
        self.stop_requests()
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
        for number, spec in [*self._limited.items()]:
            while self._open[number]:
                await asyncio.wait([next(iter(self._open[number]))])
            samples = [sample for sample in self.samples if sample.traffic == number]
            overhead_s = 0.0
            if spec.latency and self._senders[number].uses_commands:
                overhead_s = await self._docker.overhead_s(spec.source_containers[0])
            is_cut = len(self.samples) >= SAMPLES_MAX
            lost, unsent = self._lost.get(number, 0), self.rates[number].unsent
            waits_s = sorted(self._waits_s.pop(number, ()))
            self.finished.append(
                FinishedTrafficSamples(spec, samples, unsent, is_cut, overhead_s, lost, waits_s)
            )
            del self._limited[number]

    async def send_unrecorded_request(self, number: int) -> Sample:
        """Send one request, without recording or counting it."""
        outcome, at, took_s = await self._senders[number].send()
        good = outcome.code == 0
        said = "" if good else last_line(outcome.text)[:SAID_MAX]
        facts = NO_FACTS if good else command_failure(outcome)
        return Sample(
            traffic=number,
            at=at,
            took_s=round(took_s, 9),
            ok=good,
            said=said,
            status=outcome.status,
            cause=facts.cause,
            is_unknown=facts.is_unknown,
        )

    async def _send_and_record(self, number: int, spec: ScenarioTraffic, due: float) -> None:
        sample = await self.send_unrecorded_request(number)
        wait_s = max(0.0, round(sample.at - due, 6))
        if wait_s > max(spec.every_s, LATE_S):
            self.rates[number].late += 1
        if len(self.samples) < SAMPLES_MAX:
            took_s = round(sample.took_s + wait_s, 9)
            self.samples.append(structs.replace(sample, at=sample.at - wait_s, took_s=took_s, wait_s=wait_s))
            if spec.latency:
                self._waits_s.setdefault(number, []).append(wait_s)
        if sample.status:
            self._with_status.add(number)
        if sample.ok:
            self.answers.record_success(sample.at, spec.source_containers[0])
        else:
            self._lost[number] = lost = self._lost.get(number, 0) + 1
            if isinstance(spec.may_lose, int) and lost == spec.may_lose + 1:
                how = "failed" if number in self._with_status else "got no answer"
                what = f"{lost} requests {how}, and only {lost - 1} may" if lost > 1 else f"a request {how}"
                self._report(spec.name, f"{spec.name}: {what}: {sample.said}", sample_failure(sample))
