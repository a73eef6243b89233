"""Describes the steps of a timeline, each in one short line."""

import shlex

from msgspec.structs import replace

from shoal.node.chaos.durations import span
from shoal.node.chaos.faults import Direction
from shoal.scenario.schema import model
from shoal.scenario.schema import swarm_steps as swarm
from shoal.scenario.schema.fault_steps import LinkDownStep, PartitionStep
from shoal.scenario.schema.fault_text import describe_scope
from shoal.scenario.schema.step import FaultStep, Step


def describe_step(step: Step) -> str:
    """Return a one-line description of a timeline step, for progress output and reports."""
    if isinstance(step, FaultStep):
        return f"{step.describe()}{describe_scope(step)} for {span(step.lasts)}"
    if isinstance(step, model.ExpectStep):
        return _describe_expectation(step)
    if isinstance(step, swarm.SwarmStep):
        return (f"{step.on}: " if step.on else "") + _describe_swarm_step(step)
    if isinstance(step, model.LifecycleStep) and (several := step.nodes or step.containers):
        names = f"{several} of the hosts" if isinstance(several, str) else ", ".join(several)
        names = f"{step.pick} of {names}" if step.pick else names
        return describe_step(
            replace(step, nodes=(), containers=(), **{"node" if step.nodes else "container": names})
        )
    match step:
        case model.DamageStep():
            what = (
                f"{step.flip:,} of its bits flip"
                if step.flip
                else f"its last {step.truncate:,} bytes are cut off"
            )
            return f"{step.file} in {step.container} is damaged: {what}"
        case model.CommandStep():
            what = f"in {step.container}: {shlex.join(step.command)}"
            return f"{what} for {span(step.lasts)}" if step.lasts else what
        case model.KillStep():
            return _describe_kill(step)
        case model.StartStep():
            return f"{step.target_name} is started"
        case model.PauseStep():
            return f"{step.target_name} freezes for {span(step.lasts)}"
        case model.RestartStep(new_container=True):
            return f"{step.target_name} is replaced by a new container"
        case model.RestartStep():
            return f"{step.target_name} is restarted{' without its files' if step.loses_files else ''}"
        case model.DiskStep():
            slow = f"{span(step.delay)} slower" if step.delay is not None else ""
            broken = "full" if step.full else ""
            if step.failing:
                broken = "failing"
            what = " and ".join(part for part in (slow, broken) if part)
            return f"the disk of {step.node or step.container} is {what} for {span(step.lasts)}"
        case model.WaitStep(until=model.WRITE):
            return f"wait up to {span(step.within)} for a new write"
        case model.WaitStep(until=model.FAILOVER):
            return f"wait up to {span(step.within)} for a write on the other side"
        case model.WaitStep():
            where = f" in {', '.join(step.containers)}" if step.containers else ""
            count = "" if step.count is None else f" (exactly {step.count})"
            return f"wait up to {span(step.within)} until {step.until}{where}{count}"
        case model.HealStep():
            return f"heal {', '.join(step.ids) or 'everything'}"
        case model.CreateNetworkStep():
            return f"{step.on}: docker network create -d {step.network.driver} {step.name}"
        case model.RemoveNetworkStep():
            return f"{step.on}: docker network rm {step.name}"
        case model.RunStep():
            return f"{step.container.on}: docker run --name {step.name} {step.container.image}"
        case model.RemoveStep():
            return f"docker rm -f {step.container}"
        case model.StopStep():
            return f"docker stop {step.container}"
        case model.ConnectStep():
            return f"docker network connect {step.network} {step.container}"
        case model.DisconnectStep():
            return f"docker network disconnect {step.network} {step.container}"
        case model.ExecStep():
            within = f" within {span(step.within)}" if step.within else ""
            background = " in the background" if step.background else ""
            where = "on this machine:" if step.local else f"docker exec {step.container}"
            return f"{where} {shlex.join(step.command)}{within}{background}"
    raise AssertionError(f"{type(step).__name__} has no description")


def describe_absence(step: Step) -> tuple[tuple[str, ...], str]:
    """Return whom a fault takes away, and what happens to them, as in "cut off"; nothing for other steps."""
    match step:
        case model.KillStep():
            return (step.target_name,), "without power" if step.node or step.power else "killed"
        case model.PauseStep():
            return (step.target_name,), "frozen"
        case model.RestartStep(new_container=True):
            return (step.target_name,), "replaced, as by `docker compose down` and `up`"
        case model.RestartStep():
            return (step.target_name,), "restarted without files" if step.loses_files else "restarted"
        case LinkDownStep() if step.containers:
            return step.containers, "cut off" + (f" from {', '.join(step.networks)}" if step.networks else "")
        case PartitionStep() if not (step.shape or step.flap or step.protocols or step.ports):
            is_one_way = step.one_way or step.direction is not Direction.BOTH
            others = step.to if step.spared is None else ()
            cut = "cut off" + (f" from {', '.join(others or step.peers)}" if others or step.peers else "")
            names = step.groups[0] if step.groups else step.containers or step.on
            return names, f"{cut} in one direction" if is_one_way else cut
    return (), ""


