"""Reads and validates the scenario of each point of a sweep, and chooses one engine for all of them."""

import functools
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace

from shoal.engines.choice import EngineChoice, load_scenario_and_choose_engine, require_engine
from shoal.engines.progress import without_repeats
from shoal.engines.sweep.plan import SweepRequest
from shoal.scenario.files.grid import Point
from shoal.scenario.files.load import ScenarioError, read_file, read_text, resolve_references
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.random_latencies import for_repetition
from shoal.scenario.schema.variables import variable_values_for_seed
from shoal.scenario.validation.problems import acceptance_problems
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.docker.compose.program.reading import read_model
lazy from shoal.docker.compose.scenario_project import ComposeReader
lazy from shoal.engines.live.play import refuse_if_unplayable

VALIDATION_S = 10.0
"""For how long points are validated before the first run. The others are validated when their turn comes."""
CACHED_MAX = 2000


class ChangedScenario(ScenarioError):
    """The scenario's file has changed while its sweep was running."""


@dataclass(frozen=True, slots=True)
class LoadedPoint:
    """The scenario of one point, as it is played."""

    point: Point
    scenario: Scenario
    in_file: Scenario
    """The scenario without the changes that the command has made."""
    model: Mapping[str, Any] | None
    """The parsed Compose project."""
    choice: EngineChoice | None
    """The engine that the point would get by itself; None in a live sweep."""


class PointReader:
    """Reads the points of a sweep. The constructor validates them, and raises ScenarioError, Unsupported."""

    def __init__(self, request: SweepRequest) -> None:
        self._request, self._text = request, read_text(request.file)
        self._cached = functools.lru_cache(CACHED_MAX)(self._read)
        self._is_quiet, self._warn = False, without_repeats(request.options.progress.log)
        self.choice: EngineChoice | None = None
        """The engine for all points; None in a live sweep."""
        self.forces_guest = request.options.guest
        """Whether some point needs --guest to get the engine of the sweep."""
        self.neighbours: list[tuple[str, LoadedPoint]] = []
        """The validated points that differ from the first in one name, each with that name."""
        self._first_point = next(request.grid.points())
        self._validate()
        self.first = self.load(self._first_point)

    def load(self, point: Point) -> LoadedPoint:
        """Return the scenario of a point. Raises ScenarioError, Unsupported."""
        loaded = self._cached(tuple(point.items()))
        if self.choice and loaded.choice and loaded.choice.is_guest != self.choice.is_guest:
            raise ScenarioError(f"this point plays {loaded.choice}: start a new sweep with --guest")
        return loaded

    def _validate(self) -> None:
        deadline = time.monotonic() + VALIDATION_S
        choices: dict[bool, EngineChoice] = {}
        for name, point in self._points_to_validate():
            loaded = self.load(point)
            if name:
                self.neighbours.append((name, loaded))
            if loaded.choice:
                choices.setdefault(loaded.choice.is_guest, loaded.choice)
            if time.monotonic() > deadline:
                break
        if len(choices) > 1:  # one table must not mix two engines
            self.forces_guest = True
            self._cached.cache_clear()
            self.neighbours = [(name, self.load(loaded.point)) for name, loaded in self.neighbours]
        self.choice = choices.get(True) or choices.get(False)

    def _points_to_validate(self) -> Iterator[tuple[str, Point]]:
        """Yield the first point, then each other value once, with its name, and then all combinations."""
        yield "", self._first_point
        values = self._request.grid.values
        for place in range(1, max(map(len, values.values()), default=0)):
            for name in values:
                if place < len(values[name]):
                    yield name, {**self._first_point, name: values[name][place]}
        for point in self._request.grid.points():
            yield "", point

    def _read(self, values: tuple[tuple[str, str], ...]) -> LoadedPoint:
        request, options, point = self._request, self._request.options, dict(values)
        if read_text(request.file) != self._text:
            raise ChangedScenario(f"{request.file} has changed during the sweep: undo that, and resume it")
        in_file, choice = self._read_live(point) if request.is_live else self._read_virtual(point)
        self._is_quiet = True
        scenario = replace(
            for_repetition(in_file),
            settings={**in_file.settings, **options.python},
            accept=tuple(dict.fromkeys((*in_file.accept, *options.accept))),
        )
        for reason in _problems_of_repeating(scenario):
            raise ScenarioError(f"{request.file}: {reason}")
        if request.is_live:
            refuse_if_unplayable(scenario, options.cluster, allow_local=options.allow_local)
        model = None
        if scenario.compose:
            variables = variable_values_for_seed(scenario, 0)
            model = read_model(scenario.compose_files, self._warn, variables=variables)
        return LoadedPoint(point, scenario, in_file, model, choice)

    def _read_live(self, point: Point) -> tuple[Scenario, None]:
        file, allow_local = self._request.file, self._request.options.allow_local
        scenario, positions = read_file(
            file, quiet=self._is_quiet, allow_local=allow_local, read_model=read_model, point=point
        )
        return resolve_references(scenario, positions, file, projects=ComposeReader(read_model)), None

    def _read_virtual(self, point: Point) -> tuple[Scenario, EngineChoice]:
        file, options = self._request.file, self._request.options
        scenario, choice = load_scenario_and_choose_engine(
            file,
            guest=self.forces_guest,
            has_cluster=bool(options.cluster),
            local_images=options.local_images,
            allow_local=options.allow_local,
            point=point,
            quiet=self._is_quiet,
        )
        require_engine(scenario, choice, f'"{suggested_command(f"play {file}")}"')
        return scenario, choice


def _problems_of_repeating(scenario: Scenario) -> Iterator[str]:
    if scenario.finding is not None:
        yield "a saved finding measures nothing: play it without --repeat"
    for name, values in scenario.variables.items():
        if len({*map(str, values)}) > 1:
            yield f"the seed chooses the value of {name}, so repetitions would mix them: move it to `vary`"
    for _, reason in acceptance_problems(scenario):
        yield reason
