"""Runs in the guest: starts a lab's live cluster, runs answer.sh, and checks one condition after another."""

from __future__ import annotations

import asyncio
import os
import pickle
import signal
import subprocess
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote

import msgspec

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.record import ClusterError
from shoal.cluster.testbed.temporary import IDLE_PAUSE_S
from shoal.course.cluster_checks import check_condition_on_cluster, describe_missing_image
from shoal.course.script import shell
from shoal.course.script.guest_messages import Checked, RunScript, ScriptEnded
from shoal.course.script.shell import PROCESSES_MAX, TOO_LONG, VIRTUAL_S_MAX, ScriptMonitor
from shoal.course.submissions import write_files
from shoal.guest.inside.device import GuestToHostConnection
from shoal.guest.inside.testbed import GuestTestbed
from shoal.guest.messages import Data, Unplayable
from shoal.linux import syscalls
from shoal.node.config import ConfigError
from shoal.node.edge.keeper.user_ids import FIRST_ID
from shoal.node.errors import NodeError
from shoal.scenario.play.sequence import set_up_and_execute_steps
from shoal.scenario.schema.topology import node_settings_of
from shoal.scenario.worlds.testbed import StepFailed

STUDENT_ID = FIRST_ID + 999
"""The user 1000 of containers, so that their root can use the files that the script mounts."""
HOME, HOSTS, PROGRAMS = Path("/home/student"), Path("/run/hosts"), Path("/shoal/bin")
SYSTEM_PYTHON = "/usr/bin/python3"
SETTLE_S = 2.0
"""The pause before and after the script. Unlike stubs, real programs take a moment to start."""
END_OF_INPUT_S = 5.0
"""How often Ctrl-D is typed, so that an interactive shell does not hold up the script."""


def serve(device: GuestToHostConnection) -> None:
    """Answer the grader's requests, until it ends the guest."""
    asked: RunScript = _receive(device)
    with open("/etc/passwd", "a") as users:
        users.write(f"student:x:{STUDENT_ID}:{STUDENT_ID}::{HOME}:/bin/bash\n")
    _protect_grader()
    python = {"python": SYSTEM_PYTHON} if os.path.exists(SYSTEM_PYTHON) else {}
    settings = {"idle_pause_s": str(IDLE_PAUSE_S)} | node_settings_of(asked.cluster) | python
    # Ports are published at the same addresses as on the student's own cluster.
    options = ClusterOptions(
        "default", asked.cluster.nodes, settings=settings, block=0, broker="", temporary=True
    )
    try:
        lifecycle.start(options, lambda _: None)
        asyncio.run(_run_and_check(device, asked, options.name))
    except (StepFailed, ClusterError, ConfigError, NodeError) as error:
        device.send(Unplayable(f"the lab's cluster has failed: {error}"))


def _receive(device: GuestToHostConnection) -> Any:
    message = device.receive()
    assert isinstance(message, Data), "guest_cluster.py sends nothing else"
    return pickle.loads(message.piece)  # noqa: S301 - from the grader outside


def _protect_grader() -> None:
    """Keep a container's bind mounts from changing Shoal's code, or reaching its connection."""
    for device in ("/dev/seeded", "/dev/console"):
        Path(device).unlink(missing_ok=True)
    for folder in ("/shoal/site", "/shoal/python", str(PROGRAMS), "/etc"):
        syscalls.make_read_only(tree := syscalls.open_tree(folder))
        syscalls.move_mount(tree, folder)
        os.close(tree)


async def _run_and_check(device: GuestToHostConnection, asked: RunScript, name: str) -> None:
    def reply(message: ScriptEnded | Checked) -> None:
        device.send(Data(msgspec.msgpack.encode(message, enc_hook=float)))

    testbed = GuestTestbed(name, observes=False, times_output=False, follows=False)
    await set_up_and_execute_steps(asked.cluster, testbed)
    _prepare_student_files(asked, testbed)
    await asyncio.sleep(SETTLE_S)
    script = await _run_script(HOME / asked.folder)
    await asyncio.sleep(SETTLE_S)
    missing = device.missing_kernel_features(0.0)
    reply(ScriptEnded(script.output, script.notes_for_student(), missing, script.has_reached_end))
    gaps = script.missing_tools()
    while True:
        outcome = await check_condition_on_cluster(_receive(device), testbed)
        lacking = () if outcome.verdict else (*gaps, *await _missing_images(testbed))
        reply(Checked(outcome.verdict, lacking, outcome.look))


def _prepare_student_files(asked: RunScript, testbed: GuestTestbed) -> None:
    for folder in (HOME, HOSTS):
        folder.mkdir(parents=True)
    write_files(asked.files, HOME / asked.folder)
    shell.link_compose_plugin(HOME, PROGRAMS)
    for node, config in testbed.configs.items():
        (HOSTS / f"{node}.sock").hardlink_to(config.socket_path)
    for path in (HOME, *HOME.rglob("*"), *HOSTS.iterdir()):
        os.lchown(path, STUDENT_ID, STUDENT_ID)
    Path("/tmp").chmod(0o1777)  # noqa: S108
    for number, stream in enumerate(("stdin", "stdout", "stderr")):
        Path("/dev", stream).symlink_to(f"/proc/self/fd/{number}")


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


async def _missing_images(testbed: GuestTestbed) -> list[str]:
    """Describe the images that could not be pulled, unless the answer has built them on some host."""
    missing = []
    for image in testbed.crash_logs.missing_images:
        path = f"/images/{quote(image)}/json"
        if 200 not in [(await testbed.request(node, "GET", path)).code for node in testbed.node_names()]:
            missing.append(describe_missing_image(image))
    return missing
