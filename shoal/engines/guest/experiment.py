"""Plays a scenario in the guest kernel with one or many seeds, and checks that failed runs repeat."""

import copy
import json
import os
import threading
import time
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

from msgspec import structs

from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.guest.archives.images import ONLY_REGISTRIES, ImageSources
from shoal.engines.guest.inputs import hashes_by_input_group, inputs_changed_since_run, save_run_input_hashes
from shoal.engines.guest.look_ahead import play_seeds_in_threads
from shoal.engines.guest.machine import GuestExitedEarly, GuestMachine
from shoal.engines.guest.messages import FileFollows, Play, Played, Reached, Said, Variation, WrittenFiles
from shoal.engines.guest.modes import why_no_fast_mode
from shoal.engines.guest.outcome import recording_from_guest_result, result_of
from shoal.engines.guest.preparation import PreparedGuestFiles
from shoal.engines.guest.processor import advice_for_differing_replay
from shoal.engines.guest.run_files import receive_file
from shoal.engines.guest.snapshot_cache import SNAPSHOTS, SnapshotKey, boot_seed_for
from shoal.engines.guest.written_files import keep_written_files
from shoal.engines.live.refusals import check_scenario_is_playable
from shoal.engines.progress import Progress
from shoal.engines.search.detours import play_past_accepted_failures
from shoal.engines.search.pools.process_pool import assign_cpus, play_seeds_on_dask
from shoal.report.data_folders import FolderCopy
from shoal.report.difference import first_difference
from shoal.runs.log import Emit, ignore_progress
from shoal.scenario.files.load import parse
from shoal.scenario.files.node_settings import has_internet
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.guest_run import WORLD, GuestRun, ReplayId
from shoal.scenario.results.outcomes import RUN_IS_COMPLETE
from shoal.scenario.results.result import Result
from shoal.scenario.results.run_files import new_quota
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.random_latencies import draws_latencies
from shoal.testbed.interface import Unsupported
from shoal.testbed.transcript import ContainerLogGap
from shoal.web.runs import RunRecording


