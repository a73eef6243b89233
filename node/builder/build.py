"""Runs one `docker build`: the stages that its target depends on, step by step.

A step's cache key is the parent image, the instruction, and the files that it reads. The cache also stores
each step's timestamp, so the same build yields the same image id on every host.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial
from typing import Any

from msgspec import structs

from ..errors import InvalidParameter, NotFound
from ..images.content import ANONYMOUS, CachedBuildStep, Folder, RegistryCredentials
from ..images.transfers import ImageNotFoundOffline, ImageTransferManager
from ..model.container import ContainerSpec
from ..model.image import (
    HIGH_IDS,
    OWNER_MAX,
    HistoryEntry,
    ImageBaseAndLayers,
    ImageRecord,
    derive_image,
    digest_of,
    empty_image,
    new_image,
    short_digest,
)
from ..model.reference import parse_image_reference
from ..runtime import catalogue
from . import settings
from .account import BuildAccount
from .context import BuildContext
from .copying import prepare_copy
from .dockerfile import Instruction, InstructionError, UnsupportedInstruction, check_flags_supported, parse
from .running import RunInstructionExecutor
from .stages import (
    add_position_to_errors,
    evaluate_arg_instruction,
    referenced_stages_and_images,
    split_into_stages,
)
from .step import BuildStepInputs, PreparedBuildStep

PROXIES = ("HTTP_PROXY", "HTTPS_PROXY", "FTP_PROXY", "NO_PROXY", "ALL_PROXY")
"""Predefined build arguments: RUN gets them without an ARG, in upper or lower case."""
HISTORY_CHARACTERS_MAX = 2_000


@dataclass(frozen=True, slots=True, kw_only=True)
class BuildOptions:
    """Holds the options of `docker build`."""

    container: ContainerSpec
    """The template for the containers of RUN steps."""
    dockerfile: str = "Dockerfile"
    tags: Sequence[str] = ()
    target: str = ""
    arguments: Mapping[str, str] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    credentials: Mapping[str, RegistryCredentials] = field(default_factory=dict)
    """Registry -> credentials."""
    platform: str = ""
    uses_cache: bool = True
    cache_from: Sequence[str] = ()
    pulls: bool = False


class DockerfileBuild:
    """One run of `docker build`, which turns a Dockerfile into an image. Failures raise NodeError."""

    def __init__(
        self,
        options: BuildOptions,
        context: BuildContext,
        runner: RunInstructionExecutor,
        transfers: ImageTransferManager,
        now: Callable[[], datetime],
        account: BuildAccount,
    ) -> None:
        self._account = account
        self._options, self._context, self._runner = options, context.folder, runner
        self._transfers, self._now = transfers, now
        self._files = runner.lease.build_files
        self._instructions = parse(context.dockerfile)
        self._stages, self._outer = split_into_stages(
            self._instructions, options.arguments, runner.content.architecture
        )
        self._built: dict[int, ImageRecord] = {}
        self._found: dict[tuple[str, str], ImageRecord] = {}
        self._uses_cache = options.uses_cache and (
            not options.cache_from or any(map(transfers.find_local_image, options.cache_from))
        )

    async def run(self) -> ImageRecord:
        """Build the Dockerfile stage that `--target` names, or else the last stage, and return its image."""
        options, names = self._options, [stage.name for stage in self._stages]
        if options.target and options.target.lower() not in names:
            known = ", ".join(filter(None, names)) or "none with a name"
            raise InvalidParameter(f'target stage "{options.target}" could not be found: there is {known}')
        image = await self._build_stage(
            names.index(options.target.lower()) if options.target else len(names) - 1
        )
        used = {
            word.partition("=")[0]
            for instruction in self._instructions
            if instruction.verb == "ARG"
            for word in instruction.argument_words
        }
        if unused := [name for name in options.arguments if name not in used and name.upper() not in PROXIES]:
            await self._report_output_line(
                f"[Warning] One or more build-args [{' '.join(unused)}] were not consumed"
            )
        if not options.labels:
            return image
        return _with_config_changes(
            image, labels={**image.container_defaults.labels, **dict(sorted(options.labels.items()))}
        )

    async def _report_output_line(self, line: str) -> None:
        await self._runner.report_progress({"stream": f"{line}\n"})

    async def _announce_step(self, instruction: Instruction) -> None:
        every = self._instructions
        await self._report_output_line(
            f"Step {every.index(instruction) + 1}/{len(every)} : {instruction.as_line}"
        )

    def _earlier_stage_index(self, number: int, name: str) -> int | None:
        """Return the index of the build stage that ``name`` refers to, or None if there is no such stage.

        Only the stages before index ``number`` are searched.
        """
        found = (
            at
            for at, stage in enumerate(self._stages[:number])
            if name and name.lower() in (stage.name, str(at))
        )
        return next(found, None)

    async def _build_stage(self, number: int) -> ImageRecord:
        if number in self._built:
            return self._built[number]
        stage = self._stages[number]
        for instruction in stage.instructions:
            with add_position_to_errors(instruction):
                check_flags_supported(instruction)
        for name in (
            stage.base,
            *(
                name
                for instruction in stage.instructions
                for name in referenced_stages_and_images(instruction)
            ),
        ):
            if (earlier := self._earlier_stage_index(number, name)) is not None:
                await self._build_stage(
                    earlier
                )  # build it first, so that stages do not interleave in the output
        await self._announce_step(stage.first)
        with add_position_to_errors(stage.first):
            image = await self._resolve_image(number, stage.base, stage.platform)
            triggers = [settings.parse_onbuild_trigger(text) for text in image.container_defaults.on_build]
            for trigger in triggers:
                check_flags_supported(trigger)
        await self._report_output_line(f" ---> {short_digest(image.id)}")
        if triggers:
            image = _with_config_changes(image, on_build=())
        if (
            "PATH" not in settings.image_environment(image.container_defaults)
            and not image.root_filesystem_sources.base
        ):
            image = _with_config_changes(
                image, environment=(*image.container_defaults.environment, catalogue.PATH)
            )
        parent = self._earlier_stage_index(number, stage.base)
        arguments = stage.arguments
        arguments.update({} if parent is None else self._stages[parent].arguments)
        has_command = False
        for at, instruction in enumerate((*triggers, *stage.instructions)):
            is_trigger = at < len(triggers)
            await (
                self._report_output_line(f"ONBUILD {instruction.as_line}")
                if is_trigger
                else self._announce_step(instruction)
            )
            has_command |= instruction.verb == "CMD"
            if instruction.verb == "ENTRYPOINT" and not has_command:
                # The inherited CMD was for the old entrypoint.
                image = _with_config_changes(image, command=())
            source = partial(
                self._resolve_onbuild_source if is_trigger else self._resolve_copy_or_mount_source, number
            )
            step = BuildStepInputs(
                instruction, image, arguments, self._files, source, self._report_output_line
            )
            with add_position_to_errors(stage.first if is_trigger else instruction):
                if instruction.verb == "ARG":
                    arguments |= evaluate_arg_instruction(
                        instruction, step.arg_and_env_variables, self._options.arguments, self._outer
                    )
                else:
                    self._account.running = instruction
                    image = await self._run_step(step)
                    self._account.running = None
        self._built[number] = image
        return image

    async def _resolve_copy_or_mount_source(self, number: int, name: str) -> Folder | ImageBaseAndLayers:
        if name and any(name.lower() == stage.name for stage in self._stages[number:]):
            raise InstructionError(f"expected the stage {name} above this one", name)
        return (
            (await self._resolve_image(number, name, "")).root_filesystem_sources if name else self._context
        )

    async def _resolve_onbuild_source(self, number: int, name: str) -> Folder | ImageBaseAndLayers:
        """Return the files that `--from=NAME` refers to in a base image's ONBUILD instruction.

        A base image is untrusted, and must not read data from the user's machine. So this raises
        InstructionError if the image NAME is in a registry on that machine, or is based on a built-in image,
        which contains that machine's files.
        """
        if name and self._earlier_stage_index(number, name) is None and parse_image_reference(name).is_local:
            raise InstructionError(
                f"an ONBUILD of this image is refused: {name} is in a registry of this machine"
            )
        source = await self._resolve_copy_or_mount_source(number, name)
        if isinstance(source, ImageBaseAndLayers) and source.base:
            raise InstructionError(f"an ONBUILD of this image is refused: {name} has files of this machine")
        return source

    async def _resolve_image(self, number: int, name: str, platform: str) -> ImageRecord:
        """Return the image that ``name`` refers to, building an earlier stage or pulling as needed."""
        if (earlier := self._earlier_stage_index(number, name)) is not None:
            return await self._build_stage(earlier)
        if name == "scratch":
            return empty_image(self._runner.content.architecture)
        key = name, platform or self._options.platform
        if key not in self._found:
            try:
                self._found[key] = await self._fetch_image(*key)
            except ImageNotFoundOffline as error:
                raise UnsupportedInstruction(str(error), name) from None
            except (InvalidParameter, NotFound) as error:
                raise InstructionError(str(error), name) from None
            if self._found[key].id in catalogue.built_in_image_records():
                self._account.built_in_bases.append(name)
        return self._found[key]

    async def _fetch_image(self, term: str, platform: str) -> ImageRecord:
        name, image = parse_image_reference(term), self._transfers.find_local_image(term)
        if image is not None and image.id in catalogue.built_in_image_records():
            # Prefer the original to the built-in image: a Dockerfile expects the original's package manager.
            is_good = (
                catalogue.can_only_name_built_in_image(name)
                or catalogue.find_built_in_image(name.repository_name) is None
            )
        else:
            fits = image is not None and (
                not platform
                or bool(image.parsed_oci_config.base)
                or image.parsed_oci_config.platform.runs_on_platform(platform)
            )
            is_good = fits and not self._options.pulls
        if image is None or not is_good:
            credentials = self._options.credentials.get(name.registry, ANONYMOUS)
            image = await self._transfers.pull(name, platform, credentials, self._runner.report_progress)
        self._runner.lease.protect_image_layers(image)
        return image

    async def _run_step(self, step: BuildStepInputs) -> ImageRecord:
        instruction, image = step.instruction, step.image
        work, config, author = PreparedBuildStep(), image.container_defaults, image.parsed_oci_config.author
        if instruction.verb == "RUN":
            work = await self._runner.prepare_step(step)
        elif instruction.verb in ("COPY", "ADD"):
            work = await prepare_copy(step)
            if any(
                int(owner_id) > OWNER_MAX
                for owner_id in re.findall(r"\b[0-9]{5,10}\b", step.flag_value("chown"))
            ):
                await self._report_output_line(f"[Warning] {HIGH_IDS}")
        elif instruction.verb == "MAINTAINER":
            author = instruction.rest
        else:
            config = settings.apply_instruction(config, instruction, step.value_of)
        if instruction.verb == "WORKDIR":
            folder = f"{config.working_directory}/"
            owner = f"{config.user}:" if config.user.isdecimal() else config.user
            work = PreparedBuildStep(
                owner,
                lambda: self._files.copy_into_layer(image.root_filesystem_sources, (), folder, owner, None),
            )
        key = digest_of(repr((image.id, replace(instruction, lines=()), config, work.inputs)).encode())
        if self._uses_cache and (built := self._files.find_cached_step(key)):
            await self._report_output_line(" ---> Using cache")
        else:
            built = CachedBuildStep(layer=await work.make() if work.make else None, created=self._now())
            self._files.save_step_in_cache(key, built)
        entry = HistoryEntry(created=built.created, created_by=instruction.as_line[:HISTORY_CHARACTERS_MAX])
        image = derive_image(image, entry, built.layer, config=config, author=author)
        await self._report_output_line(f" ---> {short_digest(image.id)}")
        return image


def _with_config_changes(image: ImageRecord, **changes: Any) -> ImageRecord:
    config = structs.replace(image.container_defaults, **changes)
    return new_image(structs.replace(image.parsed_oci_config, config=config), image.layers)
