"""shoal doctor: runs the checks of shoal/cli/doctor.py and prints their results."""

import click

from shoal.cli.output import json_option, print_json
from shoal.cli.terminal import set_status_line, styled
lazy from shoal.cli.doctor import CHECKS

COLOURS = {"ok": "green", "warning": "yellow", "missing": "red"}


@click.command()
@json_option
def command(as_json: bool) -> int:
    """Check what works on this machine, and show how to install what is missing.

    This command starts a test container, tries a jail (a sandbox of namespaces), checks the versions of crun,
    etcd, Compose and Node.js, and prepares the built-in images. The exit code is 1 if anything is missing.

    \b
    shoal doctor
    shoal doctor --json | jq '.[] | select(.level != "ok")'
    """
    findings = {}
    for name, check in CHECKS.items():
        set_status_line(f"Checking: {name} ...")
        findings[name] = finding = check()
        set_status_line("")
        if not as_json:
            level = styled(f"{finding.level:<8}", fg=COLOURS[finding.level])
            click.echo(f"{level} {name:<15} {finding.text}")
    if as_json:
        print_json(
            [
                {"check": name, "level": finding.level, "text": finding.text}
                for name, finding in findings.items()
            ]
        )
    return int(any(finding.level == "missing" for finding in findings.values()))
