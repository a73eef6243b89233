"""Runs in the guest: builds a submission's images, and plays one request in each copy of that state."""

import asyncio
import gc
from dataclasses import replace
from functools import partial

from shoal.course.checks.cluster_checks import check_condition_on_cluster
from shoal.course.checks.dead_containers import find_deaths
from shoal.course.guest.inside import LabGuest, receive, serve_lab
from shoal.course.guest.messages import Checked, MetGaps
from shoal.course.image.messages import BuildImages, Built, PlayCondition, RunTests
from shoal.course.image.student_commands import environment_for, run_as_student
from shoal.course.image.teacher_command import TestCommand
from shoal.course.lab import SubmittedImage
from shoal.course.shell import VIRTUAL_S_MAX
from shoal.engines.guest.inside.device import GuestToHostConnection

BUILD_LINES = 12
"""The end of a failed build's log, which has its error, goes into the grade."""
LOG_LINES = 30
"""The end of the containers' output, for a replay."""
CLEANUP_S = 1.0
"""How long a host gets to end a build whose client has been killed."""


def serve(device: GuestToHostConnection) -> None:
    """Answer the grader's requests, until it ends the guest."""
    request: BuildImages = receive(device)
    serve_lab(device, request.setup, partial(_build_and_play, request.images))


async def _build_and_play(images: tuple[SubmittedImage, ...], guest: LabGuest) -> None:
    guest.reply(await _build(guest, images))
    await guest.follow_container_output()  # only now, because the containers of a build are meant to end
    gc.freeze()  # a collection would touch every page, which each copy must map again
    guest.device.snapshot_and_await_play_request()
    guest.testbed.start_scenario_clock()
    request: RunTests | PlayCondition = receive(guest.device)
    if isinstance(request, RunTests):
        guest.reply(await TestCommand(guest, request).run())
    else:
        guest.reply(await _play(guest, request))
    guest.device.restore_snapshot()
    guest.device.receive()  # without a snapshot, the grader ends the guest


async def _build(guest: LabGuest, images: tuple[SubmittedImage, ...]) -> Built:
    """Build each image on each host, until a build fails. Further hosts find its steps in the cache."""
    log, nodes = b"", guest.testbed.node_names()
    for node in nodes:
        for image in images:
            guest.gaps.last_build = ""
            command = (
                "docker",
                "build",
                f"--file={image.dockerfile}",
                f"--tag={image.tag}",
                "--",
                image.context,
            )
            limit = asyncio.sleep(VIRTUAL_S_MAX)
            ended = await run_as_student(command, guest.folder, environment_for(node), limit)
            log += ended.output if node == nodes[0] else b""
            if ended.code == 0:
                continue
            await asyncio.sleep(CLEANUP_S)
            crashes = guest.testbed.collect_new_node_crashes()
            troubles = [*(finding.sentence for finding in crashes.findings), *crashes.undecided]
            how = f"has not ended within {VIRTUAL_S_MAX:g} s" if ended.code is None else "has failed"
            failure = f"the build of {image.dockerfile} {how}\nIts log ends:\n{ended.last_lines(BUILD_LINES)}"
            # Without an outcome, docker has refused the files before it asked the host.
            is_certain = guest.gaps.last_build in ("mistake", "")
            gaps = MetGaps() if is_certain else await guest.met_gaps(with_kernel=True)
            causes = [gap for gap in guest.testbed.gaps() if gap.may_cause_failure]
            gaps = replace(gaps, certain=(*gaps.certain, *causes))
            return Built(log, failure, gaps, tuple(troubles), is_certain)
    guest.testbed.crash_logs.scan_new_lines()
    return Built(log)


async def _play(guest: LabGuest, request: PlayCondition) -> Checked:
    outcome = await check_condition_on_cluster(request.condition, guest.testbed, set_up=request.cluster)
    output = await guest.testbed.read_container_output(others=True)
    has_died = any(death.exit.is_error for death in find_deaths(output))
    gaps = MetGaps() if outcome.verdict else await guest.met_gaps(with_kernel=has_died)
    log = tuple(f"{line.at:7.3f} s {line.who}| {line.what[:200]}" for line in output.lines[-LOG_LINES:])
    return Checked(outcome.verdict, gaps, outcome.look, outcome.why, log)