def _describe_kill(step: model.KillStep) -> str:
    what = (
        f"{step.target_name} loses its power" if step.node or step.power else f"docker kill {step.container}"
    )
    if step.disk == "ext4":
        what += " on ext4"
    if step.lasts:
        what += f" for {span(step.lasts)}"
    if step.point:
        what += f", {step.point.describe()}"
    return f"{what}, and it loses its address" if step.new_address else what


def _describe_swarm_step(step: swarm.SwarmStep) -> str:
    match step:
        case swarm.CreateServiceStep():
            return f"docker service create --name {step.name} {step.service.image}"
        case swarm.UpdateServiceStep():
            return f"docker service update{_service_update_flags(step)} {step.service}"
        case swarm.ScaleStep():
            return f"docker service scale {step.service}={step.replicas}"
        case swarm.RollbackStep():
            return f"docker service rollback {step.service}"
        case swarm.RemoveServiceStep():
            return f"docker service rm {step.service}"
        case swarm.UpdateNodeStep():
            return f"docker node update{_node_update_flags(step)} {step.node}"
        case swarm.RemoveNodeStep():
            return f"docker node rm {'--force ' if step.force else ''}{step.node}"
    raise AssertionError(f"{type(step).__name__} has no description")


def _service_update_flags(step: swarm.UpdateServiceStep) -> str:
    image = f" --image {step.image}" if step.image else ""
    command = f' --args "{shlex.join(step.command)}"' if step.command else ""
    variables = "".join(f" --env-add {name}={value}" for name, value in step.environment.items())
    constraints = "".join(f" --constraint-add {constraint}" for constraint in step.constraints or ())
    health = f' --health-cmd "{step.healthcheck.test}"' if step.healthcheck is not None else ""
    force = " --force" if step.force else ""
    return f"{image}{command}{variables}{constraints}{health}{force}"


def _node_update_flags(step: swarm.UpdateNodeStep) -> str:
    availability = f" --availability {step.availability}" if step.availability else ""
    role = f" --role {step.role}" if step.role else ""
    labels = (
        f" --label-rm {name}" if value is None else f" --label-add {name}={value}"
        for name, value in step.labels.items()
    )
    return f"{availability}{role}{''.join(labels)}"


def _describe_service_expectation(step: model.ExpectStep) -> str:
    parts = []
    if step.converged:
        parts.append("has converged")
    if step.running is not None:
        parts.append(f"has {step.running} running tasks")
    if step.on is not None:
        parts.append(f"runs on {', '.join(step.on) or 'no host'}")
    if step.update is not None:
        parts.append(f"has the update state {step.update}")
    if step.task_error:
        parts.append(f'has the error "{step.task_error}"')
    return f"service {step.service} {' and '.join(parts)}"


def _describe_expectation(step: model.ExpectStep) -> str:
    parts = [_describe_service_expectation(step)] if step.service else []
    if step.reachable is not None:
        parts.append(f"{step.source} {'reaches' if step.reachable else 'does not reach'} {step.to}")
    if step.resolves:
        answers = "" if step.addresses is None else f" to {', '.join(step.addresses) or 'nothing'}"
        parts.append(f"{step.source} resolves {step.resolves}{answers}")
    if step.http_request.explicit_option_names:
        answer = " or ".join(map(str, step.http_request.expected_statuses)) or "an answer"
        parts.append(f"{step.source} gets {answer} for {step.http_request}")
    elif step.fetches:
        parts.append(f"{step.source} reads {step.fetches}")
    if step.throughput:
        parts.append(f"TCP carries {step.throughput / 1e6:g} Mbit/s from {step.source} to {step.to}")
    if step.converged and not step.service:
        parts.append("all hosts agree")
    if step.no_drops:
        parts.append(f"nothing is dropped as {', '.join(step.no_drops)}")
    if step.drops:
        parts.append(f"something is dropped as {', '.join(step.drops)}")
    within = f" within {span(step.within)}" if step.within else ""
    return f"expect: {' and '.join(parts)}{within}"
