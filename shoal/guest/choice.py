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
        # The simulator has no other images. In a service or a step, a scenario may mean one to be missing.
        if not guest and all(catalogue.find(one.image) for one in scenario.containers.values()):
            return scenario, False
    from shoal.cluster.testbed.compose import read_model  # slow to import

    return load(file, read_model=read_model), True
