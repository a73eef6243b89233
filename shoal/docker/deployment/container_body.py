"""Builds the Engine API request body for a scenario's container, as `docker run` does."""

from collections.abc import Iterator
from typing import Any

from shoal.node.model.mount import DATA_LABEL, OUT_LABEL, VOLUMES_LABEL
from shoal.scenario.schema.containers import ContainerOrServiceSpec, ScenarioContainer, normalize_folder_paths

FOREVER = ("sleep", "infinity")
"""The default command for the images in SHELLS, whose own shell would exit at once."""
FILES_AT = "/app"
"""Where a container sees the folder in `files`."""
SHELLS = ("host", "python", "alpine", "busybox", "debian", "ubuntu", "nicolaka/netshoot")


def container_create_request_body(
    spec: ScenarioContainer, *, watches_volumes: bool = False, has_out_folder: bool = False
) -> dict[str, Any]:
    """Return the body of POST /containers/create."""
    networks = spec.joined_networks
    endpoint: dict[str, Any] = {"Aliases": list(spec.aliases)} if spec.aliases else {}
    static = {"IPv4Address": spec.address, "IPv6Address": spec.address6}
    first = {**endpoint, "IPAMConfig": static} if spec.address or spec.address6 else endpoint
    bindings: dict[str, list[dict[str, str]]] = {}
    for published, port, protocol in ports_of(spec):
        bindings.setdefault(f"{port}/{protocol}", []).append({"HostPort": published})
    folder = {"Type": "bind", "Source": spec.files, "Target": FILES_AT, "ReadOnly": True}
    data = normalize_folder_paths(spec.data)
    labels = {DATA_LABEL: ":".join(data)} if data else {}
    if watches_volumes:
        labels[VOLUMES_LABEL] = ""
    if has_out_folder:
        labels[OUT_LABEL] = ""
    return {
        "Image": spec.image,
        **({"Labels": labels} if labels else {}),
        "Cmd": list(command_of(spec)),
        "Env": [f"{name}={value}" for name, value in spec.environment.items()],
        "User": spec.user,
        "WorkingDir": FILES_AT if spec.files else "",
        "ExposedPorts": {port: {} for port in bindings},
        "HostConfig": {
            "NetworkMode": networks[0],
            "RestartPolicy": {"Name": spec.restart},
            "PortBindings": bindings,
            "Mounts": ([folder] if spec.files else [])
            + [{"Type": "volume", "Target": path} for path in data],
            "CapAdd": list(spec.cap_add),
        },
        "NetworkingConfig": {
            "EndpointsConfig": {name: first if name == networks[0] else endpoint for name in networks}
            if endpoint or first or len(networks) > 1
            else {}
        },
    }


def command_of(spec: ContainerOrServiceSpec) -> tuple[str, ...]:
    """Return a container's command. For base images such as `alpine`, the default is `sleep infinity`."""
    return spec.command or (FOREVER if spec.image.partition(":")[0] in SHELLS else ())


def ports_of(spec: ContainerOrServiceSpec) -> Iterator[tuple[str, str, str]]:
    """Yield (host port, container port, protocol) for each published port."""
    for text in spec.publish:
        rest, _, protocol = text.partition("/")
        published, _, port = rest.rpartition(":")
        yield published, port, protocol or "tcp"
