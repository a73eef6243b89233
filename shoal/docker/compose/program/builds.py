"""Reads from the `build` of a Compose service which images it starts from, and whether it needs BuildKit."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from shoal.docker.compose.names import Model
from shoal.docker.compose.placed import without_keys
from shoal.docker.compose.program.keys import NEED_BUILDKIT
from shoal.docker.compose.program.project_files import read_dockerfile
from shoal.node.builder.dockerfile import FLAGS_NOT_OFFERED, UnsupportedSyntax, parse
from shoal.node.builder.mounts import UnsupportedMount
from shoal.node.builder.stages import Stage, referenced_stages_and_images, split_into_stages
from shoal.node.errors import InvalidParameter
from shoal.node.model.image import go_architecture

NOT_BUILT = "x-shoal-needs-buildkit"
"""The key that replaces a `build` which hosts cannot run. Its value names the feature."""


@dataclass(slots=True)
class BuildNeeds:
    """What the stages that lead to a build's target need."""

    bases: dict[str, str] = field(default_factory=dict)
    """The images after FROM and --from, each with the platform that is asked for, or ""."""
    buildkit_feature: str = ""


def needs_of_build(build: Mapping[str, Any]) -> BuildNeeds:
    """Return what a build needs. An invalid Dockerfile needs nothing: the build reports its mistake."""
    if key := next(filter(build.get, NEED_BUILDKIT), ""):
        return BuildNeeds(buildkit_feature=f"build.{key}")
    arguments = {name: value for name, value in build.get("args", {}).items() if value is not None}
    try:
        instructions = parse(read_dockerfile(build))
        stages, _ = split_into_stages(instructions, arguments, go_architecture(os.uname().machine))
        return _needs_of_stages(stages, build.get("target", "").lower() or str(len(stages) - 1))
    except UnsupportedSyntax:
        return BuildNeeds(buildkit_feature="a custom # syntax")
    except UnsupportedMount:
        return BuildNeeds(buildkit_feature="a RUN --mount")
    except InvalidParameter:
        return BuildNeeds()


def with_prebuilt_images(model: Model) -> Model:
    """Return the project without the builds that need BuildKit, where the service names its `image`."""
    services = dict(model["services"])
    for name, service in model["services"].items():
        if {"build", "image"} <= service.keys() and (
            feature := needs_of_build(service["build"]).buildkit_feature
        ):
            # A registry's image of this name would not be made from the user's files.
            services[name] = without_keys(service, "build") | {NOT_BUILT: feature, "pull_policy": "never"}
    return {**model, "services": services}


def _needs_of_stages(stages: list[Stage], target: str) -> BuildNeeds:
    needs, used = BuildNeeds(), {target}
    names = [(stage.name, str(number)) for number, stage in enumerate(stages)]
    for number, stage in reversed(list(enumerate(stages))):
        if used.isdisjoint(names[number]):
            continue
        sources: dict[str, str] = {}
        for instruction in stage.instructions:
            sources |= dict.fromkeys(filter(None, referenced_stages_and_images(instruction)), "")
            for flag, _ in instruction.flags:
                if flag in FLAGS_NOT_OFFERED.get(instruction.verb, ()):
                    needs.buildkit_feature = f"{instruction.verb} --{flag}"
        for source, platform in (sources | {stage.base: stage.platform}).items():
            if any(source.lower() in earlier for earlier in names[:number]):
                used.add(source.lower())
            elif source != "scratch":
                needs.bases[source] = platform
    return needs
