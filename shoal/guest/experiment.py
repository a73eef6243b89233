"""Plays the seeds of a scenario in guests, and checks that they repeat."""

from __future__ import annotations

import hashlib
import json
import os
import re
import sys
import tempfile
import threading
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

import msgspec
from msgspec import structs

from shoal.cluster.layout import FROM_ENVIRONMENT
from shoal.cluster.testbed.compose import read_model
from shoal.cluster.testbed.refusals import impossible
from shoal.guest.archives import given, images, system
from shoal.guest.archives.cpio import path_of
from shoal.guest.kernel.build import CACHE, kernel
from shoal.guest.machine import Boot, GuestEnded, Machine
from shoal.guest.messages import Play, Played, Said
from shoal.guest.outcome import recording_of, result_of
from shoal.guest.progress import Progress
from shoal.judge.verdict import Verdict
from shoal.node.config import ENVIRONMENT_PREFIX
from shoal.node.edge.builtin_images.programs import find_init
from shoal.node.edge.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.errors import InvalidParameter
from shoal.node.settings import converted
from shoal.process_pool import in_order, play_seeds_on, processors_for
from shoal.report.difference import first_difference
from shoal.scenario.compose.project import Project, without_builds
from shoal.scenario.files.load import parse, written
from shoal.scenario.play.log import Emit, ignore
from shoal.scenario.results.guest_run import WORLD
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.worlds.testbed import Unsupported
from shoal.scenario.worlds.transcript import Gap
from shoal.web.runs import Recording


class Experiment:
    """All that the guests of a scenario get. Its images come from ``cluster``, or else from registries.

    The first one builds the kernel. Raises Unsupported, NodeError and ClusterError.
    """

    def __init__(
        self,
        scenario: Scenario,
        progress: Progress | None = None,
        cluster: str = "",
        model: Mapping[str, Any] | None = None,
        kept: Path | None = None,
    ) -> None:
        """``model`` is the Compose project, if it was read elsewhere. ``kept`` is the folder of --keep."""
        if reason := impossible(scenario, is_guest=True):
            raise Unsupported(f"this scenario cannot be played here: {reason}")
        self._progress = progress = progress or Progress()
        downloads = has_internet()
        if scenario.compose and model is None:
            model = read_model(Path(scenario.compose), progress.log)
        self.model, self._cluster = model, cluster
        project = Project.of(model, scenario) if model else None
        paths = given.mounted_paths(scenario, model or {})
        if project and any(service.get("init") for service in project.services.values()):
            find_init(IMAGES_CACHE, downloads=downloads)
        own = [*system.system(progress), *([system.compose()] if project else [])]
        boot = Boot(kernel(progress, downloads=downloads), [one.path for one in own])
        try:
            self._images = images.gather(scenario, project, cluster, boot, progress)
        except GuestEnded as error:
            raise Unsupported(f"an image cannot be unpacked: {error}") from None
        self._python = scenario.settings.get("python") or sys.executable
        built_in = given.built_in(self._images.built_in, Path(self._python), downloads=downloads)
        packed = [*built_in.archives, *self._images.layers.values()]
        self._files = tempfile.TemporaryFile(dir=CACHE)  # noqa: SIM115 - it has no name, and goes with this object
        self._inputs = {
            "kernel": _hash(boot.kernel.program.read_bytes()),
            "shoal": _hash([one.digest for one in own]),
            "images": _hash([one.digest for one in packed], self._images.stored),
            "project": given.write_files(paths, kept and kept.resolve(), self._files.write),
            "machine": _hash(_processor(), boot.memory_mb, built_in.state),
        }
        self._files.flush()
        archives = [*boot.archives, *(one.path for one in packed), path_of(self._files)]
        self._boot = replace(boot, archives=archives, shared=built_in.shared)
        self._model = project and without_builds(project)
        self._last: tuple[Result, Played] | None = None

    def close(self) -> None:
        """Free the copy of the project's files."""
        self._files.close()

    @contextmanager
    def started(
        self,
        scenario: Scenario,
        seed: int,
        without: Sequence[str] = (),
        stop_s: float | None = None,
        cancelled: threading.Event | None = None,
    ) -> Iterator[Machine]:
        """Start a guest that plays a seed. ``without`` forks the run, and ``stop_s`` opens its prompt."""
        if seed >> 64:
            raise Unsupported(f"the guest kernel takes seeds below 2**64, not {seed}")
        with Machine(replace(self._boot, seed=seed, stop_s=stop_s), cancelled) as machine:
            machine.send(structs.replace(self._request(scenario, without), seed=seed))
            yield machine

    def play(
        self,
        scenario: Scenario,
        seed: int,
        emit: Emit = ignore,
        without: Sequence[str] = (),
        cancelled: threading.Event | None = None,
    ) -> Result:
        """Play a seed of the scenario, or of a smaller one. A run that reaches a limit is undecided."""
        try:
            with self.started(scenario, seed, without, cancelled=cancelled) as machine:
                while isinstance(message := machine.receive(), Said):
                    self.show(message, emit)
                if not isinstance(message, Played):
                    raise GuestEnded("the guest has sent no result: report it")
        except GuestEnded as error:
            return Result(
                title=scenario.title, world=WORLD, seed=seed, verdict=Verdict(undecided=(str(error),))
            )
        project = _hash(
            self._inputs["project"], self._request(scenario, without).scenario, self._model, without
        )
        self._last = last = result_of(message, self._inputs | {"project": project}), message
        return last[0]

    def show(self, said: Said, emit: Emit) -> None:
        """Pass a line of progress on, unless ``emit`` ignores it."""
        if said.at is not None:
            emit(said.at, said.what)
        elif emit is not ignore:
            self._progress.log(said.what)

    def replayed(self, scenario: Scenario, result: Result, without: Sequence[str] = ()) -> Result:
        """Play a failed seed again, and add the first difference between the two runs, if there is one."""
        if result.guest is None or not result.verdict.findings:
            return result
        self._progress.status(f"Playing seed {result.seed} again, to see that it repeats")
        kept, again = self._last, self.play(scenario, result.seed, without=without)
        self._progress.status("")
        if kept and kept[0].guest == result.guest:
            self._last = kept
        if again.guest is None:
            differs = f"The seed was played again, and that run did not end: {again.undecided[0]}."
        elif again.guest.inputs != result.guest.inputs:  # another machine has played it
            if again.verdict.findings:
                return self.replayed(scenario, again, without)
            differs = f"The seed does not fail on this machine: {again.guest.difference(result.guest.id)}."
        elif again.guest.id == result.guest.id:
            return structs.replace(result, run_log=(), guest=structs.replace(result.guest, has_repeated=True))
        else:
            differs = first_difference(result.run_log, again.run_log) or (
                "The same seed gave another fingerprint when it was played again, so it may not repeat."
            )
        return structs.replace(result, run_log=(), replay_differs=differs)

    def recording(self, scenario: Scenario, result: Result, without: Sequence[str] = ()) -> Recording:
        """Return the journal and the logs of a run. Unless it was the last one, it is played again."""

        def is_kept() -> bool:
            run = self._last and self._last[0].guest
            return bool(run and result.guest and run.id == result.guest.id)

        if result.guest is not None and not is_kept():
            self.play(scenario, result.seed, without=without)
        if self._last is not None and is_kept():
            return recording_of(self._last[1])
        empty = Recording()
        empty.printed = replace(empty.printed, gaps=(Gap("", "the run did not end, or did not repeat"),))
        return empty

    def explore(
        self, scenario: Scenario, seeds: Iterable[int], machines: Executor | None = None
    ) -> Generator[Result, None, None]:
        """Play the seeds, one guest on each processor, and yield their results in order."""
        if machines is not None:
            one = partial(
                _elsewhere,
                written(scenario),
                json.dumps(self.model),
                self._cluster,
                self._inputs["project"],
                os.urandom(8),
            )
            yield from play_seeds_on(machines, one, seeds)
            return
        pool, cancelled = ThreadPoolExecutor(count := len(processors_for())), threading.Event()
        try:
            yield from in_order(pool, partial(self.play, scenario, cancelled=cancelled), seeds, 2 * count)
        finally:
            cancelled.set()
            pool.shutdown(cancel_futures=True)

    def _request(self, scenario: Scenario, without: Sequence[str]) -> Play:
        settings = {name: value for name, value in scenario.settings.items() if name not in FROM_ENVIRONMENT}
        settings |= {"python": self._python} if "python" in self._images.built_in else {}
        text = written(
            structs.replace(scenario, settings=settings, compose=scenario.compose and "compose.yaml")
        )
        model = json.dumps(self._model)
        for name, tag in self._images.renamed.items():
            text, model = text.replace(name, tag), model.replace(name, tag)
        return Play(
            text, json.loads(model), tuple(self._images.stored), tuple(self._boot.shared), tuple(without)
        )


