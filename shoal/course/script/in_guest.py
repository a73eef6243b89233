"""Runs in the guest: starts a lab's live cluster, runs answer.sh, and checks one condition after another."""

import asyncio
import os
import signal
import subprocess
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path

from shoal.course import shell
from shoal.course.checks.cluster_checks import check_condition_on_cluster
from shoal.course.guest.channel import as_lacking
from shoal.course.guest.inside import HOME, HOSTS, PROGRAMS, STUDENT_ID, LabGuest, receive, serve_lab
from shoal.course.guest.messages import Checked, MetGaps
from shoal.course.script.guest_messages import ScriptEnded
from shoal.course.shell import PROCESSES_MAX, TOO_LONG, VIRTUAL_S_MAX, ScriptMonitor
from shoal.engines.guest.inside.device import GuestToHostConnection
from shoal.runs.sequence import set_up_and_execute_steps
from shoal.system.linux import syscalls

SETTLE_S = 2.0
"""The pause before and after the script. Unlike stubs, real programs take a moment to start."""
END_OF_INPUT_S = 5.0
"""How often Ctrl-D is typed, so that an interactive shell does not hold up the script."""


def serve(device: GuestToHostConnection) -> None:
    """Answer the grader's requests, until it ends the guest."""
    serve_lab(device, receive(device), _run_and_check)


async def _run_and_check(guest: LabGuest) -> None:
    await guest.follow_container_output()
    await set_up_and_execute_steps(guest.setup.cluster, guest.testbed)
    await asyncio.sleep(SETTLE_S)
    script = await _run_script(guest.folder)
    await asyncio.sleep(SETTLE_S)
    gaps = await guest.met_gaps(with_kernel=True)
    gaps = replace(gaps, certain=(*as_lacking(script.missing_tools()), *gaps.certain))
    guest.reply(ScriptEnded(script.output, script.notes_for_student(), gaps, script.has_reached_end))
    guest.gaps.counts_lookups = False
    while True:
        outcome = await check_condition_on_cluster(receive(guest.device), guest.testbed)
        gaps = MetGaps() if outcome.verdict else await guest.met_gaps(with_kernel=False)
        guest.reply(Checked(outcome.verdict, gaps, outcome.look))


async def _run_script(folder: Path) -> ScriptMonitor:
    """Run answer.sh as an ordinary user. Its stdin is a terminal, which `docker exec -it` needs."""
    script, loop = ScriptMonitor(), asyncio.get_running_loop()
    keyboard, terminal = os.openpty()
    with ExitStack() as opened:
        stdout, stderr, unknown = script.open_streams(opened)
        limited = f'ulimit -u {PROCESSES_MAX}; exec "$@" 3>&{unknown}'
        process = subprocess.Popen(  # noqa: ASYNC220, S603 - the guest confines it
            ["/bin/bash", "-c", limited, "bash", *shell.command()],
            stdin=terminal,
            stdout=stdout,
            stderr=stderr,
            pass_fds=[unknown],
            cwd=folder,
            env=shell.environment(HOME, HOSTS, PROGRAMS),
            user=STUDENT_ID,
            group=STUDENT_ID,
            start_new_session=True,
        )
        loop.add_reader(exited := syscalls.pidfd_open(process.pid), script.is_over.set)
        opened.callback(loop.remove_reader, exited)
        loop.call_later(VIRTUAL_S_MAX, script.stop, TOO_LONG)
        while not script.is_over.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(script.is_over.wait(), END_OF_INPUT_S)
            os.write(keyboard, b"\x04")
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
    return script
