"""Builds the HTML report of `shoal try`. page/experiments.js draws it."""

import msgspec
from msgspec.structs import asdict, replace

from shoal.system.masking.known import known_secrets
from shoal.trial.labels import for_display
from shoal.trial.report.calls import describe_measurements
from shoal.trial.report.details import accept_option, row_of
from shoal.trial.report.groups import group_findings, worst_first
from shoal.trial.report.summary import verdict_line
from shoal.trial.result import TryCommandResult
from shoal.web.document import page_html


def try_report_html(result: TryCommandResult, again: str) -> str:
    """Return the report as one HTML file. ``again`` is the command that repeats all experiments."""
    found = []
    for group in group_findings(result.findings):
        row = row_of(group.shown, result.rows)
        found.append(
            {
                **asdict(group.shown),
                "experiment": for_display(group.shown.experiment),
                "accept": group.accept_options,
                "output": row.output if row else "",
            }
        )
    shown = {
        **asdict(result),
        **result.verdict.as_json(),
        "command": known_secrets.shell_command(result.command),
        "headline": verdict_line(result),
        "findings": found,
        "unexplained": [
            {**asdict(seen), "experiment": for_display(seen.experiment), "accept": accept_option(seen)}
            for seen in result.unexplained
        ],
        "marks": worst_first(
            replace(finding, calls=(), control_calls=(), log_lines=()) for finding in result.findings
        ),
        "calls": [{**asdict(call), "measured": describe_measurements(call)} for call in result.calls],
        "rows": [
            {**asdict(row), "fault": for_display(row.fault), "effect_text": row.effect_text}
            for row in result.rows
        ],
        "not_tested": [replace(gap, what=for_display(gap.what)) for gap in result.not_tested],
        "left_out": [*map(for_display, result.left_out)],
        "again": again,
    }
    return page_html(msgspec.json.encode({"tried": shown}, enc_hook=float))
