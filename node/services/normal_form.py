"""Normalizes a service spec to the canonical form in which it is stored and shown.

Tasks restart when their template changes by value. So sending the same request again must yield the same
spec, whichever fields it omits. Only what the engine itself fills in is filled in here; defaults such as the
restart policy stay absent until a client asks for them (moby: daemon/cluster/convert/service.go).
"""

from msgspec.structs import replace

from ..errors import InvalidParameter
from ..model.service_spec import (
    Replicated,
    ReplicatedJob,
    ServiceEndpointSpec,
    ServiceMode,
    ServicePort,
    ServiceSpec,
    TaskContainerSpec,
    TaskRestartPolicy,
    TaskSpec,
    UpdateConfig,
)

ISOLATIONS = ("hyperv", "process")


def normalize_service_spec(spec: ServiceSpec) -> ServiceSpec:
    """Normalize a service spec to the canonical form that Docker stores and shows.

    Raises InvalidParameter, for example for an unknown restart condition.
    """
    return replace(
        spec,
        task_template=_normalize_template(spec.task_template),
        update_config=_normalize_update_config(spec.update_config),
        rollback_config=_normalize_update_config(spec.rollback_config),
        endpoint_spec=_normalize_endpoint(spec.endpoint_spec),
        mode=_normalize_mode(spec.mode),
    )


def _normalize_template(template: TaskSpec) -> TaskSpec:
    if template.runtime not in ("", "container"):
        raise InvalidParameter("unsupported runtime")
    if template.container_spec is None:
        raise InvalidParameter("mismatched Runtime and *Spec fields")
    return replace(
        template,
        container_spec=_normalize_container(template.container_spec),
        restart_policy=_normalize_restart_policy(template.restart_policy),
        runtime="container",
    )


def _normalize_container(container: TaskContainerSpec) -> TaskContainerSpec:
    isolation = container.isolation.lower()
    return replace(container, isolation=isolation if isolation in ISOLATIONS else "default")


def _normalize_restart_policy(policy: TaskRestartPolicy | None) -> TaskRestartPolicy | None:
    if policy is None:
        return None
    condition = policy.condition or "any"
    if condition not in ("none", "on-failure", "any"):
        raise InvalidParameter(f'invalid RestartCondition: "{condition}"')
    return replace(policy, condition=condition, max_attempts=policy.max_attempts or 0)


def _normalize_update_config(config: UpdateConfig | None) -> UpdateConfig | None:
    if config is None:
        return None
    action, order = config.failure_action or "pause", config.order or "stop-first"
    if action not in ("pause", "continue", "rollback"):
        raise InvalidParameter(f"unrecognized update failure action {action}")
    if order not in ("stop-first", "start-first"):
        raise InvalidParameter(f"unrecognized update order {order}")
    return replace(config, failure_action=action, order=order)


def _normalize_endpoint(endpoint: ServiceEndpointSpec | None) -> ServiceEndpointSpec | None:
    if endpoint is None:
        return None
    mode = endpoint.mode or "vip"
    if mode not in ("vip", "dnsrr"):
        raise InvalidParameter(f'invalid resolution mode: "{mode}"')
    return replace(endpoint, mode=mode, ports=tuple(_normalize_port(port) for port in endpoint.ports))


def _normalize_port(port: ServicePort) -> ServicePort:
    """Normalize the protocol and publish mode of a service's port.

    As in Docker, an unknown protocol becomes "tcp", and an unknown mode becomes "ingress".
    """
    protocol, mode = port.protocol.lower(), port.publish_mode.lower()
    return replace(
        port,
        protocol=protocol if protocol in ("udp", "sctp") else "tcp",
        publish_mode="host" if mode == "host" else "ingress",
    )


def _normalize_mode(mode: ServiceMode) -> ServiceMode:
    modes = (mode.replicated, mode.global_, mode.replicated_job, mode.global_job)
    if sum(variant is not None for variant in modes) > 1:
        raise InvalidParameter("must specify only one service mode")
    if mode.global_ is not None or mode.global_job is not None:
        return mode
    if (job := mode.replicated_job) is not None:
        at_a_time = 1 if job.max_concurrent is None else job.max_concurrent
        total = at_a_time if job.total_completions is None else job.total_completions
        return ServiceMode(replicated_job=ReplicatedJob(max_concurrent=at_a_time, total_completions=total))
    wanted = mode.replicated.replicas if mode.replicated is not None else None
    return ServiceMode(replicated=Replicated(replicas=1 if wanted is None else wanted))