class Experiment:
    """Prepares a scenario for the guest kernel once, and then plays it with any number of seeds.

    Images come from ``sources``, or else from registries. The constructor builds
    the kernel if it is not cached. Raises Unsupported, NodeError and ClusterError.
    """

    def __init__(
        self,
        scenario: Scenario,
        progress: Progress | None = None,
        sources: ImageSources = ONLY_REGISTRIES,
        model: Mapping[str, Any] | None = None,
        kept: Path | None = None,
        *,
        date: int | None = None,
    ) -> None:
        """Prepare the kernel, the images and the mounted files of a scenario.

        ``model`` is the parsed Compose project, if the caller has it already. ``kept`` is the output folder
        of the option --keep, which is not copied into the guest. ``date`` overrides the Unix time at which
        the guest's clock starts.
        """
        check_scenario_is_playable(scenario, is_guest=True)
        self._progress = progress = progress or Progress()
        downloads = has_internet()
        if scenario.compose and model is None:
            model = read_model(scenario.compose_files, progress.log)
        self.model, self._sources = model, sources
        project = DeployableComposeProject.from_compose_model(model, scenario) if model else None
        self._prepared = PreparedGuestFiles(
            scenario, project, progress, sources=sources, kept=kept, downloads=downloads
        )
        if reason := why_no_fast_mode(self._prepared.boot.kernel):
            progress.log(f"The guest kernel runs in its safe mode, which is slower: {reason}")
        date = date or self._prepared.start_date(scenario, int(time.time()))
        self._boot = replace(self._prepared.boot, date=date, is_fast=not reason)
        self._last: tuple[Result, Played] | None = None
        self._notes_on_files: dict[str, list[str]] = {}
        """Where the written files of a run lie, by its replay id."""
        self.on_progress: Callable[[int, float, int], None] = lambda *_: None
        """Gets the seed, the time and the number of operations of each run regularly."""

    def close(self) -> None:
        """Stop the guests that hold this experiment's snapshots, and delete the copy of mounted files."""
        SNAPSHOTS.stop_idle_guests_of(self._prepared)
        self._prepared.close()

    def use_boot_settings_of_run(
        self, wanted: ReplayId, scenario: Scenario, without: Sequence[str] = ()
    ) -> None:
        """Prepare to replay the earlier run ``wanted``, by booting the guest as that run did.

        This adopts the run's method of intercepting system calls (seccomp or ptrace), and the date on its
        clock at boot. The date is not adopted if files, images or other inputs have changed since then,
        because a new TLS certificate might not be valid on the old date.
        """
        hashes = hashes_by_input_group(self._prepared.input_hashes_for_replay(scenario, without))
        if not wanted.changed_inputs(hashes):
            self._boot = replace(self._boot, date=wanted.date)
        self._boot = replace(self._boot, is_fast=self._boot.is_fast and wanted.is_fast)

    def save_guest_start_date_for(self, variant: Scenario) -> int:
        """Give a variant of the scenario this experiment's start date unless it has one, and return its date.

        The date is saved in the cache, so that a later command can reproduce the variant's runs.
        """
        return self._prepared.start_date(variant, self._boot.date)

    def with_start_date(self, date: int) -> Experiment:
        """Return an experiment that shares the files and snapshots of this one, and needs no closing."""
        other = copy.copy(self)
        other._boot, other._last = replace(self._boot, date=date), None
        return other

    def describe_replay_difference(
        self, wanted: str, scenario: Scenario, run: GuestRun, without: Sequence[str] = ()
    ) -> str:
        """Describe how a run differs from the run with the replay id ``wanted``; "" if they are the same."""
        return run.describe_replay_mismatch(
            wanted,
            inputs_changed_since_run(
                self._prepared.input_hashes_for_replay(scenario, without), ReplayId.parse(wanted)
            ),
        )

    @contextmanager
    def boot_guest(
        self,
        scenario: Scenario,
        seed: int,
        without: Sequence[str] = (),
        stop_s: float | None = None,
        cancelled: threading.Event | None = None,
    ) -> Iterator[GuestMachine]:
        """Boot a guest, ask it to play the scenario with a seed, and yield the running guest.

        ``without`` lists the faults to leave out (option --without). At the scenario time ``stop_s``, the
        guest pauses and opens the debug prompt.
        """
        root = self.snapshot_key_for(scenario, seed)
        with GuestMachine(replace(root.boot, stop_s=stop_s)) as machine:
            machine.queue_message(root.deploy)
            request = self._prepared.build_play_request(scenario, without, seed)
            request = structs.replace(request, variation=Variation(sends_files=stop_s is None))
            machine.queue_play_request(request, cancelled, stalls=draws_latencies(scenario, seed))
            yield machine

    @contextmanager
    def _start_from_snapshot(
        self, scenario: Scenario, request: Play, cancelled: threading.Event | None
    ) -> Iterator[GuestMachine]:
        with SNAPSHOTS.borrow_guest(self.snapshot_key_for(scenario, request.seed)) as machine:
            machine.queue_play_request(request, cancelled, stalls=draws_latencies(scenario, request.seed))
            yield machine

    def snapshot_key_for(self, scenario: Scenario, seed: int) -> SnapshotKey:
        """Return the key that identifies the guest snapshot from which the run of ``seed`` can start.

        The key holds the kernel's boot parameters and the request that deploys the user's system. Seeds with
        equal keys can share a snapshot.
        """
        if seed >> 64:
            raise Unsupported(f"the guest kernel takes seeds below 2**64, not {seed}")
        # Programs seed their own generators as they start, so repetitions that shared a start would be alike.
        is_repetition = scenario.random_latencies is False
        boot = replace(self._boot, seed=seed if is_repetition else boot_seed_for(seed))
        return SnapshotKey(self._prepared, boot, self._prepared.build_deploy_request(scenario))

    def play(
        self,
        scenario: Scenario,
        seed: int,
        emit: Emit = ignore_progress,
        without: Sequence[str] = (),
        cancelled: threading.Event | None = None,
    ) -> Result:
        """Boot a guest and play one seed. If the guest exceeds a resource limit, the run is undecided."""
        guest = self.boot_guest(scenario, seed, without, cancelled=cancelled)
        return self._receive_result(guest, scenario, seed, emit, without)

    def play_from_snapshot(
        self, scenario: Scenario, seed: int, cancelled: threading.Event | None = None
    ) -> Result:
        """Play one seed from a snapshot of the deployed system. The result equals that of a fresh boot."""

        def play(variant: Scenario) -> Result:
            request = self._prepared.build_play_request(variant, (), seed)
            guest = self._start_from_snapshot(variant, request, cancelled)
            return self._receive_result(guest, variant, seed, ignore_progress, ())

        return play_past_accepted_failures(play, scenario)

    def play_variation(
        self, scenario: Scenario, seed: int, without: Sequence[str], variation: Variation
    ) -> tuple[Result, list[FolderCopy]]:
        """Play a seed again with a variation, and return its result and its copies of data folders."""
        request = self._prepared.build_play_request(scenario, without, seed)
        guest = self._start_from_snapshot(scenario, structs.replace(request, variation=variation), None)
        kept, result = self._last, self._receive_result(guest, scenario, seed, ignore_progress, without)
        last, self._last = self._last, kept
        return result, list(last[1].copies) if last and last is not kept else []

    def _receive_result(
        self,
        guest: AbstractContextManager[GuestMachine],
        scenario: Scenario,
        seed: int,
        emit: Emit,
        without: Sequence[str],
    ) -> Result:
        written, files, quota = None, [], new_quota()
        try:
            with guest as machine:
                while isinstance(message := machine.receive_message(), Said | Reached):
                    if isinstance(message, Reached):
                        self.on_progress(seed, message.at, message.operations)
                    else:
                        self.forward_progress_line(message, emit)
                while isinstance(message, FileFollows):
                    files.append(receive_file(message, machine.receive_message, quota))
                    message = machine.receive_message()
                if isinstance(message, WrittenFiles):
                    written, message = message, machine.receive_message()
                if not isinstance(message, Played):
                    raise GuestExitedEarly("the guest has sent no result: report it")
                computing = machine.computing
        except GuestExitedEarly as error:
            result = Result(title=scenario.title, world=WORLD, seed=seed)
            return result.with_further_outcome(RUN_IS_COMPLETE.unchecked(str(error)))
        save_run_input_hashes(inputs := self._prepared.input_hashes_for_replay(scenario, without))
        result = result_of(message, inputs, self._boot).with_files(files)
        if computing is not None:  # after the replay id, which CPU time must not change
            result = computing.with_doubts(result, message.time_limits)
        notes = (*self._prepared.notes, *result.notes, *self._keep_files(result, written))
        result = structs.replace(result, notes=notes, has_random_latencies=draws_latencies(scenario, seed))
        self._last = result, message
        return result

    def _keep_files(self, result: Result, written: WrittenFiles | None) -> list[str]:
        """Store a run's written files once, however often it is played, and return notes on them."""
        run = result.guest.id if result.guest else ""
        if written and run not in self._notes_on_files:
            self._notes_on_files[run] = keep_written_files(written, self._prepared.mounted_sources)
        return self._notes_on_files.get(run, [])

    def forward_progress_line(self, said: Said, emit: Emit) -> None:
        """Pass a progress line from the guest to ``emit``, together with its time in the scenario.

        Lines sent during deployment have no such time, and go to the progress log instead.
        """
        if said.at is not None:
            emit(said.at, said.what)
        elif emit is not ignore_progress:
            self._progress.log(said.what)

    def check_failure_replays_identically(
        self, scenario: Scenario, result: Result, without: Sequence[str] = ()
    ) -> Result:
        """Replay a failed run, and return its result with a note of whether the replay was identical.

        If it was not, the field ``replay_differs`` describes the first difference.
        """
        if result.guest is None or not result.verdict.findings:
            return result
        self._progress.status(f"Playing seed {result.seed} again, to see that it repeats")
        kept, again = self._last, self.play(scenario, result.seed, without=without)
        self._progress.status("")
        if kept and kept[0].guest == result.guest:
            self._last = kept
        if again.guest is None:
            differs = f"The seed was played again, and that run did not end: {again.undecided[0]}."
        elif (again.guest.inputs, again.guest.mode) != (result.guest.inputs, result.guest.mode):
            # Another machine has played it.
            if again.verdict.findings:
                return self.check_failure_replays_identically(scenario, again, without)
            difference = self.describe_replay_difference(result.guest.id, scenario, again.guest, without)
            differs = f"The seed does not fail on this machine: {difference}."
        elif again.guest.id == result.guest.id:
            notes = tuple(dict.fromkeys((*result.notes, *self._keep_files(again, None))))
            guest = structs.replace(result.guest, has_repeated=True)
            return structs.replace(result, run_log=(), notes=notes, guest=guest)
        else:
            advice = advice_for_differing_replay()
            differs = first_difference(result.run_log, again.run_log, advice) or (
                "The same seed gave another fingerprint when it was played again, so it may not repeat: "
                f"{advice}."
            )
        return structs.replace(result, run_log=(), replay_differs=differs)

    def recording_of_run(
        self, scenario: Scenario, result: Result, without: Sequence[str] = ()
    ) -> RunRecording:
        """Return the recorded events and the containers' output of the run that produced ``result``.

        Only the latest run's recording is kept, so an older run is played again.
        """

        def is_last_run() -> bool:
            run = self._last and self._last[0].guest
            return bool(run and result.guest and run.id == result.guest.id)

        if result.guest is not None and not is_last_run():
            self.play(scenario, result.seed, without=without)
        if self._last is not None and is_last_run():
            return recording_from_guest_result(self._last[1])
        empty = RunRecording()
        empty.printed = replace(
            empty.printed, gaps=(ContainerLogGap("", "the run did not end, or did not repeat"),)
        )
        return empty

    def play_seeds(
        self,
        scenario: Scenario,
        seeds: Iterable[int],
        machines: Executor | None = None,
        on_wait: Callable[[int], None] | None = None,
    ) -> Generator[Result]:
        """Play the scenario with each seed, starting from snapshots, and yield the results in seed order.

        One guest runs on each local processor, unless ``machines`` supplies remote workers.
        """
        if machines is not None:
            job = self.job_for_dask(scenario)
            yield from play_seeds_on_dask(machines, partial(_play_seed_on_dask_worker, job), seeds)
            return
        yield from play_seeds_in_threads(
            partial(self.play_from_snapshot, scenario), seeds, len(assign_cpus()), on_wait
        )

    def job_for_dask(self, scenario: Scenario) -> DaskWorkerJob:
        """Return what a Dask worker needs to prepare this experiment again."""
        model, files = json.dumps(self.model), self._prepared.files_hash
        return DaskWorkerJob(scenario_to_yaml(scenario), model, self._sources, self._boot.date, files)


@dataclass(frozen=True, slots=True)
class DaskWorkerJob:
    """The data that a remote Dask worker needs in order to play a scenario in its own guest kernel."""

    scenario: str
    model: str
    sources: ImageSources
    date: int
    files_hash: str
    command: bytes = field(default_factory=lambda: os.urandom(8))
    """A random id of this invocation, so that a worker does not reuse files from an earlier invocation."""


@lru_cache(maxsize=1)
def experiment_on_dask_worker(job: DaskWorkerJob) -> Experiment:
    """Prepare a worker's own copy of the kernel and the images. Raises Unsupported if its files differ."""
    model = json.loads(job.model)
    experiment = Experiment(parse(job.scenario), sources=job.sources, model=model, date=job.date)
    if experiment._prepared.files_hash != job.files_hash:
        raise Unsupported(f"the worker on {os.uname().nodename} has other mounted files: copy yours there")
    return experiment


def _play_seed_on_dask_worker(job: DaskWorkerJob, seed: int) -> Result:
    return experiment_on_dask_worker(job).play_from_snapshot(parse(job.scenario), seed)
