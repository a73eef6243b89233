"""Finds the command that shows the packet at which a check of a network lab has failed."""

import shlex

from shoal.course.lab import Condition
from shoal.runs.checks.expectations import FailedProbe
from shoal.scenario.schema.model import RunStep

STAND_IN = "look"


def command_to_look_at(probe: FailedProbe, condition: Condition) -> str:
    """Return a shell command that traces a failed probe again, on the student's cluster."""
    made = {step.name: step.container for step in condition.steps if isinstance(step, RunStep)}
    source = STAND_IN if probe.source in made else probe.source
    trace = shlex.join(["shoal", "trace", f"{probe.node}/{source}", probe.destination])
    if probe.source not in made:
        return trace
    # The check has made its container in a copy of the cluster, so the student needs a container like it.
    networks = [f"--network={name}" for name in made[probe.source].joined_networks]
    run = shlex.join(["docker", "run", "-d", "--name", STAND_IN, *networks, "alpine", "sleep", "999"])
    return f'(eval "$(shoal env {probe.node})"; {run} && {{ {trace}; docker rm -f {STAND_IN}; }})'
