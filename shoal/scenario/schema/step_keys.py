"""Reads the keys that only some kinds of step have. For any other step, the result is empty.

The kinds are listed, so that mypy checks each access. A test fails if a list lacks a kind that has the key.
"""

from shoal.scenario.schema import model, swarm_steps
from shoal.scenario.schema.crash_point import CrashPoint
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.step import FaultStep, Step

StepWithContainer = (
    model.LifecycleStep
    | model.ExecStep
    | model.DiskStep
    | model.DamageStep
    | model.CommandStep
    | model.RemoveStep
    | model.StopStep
    | model.ConnectStep
    | model.DisconnectStep
)
StepWithContainers = FaultStep | model.LifecycleStep | model.WaitStep
StepWithNode = model.LifecycleStep | model.DiskStep | swarm_steps.UpdateNodeStep | swarm_steps.RemoveNodeStep
StepWithOn = (
    FaultStep | model.ExpectStep | model.CreateNetworkStep | model.RemoveNetworkStep | swarm_steps.SwarmStep
)
StepWithService = (
    model.ExpectStep
    | swarm_steps.UpdateServiceStep
    | swarm_steps.ScaleStep
    | swarm_steps.RollbackStep
    | swarm_steps.RemoveServiceStep
)
StepWithName = (
    model.CreateNetworkStep | model.RemoveNetworkStep | model.RunStep | swarm_steps.CreateServiceStep
)
StepWithFails = (
    model.CreateNetworkStep
    | model.RemoveNetworkStep
    | model.RunStep
    | model.RemoveStep
    | model.ConnectStep
    | model.DisconnectStep
    | swarm_steps.SwarmStep
)


def container_of(step: Step) -> str:
    """Return the name of the existing container that a step acts on."""
    return step.container if isinstance(step, StepWithContainer) else ""


def node_of(step: Step) -> str:
    """Return the name of the node that a step acts on."""
    return step.node if isinstance(step, StepWithNode) else ""


def service_of(step: Step) -> str:
    """Return the name of the existing service that a step changes or checks."""
    return step.service if isinstance(step, StepWithService) else ""


def name_of(step: Step) -> str:
    """Return the name of the object that a step creates, or of the network that it removes."""
    return step.name if isinstance(step, StepWithName) else ""


def source_of(step: Step) -> str:
    """Return the container from which an `expect` step sends its requests (the key `from`)."""
    return step.source if isinstance(step, model.ExpectStep) else ""


def container_fields_of(step: Step) -> dict[str, object]:
    """Return the values of all fields that can name existing containers."""
    return {
        "container": container_of(step),
        "containers": step.containers if isinstance(step, StepWithContainers) else (),
        "to": step.to if isinstance(step, FaultStep | model.ExpectStep) else (),
        "source": source_of(step),
    }


def node_fields_of(step: Step) -> dict[str, object]:
    """Return the values of all fields that can name nodes."""
    return {
        "node": node_of(step),
        "nodes": step.nodes if isinstance(step, model.LifecycleStep) else (),
        "on": step.on if isinstance(step, StepWithOn) else (),
        "peers": step.peers if isinstance(step, FaultStep) else (),
        "groups": step.groups if isinstance(step, PartitionStep) else (),
    }


def expected_error_of(step: Step) -> str:
    """Return the text with which a step's request must fail (the key `fails`)."""
    return step.fails if isinstance(step, StepWithFails) else ""


def crash_point_of(step: Step) -> CrashPoint | None:
    """Return the crash point of a `kill`."""
    return step.point if isinstance(step, model.KillStep) else None


def is_optional(step: Step) -> bool:
    """Return whether the run may pass although the step cannot be done."""
    return isinstance(step, model.LifecycleStep | model.CommandStep | model.WaitStep) and step.optional
