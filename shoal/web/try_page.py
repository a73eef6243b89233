"""Builds the HTML report of `shoal try`. page/experiments.js draws it."""

from __future__ import annotations

import msgspec

from shoal.masking.known import known_secrets
from shoal.scenario.results.experiments import TryCommandResult
from shoal.web.document import page_html


def try_report_html(result: TryCommandResult, again: str) -> str:
    """Return the report as one HTML file. ``again`` is the command that repeats all experiments."""
    shown = {
        **msgspec.structs.asdict(result),
        **result.verdict.as_json(),
        "command": known_secrets.shell_command(result.command),
        "again": again,
    }
    return page_html(msgspec.json.encode({"tried": shown}, enc_hook=float))
