"""The calls for containers, and what they return."""

from collections.abc import Mapping
from typing import Any, Literal
from urllib.parse import quote

import msgspec
from msgspec import field

from shoal.docker.api.call import Body, Call, Document, json_as, nothing
lazy from shoal.node.api.frames import demultiplex_text
lazy from shoal.node.containers.health import HealthCheck, health_check_from_config
lazy from shoal.node.model.processes import ContainerProcesses, UnwatchedFiles

type Action = Literal["start", "stop", "kill", "restart", "pause", "unpause"]


class Probe(Document, frozen=True):
    """One run of a health check."""

    output: str = ""


class Health(Document, frozen=True):
    """The results of a container's health check."""

    status: str = ""
    failing_streak: int = 0
    log: tuple[Probe, ...] = ()


class State(Document, frozen=True):
    """The state of a container. It counts as running while it is paused, or waits for a restart."""

    status: str = ""
    running: bool = False
    restarting: bool = False
    oom_killed: bool = field(name="OOMKilled", default=False)
    exit_code: int = 0
    error: str = ""
    started_at: str = ""
    health: Health | None = None


class Config(Document, frozen=True):
    """What a container runs."""

    image: str = ""
    working_dir: str = ""
    env: tuple[str, ...] | None = None
    entrypoint: tuple[str, ...] | None = None
    cmd: tuple[str, ...] | None = None
    labels: dict[str, str] = field(default_factory=dict)
    stop_timeout: int | None = None
    healthcheck: dict[str, Any] | None = None
    shell: tuple[str, ...] | str | None = None

    def health_check(self) -> HealthCheck | None:
        """Return the health check, with Docker's defaults filled in; None if there is none."""
        return health_check_from_config(msgspec.to_builtins(self))


class RestartPolicy(Document, frozen=True):
    """When a host restarts a container."""

    name: str = ""


class RequestedMount(Document, frozen=True):
    """A `--mount` of a container."""

    source: str | None = None


class HostConfig(Document, frozen=True):
    """How a host runs a container. A list of containers shows only ``network_mode``."""

    network_mode: str = ""
    runtime: str = ""
    restart_policy: RestartPolicy = field(default_factory=RestartPolicy)
    binds: tuple[str, ...] | None = None
    mounts: tuple[RequestedMount, ...] | None = None
    tmpfs: dict[str, str | None] | None = None


class Mount(Document, frozen=True):
    """Something that is mounted in a container. Only a volume has a name."""

    type: str = ""
    name: str = ""
    source: str = ""
    destination: str = ""
    is_writable: bool = field(name="RW", default=False)


class Endpoint(Document, frozen=True):
    """A container's connection to a network. Its addresses are "" while it does not run."""

    network_id: str = field(name="NetworkID", default="")
    address: str = field(name="IPAddress", default="")
    address6: str = field(name="GlobalIPv6Address", default="")
    mac_address: str = ""
    fixed_addresses: dict[str, str | list[str]] | None = field(name="IPAMConfig", default=None)

    @property
    def addresses(self) -> list[str]:
        """The addresses that it has, IPv4 first."""
        return [address for address in (self.address, self.address6) if address]


class PortBinding(Document, frozen=True):
    """Where a host publishes a port."""

    host_port: str = ""


class NetworkSettings(Document, frozen=True):
    """A container's networks by name, and its ports by names such as "80/tcp"."""

    networks: dict[str, Endpoint] = field(default_factory=dict)
    ports: dict[str, tuple[PortBinding, ...] | None] = field(default_factory=dict)


class Container(Document, frozen=True):
    """A container, as `docker inspect` shows it."""

    id: str = ""
    slashed_name: str = field(name="Name", default="")
    image_id: str = field(name="Image", default="")
    path: str = ""
    args: tuple[str, ...] = ()
    restart_count: int = 0
    state: State = field(default_factory=State)
    config: Config = field(default_factory=Config)
    host_config: HostConfig = field(default_factory=HostConfig)
    mounts: tuple[Mount, ...] = ()
    network_settings: NetworkSettings = field(default_factory=NetworkSettings)

    @property
    def name(self) -> str:
        """Its name, as users write it."""
        return self.slashed_name.lstrip("/")


class ListedPort(Document, frozen=True):
    """A port in `docker ps`. ``public_port`` is None if it is not published."""

    address: str = field(name="IP", default="")
    private_port: int = 0
    public_port: int | None = None
    type: str = ""


class ListedContainer(Document, frozen=True):
    """A container, as `docker ps` shows it."""

    id: str = ""
    names: tuple[str, ...] = ()
    """Its own name and those that links give it, such as "/db" and "/web/store"."""
    image: str = ""
    created: int = 0
    state: str = ""
    status: str = ""
    """A text such as "Up 2 minutes (healthy)"."""
    labels: dict[str, str] = field(default_factory=dict)
    ports: tuple[ListedPort, ...] = ()
    mounts: tuple[Mount, ...] = ()
    host_config: HostConfig = field(default_factory=HostConfig)
    network_settings: NetworkSettings = field(default_factory=NetworkSettings)

    @property
    def name(self) -> str:
        """Its own name, as users write it."""
        return min(self.names, key=lambda name: name.count("/")).lstrip("/")


