"""Decides whether a scenario tests that data survive a power failure."""

from shoal.scenario.schema import model
from shoal.scenario.schema.declared import node_names
from shoal.scenario.schema.expect_step import ExpectStep
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.scenario.validation.data_folders import has_data_folders


def watches_volumes(scenario: model.Scenario) -> bool:
    """Return whether all volumes of real programs must lose unsynced data, even those without `data`.

    Other scenarios keep their plain volumes, whose speed is real. The answer is the same for all seeds.
    """
    return checks_data(scenario) and (has_data_folders(scenario) or _may_kill_host(scenario))


def checks_data(scenario: model.Scenario) -> bool:
    """Return whether a scenario has a check that could notice lost data."""
    if scenario.judge or any(traffic.model for traffic in scenario.traffic):
        return True
    if any(watch.never_falls or watch.same_at_end for watch in scenario.watch.values()):
        return True
    if any(isinstance(step, model.ExecStep) and not step.may_fail for step in scenario.timeline):
        return True
    fetches = [step for step in scenario.timeline if isinstance(step, ExpectStep) and step.fetches]
    methods = [request.method for request in fetches] + [request.method for request in scenario.traffic]
    bodies = [request.body for request in fetches] + [request.body for request in scenario.traffic]
    has_writes = bool(scenario.setup) or any(bodies) or not {*methods} <= {None, "GET", "HEAD"}
    reads = [entry for entry in scenario.traffic if entry.kind == "fetch" and entry.body is None]
    has_reads = bool(fetches) or any(entry.method in (None, "GET", "HEAD") for entry in reads)
    return has_reads and has_writes


def _may_kill_host(scenario: model.Scenario) -> bool:
    targets = {name for chaos in scenario.chaos for name in chaos.nodes}
    if isinstance(scenario, ScenarioWithChangedFaults):
        targets |= scenario.targets & {*node_names(scenario), "all"}
    kills = (step for step in scenario.timeline if isinstance(step, model.KillStep))
    return bool(targets) or any(step.node or step.nodes for step in kills)
