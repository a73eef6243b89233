"""Decides whether the simulator or the guest kernel plays a scenario."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from shoal.node.runtime import catalogue
from shoal.scenario.files.load import ScenarioError, load
from shoal.scenario.schema.model import Scenario


def load_for_virtual_time(file: Path, *, guest: bool = False) -> tuple[Scenario, bool]:
    """Read a scenario, and tell whether the guest kernel plays it. Raises ScenarioError, Unsupported."""
    with suppress(ScenarioError):  # if the file is wrong for the guest kernel too, the second reading says so
        scenario = load(file, simulated=True)
        # The simulator has only built-in images. A step may mean to miss its own.
        at_start = (*scenario.containers.values(), *scenario.services.values())
        if not guest and all(catalogue.find(one.image) for one in at_start):
            return scenario, False
    from shoal.cluster.testbed.compose import read_model  # slow to import

    return load(file, read_model=read_model), True
