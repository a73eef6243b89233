"""Defines what the loader of scenarios needs from Compose. docker/compose/scenario_project.py provides it."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Protocol

from shoal.scenario.schema.model import Scenario
from shoal.scenario.validation.limits import Problem

type ReadModel = Callable[..., Mapping[str, Any]]
"""Returns the project that some Compose files describe. It gets ``variables=`` if there are any."""


class ProjectReader(Protocol):
    """Reads the Compose project of a scenario."""

    @property
    def read_model(self) -> ReadModel:
        """The function that parses Compose files."""

    def apply_to(self, scenario: Scenario, reject: Callable[[Iterable[Problem]], None]) -> Scenario:
        """Check a scenario against its project, and return it with the project's containers filled in.

        ``reject`` gets the problems, and raises if there is one.
        """
