"""Creates the engine that was chosen for a scenario: the simulator or the guest kernel."""

from pathlib import Path

from shoal.engines.choice import EngineChoice
from shoal.engines.engine import Engine, EngineOptions
from shoal.engines.simulator.engine import SimulatorEngine
lazy from shoal.engines.guest.engine import GuestKernelEngine


def create_engine(file: Path, options: EngineOptions, choice: EngineChoice) -> Engine:
    """Create the chosen engine for a scenario file. The caller must close the engine after use."""
    if not choice.is_guest:
        return SimulatorEngine(file, options, choice)
    return GuestKernelEngine(file, options, choice)
