"""Reads the grid of a sweep from a scenario file."""

from pathlib import Path

from shoal.scenario.files.grid import KEY, grid_of, grid_problems, names_in
from shoal.scenario.files.grid import Grid as Grid
from shoal.scenario.files.grid import Point as Point
from shoal.scenario.files.grid import describe_point as describe_point
from shoal.scenario.files.grid import quantity_of as quantity_of
from shoal.scenario.files.load import parse_scenario_file, read_file
from shoal.scenario.files.located_yaml import raise_first_problem
from shoal.scenario.files.project_reader import ReadModel
from shoal.scenario.schema.variables import variable_values_for_seed


def read_grid(path: Path, read_model: ReadModel | None = None) -> Grid:
    """Return the values that a scenario file varies. Raises ScenarioError, Unsupported.

    With ``read_model``, a name that neither the scenario nor its Compose project uses is an error.
    """
    parsed, positions = parse_scenario_file(path)
    raise_first_problem(grid_problems(parsed), str(path), positions)
    grid = grid_of(parsed)
    if not grid.values or read_model is None:
        return grid
    used = names_in(parsed)
    for name, values in grid.values.items():
        if name not in used and values[1:] and not _changes_project(path, grid, name, read_model):
            reason = (
                f"{values[0]} and {values[1]} give the same run: write ${{{name}}} here or in the project"
            )
            raise_first_problem([((KEY, name), reason)], str(path), positions)
    return grid


def _changes_project(path: Path, grid: Grid, name: str, read_model: ReadModel) -> bool:
    first = next(grid.points())
    scenario, _ = read_file(path, quiet=True, allow_local=True, read_model=read_model, point=first)
    files = [path.parent / file for file in scenario.compose_files]
    variables = variable_values_for_seed(scenario, 0)
    one, other = (read_model(files, variables=variables | {name: value}) for value in grid.values[name][:2])
    return one != other
