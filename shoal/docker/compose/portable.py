"""Makes a Compose project independent of its folder, so that runs in the guest kernel repeat anywhere."""

import re
from typing import Any

from shoal.docker.compose.names import NAME, image_of, network_name, run_name
from shoal.docker.compose.placed import without_keys
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.compose.volumes import volume_with_prefixed_name


def folder_independent_image_names(project: DeployableComposeProject) -> dict[str, str]:
    """Map each image name that Compose derives from the project's name to a fixed name, like `play-web`."""
    unnamed = [
        name for name, service in project.services_in_dependency_order.items() if "image" not in service
    ]
    return {image_of(project.model, name): f"{NAME}-{name}" for name in unnamed}


def project_prefixed_name_pattern(project: DeployableComposeProject) -> re.Pattern[bytes]:
    """Return a regex for the names that Compose derives from the project name, such as `shop_default`."""
    endings = [f"-{name}-" for name in project.services_in_dependency_order]
    endings += [f"_{key}" for key in project.model.get("networks", ())]
    return re.compile(f"{re.escape(project.model['name'])}(?:{'|'.join(map(re.escape, endings))})".encode())


def folder_independent_config(project: DeployableComposeProject, *, keeps_name: bool) -> dict[str, Any]:
    """Return the Compose configuration without build instructions, for hosts that already have all images.

    Unless ``keeps_name`` is set, the project is renamed to `play`, so that its folder name does not matter.
    """
    renamed, own_name = folder_independent_image_names(project), project.model["name"]
    model = {**project.model, "name": own_name if keeps_name else NAME, "services": {}}
    for name, service in project.model["services"].items():
        image = image_of(project.model, name)
        model["services"][name] = without_keys(
            service, "build", "pull_policy", "develop", "env_file", "label_file"
        )
        model["services"][name]["image"] = renamed.get(image.removesuffix(":latest"), image)
    for kind in {"volumes", "secrets", "configs"} & model.keys():
        model[kind] = {key: volume_with_prefixed_name(key, entry) for key, entry in model[kind].items()}
    for key, network in project.model.get("networks", {}).items():
        if not keeps_name and network_name(project.model, key) == f"{own_name}_{key}":
            model["networks"] = {**model["networks"], key: {**network, "name": run_name(key)}}
    return model
