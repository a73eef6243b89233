"""shoal scenario: validates scenario files, and lists their schema, steps and invariants."""

from __future__ import annotations

import json
from dataclasses import asdict
from pathlib import Path

import click

from shoal.advice.suggestions import suggested_command
from shoal.cli.output import CommandGroup, json_option, print_error, print_json, print_next_step, print_table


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
def check(files: tuple[Path, ...]) -> int:
    """Validate scenario files, and report each error with its line and column."""
    from shoal.cluster.testbed.compose import InvalidComposeProject, read_model
    from shoal.scenario.files.load import ScenarioError, load
    from shoal.scenario.worlds.testbed import Unsupported

    exit_code = 0
    for file in files:
        try:
            try:
                scenario = load(file, read_model=read_model)
            except InvalidComposeProject as error:
                raise ScenarioError(f"{file}: {error}") from None
            except Unsupported as error:  # Compose is missing, or a variable that the caller of a run sets
                scenario = load(file)
                click.echo(f"{file}: its project is not checked: {error}", err=True)
        except ScenarioError as error:
            print_error(str(error))
            exit_code = 2
        else:
            click.echo(f"{file}: {scenario.title} ({scenario.nodes} nodes, {len(scenario.timeline)} steps)")
    return exit_code


@command.command()
def schema() -> None:
    """Print the JSON schema of scenario files, for editors."""
    from shoal.scenario.schema.json_schema import schema as described

    click.echo(json.dumps(described(), indent=2))


@command.command("list-steps")
@json_option
def list_steps(as_json: bool) -> None:
    """List the steps that a timeline can have, and their keys."""
    from shoal.scenario.files.load_errors import FAULT_KEYS, list_step_syntaxes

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
        "Faults, from partition to backends-kept, also need `for`, and can have\n"
        f"{', '.join(FAULT_KEYS[1:])}."
    )
    print_next_step(suggested_command("scenario check FILE"))


@command.command("list-invariants")
@json_option
def list_invariants(as_json: bool) -> None:
    """List the invariants that Shoal checks in every run."""
    from shoal.scenario.invariants.catalogue import KINDS

    rows = [(kind.name, kind.description) for kind in KINDS]
    if as_json:
        print_json([{"name": name, "sentence": sentence} for name, sentence in rows])
    else:
        print_table(("NAME", "WHAT HOLDS"), rows)
