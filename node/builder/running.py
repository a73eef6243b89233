"""RUN: runs the command in a container, and commits its filesystem changes as the next layer.

It is an ordinary container of this host, so faults and packet captures apply to it.
"""

import asyncio
import codecs
import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace

from ..containers.containers import Containers
from ..containers.defaults import BUILD_LABEL
from ..containers.programs import ContainerProcessApi
from ..errors import Failed, NodeError, NotFound
from ..images.content import (
    BuildFileManager,
    FilesToCopyIntoImage,
    ImageContentStore,
    ImageOperationRunner,
    ReportProgress,
)
from ..model.container import ContainerSpec
from ..model.ids import short
from ..model.image import ImageConfig, ImageRecord, Layer, new_image
from ..model.output import STDERR, STDOUT, DockerAttachOptions
from ..tasks import start_task
from .copying import select_files
from .dockerfile import InstructionError
from .mounts import FROM_CLIENT, environment_for_secret_and_ssh_mounts, is_writable, parse_mount_flags
from .settings import DEFAULT_SHELL, absolute_path, image_environment, instruction_argv
from .step import BuildStepInputs, PreparedBuildStep, parse_file_mode

SCRIPT = "/dev/heredoc"


class CommandFailed(Failed):
    """The command of a RUN step exited with a non-zero code."""

    def __init__(self, command: Sequence[str], code: int) -> None:
        super().__init__(f"The command '{' '.join(command)}' returned a non-zero code: {code}")
        self.code = code


