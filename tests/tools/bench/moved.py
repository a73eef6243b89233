"""Finds the modules that lie in other folders in the release than in this checkout. Both versions run it."""

import importlib.util

if importlib.util.find_spec("shoal.system") is None:
    from shoal.guest.choice import load_scenario_and_choose_engine
    from shoal.guest.experiment import Experiment
    from shoal.guest.kernel import build
    from shoal.simulator import loop
    from shoal.simulator.world import World
else:
    from shoal.engines.choice import load_scenario_and_choose_engine
    from shoal.engines.guest.experiment import Experiment
    from shoal.engines.guest.kernel import build
    from shoal.engines.simulator import loop
    from shoal.engines.simulator.world import World

__all__ = ["Experiment", "World", "build", "load_scenario_and_choose_engine", "loop"]
