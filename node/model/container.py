"""Records for containers and execs: the user's options (spec), and what the node stores (record)."""

from typing import Any, Literal

import msgspec

from .access import RealMachinePermissions
from .ids import ALIAS_LABEL, short
from .image import ImageBaseAndLayers
from .mount import MountPoint
from .network import EndpointSpec, PublishedPort

Status = Literal["created", "running", "paused", "restarting", "removing", "exited", "dead"]
WaitCondition = Literal["not-running", "next-exit", "removed"]
HealthStatus = Literal["starting", "healthy", "unhealthy"]

IMPOSSIBLE_PIDS = 5_000_000
"""No process has a number from here on, because pid_max is at most 2**22 (proc(5))."""


class HealthCheckResult(msgspec.Struct, frozen=True):
    """Holds the result of one health check (moby: api/types/container/health.go). Times are RFC 3339."""

    started: str
    ended: str
    exit_code: int
    """-1: the check timed out, or could not start."""
    output: str


class Health(msgspec.Struct, frozen=True):
    """Holds the health of a container since it started."""

    status: HealthStatus = "starting"
    failures: int = 0
    """The number of consecutive failed checks."""
    log: tuple[HealthCheckResult, ...] = ()
    """The last few checks, the oldest first."""


class RestartPolicy(msgspec.Struct, frozen=True, omit_defaults=True):
    """A container's restart policy: "no", "always", "unless-stopped" or "on-failure".

    ``retries`` is the maximum number of restarts for "on-failure", or 0 for no limit.
    """

    name: str = "no"
    retries: int = 0


