"""shoal scenario: validates scenario files, and lists their schema, steps and invariants."""

import json
from dataclasses import asdict
from pathlib import Path
from typing import Any

import click

from shoal.cli.output import CommandGroup, json_option, print_error, print_json, print_next_step, print_table
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.docker.compose.program.reading import InvalidComposeProject, read_model
lazy from shoal.docker.compose.scenario_project import ComposeReader, read_project_with_default_variables
lazy from shoal.docker.compose.servers import ready_client_suggestions
lazy from shoal.judge.values import counted
lazy from shoal.runs.checks.invariants.catalogue import KINDS
lazy from shoal.scenario.files.load import ScenarioError, read_file, resolve_references
lazy from shoal.scenario.files.load_errors import FAULT_KEYS, list_step_syntaxes
lazy from shoal.scenario.files.node_settings import setting_notices
lazy from shoal.scenario.files.vary import Grid, Point, read_grid
lazy from shoal.scenario.schema.json_schema import schema as described
lazy from shoal.scenario.schema.model import Scenario
lazy from shoal.testbed.interface import Unsupported


@click.group(cls=CommandGroup)
def command() -> None:
    """Check scenario files, and show what you can write in them.

    \b
    shoal scenario check examples/partition.yaml
    shoal scenario list-steps
    shoal scenario schema > scenario.schema.json
    """


@command.command()
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path))
@json_option
def check(files: tuple[Path, ...], as_json: bool) -> int:
    """Validate scenario files, and report each error with its line and column.

    Also list the settings that need --allow-local, such as those that start a program or write a file.
    Suggest a ready client for each server that has one.
    """
    checked: list[dict[str, Any]] = []
    for file in files:
        try:
            grid = _read_grid_for_check(file)
            (scenario, suggestions), *others = (
                _load_for_check(file, point) for point in grid.points_to_check()
            )
        except ScenarioError as error:
            print_error(str(error))
            checked.append({"file": str(file), "error": str(error), "settings": []})
            continue
        each = [scenario, *(other for other, _ in others)]
        notices = dict.fromkeys(notice for one in each for notice in setting_notices(one.settings))
        checked.append({"file": str(file), "error": "", "settings": [asdict(notice) for notice in notices]})
        if not as_json:
            size = f"{scenario.nodes} hosts, {len(scenario.timeline)} steps"
            if grid.values:
                size = f"a sweep of {counted(grid.size, 'point')}"
                if len(each) < grid.size:
                    size += ", checked with each value once"
            click.echo(f"{file}: {scenario.title} ({size})")
            for notice in (*notices, *suggestions):
                click.echo(f"{file}: {notice}")
    if as_json:
        print_json(checked)
    return 2 if any(entry["error"] for entry in checked) else 0


def _read_grid_for_check(file: Path) -> Grid:
    try:
        return read_grid(file, read_model)
    except Unsupported:  # the check of the points says what is wrong with the project
        return read_grid(file)


def _load_for_check(file: Path, point: Point) -> tuple[Scenario, list[str]]:
    """Validate a scenario, with its Compose project if possible. Raises ScenarioError.

    Return the scenario, and the suggestions of ready clients.
    """
    try:
        scenario, positions = read_file(
            file, quiet=True, allow_local=True, read_model=read_model, point=point
        )
        scenario = resolve_references(scenario, positions, file, projects=ComposeReader(read_model))
        project = read_project_with_default_variables(scenario, read_model) if scenario.compose else None
    except InvalidComposeProject as error:
        raise ScenarioError(f"{file}: {error}") from None
    except Unsupported as error:  # Compose is missing, or a variable that the caller of a run sets
        click.echo(f"{file}: its project is not checked: {error}", err=True)
        scenario, positions = read_file(file, quiet=True, allow_local=True, point=point)
        scenario, project = resolve_references(scenario, positions, file), None
    return scenario, list(ready_client_suggestions(scenario, project))


@command.command()
def schema() -> None:
    """Print the JSON schema of scenario files, for editors."""
    click.echo(json.dumps(described(), indent=2))


@command.command("list-steps")
@json_option
def list_steps(as_json: bool) -> None:
    """List the steps that a timeline can have, and their keys."""
    if as_json:
        print_json([asdict(step) for step in list_step_syntaxes()])
        return
    rows = []
    for step in list_step_syntaxes():
        common = FAULT_KEYS if step.is_fault else ()
        keys = [*step.needs, *(f"[{key}]" for key in step.may_have)]
        rows.append(
            (step.name, " ".join(key for key in keys if key.strip("[]") not in common), step.sentence)
        )
    print_table(("DO", "KEYS", "WHAT HAPPENS"), rows)
    click.echo(
        "\nEvery step needs `at`, and can have an `id`. Keys in brackets are optional.\n"
        "Faults, from partition to delay-call, also need `for`, and can have\n"
        f"{', '.join(FAULT_KEYS[1:])}."
    )
    print_next_step(suggested_command("scenario check FILE"))


@command.command("list-invariants")
@json_option
def list_invariants(as_json: bool) -> None:
    """List the invariants: the rules that must always hold in Shoal's swarm."""
    rows = [(kind.name, kind.description) for kind in KINDS]
    if as_json:
        print_json([{"name": name, "sentence": sentence} for name, sentence in rows])
    else:
        print_table(("NAME", "WHAT HOLDS"), rows)