def has_internet() -> bool:
    """Return whether nodes, and so also Shoal, may download. Raises InvalidParameter."""
    text = os.environ.get(name := f"{ENVIRONMENT_PREFIX}INTERNET") or "true"
    try:
        return bool(converted(text, bool))
    except ValueError:
        raise InvalidParameter(f'{name} must be true or false, not "{text}"') from None


def _hash(*parts: object) -> str:
    return hashlib.sha256(msgspec.msgpack.encode(parts)).hexdigest()


def _processor() -> list[str]:
    """Return what programs can learn of the processor, and whether `cpuid` can be trapped."""
    text = Path("/proc/cpuinfo").read_text().partition("\n\n")[0]
    return re.findall(r"^(?:vendor_id|cpu family|model|stepping)\s*:.*|\bcpuid_fault\b", text, re.MULTILINE)


@lru_cache(maxsize=1)
def _on_worker(text: str, model: str, cluster: str, _command: bytes) -> Experiment:
    """``_command`` differs for each command, since files may have changed in between."""
    return Experiment(parse(text), cluster=cluster, model=json.loads(model))


def _elsewhere(text: str, model: str, cluster: str, files: str, command: bytes, seed: int) -> Result:
    """Play one seed on a worker of Dask, with a kernel and images of its own."""
    experiment = _on_worker(text, model, cluster, command)
    if experiment._inputs["project"] != files:
        raise Unsupported(f"the worker on {os.uname().nodename} has other mounted files: copy yours there")
    return experiment.play(parse(text), seed)