class ContainerSpec(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The options with which a container is created (`docker create`).

    Before they are stored in the container's record, unset options are filled in from the image.
    """

    image: str
    command: tuple[str, ...] = ()
    entrypoint: tuple[str, ...] | None = None
    environment: tuple[str, ...] = ()
    working_directory: str = ""
    user: str = ""
    is_user_given: bool = False
    """Whether ``user`` is from `--user`, and not from the image."""
    hostname: str = ""
    domainname: str = ""
    tty: bool = False
    open_stdin: bool = False
    stdin_once: bool = False
    labels: dict[str, str] = {}
    stop_signal: str = ""
    stop_timeout_s: int | None = None
    network_mode: str = "default"
    """"default", "bridge", "host", "none", "container:NAME" or a network's name or id."""
    endpoints: dict[str, EndpointSpec] = {}
    """Network name or id -> options, in the order of the request."""
    restart: RestartPolicy = RestartPolicy()
    auto_remove: bool = False
    exposed_ports: tuple[str, ...] = ()
    """Each as port and protocol, such as "80/tcp"."""
    port_bindings: dict[str, tuple[tuple[str, str], ...]] = {}
    """"80/tcp" -> (host address, host port or range), as in the request."""
    publish_all: bool = False
    dns: tuple[str, ...] = ()
    dns_options: tuple[str, ...] = ()
    dns_search: tuple[str, ...] = ()
    extra_hosts: tuple[str, ...] = ()
    links: tuple[str, ...] = ()
    uts_mode: str = ""
    task: str = ""
    """The id of the swarm task that owns the container, if any. It then joins only the listed networks."""
    access_limit: RealMachinePermissions | None = None
    """The limit of its access to the real machine, if a container has created it; None if the user has."""
    config: dict[str, Any] = {}
    """The other fields of Config, such as Healthcheck and Volumes."""
    host_config: dict[str, Any] = {}
    """The HostConfig of the request."""


class ContainerState(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A container's run state, such as its status, exit code, and start and finish times.

    Times are RFC 3339. An event that has not happened yet has the time "0001-01-01T00:00:00Z".
    """

    status: Status = "created"
    exit_code: int = 0
    error: str = ""
    limitation: str = ""
    """What this machine had denied the program, if its last run has failed (containers/limitations.py)."""
    out_of_memory: bool = False
    """Whether the OOM killer killed one of its processes."""
    pid: int = 0
    started: str = "0001-01-01T00:00:00Z"
    finished: str = "0001-01-01T00:00:00Z"
    restarts: int = 0
    ports: tuple[PublishedPort, ...] = ()
    """The ports that it publishes while it runs."""
    stopped_by_user: bool = False
    """Set by `docker stop` or `kill`. With unless-stopped, it then stays stopped when the node restarts."""

    @property
    def has_run(self) -> bool:
        """Whether the container has ever started."""
        return self.started != ContainerState().started


class LegacyLinkRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A legacy ``--link`` to another container, as stored in the linking container's record."""

    target: str
    """The id of the linked container."""
    name: str
    """The name of the linked container, or its last name if it was removed."""
    alias: str


class ContainerRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The persistent record of a container, which survives a restart of its node."""

    id: str
    name: str
    """The name without the slash in front."""
    created: str
    spec: ContainerSpec
    image_id: str
    files: ImageBaseAndLayers | None = None
    """The base and layers of its image, recorded here so that they outlive the image."""
    runtime: str = "simulated"
    """The name of the runtime that runs it."""
    arguments: tuple[str, ...]
    """The whole command line: entrypoint and command."""
    networks: dict[str, EndpointSpec] = {}
    """Network name -> options. `docker network connect` and `disconnect` change it."""
    links: tuple[LegacyLinkRecord, ...] = ()
    """Links to containers on the default bridge, which has no name server."""
    mounts: tuple[MountPoint, ...] = ()
    """What it mounts, sorted by destination."""
    state: ContainerState = ContainerState()


def dns_names(container: ContainerRecord, spec: EndpointSpec) -> tuple[str, ...]:
    """Return a container's DNS names: name, aliases, short id, hostname (moby: buildEndpointDNSNames)."""
    hostname = container.spec.hostname or short(container.id)
    first = container.spec.labels.get(ALIAS_LABEL) or container.name
    return tuple(dict.fromkeys((first, container.name, *spec.aliases, short(container.id), hostname)))


class ContainerExit(msgspec.Struct, frozen=True):
    """The exit status of a container."""

    exit_code: int
    error: str = ""
    """Why the engine could not start the program; else empty."""


class DockerTopRow(msgspec.Struct, frozen=True, kw_only=True):
    """Describes one process of a container, as `docker top` lists it."""

    user: str
    pid: int
    parent: int
    started_s: float
    """Seconds since 1970."""
    command: str
    name: str = ""
    """The program's name, if the command does not begin with it."""
    terminal: str = "?"
    state: str = "S"
    """A letter, as ps(1) shows it: S sleeps, R runs, T is stopped."""
    cpu_s: float = 0.0
    """The CPU time that it has used."""
    children_cpu_s: float = 0.0
    """The CPU time of its children that have exited."""
    virtual_bytes: int = 0
    resident_bytes: int = 0
    shared_bytes: int = 0
    """Resident memory that other processes may share, such as libraries."""


class ExecSpec(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the options of `docker exec`. ``command`` is never empty."""

    command: tuple[str, ...]
    environment: tuple[str, ...] = ()
    working_directory: str = ""
    user: str = ""
    privileged: bool = False
    tty: bool = False
    attach_stdin: bool = False
    attach_stdout: bool = False
    attach_stderr: bool = False
    detach_keys: str = ""
    console_size: tuple[int, int] = (0, 0)
    """Rows and columns of the client's terminal; (0, 0): unknown."""

    @property
    def command_line(self) -> str:
        """The command as `docker events` shows it: the program, a space, and any arguments."""
        return f"{self.command[0]} {' '.join(self.command[1:])}"


class ExecRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The state of one `docker exec` command. The record is removed together with its container."""

    id: str
    container: str
    """The container's id."""
    spec: ExecSpec
    running: bool = False
    exit_code: int | None = None
    """None until the command ends."""
    pid: int = 0


class InterfaceTraffic(msgspec.Struct, frozen=True, kw_only=True):
    """Counts the traffic of one interface in both directions."""

    interface: str
    received_bytes: int
    received_packets: int
    received_dropped: int
    sent_bytes: int
    sent_packets: int
    sent_dropped: int


class ContainerResourceUsage(msgspec.Struct, frozen=True):
    """A snapshot of a container's resource usage."""

    processes: int
    traffic: tuple[InterfaceTraffic, ...]
    cpu_s: float = 0.0
    """The CPU time used since it started."""
    memory_bytes: int = 0
