"""Validates a scenario's background traffic, its watches, and the roles that refer to those watches."""

from collections.abc import Collection, Iterator

from shoal.scenario.results.samples import SAMPLES_MAX
from shoal.scenario.schema.model import ALLOWANCES, FAILOVER, WRITE, Scenario, WaitStep
from shoal.scenario.schema.planned import can_observe_successful_requests, planned_duration_of
from shoal.scenario.schema.roles import is_role, role_problems, step_role_problems, watch_problems
from shoal.scenario.validation.limits import Problem
from shoal.scenario.validation.traffic import CLIENTS_MAX, traffic_problems

NO_WRITER = "nothing writes: add a workload to traffic, or a model to judge"


def unknown_exempted_name_problems(scenario: Scenario, names: Collection[str]) -> Iterator[Problem]:
    """Yield (path, message) for each name in a key such as `may_crash` that is not among ``names``."""
    for key in ALLOWANCES:
        allowance = getattr(scenario, key)
        if allowance is None or isinstance(allowance, bool):
            continue
        for name in allowance:
            if name not in names and f"{name}-1" not in names:  # a Compose service with replicas
                yield (
                    (key,),
                    f'there is no container or service "{name}": write one of {", ".join(sorted(names))}',
                )


def traffic_and_watch_problems(scenario: Scenario) -> Iterator[Problem]:
    """Yield (path, message) for each error in the traffic, the watches and the roles of a scenario."""
    for number, traffic in enumerate(scenario.traffic):
        for path, reason in traffic_problems(traffic):
            yield ("traffic", number, *path), reason
        if any(map(is_role, traffic.targets)):
            yield ("traffic", number, "to"), "only steps and chaos can name a role: write a name"
        if traffic.model and not (scenario.lasts or scenario.timeline or scenario.chaos):
            yield ("traffic", number), "the scenario ends at once: give the workload time, as in lasts: 10s"
    if sum(traffic.client_count for traffic in scenario.traffic) > CLIENTS_MAX:
        yield ("traffic",), f"all workloads together have at most {CLIENTS_MAX} clients"
    yield from _request_count_problems(scenario)
    for name, watch in scenario.watch.items():
        yield from ((("watch", name, key), reason) for key, reason in watch_problems(watch))
    for number, step in enumerate(scenario.timeline):
        yield from ((("timeline", number), reason) for reason in step_role_problems(step, scenario.watch))
        if (
            isinstance(step, WaitStep)
            and step.until in (WRITE, FAILOVER)
            and not can_observe_successful_requests(scenario)
        ):
            yield ("timeline", number, "until"), NO_WRITER
    for number, chaos in enumerate(scenario.chaos):
        for role in filter(is_role, (*chaos.nodes, *chaos.containers)):
            for reason in role_problems(role, scenario.watch):
                yield ("chaos", number), reason


def _request_count_problems(scenario: Scenario) -> Iterator[Problem]:
    """Refuse traffic that would send more requests than a run can keep."""
    entries = [
        traffic for traffic in scenario.traffic if not (traffic.model or any(traffic_problems(traffic)))
    ]
    per_s = sum(1 / traffic.every_s for traffic in entries)
    lasts_s = max(
        [planned_duration_of(scenario), *(chaos.until_s(scenario.lasts) for chaos in scenario.chaos)]
    )
    if per_s * lasts_s >= SAMPLES_MAX:
        count = f"{per_s * lasts_s:,.0f} requests in {lasts_s:g} s"
        yield ("traffic",), f"this makes {count}, and a run keeps fewer than {SAMPLES_MAX:,}: send fewer"
