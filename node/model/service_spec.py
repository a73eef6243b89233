"""The service spec, in exactly the JSON form that both the Engine API and the store use.

Each row below shows fields of the spec, below their parent, with a note on some of them:

    ServiceSpec
      +-- task_template: TaskSpec             what each task runs; a task restarts if this changes
      |     +-- container_spec: TaskContainerSpec
      |     +-- resources, restart_policy, placement, networks ...
      +-- mode                                replicated, global, or a job
      +-- update_config, rollback_config
      '-- endpoint_spec                       published ports, and the load-balancing mode

One form serves both places, because Docker compares specs by value: a default that one side fills in and the
other does not would restart every task. The fields have Docker's names in JSON ("NanoCPUs"). Empty values are
left out, except where Docker writes them. Durations are in nanoseconds.

Source: moby, api/types/swarm (service.go, task.go, container.go).
"""

from typing import Any

import msgspec

_ABBREVIATIONS = {
    "id": "ID",
    "uid": "UID",
    "gid": "GID",
    "tty": "TTY",
    "dns": "DNS",
    "os": "OS",
    "ips": "IPs",
    "nano_cpus": "NanoCPUs",
}


def to_docker_field_name(field: str) -> str:
    """Return a field's name in the Engine API: "max_replicas" is "MaxReplicas", "nano_cpus" is "NanoCPUs"."""
    if field in _ABBREVIATIONS:
        return _ABBREVIATIONS[field]
    return "".join(_ABBREVIATIONS.get(word, word.capitalize()) for word in field.split("_"))


class _DockerSpecBase(
    msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename=to_docker_field_name
):
    """Base class for specs: serialized with Docker's field names, omitting defaults."""


def _always_serialized_field(kind: type) -> Any:
    """Declare a Struct field that is always written to JSON, even if it has its default, ``kind()``.

    Wrapping the factory in a lambda hides the default from msgspec's omit_defaults.
    """
    return msgspec.field(default_factory=lambda: kind())  # noqa: PLW0108 - msgspec would omit `dict`


class SecretOrConfigFileTarget(_DockerSpecBase, frozen=True):
    """Says where in the container a secret or config appears. ``mode`` is a number, such as 0o444."""

    name: str
    uid: str = _always_serialized_field(str)
    gid: str = _always_serialized_field(str)
    mode: int = _always_serialized_field(int)


class SecretReference(_DockerSpecBase, frozen=True):
    """A reference to a swarm secret, with the file in which a task's container receives it."""

    file: SecretOrConfigFileTarget | None = None
    secret_id: str = _always_serialized_field(str)
    secret_name: str = _always_serialized_field(str)


class ConfigReference(_DockerSpecBase, frozen=True):
    """A reference to a swarm config, with the file in which a task's container receives it."""

    file: SecretOrConfigFileTarget | None = None
    runtime: dict[str, Any] | None = None
    config_id: str = _always_serialized_field(str)
    config_name: str = _always_serialized_field(str)


class DnsConfig(_DockerSpecBase, frozen=True):
    """A container's resolver settings, as in resolv.conf(5)."""

    nameservers: tuple[str, ...] = ()
    search: tuple[str, ...] = ()
    options: tuple[str, ...] = ()


class TaskContainerSpec(_DockerSpecBase, frozen=True):
    """Describes the container of a task."""

    image: str = ""
    labels: dict[str, str] = {}
    command: tuple[str, ...] = ()
    """The entrypoint, despite its name; ``args`` is what a container calls its command."""
    args: tuple[str, ...] = ()
    hostname: str = ""
    env: tuple[str, ...] = ()
    dir: str = ""
    user: str = ""
    groups: tuple[str, ...] = ()
    privileges: dict[str, Any] | None = None
    init: bool | None = None
    stop_signal: str = ""
    tty: bool = False
    open_stdin: bool = False
    read_only: bool = False
    mounts: tuple[dict[str, Any], ...] = ()
    stop_grace_period: int | None = None
    healthcheck: dict[str, Any] | None = None
    hosts: tuple[str, ...] = ()
    """Lines of /etc/hosts: "ADDRESS NAME"."""
    dns_config: DnsConfig | None = None
    secrets: tuple[SecretReference, ...] = ()
    configs: tuple[ConfigReference, ...] = ()
    isolation: str = ""
    sysctls: dict[str, str] = {}
    capability_add: tuple[str, ...] = ()
    capability_drop: tuple[str, ...] = ()
    ulimits: tuple[dict[str, Any], ...] = ()
    oom_score_adj: int = 0


class Limits(_DockerSpecBase, frozen=True):
    """The maximum CPU, memory and number of processes that one task may use."""

    nano_cpus: int = 0
    """The CPU limit in billionths of a CPU."""
    memory_bytes: int = 0
    pids: int = 0


class Reservations(_DockerSpecBase, frozen=True):
    """The CPU, memory and generic resources that must be free on a node to schedule a task there."""

    nano_cpus: int = 0
    memory_bytes: int = 0
    generic_resources: tuple[dict[str, Any], ...] = ()


