"""Runs in the guest: starts a lab's hosts, lays out the files, and answers the grader."""

import json
import os
import pickle
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import msgspec

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.record import ClusterError
from shoal.course import shell
from shoal.course.checks.dead_containers import find_deaths
from shoal.course.guest import package_index
from shoal.course.guest.gaps import GapRecord
from shoal.course.guest.messages import LAB_FOLDER, WHEELS, GuestSetup, MetGaps
from shoal.course.guest.old_python import gaps_of_old_python
from shoal.course.submissions import write_files
from shoal.engines.guest.inside.device import GuestToHostConnection
from shoal.engines.guest.inside.layers import install_image_layers
from shoal.engines.guest.inside.testbed import GuestTestbed
from shoal.engines.guest.messages import Data, Unplayable
from shoal.engines.live.images.hosts import HostImages, ImageTransferFailed
from shoal.engines.live.temporary import IDLE_PAUSE_S
from shoal.node.config import ConfigError
from shoal.node.edge import guest_loop
from shoal.node.errors import NodeError
from shoal.node.keeper.user_ids import FIRST_ID
from shoal.scenario.schema.topology import node_settings_of
from shoal.system.linux import syscalls
from shoal.testbed.interface import StepFailed

STUDENT_ID = FIRST_ID + 999
"""The user 1000 of containers, so that their root can use the files that a script mounts."""
HOME, HOSTS, PROGRAMS = Path("/home/student"), Path("/run/hosts"), Path("/shoal/bin")
CLUSTER = "default"


class LabGuest:
    """The running hosts of a lab, and the connection to the grader outside."""

    def __init__(self, device: GuestToHostConnection, setup: GuestSetup) -> None:
        self.device, self.setup = device, setup
        self.folder = HOME / setup.folder
        self.testbed = GuestTestbed(CLUSTER, observes=False, times_output=False)
        originals = [tag for image in setup.images for tag in image.tags]
        self.gaps = GapRecord(originals, setup.listed_images)
        self.testbed.crash_logs.listeners.append(self.gaps.record_event)
        self.index = package_index.PackageIndex(WHEELS)

    def reply(self, message: object) -> None:
        """Send the reply to the grader's latest request."""
        self.device.send(Data(msgspec.msgpack.encode(message, enc_hook=float)))

    async def follow_container_output(self) -> None:
        """Begin to record what containers print, and how they end."""
        await self.testbed.__aenter__()  # the guest ends without any cleanup

    async def met_gaps(self, *, with_kernel: bool) -> MetGaps:
        """Return the gaps so far. Leave out those of the kernel if checks have killed programs by design."""
        self.testbed.crash_logs.scan_new_lines()
        output = await self.testbed.read_container_output(others=True, with_lines=False)
        dead = [death.container_id for death in find_deaths(output) if death.exit.is_error]
        has_failed_build = self.gaps.last_build == "step failed"
        packages = self.index.missed_packages(has_failed_build=has_failed_build)
        if has_failed_build or dead:
            packages += self.index.packages_in_conflict()
        found = list(self.gaps.find(dead, dict.fromkeys(packages)))
        if self.gaps.has_used_built_in_python and self.gaps.last_build != "mistake":
            found += gaps_of_old_python(self.setup.python, self.setup.files)
        features = self.device.missing_kernel_features(0.0) if with_kernel else ()
        return MetGaps(tuple(found), features)

    def lay_out_files(self) -> None:
        """Write the files of the lab and the submission, and give the student's user the hosts' sockets."""
        for folder in (HOME, HOSTS):
            folder.mkdir(parents=True)
        write_files(self.setup.lab_files, LAB_FOLDER)
        write_files(self.setup.files, self.folder)
        shell.link_compose_plugin(HOME, PROGRAMS)
        for node, config in self.testbed.configs.items():
            (HOSTS / f"{node}.sock").hardlink_to(config.socket_path)
        give_to_student(HOME)
        give_to_student(HOSTS)
        Path("/tmp").chmod(0o1777)  # noqa: S108
        for number, stream in enumerate(("stdin", "stdout", "stderr")):
            Path("/dev", stream).symlink_to(f"/proc/self/fd/{number}")


def give_to_student(folder: Path) -> None:
    """Make the student's user the owner of a folder and all in it."""
    for path in (folder, *folder.rglob("*")):
        os.lchown(path, STUDENT_ID, STUDENT_ID)


def receive(device: GuestToHostConnection) -> Any:
    """Wait for the grader's next request."""
    message = device.receive()
    assert isinstance(message, Data), "channel.py sends nothing else"
    return pickle.loads(message.piece)  # noqa: S301 - from the grader outside


def serve_lab(
    device: GuestToHostConnection, setup: GuestSetup, answer: Callable[[LabGuest], Awaitable[None]]
) -> None:
    """Start the lab's hosts with its images and packages, and let ``answer`` serve the grader's requests."""

    async def prepare_and_answer() -> None:
        guest = LabGuest(device, setup)
        for config in guest.testbed.configs.values():
            for image in setup.images:
                HostImages(config.socket_path).register(image.document, image.tags)
        if WHEELS.exists():
            guest.index.serve_in_background()
        guest.lay_out_files()
        await answer(guest)

    with open("/etc/passwd", "a") as users:
        users.write(f"student:x:{STUDENT_ID}:{STUDENT_ID}::{HOME}:/bin/bash\n")
    _protect_grader()
    try:
        install_image_layers()
        lifecycle.start(_cluster_options(setup), lambda _: None)
        guest_loop.run(prepare_and_answer())
    except (StepFailed, ImageTransferFailed, ClusterError, ConfigError, NodeError) as error:
        device.send(Unplayable(f"the lab's cluster has failed: {error}"))


def _cluster_options(setup: GuestSetup) -> ClusterOptions:
    settings = {"idle_pause_s": str(IDLE_PAUSE_S)} | node_settings_of(setup.cluster)
    settings["python"] = setup.python
    if WHEELS.exists():
        settings["host_ports"] = json.dumps([package_index.PORT])
        settings["container_environment"] = json.dumps(package_index.ENVIRONMENT)
    # Ports are published at the same addresses as on the student's own cluster.
    return ClusterOptions(CLUSTER, setup.cluster.nodes, settings=settings, block=0, broker="", temporary=True)


def _protect_grader() -> None:
    """Keep a container's bind mounts from changing Shoal's code, or reaching its connection."""
    for device in ("/dev/seeded", "/dev/console"):
        Path(device).unlink(missing_ok=True)
    for folder in ("/shoal/site", "/shoal/python", str(PROGRAMS), "/etc"):
        syscalls.make_read_only(tree := syscalls.open_tree(folder))
        syscalls.move_mount(tree, folder)
        os.close(tree)
