"""Rewrites Compose service definitions, so that `docker compose` can start them on an emulated host."""

from typing import Any

from shoal.docker.compose import deploy
from shoal.docker.compose.names import (
    container_name,
    find_replica,
    image_of,
    link_aliases,
    short_replica_name,
)
from shoal.docker.compose.placed import ComposeProjectOnHosts, without_keys
from shoal.docker.compose.ties import NAMESPACE_KEYS, has_needless_host_ipc, is_on_default_bridge
from shoal.node.containers import log_drivers
from shoal.node.model.ids import ALIAS_LABEL
from shoal.node.model.mount import VOLUMES_LABEL
from shoal.scenario.validation import data_folders

HOST_SHM_BYTES = 2 << 30
"""Browsers get `ipc: host` for the host's large /dev/shm. A tmpfs takes memory only for what it holds."""


def replica_definition_for_host(project: ComposeProjectOnHosts, name: str, number: int) -> dict[str, Any]:
    """Return the Compose service definition that starts replica ``number`` of a service.

    The container gets its usual Compose name, such as `shop-web-2`, as an alias.
    """
    service, alias = service_definition_for_host(project, name), container_name(project.model, name, number)
    return service | {"labels": {**service.get("labels", {}), ALIAS_LABEL: alias}}


def service_definition_for_host(project: ComposeProjectOnHosts, name: str) -> dict[str, Any]:
    """Return a Compose service's definition, rewritten for `docker compose` on an emulated host.

    References to containers get the names that Shoal uses. Keys that Shoal implements itself, such as
    `depends_on`, are removed.
    """
    own = project.services_in_dependency_order[name]
    service = without_keys(own, "depends_on", "container_name", "profiles", "links")
    if "build" in own:
        service |= {"image": image_of(project.model, name), "build": without_keys(own["build"], "cache_from")}
    if "deploy" in own:
        service["deploy"] = deploy.deploy_settings_for_compose(own)
    if unsupported_log_driver(own):
        del service["logging"]
    if "links" in own and is_on_default_bridge(own):
        service["links"] = [
            link
            for link in own["links"]
            if not project.are_on_different_hosts((name, link.partition(":")[0]))
        ]
    for key in own.keys() & NAMESPACE_KEYS:
        service[key] = _rewrite_container_reference(project, own[key])
    if has_needless_host_ipc(project.model, name):
        service = {"shm_size": HOST_SHM_BYTES, **without_keys(service, "ipc")}
    if "volumes_from" in own:
        service["volumes_from"] = [
            _rewrite_container_reference(project, source) for source in own["volumes_from"]
        ]
    for key, options in own.get("networks", {}).items():
        more = [
            link for network, link, target in link_aliases(project.model) if (network, target) == (key, name)
        ]
        more += [own["container_name"]] if "container_name" in own else []
        if more:
            aliases = list(dict.fromkeys([*(options or {}).get("aliases", ()), *more]))
            service["networks"] = {**service["networks"], key: {**(options or {}), "aliases": aliases}}
    if name in project.watched_volumes:
        service["labels"] = {**own.get("labels", {}), VOLUMES_LABEL: ":".join(project.watched_volumes[name])}
    return data_folders.with_data_folders(
        service,
        data_folders.data_folders_of_service(project.services_in_dependency_order, project.data, name),
    )


def _rewrite_container_reference(project: ComposeProjectOnHosts, reference: str) -> str:
    """Replace NAME in a `container:NAME` reference by the name that Shoal gives that container.

    Otherwise the reference could match a container that the user has started outside the run.
    """
    match reference.split(":"):
        case ["container", name, *mode] if replica := find_replica(project.model, name):
            return ":".join(("container", short_replica_name(*replica), *mode))
    return reference


def unsupported_log_driver(service: deploy.Service) -> str:
    """Return the log driver of a service if emulated hosts lack it; else ""."""
    driver = str(service.get("logging", {}).get("driver", ""))
    return "" if driver in (*log_drivers.DRIVERS, log_drivers.NONE) else driver