class Resources(_DockerSpecBase, frozen=True):
    """The resource limits and reservations of a task, such as CPU and memory."""

    limits: Limits | None = None
    reservations: Reservations | None = None


class TaskRestartPolicy(_DockerSpecBase, frozen=True):
    """Whether and when a task that has exited is replaced. None means Docker's default."""

    condition: str = ""
    """"any", "on-failure", "none"; "" is "any"."""
    delay: int | None = None
    max_attempts: int | None = None
    window: int | None = None


class SpreadByLabelPreference(_DockerSpecBase, frozen=True):
    """Spreads a service's tasks evenly across the values of a label, such as "node.labels.zone"."""

    spread_descriptor: str = _always_serialized_field(str)


class PlacementPreference(_DockerSpecBase, frozen=True):
    """Spreads tasks evenly over groups of nodes."""

    spread: SpreadByLabelPreference | None = None


class Platform(_DockerSpecBase, frozen=True):
    """Names a platform that an image runs on."""

    architecture: str = ""
    os: str = ""


class Placement(_DockerSpecBase, frozen=True):
    """Says on which nodes tasks may run."""

    constraints: tuple[str, ...] = ()
    """Expressions such as "node.role==worker"."""
    preferences: tuple[PlacementPreference, ...] = ()
    max_replicas: int = 0
    """The maximum number of replicas per node; 0 means no limit."""
    platforms: tuple[Platform, ...] = ()


class NetworkAttachment(_DockerSpecBase, frozen=True):
    """Connects tasks to a network."""

    target: str = ""
    """The network's id."""
    aliases: tuple[str, ...] = ()
    driver_opts: dict[str, str] = {}


class TaskSpec(_DockerSpecBase, frozen=True):
    """The template for a service's tasks. Changing its content restarts the tasks."""

    container_spec: TaskContainerSpec | None = None
    resources: Resources | None = None
    restart_policy: TaskRestartPolicy | None = None
    placement: Placement | None = None
    networks: tuple[NetworkAttachment, ...] = ()
    log_driver: dict[str, Any] | None = None
    force_update: int = _always_serialized_field(int)
    """A counter that `docker service update --force` increments."""
    runtime: str = ""


class Replicated(_DockerSpecBase, frozen=True):
    """The replicated mode: run ``replicas`` tasks; None means one."""

    replicas: int | None = None


class ReplicatedJob(_DockerSpecBase, frozen=True):
    """The replicated-job mode: ``total_completions`` successful tasks, ``max_concurrent`` at a time."""

    max_concurrent: int | None = None
    total_completions: int | None = None


class GlobalServiceMode(_DockerSpecBase, frozen=True):
    """Marks a service as global or as a global job, which runs one task on each eligible node.

    The class has no fields, because these modes have no settings.
    """


class ServiceMode(_DockerSpecBase, frozen=True):
    """The scheduling mode of a service. Exactly one field is set."""

    replicated: Replicated | None = None
    global_: GlobalServiceMode | None = msgspec.field(name="Global", default=None)
    replicated_job: ReplicatedJob | None = None
    global_job: GlobalServiceMode | None = None


class UpdateConfig(_DockerSpecBase, frozen=True):
    """The settings of a rolling update or rollback."""

    parallelism: int = _always_serialized_field(int)
    """How many slots are updated at a time; 0 means all."""
    delay: int = 0
    failure_action: str = ""
    """"pause", "continue" or "rollback"; "" is "pause"."""
    monitor: int = 0
    """A task that exits within this time of its start counts as an update failure; 0 means 5 seconds."""
    max_failure_ratio: float = _always_serialized_field(float)
    order: str = _always_serialized_field(str)
    """"stop-first" or "start-first"."""


class ServicePort(_DockerSpecBase, frozen=True):
    """A published port of a service."""

    name: str = ""
    protocol: str = ""
    target_port: int = 0
    published_port: int = 0
    """0: the swarm chooses one."""
    publish_mode: str = ""
    """Either "ingress" (published on every host) or "host" (only on the task's host)."""


class ServiceEndpointSpec(_DockerSpecBase, frozen=True):
    """The load-balancing mode and the published ports of a service."""

    mode: str = ""
    """"vip" or "dnsrr"."""
    ports: tuple[ServicePort, ...] = ()


class ServiceSpec(_DockerSpecBase, frozen=True):
    """The desired state of a service, as the user specifies it."""

    name: str = ""
    labels: dict[str, str] = _always_serialized_field(dict)
    task_template: TaskSpec = TaskSpec()
    mode: ServiceMode = ServiceMode()
    update_config: UpdateConfig | None = None
    rollback_config: UpdateConfig | None = None
    endpoint_spec: ServiceEndpointSpec | None = None

    @property
    def has_ingress_port(self) -> bool:
        """Return whether the service publishes a port in ingress mode, that is, on every host."""
        ports = self.endpoint_spec.ports if self.endpoint_spec is not None else ()
        return any(port.publish_mode == "ingress" for port in ports)
