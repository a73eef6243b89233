"""Takes examples of each fault from its command's help, so that tests meet a new fault by themselves."""

import re
from unittest.mock import patch

from click.testing import CliRunner

from shoal.cli.commands.chaos import command
from shoal.node.chaos.kinds import Kind
from shoal.scenario.schema.fault_steps import FAULT_STEPS
from shoal.scenario.schema.step import FaultStep


def step_of(arguments: str) -> FaultStep:
    """Return the step that `shoal chaos ARGUMENTS` would inject."""
    with patch("shoal.cli.fault_injection.inject_and_print_fault") as inject:
        done = CliRunner().invoke(command, arguments, catch_exceptions=False)
    assert done.exit_code == 0, done.output
    return inject.call_args.args[1]


def examples_of(row: type[FaultStep]) -> list[FaultStep]:
    """Return the examples of a step's command. A step without a command is taken with its defaults."""
    if row.command is None:
        return [row(at=0, lasts=1)]
    return [
        step_of(line) for line in re.findall(r"shoal chaos (.*?)(?:  .*)?$", row.command.help, re.MULTILINE)
    ]


EXAMPLES = [
    step
    for row in FAULT_STEPS
    if row.to_impairment is not FaultStep.to_impairment
    for step in examples_of(row)
]
EXAMPLE_KINDS: list[Kind] = list(dict.fromkeys(step.to_impairment() for step in EXAMPLES))
