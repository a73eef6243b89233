"""Defines --repeat and --vary, and decides whether a command plays a sweep or only one of its points."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

lazy from shoal.docker.compose.program.reading import read_model
lazy from shoal.scenario.files.compose_files import is_compose_project
lazy from shoal.scenario.files.grid import KEY
lazy from shoal.scenario.files.load import read_text
lazy from shoal.scenario.files.vary import Grid, read_grid

OF_ONE_SCENARIO = (
    *("seeds", "budget", "keep_going", "shrink", "reconvergence"),
    *("trace", "debug", "stop_at", "without", "replay"),
)
"""The options that search one scenario, or look into one run."""


def add_sweep_options(command: Callable[..., int]) -> Callable[..., int]:
    """Add --repeat and --vary to a click command."""
    repeat = click.option(
        "--repeat",
        type=click.IntRange(min=1),
        metavar="COUNT",
        help="Measure: play each combination of `vary` this often, with the seeds from 1 or --seed.",
    )
    vary = click.option(
        "--vary",
        multiple=True,
        metavar="NAME=VALUES",
        help="Use these values for a name of `vary`, as in loss=1%,5%. Can be repeated.",
    )
    return repeat(vary(command))


def is_given(option: str) -> bool:
    """Return whether the user has written an option, even with its default value."""
    return click.get_current_context().get_parameter_source(option) is ParameterSource.COMMANDLINE


def grid_from_options(file: Path, options: Mapping[str, Any]) -> Grid:
    """Return the values that a file varies, after --vary. Raises ScenarioError, Unsupported, UsageError."""
    if not (options["repeat"] or options["vary"]):
        # A pipe can be read only once, and a long scenario takes seconds to parse.
        if not file.is_file() or is_compose_project(file) or KEY not in read_text(file):
            return Grid({})
    elif is_compose_project(file):
        raise click.UsageError(
            f'--repeat and --vary need a scenario: write one with "compose: ./{file.name}" and `traffic`'
        )
    elif file.exists() and not file.is_file():
        raise click.UsageError(f"--repeat and --vary read the scenario several times: save {file} as a file")
    grid = read_grid(file, _read_model)
    try:
        return grid.narrowed(_parse_values(options["vary"], grid))
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--vary") from None


def _read_model(files: Sequence[Path], variables: Mapping[str, str] | None = None) -> Mapping[str, Any]:
    return read_model(files, variables=variables)  # only a scenario with a project imports it


def _parse_values(texts: Sequence[str], grid: Grid) -> dict[str, list[str]]:
    chosen: dict[str, list[str]] = {}
    for text in texts:
        name, has_sign, values = text.partition("=")
        if not has_sign:
            raise ValueError(f'write NAME=VALUE, as in loss=5%, not "{text}"')
        is_whole = values in grid.values.get(name, ())  # a value of the file can have commas of its own
        chosen.setdefault(name, []).extend([values] if is_whole else map(str.strip, values.split(",")))
    return chosen


def is_sweep(grid: Grid, options: Mapping[str, Any]) -> bool:
    """Return whether a command plays a sweep. Raises UsageError if it does, with an option that cannot.

    If --vary leaves one point, and there is no --repeat, that point is an ordinary scenario.
    """
    if not options["repeat"] and (not grid.values or (options["vary"] and grid.size == 1)):
        return False
    remedies = ["leave out --repeat"] if options["repeat"] else []
    if grid.size > 1 or (grid.values and not options["vary"]):
        first = " ".join(f"--vary {name}={values[0]}" for name, values in grid.values.items())
        remedies.append(f"choose one point, as with {first}")
    for name in filter(is_given, OF_ONE_SCENARIO):
        instead = "a sweep has --repeat for that. To search" if name == "seeds" else "to use it"
        raise click.UsageError(
            f"--{name.replace('_', '-')} does not work in a sweep: {instead}, {' and '.join(remedies)}"
        )
    if options.get("random_latencies"):
        raise click.UsageError("a sweep measures the network as written: leave out --random-latencies")
    return True