class Created(Document, frozen=True):
    """A new container."""

    id: str = ""
    warnings: tuple[str, ...] | None = None


class Exit(Document, frozen=True):
    """The end of a container."""

    status_code: int = 0


class Change(Document, frozen=True):
    """A path that differs from the image. ``kind`` is 0 if it was modified, 1 if added, and 2 if deleted."""

    path: str = ""
    kind: int = 0


class Top(Document, frozen=True):
    """The table of `docker top`."""

    titles: tuple[str, ...] = ()
    processes: tuple[tuple[str, ...], ...] | None = None


class InterfaceStats(msgspec.Struct, frozen=True):
    """The counters of one network interface."""

    tx_packets: int = 0


class Stats(msgspec.Struct, frozen=True):
    """The counters of `docker stats`."""

    networks: dict[str, InterfaceStats] = field(default_factory=dict)


def path_of(name: str) -> str:
    """Return the path under which the calls for a container lie. Its id serves as a name, too."""
    return f"/containers/{quote(name)}"


def ps(*, ended: bool = False, filters: Mapping[str, object] | None = None) -> Call[list[ListedContainer]]:
    """List the containers that run, newest first. With ``ended``, list the others too."""
    call = Call("GET", "/containers/json", json_as(list[ListedContainer]))
    return call.with_query(all=ended, filters=filters)


def inspect(name: str) -> Call[Container]:
    """Show a container."""
    return Call("GET", f"{path_of(name)}/json", json_as(Container))


def create(body: Body, name: str = "") -> Call[Created]:
    """Create a container. Without a name, its host chooses one."""
    return Call("POST", "/containers/create", json_as(Created), body).with_query(name=name)


def start(name: str) -> Call[None]:
    """Start a container."""
    return change_state(name, "start")


def change_state(name: str, action: Action, grace_s: int | None = None) -> Call[None]:
    """Start, stop, kill, restart, pause or unpause a container. A stop and a restart take ``grace_s``."""
    return Call("POST", f"{path_of(name)}/{action}", nothing).with_query(t=grace_s)


def wait(name: str) -> Call[Exit]:
    """Wait until a container does not run."""
    return Call("POST", f"{path_of(name)}/wait", json_as(Exit))


def rename(name: str, new_name: str) -> Call[None]:
    """Give a container another name."""
    return Call("POST", f"{path_of(name)}/rename", nothing).with_query(name=new_name)


def remove(name: str, *, force: bool = False, volumes: bool = False) -> Call[None]:
    """Remove a container: with ``force`` even if it runs, and with ``volumes`` its anonymous volumes too."""
    return Call("DELETE", path_of(name), nothing).with_query(force=force, v=volumes)


def logs(name: str, *, timestamps: bool = False, tail: int | None = None, tty: bool = False) -> Call[str]:
    """Read a container's stdout and stderr. Set ``tty`` if it has a terminal, whose log has no frames."""

    def decode(body: bytes) -> str:
        return body.decode(errors="replace") if tty else demultiplex_text(body)

    call = Call("GET", f"{path_of(name)}/logs", decode)
    return call.with_query(stdout=True, stderr=True, timestamps=timestamps, tail=tail)


def top(name: str) -> Call[Top]:
    """List a container's processes."""
    return Call("GET", f"{path_of(name)}/top", json_as(Top))


def stats(name: str) -> Call[Stats]:
    """Read a container's counters once."""
    return Call("GET", f"{path_of(name)}/stats?stream=0&one-shot=1", json_as(Stats))


def changes(name: str) -> Call[list[Change]]:
    """List the paths in which a container differs from its image, as `docker diff` does."""

    def decode(body: bytes) -> list[Change]:
        return [] if body.strip() == b"null" else json_as(list[Change])(body)

    return Call("GET", f"{path_of(name)}/changes", decode)


def archive(name: str, path: str) -> Call[bytes]:
    """Read a file or a folder of a container as a tar archive, as `docker cp` does."""
    return Call("GET", f"{path_of(name)}/archive?path={quote(path)}", bytes)


def extract(name: str, tar: bytes) -> Call[None]:
    """Extract a tar archive at the root of a container, as `docker cp` does."""
    return Call("PUT", f"{path_of(name)}/archive?path=/", nothing, tar)


def out_folder(name: str) -> Call[bytes]:
    """Read what a container has written to /out as a tar archive. Only Shoal's hosts have this call."""
    return Call("GET", f"{path_of(name)}/shoal-out", bytes)


def processes(name: str) -> Call[ContainerProcesses]:
    """Show what the processes of a container have open. Only Shoal's hosts have this call."""
    return Call("GET", f"{path_of(name)}/shoal-processes", json_as(ContainerProcesses))


def unwatched_files(name: str) -> Call[UnwatchedFiles]:
    """List the written files that no power failure reaches. Only Shoal's hosts have this call."""
    return Call("GET", f"{path_of(name)}/shoal-unwatched", json_as(UnwatchedFiles))
