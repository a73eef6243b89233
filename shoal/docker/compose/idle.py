"""Supports idle Compose services: their containers only wait, and `exec` steps run their commands."""

from collections.abc import Iterable, Sequence

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose import deploy
from shoal.docker.compose.names import Model, image_of
from shoal.docker.compose.placed import ComposeProjectOnHosts, without_keys
from shoal.docker.deployment.failures import request_failure
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed

ALL_PROFILES = "x-shoal-all-profiles"
"""The key under which a model with inactive services holds the model with all profiles."""


def with_services_enabled(model: Model, names: Iterable[str]) -> Model:
    """Add services of inactive profiles, and all that they need, as `docker compose run` does."""
    if ALL_PROFILES not in model:
        return model
    whole, enabled, wanted = model[ALL_PROFILES], without_keys(model, ALL_PROFILES), list(names)
    while wanted:
        name = wanted.pop()
        if name in enabled["services"] or name not in whole["services"]:
            continue
        service = whole["services"][name]
        wanted += [other for other, how in service.get("depends_on", {}).items() if how.get("required", True)]
        used = {"services": [name], "networks": list(service.get("networks", ()))}
        for section in ("volumes", "secrets", "configs"):
            used[section] = [entry.get("source") for entry in service.get(section, ())]
        for section, keys in used.items():
            if added := {key: whole[section][key] for key in keys if key in whole.get(section, ())}:
                enabled[section] = {**enabled.get(section, {}), **added}
    return enabled


def dependents_of(model: Model, name: str) -> list[str]:
    """Return the services that name a service in `depends_on`."""
    return [other for other, service in model["services"].items() if name in service.get("depends_on", ())]


def may_end(model: Model, name: str) -> bool:
    """Return whether nothing in the Compose file shows that a service serves."""
    service = model["services"][name]
    check = service.get("healthcheck")
    serves = service.get("ports") or (check and not check.get("disable")) or dependents_of(model, name)
    return not serves and deploy.restart_policy(service) == "no"


def unescaped(words: Sequence[str] | None) -> tuple[str, ...]:
    """Return a command of `docker compose config` as a container gets it."""
    return tuple(word.replace("$$", "$") for word in words or ())


async def command_in_service(
    testbed: Testbed, project: ComposeProjectOnHosts, name: str, given: tuple[str, ...]
) -> tuple[str, ...]:
    """Return what `docker compose run NAME GIVEN` runs if the service is idle, and otherwise ``given``.

    Raises StepFailed.
    """
    if name not in project.idle:
        return given
    service = project.model["services"][name]
    entrypoint, command = unescaped(service.get("entrypoint")), given or unescaped(service.get("command"))
    if service.get("entrypoint") is None:  # any entrypoint also discards the command of the image
        inspection = api.images.inspect(image_of(project.model, name))
        try:
            config = (await api.send(testbed, project.node_of(name), inspection)).config
        except EngineApiError as error:
            raise StepFailed(f"the image of {name} cannot be read: {error}", request_failure(error)) from None
        entrypoint, command = config.entrypoint or (), command or config.cmd or ()
    if not any(entrypoint + command):
        raise StepFailed(f"{name} has no command: write one after --", FailureFacts("no command"))
    return entrypoint + command if any(entrypoint) else command
