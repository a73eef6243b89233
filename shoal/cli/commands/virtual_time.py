"""shoal wait, save and rewind: control the virtual time of a simulated cluster."""

import time

import click

from shoal.cli.output import json_option, name_option, print_json, print_next_step
from shoal.cli.parameter_types import TIME
from shoal.cli.terminal import set_status_line
from shoal.cluster.command import WAIT_S_MAX
from shoal.cluster.lifecycle import send_supervisor_command
from shoal.cluster.record import ClusterError, require_running_cluster
from shoal.engines.simulator.cluster.lifecycle import (
    END,
    START,
    checkpoint_names,
    is_automatic,
    require_simulated_cluster,
    resume_at,
    save_work_before_rewind,
)
from shoal.system.advice.suggestions import suggested_command

STEP_S = 60.0
"""Virtual seconds between two reports of progress."""
TIMEOUT_S = 600.0
"""The timeout of a command to the simulation, in real seconds."""


@click.command()
@click.argument("seconds", metavar="TIME", type=TIME)
@name_option
@json_option
def wait(seconds: float, name: str, as_json: bool) -> None:
    """Advance the virtual time of a simulated cluster, which stands still between commands.

    On a live cluster, this command just sleeps.

    \b
    shoal wait 5s
    shoal wait 10m
    """
    if seconds > WAIT_S_MAX:
        raise click.UsageError("TIME is at most 1h: run the command several times")
    cluster, now_s, left_s = require_running_cluster(name), None, seconds
    if not cluster.is_simulated:
        time.sleep(seconds)
    while cluster.is_simulated and (left_s > 0 or now_s is None):
        if seconds > STEP_S:
            set_status_line(f"{left_s:.0f} s are left" if left_s > STEP_S else "")
        step = repr(min(left_s, STEP_S))
        now_s = send_supervisor_command(cluster, timeout_s=TIMEOUT_S, command="wait", seconds=step)["now_s"]
        left_s -= STEP_S
    if as_json:
        print_json({"now_s": now_s})
    elif now_s is not None:
        click.echo(f"{seconds:g} s have passed. The cluster is {now_s:.1f} s old.", err=True)


@click.command()
@click.argument("moment", default="saved")
@name_option
@json_option
def save(moment: str, name: str, as_json: bool) -> None:
    """Save the state of a simulated cluster under the name MOMENT. It is kept until the cluster stops.

    \b
    shoal save
    shoal save before-the-cut
    """
    if moment == START:
        raise click.UsageError(f'"{START}" is reserved for the initial state: choose another name')
    if is_automatic(moment):
        raise click.UsageError(f'"{moment}" is reserved for rewinds: choose another name')
    now_s = send_supervisor_command(
        require_simulated_cluster(name), timeout_s=TIMEOUT_S, command="save", moment=moment
    )["now_s"]
    if as_json:
        print_json({"moment": moment, "now_s": now_s})
        return
    click.echo(f'Saved the state at {now_s:.1f} s as "{moment}".', err=True)
    print_next_step(suggested_command(f"rewind {moment}", name), "to come back to it")


@click.command()
@click.argument("moment", required=False)
@name_option
@json_option
def rewind(moment: str | None, name: str, as_json: bool) -> None:
    """Restore a saved state of a simulated cluster: containers, files, faults and time.

    \b
    shoal rewind                   the state that was saved last
    shoal rewind before-the-cut
    shoal rewind start             the initial state
    shoal rewind end               the last state of a stopped cluster
    """
    cluster = require_simulated_cluster(name, may_be_stopped=True)
    known = checkpoint_names(cluster)
    named = [name for name in known if not is_automatic(name)]
    if moment is None and named == [START]:
        raise ClusterError(f'no moment is saved: "{suggested_command(f"rewind {START}", name)}" begins again')
    moment = moment or named[-1]
    if cluster.is_stopped:
        known.append(END)
    if moment not in known:
        raise ClusterError(f'no moment has the name "{moment}": choose from {", ".join(known)}')
    if not (cluster.is_stopped and moment == END) and (present := save_work_before_rewind(cluster, moment)):
        click.echo(f'What you have done since is saved as "{present}".', err=True)
    click.echo(f'Replaying everything up to "{moment}" ...', err=True)
    if cluster.is_stopped:
        resume_at(cluster, moment)
        answer = send_supervisor_command(cluster, command="wait")
    else:
        answer = send_supervisor_command(cluster, timeout_s=TIMEOUT_S, command="rewind", moment=moment)
    now_s = answer["now_s"]
    if as_json:
        print_json({"moment": moment, "now_s": now_s})
        return
    click.echo(f"The cluster is {now_s:.1f} s old again.", err=True)
    print_next_step(suggested_command("ps", name))
