"""Builds the transactions that create, change and remove services (swarmkit: manager/controlapi/service.go).

Each transaction commits only if the records that it was based on are unchanged. Creating a service depends on
its networks, secrets and configs, and on a shared guard key that protects the names and ports of all
services. Updating also requires the version of the service that the client has seen. Removing depends only
on the service's record.
"""

import random

from msgspec.structs import replace

from shoal.kvstore.store import Compare, Delete, Put, Transaction, absent

from ..model.service import ServiceRecord, UpdateStatus
from ..model.service_spec import ServiceSpec
from ..state import keys
from ..state.codec import encode
from ..state.swarm_errors import (
    OUT_OF_SEQUENCE,
    already_exists_error,
    failed_precondition_error,
    not_found,
    unimplemented_error,
    unknown_error,
)
from ..state.view import View
from .published_ports import check_ports, choose_published_ports
from .references import (
    check_ingress_network_exists,
    check_no_explicit_ingress,
    check_secrets_and_configs_exist,
)
from .virtual_addresses import release_virtual_ips, reserve_virtual_ips


def create_service(view: View, service: ServiceRecord, rng: random.Random | None = None) -> Transaction:
    """Build the transaction that creates a service, and allocates its published ports and virtual IPs.

    Raises NodeError, for example if the service's name is taken.
    """
    others = list(view.services.by_id.values())
    check_no_explicit_ingress(view, service.spec)
    check_ports(service.spec, others)
    check_ingress_network_exists(view, service.spec)
    check_secrets_and_configs_exist(view.services, service.spec)
    if any(other.spec.name == service.spec.name for other in others):
        raise already_exists_error(
            f"name conflicts with an existing object: service {service.spec.name} already exists"
        )
    return _build_write_transaction(view, service, None, rng)


def update_service(
    view: View, identity: str, version: int, spec: ServiceSpec, now: str, rng: random.Random | None = None
) -> Transaction:
    """Build the transaction that replaces a service's spec, and clears its rolling update status.

    Raises NodeError, for example if the service has changed since the client read ``version``.
    """
    before = _get_service(view, identity)
    check_no_explicit_ingress(view, spec)
    if spec.endpoint_spec != before.spec.endpoint_spec:
        check_ports(spec, [other for other in view.services.by_id.values() if other.id != identity])
    check_ingress_network_exists(view, spec)
    check_secrets_and_configs_exist(view.services, spec)
    if _mode_flags(before.spec) != _mode_flags(spec):
        raise unimplemented_error("service mode change is not allowed")
    if before.spec.name != spec.name:
        raise unimplemented_error("renaming services is not supported")
    _check_version(view, identity, version)
    return _build_write_transaction(view, _with_new_spec(before, spec, now), before, rng)


def roll_back_service(
    view: View, identity: str, version: int, now: str, rng: random.Random | None = None
) -> Transaction:
    """Swap a service's current and previous specs; a second rollback undoes the first. Raises NodeError."""
    before = _get_service(view, identity)
    if before.previous is None:
        raise failed_precondition_error(f"service {identity} does not have a previous spec")
    _check_version(view, identity, version)
    status = UpdateStatus(state="rollback_started", started=now, message="manually requested rollback")
    return _build_write_transaction(
        view, replace(_with_new_spec(before, before.previous, now), update=status), before, rng
    )


def roll_back_update(
    view: View, service: ServiceRecord, reason: str, now: str, rng: random.Random | None = None
) -> Transaction:
    """Build the transaction that restores a service's previous spec after a failed rolling update.

    The failed spec is discarded, so this rollback cannot be undone. Raises NodeError, for example if another
    service has taken one of the ports meanwhile.
    """
    assert service.previous is not None
    check_ports(service.previous, [other for other in view.services.by_id.values() if other.id != service.id])
    status = UpdateStatus(state="rollback_started", started=now, message=f"update rolled back {reason}")
    renewed = replace(_with_new_spec(service, service.previous, now), previous=None, update=status)
    return _build_write_transaction(view, renewed, service, rng)


def remove_service(view: View, identity: str) -> Transaction:
    """Build the transaction that removes a service, and releases its virtual IPs.

    The swarm's leader removes the service's tasks afterwards. Raises NotFound if there is no such service.
    """
    key = keys.SERVICES + identity
    held = _get_service(view, identity).virtual_addresses
    operations = (Delete(key), *release_virtual_ips(view, identity, held, held))
    return Transaction((Compare(key, view.revision_of_key(key)),), operations)


def _get_service(view: View, identity: str) -> ServiceRecord:
    """Return the service with this id. Raises NotFound."""
    if (service := view.services.by_id.get(identity)) is None:
        raise not_found(f"service {identity} not found")
    return service


def _check_version(view: View, identity: str, version: int) -> None:
    """Raise Failed if the service has changed since the client read ``version``."""
    if view.revision_of_key(keys.SERVICES + identity) != version:
        raise unknown_error(OUT_OF_SEQUENCE)


def _mode_flags(spec: ServiceSpec) -> tuple[bool, ...]:
    mode = spec.mode
    return tuple(variant is not None for variant in (mode.replicated, mode.global_, mode.replicated_job))


def _with_new_spec(before: ServiceRecord, spec: ServiceSpec, now: str) -> ServiceRecord:
    return replace(
        before,
        spec=spec,
        previous=before.spec,
        specs=before.specs + 1,
        iteration=before.iteration + before.scheduling_mode.endswith("job"),
        update=None,
        updated=now,
    )


def _build_write_transaction(
    view: View, service: ServiceRecord, before: ServiceRecord | None, rng: random.Random | None
) -> Transaction:
    """Build the transaction that stores a service, and allocates its published ports and virtual IPs.

    It commits only if the records that it relies on have not changed since ``view``.
    """
    view.require_decodable_records(keys.SERVICES, keys.SERVICES_GUARD)
    others = [other for other in view.services.by_id.values() if other.id != service.id]
    last = view.last_allocated_vni_or_port(keys.SERVICES_GUARD)
    ports, last = choose_published_ports(
        service, before.ports if before is not None else (), others, last, rng
    )
    reserved = reserve_virtual_ips(view, service, before, rng)
    key = keys.SERVICES + service.id
    record = replace(service, ports=ports, virtual_addresses=reserved.addresses)
    had = before is not None and bool(before.ports or before.virtual_addresses or before.had_endpoint)
    record = replace(record, had_endpoint=had and not (ports or reserved.addresses))
    compares = [
        absent(key) if before is None else Compare(key, view.revision_of_key(key)),
        Compare(keys.SERVICES_GUARD, view.revision_of_key(keys.SERVICES_GUARD)),
        *reserved.compares,
    ]
    operations = [
        Put(key, encode(record)),
        Put(keys.SERVICES_GUARD, str(last).encode()),
        *reserved.operations,
    ]
    return Transaction(tuple(compares), tuple(operations))
