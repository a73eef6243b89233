"""shoal judge: checks a saved run or a Jepsen history."""

from pathlib import Path
from typing import Any

import click
lazy import msgspec

from shoal.cli.output import json_option, print_error
from shoal.judge import edn
from shoal.judge.isolation.levels import LEVELS
from shoal.judge.jepsen import BadHistory, escape_surrogates, freeze_json
from shoal.scenario.workload_models.foreign import NAMES, judge_history_file
lazy from shoal.judge.verdict import Verdict
lazy from shoal.report.summary import verdict_line, verdict_reason_lines, workload_lines
lazy from shoal.runs.kept_histories import judge_saved_run


def _parse_initial_value(_context: object, _option: object, text: str | None) -> Any:
    """Parse --initial, a register's initial value, which is written like a value in a Jepsen history file."""
    if text is None:
        return None
    try:
        value, end = (None, len(text)) if text == "null" else edn.decode(text)
        if text[end:].strip():
            raise ValueError("it is more than one value")
        return freeze_json(value)
    except (ValueError, RecursionError) as error:
        raise click.BadParameter(f"""{error}. Write a value such as 0, '"a text"' or '[1, 2]'""") from None


@click.command()
@click.argument("path", type=click.Path(exists=True, path_type=Path))
@click.option(
    "--model",
    type=click.Choice(NAMES),
    metavar="MODEL",
    help=f"Model to check a history file against: {', '.join(NAMES)}.",
)
@click.option(
    "--isolation",
    type=click.Choice([*LEVELS]),
    metavar="LEVEL",
    help=f"Isolation level that transactions must satisfy: {', '.join(LEVELS)}.  "
    "[default: the level of the saved run, or serializable]",
)
@click.option(
    "--initial",
    metavar="VALUE",
    callback=_parse_initial_value,
    help="Value of a register before the first write, such as 0.  [default: none]",
)
@json_option
def command(path: Path, model: str | None, isolation: str | None, as_json: bool, initial: Any) -> int:
    """Check a run that was saved with --keep, or a Jepsen history in EDN or JSON.

    \b
    shoal judge run-1
    shoal judge run-1 --isolation snapshot-isolation
    shoal judge history.edn --model list-append
    shoal judge history.edn --model cas-register --initial 0

    Exit code 0: passed; 1: failed; 2: the history cannot be read; 3: undecided.
    """
    if (path / "history.edn").exists() and not (path / "verdict.json").exists():  # a folder of Jepsen's store
        path /= "history.edn"
    if path.is_dir() == bool(model):
        raise click.UsageError(
            "a folder knows its models: leave out --model" if model else "a file needs --model"
        )
    if path.is_dir() and initial is not None:
        raise click.UsageError("a folder knows how its run began: leave out --initial")
    try:
        results = (
            [judge_history_file(path, model, isolation or "", initial)]
            if model
            else judge_saved_run(path, isolation or "")
        )
    except BadHistory as error:
        print_error(escape_surrogates(str(error)))
        return 2
    except MemoryError, RecursionError:
        print_error(f"{path} is too large for the memory, or nested too deeply: judge a smaller history")
        return 2
    except OSError as error:
        print_error(f"{error.filename} cannot be read: {error.strerror}. Name a folder of --keep, or a file")
        return 2
    verdict = sum((result.verdict for result in results), Verdict())
    if as_json:
        workloads = [msgspec.structs.replace(result, operations=()).as_json() for result in results]
        failures = [
            {"name": finding.subject, "at": finding.at, "text": finding.sentence}
            for finding in verdict.findings
        ]
        fields = {**verdict.as_json(), "failures": failures, "workloads": workloads}
        click.echo(msgspec.json.format(msgspec.json.encode(fields), indent=2).decode())
    else:
        lines = [line for result in results for line in workload_lines(result, is_alone=False)]
        lines += verdict_reason_lines(verdict, with_kinds=not any(result.anomalies for result in results))
        click.echo("\n".join([*lines, verdict_line(verdict, escape_surrogates(str(path)))]))
    return verdict.exit_code
