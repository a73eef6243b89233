"""Validates a service spec without looking at other swarm objects, and stops at the first error.

The order of the checks and their messages match Docker's (swarmkit: manager/controlapi/service.go,
validateServiceSpec).
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from ..model.service_spec import (
    Limits,
    Reservations,
    SecretOrConfigFileTarget,
    ServiceEndpointSpec,
    ServiceMode,
    ServiceSpec,
    TaskContainerSpec,
    TaskRestartPolicy,
    TaskSpec,
    UpdateConfig,
)
from ..state.swarm_errors import invalid_argument_error, unknown_error
from .constraints import parse as parse_constraint
from .templates import EXAMPLE, expand_container_templates, with_service_labels

NAME_MAX = 63
"""Maximum length of a service name, which is a DNS label."""
TASKS_MAX = 10_000
"""Maximum number of tasks per service. The engine has no limit, and its managers run out of memory."""
NANO_CPUS_MIN = 1_000_000
MEMORY_BYTES_MIN = 4 * 1024 * 1024
INTERVAL_NS_MIN = 1_000_000
PORT_MAX = 65_535

_NAME = re.compile(r"[a-zA-Z0-9](?:[-_a-zA-Z0-9]*[a-zA-Z0-9])?")
_REGISTRY = re.compile(r"[a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?(?::[0-9]+)?")
_REPOSITORY = re.compile(
    r"[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*(?:/[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*)*"
    r"(?::[\w][\w.-]{0,127})?(?:@[A-Za-z][A-Za-z0-9]*(?:[-_+.][A-Za-z][A-Za-z0-9]*)*:[0-9a-fA-F]{32,})?",
    re.ASCII,
)
LABEL_AS_FIELD = (
    "Docker would refuse this service, because it checks templates without labels: "
    'write {{index .Service.Labels "NAME"}}'
)


def validate_service(spec: ServiceSpec) -> None:
    """Validate a normalized service spec. Raises InvalidParameter, Failed."""
    _check_name(spec.name)
    _check_task_template(spec.task_template, spec.labels)
    _check_service_mode(spec.mode)
    if spec.mode.replicated_job is not None or spec.mode.global_job is not None:
        if spec.update_config is not None:
            raise invalid_argument_error("Jobs may not have an update config")
    else:
        _check_update_config(spec.update_config)
    _check_endpoint(spec.endpoint_spec)


def template_warnings(spec: ServiceSpec) -> list[str]:
    """Return a warning if a service's Go templates work in Shoal, but Docker would reject them."""
    container = spec.task_template.container_spec
    return [LABEL_AS_FIELD] if container is not None and _templates_need_service_labels(container) else []


def _templates_need_service_labels(container: TaskContainerSpec) -> bool:
    """Return whether a container spec's Go templates fail to expand when the service has no labels.

    Docker validates templates without labels, so it rejects such a spec.
    """
    try:
        expand_container_templates(container, EXAMPLE)
    except ValueError:
        return True
    return False


def _check_name(name: str) -> None:
    if not _NAME.fullmatch(name):
        raise invalid_argument_error("name must be valid as a DNS name component")
    if len(name) > NAME_MAX:
        raise invalid_argument_error(f"name must be {NAME_MAX} characters or fewer")


def _check_task_template(template: TaskSpec, labels: Mapping[str, str]) -> None:
    if template.resources is not None:
        _check_resources(template.resources.limits)
        _check_resources(template.resources.reservations)
    _check_restart_policy(template.restart_policy)
    if template.placement is not None:
        for text in template.placement.constraints:
            try:
                parse_constraint(text)
            except ValueError as error:
                raise unknown_error(str(error)) from None
    container = template.container_spec
    assert container is not None, "the normal form has a container"
    secrets = [(secret.secret_id, secret.secret_name, secret.file) for secret in container.secrets]
    _check_secret_or_config_refs("secret", secrets)
    configs = [
        (config.config_id, config.config_name, config.file)
        for config in container.configs
        if config.runtime is None
    ]
    _check_secret_or_config_refs("config", configs)
    _check_container(container, labels)


def _check_resources(amounts: Limits | Reservations | None) -> None:
    if amounts is None:
        return
    if amounts.nano_cpus != 0 and amounts.nano_cpus < NANO_CPUS_MIN:
        raise invalid_argument_error(f"invalid cpu value {amounts.nano_cpus / 1e9:g}: Must be at least 0.001")
    if amounts.memory_bytes != 0 and amounts.memory_bytes < MEMORY_BYTES_MIN:
        raise invalid_argument_error(f"invalid memory value {amounts.memory_bytes}: Must be at least 4MiB")


def _check_restart_policy(policy: TaskRestartPolicy | None) -> None:
    if policy is not None and (policy.delay or 0) < 0:
        raise invalid_argument_error("TaskSpec: restart-delay cannot be negative")
    if policy is not None and (policy.window or 0) < 0:
        raise invalid_argument_error("TaskSpec: restart-window cannot be negative")