@dataclass(frozen=True, slots=True)
class RunInstructionExecutor:
    """Executes the RUN instructions of one image build, each in a temporary container."""

    containers: Containers
    programs: ContainerProcessApi
    content: ImageContentStore
    lease: ImageOperationRunner
    template: ContainerSpec
    """The user's options for all containers of the build: network, limits, proxy variables."""
    report_progress: ReportProgress

    async def prepare_step(self, step: BuildStepInputs) -> PreparedBuildStep:
        """Prepare a RUN instruction: find the files that it bind-mounts, without running it yet.

        Return the step's inputs for the cache key, and a function that builds its layer. Raises NodeError.
        """
        mounts = parse_mount_flags(step.instruction, step.value_of)
        bound = {
            mount["target"]: await select_files(step, mount.get("from", ""), mount.get("source", "."))
            for mount in mounts
            if mount["type"] == "bind"
        }

        async def build_layer() -> Layer | None:
            async with (
                self.content.open_operation_runner() as brief
            ):  # holds the mount sources for this command only
                spec = await self._container_spec(step, brief.build_files, mounts, bound)
                return await self._run_and_commit(spec, _image_for_run_instruction(step.image))

        return PreparedBuildStep(
            (sorted(step.arguments.items()), [selection.digest for selection in bound.values()]), build_layer
        )

    async def _container_spec(
        self,
        step: BuildStepInputs,
        files: BuildFileManager,
        mounts: Sequence[Mapping[str, str]],
        bound: Mapping[str, FilesToCopyIntoImage],
    ) -> ContainerSpec:
        config, heredocs = step.image.container_defaults, step.instruction.heredocs
        binds, memory = [], {}
        absent, present = (
            environment_for_secret_and_ssh_mounts(mounts),
            [mount for mount in mounts if mount["type"] not in FROM_CLIENT],
        )
        for mount in sorted(
            present, key=lambda mount: mount.get("id", mount["target"])
        ):  # consistent lock order
            if (target := absolute_path(mount["target"], config)) == "/":
                raise InstructionError(
                    'invalid mount target "/": expected target=PATH, or a WORKDIR', "--mount"
                )
            if mount["type"] == "tmpfs":
                memory[target] = f"exec,size={mount['size']}" if "size" in mount else "exec"
            elif mount["type"] == "bind":
                source = await files.prepare_bind_mount(bound[mount["target"]])
                binds.append(_bind_mount(source, target, is_writable(mount)))
            else:
                source = await files.prepare_cache_mount(
                    mount.get("id", target),
                    f"{mount.get('uid', 0)}:{mount.get('gid', 0)}",
                    parse_file_mode(mount.get("mode", "755")),
                    is_shared=mount.get("sharing", "shared") == "shared",
                )
                binds.append(_bind_mount(source, target, is_writable(mount)))
        command = instruction_argv(step.instruction, config)
        if heredocs and step.instruction.rest == heredocs[0].marker:
            command = (*(config.shell or DEFAULT_SHELL), heredocs[0].text)
            if heredocs[0].text.startswith("#!"):
                folder = files.write("script", heredocs[0].text.encode(), 0o755)
                command, binds = (SCRIPT,), [*binds, _bind_mount(f"{folder}/script", SCRIPT, False)]
        variables = absent | dict(step.arguments)
        given = (*self.template.environment, *(f"{name}={value}" for name, value in variables.items()))
        network = step.flag_value("network")
        return replace(
            self.template,
            image=step.image.id,
            command=command,
            environment=tuple(
                text for text in given if text.partition("=")[0] not in image_environment(config)
            ),
            labels={BUILD_LABEL: ""},
            network_mode=self.template.network_mode if network in ("", "default") else network,
            host_config={**self.template.host_config, "Mounts": binds, "Tmpfs": memory, "Runtime": "crun"},
        )

    async def _run_and_commit(self, spec: ContainerSpec, image: ImageRecord) -> Layer | None:
        # A build can be cancelled at any time, but creating, starting or removing a container must finish.
        creating = start_task(self.containers.create("", spec, image), "build step", raises=(NodeError,))
        starting = None
        try:
            identity, warnings = await asyncio.shield(creating)
            for line in (*(f"[Warning] {text}" for text in warnings), f"Running in {short(identity)}"):
                await self.report_progress({"stream": f" ---> {line}\n"})
            wanted = DockerAttachOptions(stream=True, stdout=True, stderr=True)
            with contextlib.closing(self.programs.attach(identity, wanted)) as terminal:
                ended = self.programs.wait_for_exit(identity, "next-exit")
                starting = start_task(self.containers.start(identity), "build step", raises=(NodeError,))
                await asyncio.shield(starting)
                decoders = {
                    stream: codecs.getincrementaldecoder("utf-8")("replace") for stream in (STDOUT, STDERR)
                }
                async for output in terminal:
                    text = decoders[output.stream].decode(output.data)
                    await self.report_progress(
                        {"stream": f"\x1b[91m{text}\x1b[0m" if output.stream == STDERR else text}
                    )
            if code := (await ended).exit_code:
                raise CommandFailed(spec.command, code)
            return await self.lease.commit_container_changes(self.containers.find(identity))
        finally:
            await asyncio.shield(self._remove_container(creating, starting))

    async def _remove_container(
        self, creating: asyncio.Future[Any], starting: asyncio.Future[None] | None
    ) -> None:
        await asyncio.gather(
            creating, starting or creating, return_exceptions=True
        )  # _run_and_commit reports them
        if creating.exception() is None:
            with contextlib.suppress(NotFound):  # a user has already removed it
                await self.containers.remove(creating.result()[0], force=True, volumes=True)


def _bind_mount(source: str, target: str, writable: bool) -> dict[str, Any]:
    return {"Type": "bind", "Source": source, "Target": target, "ReadOnly": not writable}


def _image_for_run_instruction(image: ImageRecord) -> ImageRecord:
    """Return the variant of an image in which a RUN instruction is executed.

    It keeps only the user, environment and working directory, because RUN ignores other settings such as the
    entrypoint, volumes and health check.
    """
    config = image.container_defaults
    left = ImageConfig(
        user=config.user, environment=config.environment, working_directory=config.working_directory
    )
    return new_image(replace(image.parsed_oci_config, config=left), image.layers)
