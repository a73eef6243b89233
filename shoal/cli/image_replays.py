"""`shoal lab replay` for a Dockerfile: plays one try of a check again, and shows its faults and logs."""

from typing import Any

import click

from shoal.cli.output import print_json
from shoal.cli.terminal import set_status_line
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.course.checks.tries import draw_try
lazy from shoal.course.image.grading import open_image_grader
lazy from shoal.course.workplace import StudentLabFolder
lazy from shoal.node.model.visible import escape_control_characters
lazy from shoal.scenario.schema.descriptions import describe_step


def replay_check_of_image(
    place: StudentLabFolder, check: str | None, seed: int | None, number: int, *, as_json: bool
) -> None:
    """Play the try ``number`` of a check, which is given by its number or name. Raises LabError."""
    seed = place.student_seed if seed is None else seed
    job = place.create_grading_job(seed)
    lab = job.lab_in_guest(seed)
    assert lab.cluster is not None, "the loader gives a submission a host"
    playable = {
        (str(position), each.name): conditions
        for position, each in enumerate(lab.checks, 1)
        if (conditions := [part for part in each.conditions if not (part.test or part.fact)])
    }
    chosen = next((names for names in playable if check is None or check in names), None)
    if chosen is None:
        choices = ", ".join(f"{position} ({name})" for position, name in playable) or "none"
        again = suggested_command("lab run")
        raise click.UsageError(f'the checks with a replay are: {choices}. "{again}" repeats the tests')
    if number > (tries := max(condition.tries for condition in playable[chosen])):
        raise click.UsageError(f"this check has no try {number}: its last is {tries}")
    plays: list[dict[str, Any]] = []
    with open_image_grader(job) as grader:
        for condition in (part for part in playable[chosen] if number <= part.tries):
            drawn = draw_try(lab, condition, seed, number)
            verdict = grader.check_condition(lab.cluster, drawn).verdict
            steps = [f"{step.at:7.3f} s {describe_step(step)}" for step in drawn.steps]
            mistakes = [finding.sentence for finding in verdict.findings]
            plays.append({**verdict.as_json(), "steps": steps, "log": grader.last_log, "mistakes": mistakes})
            if verdict.findings:
                break
    set_status_line("")
    if as_json:
        print_json({"conditions": plays})
        return
    for play in plays:
        conclusion = [*play["mistakes"], *(f"undecided: {reason}" for reason in play["undecided"])]
        for title, lines in (
            ("Steps and faults:", play["steps"]),
            ("The containers' last lines:", play["log"]),
        ):
            if lines:
                click.echo(escape_control_characters("\n".join([title, *lines, ""])))
        click.echo(
            escape_control_characters(
                "\n".join(conclusion or ["The judge finds no wrong answer in this try."])
            )
        )