def _check_secret_or_config_refs(
    kind: str, references: Sequence[tuple[str, str, SecretOrConfigFileTarget | None]]
) -> None:
    """Validate a task's secret or config references: each needs its own target file."""
    names: dict[str, str] = {}
    for identity, name, file in references:
        if not identity or not name:
            raise invalid_argument_error(f"malformed {kind} reference")
        if file is None:
            raise invalid_argument_error(f"malformed {kind} reference, no target provided")
        if not file.name:
            raise invalid_argument_error(
                f"malformed file {kind} reference, invalid target file name provided"
            )
        if file.name in names:
            both = f"'{names[file.name]}' and '{name}'"
            raise invalid_argument_error(f"{kind} references {both} have a conflicting target: '{file.name}'")
        names[file.name] = name


def _check_container(container: TaskContainerSpec, labels: Mapping[str, str]) -> None:
    """Validate a container spec, after expanding its templates for a dummy task."""
    try:
        values = (
            with_service_labels(EXAMPLE, labels) if _templates_need_service_labels(container) else EXAMPLE
        )
        container = expand_container_templates(container, values)
    except ValueError as error:
        raise invalid_argument_error(str(error)) from None
    if not container.image:
        raise invalid_argument_error("ContainerSpec: image reference must be provided")
    if not is_valid_image_reference(container.image):
        raise invalid_argument_error(f'ContainerSpec: "{container.image}" is not a valid repository/tag')
    targets = [str(mount.get("Target", "")) for mount in container.mounts]
    for number, target in enumerate(targets):
        if target in targets[:number]:
            raise invalid_argument_error(f"ContainerSpec: duplicate mount point: {target}")
    _check_healthcheck_config(container.healthcheck or {})


def is_valid_image_reference(image: str) -> bool:
    """Return whether ``image`` is a well-formed image reference; registry, tag and digest are optional."""
    first, slash, rest = image.partition("/")
    if slash and (first == "localhost" or first != first.lower() or "." in first or ":" in first):
        return bool(_REGISTRY.fullmatch(first) and _REPOSITORY.fullmatch(rest))
    return _REPOSITORY.fullmatch(image) is not None


def _check_healthcheck_config(check: Mapping[str, Any]) -> None:
    for name in ("Interval", "Timeout", "StartPeriod", "StartInterval"):
        duration = check.get(name) or 0
        if isinstance(duration, int) and duration != 0 and duration < INTERVAL_NS_MIN:
            raise invalid_argument_error(f"ContainerSpec: {name} in HealthConfig cannot be less than 1ms")
    retries = check.get("Retries") or 0
    if isinstance(retries, int) and retries < 0:
        raise invalid_argument_error("ContainerSpec: Retries in HealthConfig cannot be negative")


def _check_service_mode(mode: ServiceMode) -> None:
    if mode.replicated is not None and (mode.replicated.replicas or 0) < 0:
        raise invalid_argument_error("Number of replicas must be non-negative")
    if (job := mode.replicated_job) is not None:
        if (job.max_concurrent or 0) < 0:
            raise invalid_argument_error("Maximum concurrent jobs must not be negative")
        if (job.total_completions or 0) < 0:
            raise invalid_argument_error("Total completed jobs must not be negative")
    if (wanted := _requested_task_count(mode)) > TASKS_MAX:
        raise invalid_argument_error(
            f"a service can have {TASKS_MAX} tasks here, and this one wants {wanted}"
        )


def _requested_task_count(mode: ServiceMode) -> int:
    if (job := mode.replicated_job) is not None:
        return job.total_completions or 0
    return (mode.replicated.replicas or 0) if mode.replicated is not None else 0


def _check_update_config(config: UpdateConfig | None) -> None:
    if config is None:
        return
    if config.delay < 0:
        raise invalid_argument_error("TaskSpec: update-delay cannot be negative")
    if config.monitor < 0:
        raise invalid_argument_error("TaskSpec: update-monitor cannot be negative")
    if not 0 <= config.max_failure_ratio <= 1:
        raise invalid_argument_error(
            "TaskSpec: update-maxfailureratio cannot be less than 0 or bigger than 1"
        )


def _check_endpoint(endpoint: ServiceEndpointSpec | None) -> None:
    if endpoint is None:
        return
    published = set()
    for port in endpoint.ports:
        if endpoint.mode == "dnsrr" and port.publish_mode == "ingress":
            raise invalid_argument_error(
                "EndpointSpec: port published with ingress mode can't be used with dnsrr mode"
            )
        for number in (port.target_port, port.published_port):
            if not 0 <= number <= PORT_MAX:
                raise invalid_argument_error(f"EndpointSpec: {number} is not a valid port")
        if not port.published_port:
            continue
        if (port.protocol, port.published_port) in published:
            raise invalid_argument_error("EndpointSpec: duplicate published ports provided")
        published.add((port.protocol, port.published_port))
