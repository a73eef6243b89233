"""Lists the images that a scenario and its Compose project use, and on which hosts."""

from collections.abc import Iterator
from dataclasses import dataclass

from shoal.docker.compose.names import image_of
from shoal.docker.compose.program.builds import NOT_BUILT, needs_of_build
from shoal.docker.compose.program.project_files import read_dockerfile
from shoal.docker.compose.project import DeployableComposeProject
from shoal.node.errors import InvalidParameter
from shoal.node.images.images import built_in_substitute_for
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.swarm_steps import UpdateServiceStep
from shoal.scenario.validation.needs import needed_images


@dataclass(frozen=True, slots=True)
class WantedImage:
    """One use of an image that the run does not build itself."""

    name: str
    host: str = ""
    """It is empty for a swarm service, whose tasks can run on any host."""
    platform: str = ""
    pull_policy: str = ""
    """As in Compose: "always" rules out the user's engine, and "never" the registry."""
    prefers_original: bool = False
    """Whether even a name without a version means the original, as after FROM and in `shoal try`."""
    buildkit_feature: str = ""
    """Why Shoal cannot build it, although its service has a `build`."""
    step: int | None = None
    """The index of the step that uses it; None if the set-up does."""
    is_required: bool = True
    """False if the scenario expects that step to fail."""
    is_of_service: bool = False
    """Whether a service of a Compose project runs it."""


def wanted_images(scenario: Scenario, project: DeployableComposeProject | None) -> list[WantedImage]:
    """Return the uses of images that are neither built in nor built by the project."""
    return [use for use in used_images(scenario, project) if is_wanted(use)]


def is_wanted(use: WantedImage) -> bool:
    """Return whether to look for an image outside Shoal."""
    return bool(use.prefers_original or use.buildkit_feature) or not is_built_in_image(use.name)


def used_images(scenario: Scenario, project: DeployableComposeProject | None) -> list[WantedImage]:
    """Return the uses of all images that the project does not build."""
    uses = list(_images_of_scenario(scenario))
    built = set()
    if project:
        uses += _images_of_project(project)
        for name, service in project.services_in_dependency_order.items():
            if "build" in service:
                built |= {
                    *map(_full_name, (image_of(project.model, name), *service["build"].get("tags", ())))
                }
    # An invalid name is left to the host, which refuses it where it is used.
    return [use for use in dict.fromkeys(uses) if _full_name(use.name) not in (None, *built)]


def is_built_in_image(name: str) -> bool:
    """Return whether an image name resolves to a built-in image, so that no registry is needed."""
    reference = parse_image_reference(name)
    return built_in_substitute_for(reference) is not None and (
        reference.digest_or_tag == "latest" or catalogue.can_only_name_built_in_image(reference)
    )


def read_dockerfiles(project: DeployableComposeProject) -> dict[str, str]:
    """Return the text of the Dockerfile of each service that has a `build`."""
    return {
        name: read_dockerfile(service["build"])
        for name, service in project.services_in_dependency_order.items()
        if "build" in service
    }


def _full_name(name: str) -> str | None:
    try:
        return str(parse_image_reference(name))
    except InvalidParameter:
        return None


def _images_of_scenario(scenario: Scenario) -> Iterator[WantedImage]:
    required = {key[:2] for key, _ in needed_images(scenario)}
    for key, program in all_programs(scenario):
        yield WantedImage(
            program.image,
            program.on if isinstance(program, ScenarioContainer) else "",
            step=int(key[1]) if key[0] == "timeline" else None,
            is_required=key[:2] in required,
        )
    for number, step in enumerate(scenario.timeline):
        if isinstance(step, UpdateServiceStep) and step.image:
            yield WantedImage(step.image, step=number, is_required=("timeline", number) in required)


def _images_of_project(project: DeployableComposeProject) -> Iterator[WantedImage]:
    services, dockerfiles = project.services_in_dependency_order, read_dockerfiles(project)
    for name, service in services.items():
        for host in project.hosts_of(name):
            yield WantedImage(
                image_of(project.model, name),
                host,
                service.get("platform", ""),
                service.get("pull_policy", ""),
                prefers_original=service.get("pull_policy") == "always",
                buildkit_feature=service.get(NOT_BUILT, ""),
                is_of_service=True,
            )
            for hook in service.get("pre_start", ()):
                if "image" in hook:
                    yield WantedImage(
                        hook["image"], host, hook.get("platform", ""), hook.get("pull_policy", "")
                    )
    for host in project.nodes:
        for name in project.services_to_build_on_host(host, dockerfiles):
            build = services[name]["build"]
            for base, platform in needs_of_build(build).bases.items():
                yield WantedImage(
                    base, host, platform, "always" if build.get("pull") else "", prefers_original=True
                )
