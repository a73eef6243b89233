"""Builds the Engine API request bodies for services, as `docker service create` and `update` do."""

from collections.abc import Mapping
from typing import Any

from shoal.docker.deployment.container_body import FILES_AT, command_of, ports_of
from shoal.scenario.schema.services import HealthCheck, RestartPolicy, ScenarioService, UpdateConfig
from shoal.scenario.schema.swarm_steps import UpdateServiceStep
from shoal.scenario.schema.values import Seconds

NANOSECONDS = 1_000_000_000


def service_create_request_body(
    name: str, spec: ScenarioService, secrets: Mapping[str, str]
) -> dict[str, Any]:
    """Return the request body for POST /services/create. ``secrets`` maps secret names to their ids."""
    body: dict[str, Any] = {
        "Name": name,
        "Labels": {},
        "TaskTemplate": {
            "ContainerSpec": {**_container_spec(spec), "Secrets": _secret_references(secrets)},
            "Placement": _placement_config(spec),
            "Networks": [{"Target": network} for network in spec.networks or (spec.network,) if network],
            "ForceUpdate": 0,
        },
        "Mode": {"Global": {}}
        if spec.mode == "global"
        else {"Replicated": {"Replicas": 1 if spec.replicas is None else spec.replicas}},
        "EndpointSpec": {
            "Mode": spec.endpoint_mode,
            "Ports": [_port_config(*port) for port in ports_of(spec)],
        },
    }
    if spec.restart_policy is not None:
        body["TaskTemplate"]["RestartPolicy"] = _restart_policy(spec.restart_policy)
    if spec.update_config is not None:
        body["UpdateConfig"] = _update_config(spec.update_config)
    if spec.rollback_config is not None:
        body["RollbackConfig"] = _update_config(spec.rollback_config)
    return body


def _port_config(published: str, port: str, protocol: str) -> dict[str, Any]:
    return {
        "Protocol": protocol,
        "TargetPort": int(port),
        "PublishedPort": int(published or 0),
        "PublishMode": "ingress",
    }


def _container_spec(spec: ScenarioService) -> dict[str, Any]:
    container: dict[str, Any] = {
        "Image": spec.image,
        "Args": list(command_of(spec)),
        "Env": [f"{name}={value}" for name, value in spec.environment.items()],
        "StopGracePeriod": _nanoseconds(spec.stop_grace_period),
    }
    if spec.user:
        container["User"] = spec.user
    if spec.cap_add:
        container["CapabilityAdd"] = list(spec.cap_add)
    if spec.files:
        container["Dir"] = FILES_AT
        container["Mounts"] = [{"Type": "bind", "Source": spec.files, "Target": FILES_AT, "ReadOnly": True}]
    if spec.healthcheck is not None:
        container["Healthcheck"] = _health_check_config(spec.healthcheck)
    return container


def _secret_references(secrets: Mapping[str, str]) -> list[dict[str, Any]]:
    return [
        {
            "File": {"Name": name, "UID": "0", "GID": "0", "Mode": 0o444},
            "SecretID": secret,
            "SecretName": name,
        }
        for name, secret in secrets.items()
    ]


def _placement_config(spec: ScenarioService) -> dict[str, Any]:
    placement: dict[str, Any] = {}
    if spec.constraints:
        placement["Constraints"] = list(spec.constraints)
    if spec.max_replicas_per_node:
        placement["MaxReplicas"] = spec.max_replicas_per_node
    return placement


def _health_check_config(check: HealthCheck) -> dict[str, Any]:
    return {
        "Test": ["CMD-SHELL", check.test],
        "Interval": _nanoseconds(check.interval),
        "Timeout": _nanoseconds(check.timeout),
        "Retries": check.retries,
        "StartPeriod": _nanoseconds(check.start_period),
    }


def _update_config(config: UpdateConfig) -> dict[str, Any]:
    return {
        "Parallelism": config.parallelism,
        "Delay": _nanoseconds(config.delay),
        "Monitor": _nanoseconds(config.monitor),
        "FailureAction": config.failure_action,
        "MaxFailureRatio": config.max_failure_ratio,
        "Order": config.order,
    }


def _restart_policy(policy: RestartPolicy) -> dict[str, Any]:
    return {
        "Condition": policy.condition,
        "Delay": _nanoseconds(policy.delay),
        "MaxAttempts": policy.max_attempts,
        "Window": _nanoseconds(policy.window),
    }


def _nanoseconds(span: Seconds) -> int:
    return round(span * NANOSECONDS)


def apply_update_to_service_spec(spec: dict[str, Any], step: UpdateServiceStep) -> None:
    """Change the spec of a service as the options of `docker service update` do."""
    template = spec["TaskTemplate"]
    container = template["ContainerSpec"]
    if step.image:
        container["Image"] = step.image
    if step.command:
        container["Args"] = list(step.command)
    if step.environment:
        variables = dict(variable.split("=", 1) for variable in container.get("Env", ()))
        container["Env"] = [f"{name}={value}" for name, value in (variables | step.environment).items()]
    if step.constraints is not None:
        template.setdefault("Placement", {})["Constraints"] = list(step.constraints)
    if step.healthcheck is not None:
        container["Healthcheck"] = _health_check_config(step.healthcheck)
    if step.force:
        template["ForceUpdate"] = template.get("ForceUpdate", 0) + 1
