"""Validates the `figures` of `exec` steps, whose names become columns of runs.csv."""

import re
from collections.abc import Iterator

from shoal.scenario.results import columns
from shoal.scenario.results.printed_figures import check_pattern
from shoal.scenario.schema.model import ExecStep, Scenario
from shoal.scenario.validation.limits import Key, Problem

FIGURES_MAX = 100
_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_]{0,63}")
_OPEN_COLUMNS = (*columns.FIGURES, "recovery_s")
"""The columns that a generator may fill, unless the scenario has `traffic`, which fills them."""


def figure_problems(step: ExecStep, key: Key) -> Iterator[Problem]:
    """Yield (path, message) for each error in the `figures` of one step."""
    if len(step.figures) > FIGURES_MAX:
        yield (*key, "figures"), f"a step has at most {FIGURES_MAX} figures"
    for name, pattern in step.figures.items():
        place = (*key, "figures", name)
        if not _NAME.fullmatch(name):
            yield place, "a figure's name has up to 64 letters, digits and _, as in latency_s"
        elif columns.is_column(name) and name not in _OPEN_COLUMNS:
            yield place, f"the CSV files have a column {name} of their own: choose another name"
        try:
            check_pattern(pattern)
        except ValueError as error:
            yield place, str(error)


def figure_name_problems(scenario: Scenario) -> Iterator[Problem]:
    """Yield (path, message) for each figure whose column something else in the scenario fills."""
    taken: dict[str, str] = {}
    if scenario.traffic:
        taken |= dict.fromkeys(_OPEN_COLUMNS, "`traffic`")
    for number, step in enumerate(scenario.timeline):
        if not isinstance(step, ExecStep):
            continue
        for name in step.figures:
            if name in taken:
                reason = f"{taken[name]} fills the column {name}: choose another name, such as own_{name}"
                yield ("timeline", number, "figures", name), reason
            taken[name] = "an earlier step"
