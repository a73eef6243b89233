"""Runs one real program, to find out what this machine can do."""

import random
from collections.abc import Sequence
from pathlib import Path

from ...datapath.counters import Counters
from ...errors import Failed
from ...keeper.mounts import MountRequestHandlers, MountSource
from ...model.container import ContainerRecord, ContainerSpec
from ...model.ids import short
from ...runtime import catalogue
from ...runtime.console import Console
from ...runtime.runtime import Limit, ProgramSpec
from ..clock import SystemClock
from ..keeper_client.connection import KeeperError
from .disks import watch_volume
from .runtime import CrunRuntime

IDENTITY = "0" * 64


async def probe_limitable_resources(directory: Path, cache: Path) -> Sequence[Limit]:
    """Start a trial keeper to find out which resources, such as memory, can be limited for containers.

    Raises NodeError if real containers cannot run on this machine.
    """
    runtime = CrunRuntime(directory, cache, None).set_node_dependencies(
        SystemClock(), random.Random(), Counters()
    )
    try:
        await runtime.get_or_start_keeper()
        return runtime.limits
    finally:
        await runtime.close()


async def check_data_folder_support(directory: Path, cache: Path) -> None:
    """Check that data folders work on this machine, by mounting one with FUSE and writing to it.

    The trial volume is created below ``directory``. Raises NodeError, which says what the machine lacks.
    """
    runtime = CrunRuntime(directory, cache, None).set_node_dependencies(
        SystemClock(), random.Random(), Counters()
    )
    volume = directory / "volumes" / "trial"
    (volume / "_data").mkdir(parents=True)
    path = f"{volume}/_data/written"
    source = MountSource(path=path, subpath="", follows_links=True, creates=True, tmpfs=None, fills_from="")
    try:
        keeper = await runtime.get_or_start_keeper()
        await watch_volume(keeper, volume)
        await keeper.run_request(
            MountRequestHandlers.prepare_sources, str(directory), [source], is_limited=False
        )
    except KeeperError as error:
        raise Failed(str(error)) from None
    finally:
        await runtime.close()


async def check_real_container_support(directory: Path, cache: Path) -> str:
    """Check that real containers work on this machine, by running `true` in one below ``directory``.

    Returns a warning if containers can have no user but root, else "". Raises NodeError, which says what the
    machine lacks.
    """
    clock = SystemClock()
    runtime = CrunRuntime(directory, cache, None).set_node_dependencies(clock, random.Random(), Counters())
    image = catalogue.find_built_in_image("host")
    assert image is not None, "it is built in"
    spec = ContainerSpec(image=image.name)
    container = ContainerRecord(
        id=IDENTITY,
        name="trial",
        created=catalogue.CREATED,
        spec=spec,
        image_id=image.id,
        arguments=("true",),
    )
    try:
        if error := await runtime.unavailable_error(image, ()):
            raise Failed(str(error))
        sandbox = runtime.new_sandbox(short(IDENTITY))
        await sandbox.apply_pending_changes({})
        program = ProgramSpec(
            container=container,
            image=image,
            environment=(),
            hostname="trial",
            etc_files={},
            files=runtime.container_file_system(container, image),
            sandbox=sandbox,
            console=Console(clock),
            pid_namespace_of=None,
        )
        task = await runtime.start(program)
        if code := await task.wait():
            raise Failed(f"a program ended with exit code {code}")
        return " ".join(await runtime.warnings_for(container))
    finally:
        await runtime.close()
