"""Keeps the checks of a student's live cluster from destroying what she has built there.

A live cluster cannot be copied. A restart would remove a container with --rm, and end the processes and
routes that she has added by hand.
"""

from collections.abc import Collection, Sequence

from msgspec.structs import asdict, replace

from shoal.course.grade import ConditionOutcome, Examine, LabCheckResult
from shoal.course.lab import Condition, Lab
from shoal.node.model.gaps import Gap
from shoal.scenario.results.gaps import doubts_from
from shoal.scenario.schema import model, swarm_steps
from shoal.scenario.schema.step import Step

CREATING = model.RunStep | model.CreateNetworkStep | swarm_steps.CreateServiceStep
DESTROYING = (
    *(model.KillStep, model.RestartStep, model.StopStep, model.RemoveStep, model.DisconnectStep),
    *(model.DiskStep, model.DamageStep, model.CommandStep, model.RemoveNetworkStep),
    *(swarm_steps.RemoveServiceStep, swarm_steps.RemoveNodeStep),
)
SPARED = Gap(
    "dropped",
    "the checks do not stop or remove what you have built in a live cluster",
    "write your commands into answer.sh, which then decides this check in a new cluster",
)


def without_harm(examine: Examine, lab: Lab) -> Examine:
    """Return a function that leaves a condition undecided if it could destroy her work.

    So are all later conditions, because they count on what that one would have done.
    """
    steps = [step for condition in lab.all_check_conditions() for step in condition.steps]
    of_checks = {step.name for step in steps if isinstance(step, CREATING)}
    has_spared = False

    def examine_unless_harmful(condition: Condition) -> ConditionOutcome:
        nonlocal has_spared
        has_spared |= any(_destroys(step, of_checks) for step in condition.steps)
        return ConditionOutcome(doubts_from([SPARED])) if has_spared else examine(condition)

    return examine_unless_harmful


def _destroys(step: Step, of_checks: Collection[str]) -> bool:
    fields = asdict(step)
    target = fields.get("container") or fields.get("service") or fields.get("name")
    return isinstance(step, DESTROYING) and target not in of_checks


def with_marks_of_script(
    of_cluster: Sequence[LabCheckResult], of_script: Sequence[LabCheckResult]
) -> tuple[LabCheckResult, ...]:
    """Return the marks of her cluster, with those of answer.sh in place of the undecided ones."""
    marks = []
    for own, scripted in zip(of_cluster, of_script, strict=True):
        if not own.undecided:
            marks.append(own)
        elif scripted.state == "passed":
            marks.append(scripted)
        else:  # `look` would show a packet of her own cluster
            marks.append(replace(scripted, why=f"In a new cluster, after answer.sh: {scripted.why}", look=""))
    return tuple(marks)
