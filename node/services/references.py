"""Validates a service's references to networks, secrets and configs, and finds who references them."""

from collections.abc import Iterable

from ..model.service import ServiceRecord
from ..model.service_spec import ServiceSpec
from ..state.service_index import ServiceIndex
from ..state.swarm_errors import failed_precondition_error, invalid_argument_error
from ..state.view import View


def check_no_explicit_ingress(view: View, spec: ServiceSpec) -> None:
    """Raise InvalidParameter if a service lists the ingress network, which it may only join implicitly."""
    for attachment in spec.task_template.networks:
        network = view.networks.get(attachment.target)
        if network is not None and network.ingress:
            raise invalid_argument_error(
                f'Service cannot be explicitly attached to the ingress network "{network.name}"'
            )


def check_ingress_network_exists(view: View, spec: ServiceSpec) -> None:
    """Check that there is an ingress network if the service needs it. Raises InvalidParameter."""
    if spec.has_ingress_port and not any(network.ingress for network in view.networks.values()):
        raise failed_precondition_error("service needs ingress network, but no ingress network is present")


def check_secrets_and_configs_exist(services: ServiceIndex, spec: ServiceSpec) -> None:
    """Check that the secrets and configs exist, and have the names that the spec gives them.

    Raises InvalidParameter.
    """
    container = spec.task_template.container_spec
    if container is None:
        return
    secrets = {identity: record.name for identity, record in services.secrets.items()}
    configs = {identity: record.name for identity, record in services.configs.items()}
    _check_references_exist(
        "secret", [(secret.secret_id, secret.secret_name) for secret in container.secrets], secrets
    )
    _check_references_exist(
        "config", [(config.config_id, config.config_name) for config in container.configs], configs
    )


def _check_references_exist(kind: str, references: Iterable[tuple[str, str]], names: dict[str, str]) -> None:
    missing = [name for identity, name in references if names.get(identity) != name]
    if missing:
        raise invalid_argument_error(
            f"{kind}{'s' if len(missing) > 1 else ''} not found: {', '.join(missing)}"
        )


def services_using_secret_or_config(services: ServiceIndex, identity: str) -> list[ServiceRecord]:
    """Return the services that reference the secret or config with this id."""
    return [
        services.by_id[key]
        for key in sorted(services.by_id)
        if identity in _secret_and_config_ids(services.by_id[key])
    ]


def _secret_and_config_ids(service: ServiceRecord) -> set[str]:
    container = service.spec.task_template.container_spec
    if container is None:
        return set()
    return {reference.secret_id for reference in container.secrets} | {
        reference.config_id for reference in container.configs
    }
