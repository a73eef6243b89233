"""Makes a simulated node behave as in Shoal 0.3.0, while it replays a recording in format version 1.

Each function here wraps one method of the node, and gets the current implementation as its argument
``today``. Nobody reads the responses of a replay, so the text of error messages does not matter.
"""

import contextlib
import copy
import dataclasses
import json
import re
from collections import ChainMap
from collections.abc import Callable
from functools import partial
from typing import Any

from msgspec.structs import replace

from shoal.engines.simulator.world import WorldListener
from shoal.kvstore.store import Put, Transaction
from shoal.node.agent import Agent
from shoal.node.api.http import Request
from shoal.node.chaos.refusals import build_rejection
from shoal.node.errors import InvalidParameter, NotFound
from shoal.node.model.container import ContainerSpec
from shoal.node.model.network import EndpointSpec, NetworkSpec
from shoal.node.model.service import ServiceRecord, TaskRecord
from shoal.node.services.task_addresses import FreeIpAddressBudget
from shoal.node.services.virtual_addresses import lacks_virtual_ip
from shoal.node.state import codec, keys
from shoal.node.state.view import View
from shoal.node.wire import ethernet, ip
from shoal.node.wire.super_frame import first_segment

Method = Callable[..., Any]
UNCHECKED = r"CpuShares|ShmSize|OomScoreAdj|IpcMode|PidMode|CgroupnsMode|Isolation|Annotations"
"""The fields of HostConfig in which any value was accepted."""
ACTION = re.compile(r'\{\{\s*((\.\w+)+|index\s+\.Service\.Labels\s+"[^"]*")\s*\}\}')
"""Matches the only template actions that Shoal 0.3.0 accepted."""


class LegacyBehaviorPatcher(WorldListener):
    """Patches methods of each new node to behave as in Shoal 0.3.0, as long as ``applies()`` is true."""

    def __init__(self, applies: Callable[[], bool]) -> None:
        self._applies = applies

    def _wrap_method(self, part: object, name: str, earlier: Method) -> None:
        today = getattr(part, name)

        def wrapped(*args: object, **kwargs: object) -> Any:
            return earlier(today, *args, **kwargs) if self._applies() else today(*args, **kwargs)

        setattr(part, name, wrapped)

    def on_agent_created(self, node: str, agent: Agent) -> None:
        if not self._applies():
            return
        wrap, containers, reservations = self._wrap_method, agent.containers, agent.endpoints._reservations
        _without_ipv6(agent.host)
        wrap(agent.simulated, "new_sandbox", lambda today, name: _without_ipv6(today(name)))
        wrap(agent.underlay, "refusal", lambda *_: None)
        wrap(agent.container_faults, "refusal", _reject_with_icmp)
        wrap(agent.membership._roll_call, "has_enough_live_members", partial(_return_immediately, True))
        wrap(reservations, "_lanes_to_try", lambda *_: [])
        wrap(reservations, "reserve_address", partial(_choose_unreserved_address, reservations._races))
        for cache in agent.caches.values():
            wrap(cache, "commit_change", _commit_without_batching)
            wrap(cache, "_commit_with_retries", self._commit_without_queueing)
        wrap(agent.controller, "create", partial(_legacy_create_network, agent))
        wrap(
            agent.controller,
            "_choose_scope",
            lambda today, spec, to: today(replace(spec, attachable=False), to),
        )
        wrap(agent.network_lifecycle, "_build_create_transaction", _legacy_plan_network)
        wrap(agent.port_mapper, "_start_proxy", _proxy_any_ipv6_address)
        wrap(agent.container_networks, "connect", partial(_legacy_connect_container, agent))
        wrap(containers, "create", _legacy_create_container)
        wrap(containers, "check_spec", _legacy_validate_container_spec)
        wrap(containers, "arguments_of", _legacy_validate_container_spec)
        wrap(
            containers,
            "check_resources",
            lambda today, given, **more: today(_without_unchecked_fields(given), **more),
        )
        wrap(containers._sandboxes, "_find_network", _find_network_with_attachable_ingress)
        wrap(
            agent.services.leader,
            "_decision_context",
            lambda today: dataclasses.replace(today(), budget=_UnlimitedAddressBudget),
        )
        wrap(agent, "_build_api", partial(self._build_api, agent))

    def _build_api(self, agent: Agent, today: Method, identity: object) -> None:
        today(identity)
        self._wrap_method(agent.app, "handle_request", _handle_legacy_request)
        self._wrap_method(agent.backend.services, "_wait_for_first_tasks", partial(_return_immediately, None))
        self._wrap_method(agent.backend.services, "_normalize_and_validate", _legacy_validate_service_spec)

    def _commit_without_queueing(self, today: Method, plan: object, turn: object, commit: object) -> Any:
        self._wrap_method(turn, "wait_for_turn", partial(_return_immediately, False))
        return today(plan, turn, commit)


class _UnlimitedAddressBudget(FreeIpAddressBudget):
    def try_reserve_for_task(self, task: TaskRecord) -> bool:
        return True


async def _return_immediately(result: object, *_: object) -> object:
    return result


def _refuse_request_if(condition: object) -> None:
    if condition:
        raise InvalidParameter("the Shoal that recorded this request refused it")


def _handle_legacy_request(today: Method, request: Request) -> Any:
    """Handle an API request, accepting a signal such as "SIG9" and an empty ListenAddr, as 0.3.0 did."""
    if number := re.fullmatch(r"\s*(?:SIG)?(\d+)\s*", request.query_value("signal").upper()):
        request = dataclasses.replace(request, query={**request.query, "signal": number[1]})
    if request.path.endswith(("/swarm/init", "/swarm/join")):
        with contextlib.suppress(ValueError, AttributeError):  # the node refuses a malformed body
            body = {key: value for key, value in json.loads(request.body).items() if value != ""}
            request = dataclasses.replace(request, body=json.dumps(body).encode())
    return today(request)


# -- packets and ports ----------------------------------------------------------------------------


def _without_ipv6(sandbox: Any) -> Any:
    sandbox.stack.interfaces["lo"].remove_address("::1/128")
    return sandbox


def _reject_with_icmp(today: Method, frame: bytes) -> bytes | None:
    """Build the reply to a rejected frame as Shoal 0.3.0 did, which was always an ICMP error.

    The current implementation, ``today``, answers TCP with a reset instead.
    """
    return today(frame) and build_rejection(
        frame, ip.parse(first_segment(frame)[ethernet.HEADER_BYTES :]), None
    )


def _proxy_any_ipv6_address(today: Method, port: Any, target: object) -> Any:
    """Proxy a published port on any IPv6 address, even an address that the host lacks, as 0.3.0 did."""
    return today(dataclasses.replace(port, address="::") if ":" in port.address else port, target)


# -- networks and services ------------------------------------------------------------------------


def _commit_without_batching(today: Method, plan: Method, **_: bool) -> Any:
    """Commit a store change without merging it with concurrent changes, as Shoal 0.3.0 did.

    As in that version, a service for which no virtual IP address is free is refused.
    """

    def plan_unless_service_lacks_address(view: View) -> Transaction:
        transaction: Transaction = plan(view)
        for operation in transaction.operations:
            if isinstance(operation, Put) and operation.key.startswith(keys.SERVICES):
                _refuse_request_if(lacks_virtual_ip(view, codec.decode(operation.value, ServiceRecord)))
        return transaction

    return today(
        plan_unless_service_lacks_address if isinstance(plan, partial) else plan
    )  # the leader's decisions are no partials


def _choose_unreserved_address(
    races: Any, today: Method, view: View, network: Any, endpoint: str, *seen: Any
) -> Any:
    """Choose an endpoint's IP address as Shoal 0.3.0 did, avoiding addresses in uncommitted transactions."""
    race = races.get((network.id, seen[-1]))
    reserved = {}
    if race:
        reserved = {address: owner for owner, address in race.addresses.items() if owner != endpoint}
    return today(view, network, endpoint, ChainMap(reserved, seen[0]), *seen[1:])


def _legacy_create_network(agent: Agent, today: Method, spec: NetworkSpec) -> Any:
    """Create a network as Shoal 0.3.0 did, rejecting newer features and duplicate names.

    The name check covers swarm networks too, even those that a worker does not list. It runs before the
    network's id is generated, so that a rejected request consumes no random numbers.
    """
    is_new = "encrypted" in spec.options if spec.driver == "overlay" else spec.scope == "swarm"
    is_taken = False
    with contextlib.suppress(NotFound, InvalidParameter):
        is_taken = agent.controller.find(spec.name).name == spec.name
    _refuse_request_if(is_taken or is_new or spec.enable_ipv6 or spec.driver == "ipvlan")
    return today(spec)


def _legacy_plan_network(today: Method, view: View, spec: NetworkSpec, new: object) -> Any:
    """Build a new network's record and transaction by the rules of Shoal 0.3.0.

    That version accepted a second ingress network, and refused an overlay if no subnet was free.
    """
    if spec.ingress:
        view = copy.copy(view)
        view.networks = {
            identity: replace(network, ingress=False) for identity, network in view.networks.items()
        }
    record, transaction = today(view, spec, new)
    _refuse_request_if(record.is_waiting_for_subnet)
    return record, transaction


def _find_network_with_attachable_ingress(today: Method, name: str) -> Any:
    network = today(name)
    return replace(network, attachable=True) if network.ingress else network


def _legacy_validate_service_spec(today: Method, spec: object) -> Any:
    checked = today(spec)
    container = checked.task_template.container_spec
    texts = [container.hostname, *(variable.partition("=")[2] for variable in container.env)]
    texts.append(json.dumps(container.mounts).replace('\\"', '"'))
    _refuse_request_if(any("{{" in ACTION.sub("", text) for text in texts))
    return checked


# -- containers -----------------------------------------------------------------------------------


def _has_ipv6(endpoint: EndpointSpec) -> bool:
    return any(":" in address for address in (endpoint.address6, *endpoint.link_local))


def _legacy_connect_container(
    agent: Agent, today: Method, network: str, term: str, spec: EndpointSpec
) -> Any:
    """Connect a container to a network, but refuse IPv6 addresses, as Shoal 0.3.0 did.

    A second connection to the same network is refused too, even if the container is stopped.
    """
    _refuse_request_if(_has_ipv6(spec))
    _refuse_request_if(agent.controller.find(network).name in agent.container_records.find(term).networks)
    return today(network, term, spec)


def _legacy_create_container(today: Method, name: str, spec: ContainerSpec, *more: object) -> Any:
    """Create a container by the rules of Shoal 0.3.0.

    That version refused IPv6 addresses, and ignored -1 for CpuShares and ShmSize. In the default network
    mode, it connected the default bridge in addition to the requested networks.
    """
    _refuse_request_if(any(map(_has_ipv6, spec.endpoints.values())))
    kept = {
        key: value
        for key, value in spec.host_config.items()
        if key not in ("CpuShares", "ShmSize") or value != -1
    }
    if spec.network_mode == "default" and spec.endpoints and not spec.task:
        has_bridge = spec.endpoints.keys() & {"default", "bridge"}
        spec = spec if has_bridge else replace(spec, endpoints={"default": EndpointSpec(), **spec.endpoints})
    return today(name, replace(spec, host_config=kept), *more)


def _without_unchecked_fields(host_config: Any) -> dict[str, Any]:
    return {key: value for key, value in host_config.items() if not re.fullmatch(UNCHECKED, key)}


def _legacy_validate_container_spec(today: Method, spec: ContainerSpec, *more: object) -> Any:
    """Validate a container's spec as leniently as Shoal 0.3.0 did.

    Values that 0.3.0 did not check are removed or normalized before the current validator, ``today``, runs.
    """
    signal = spec.stop_signal.upper().removeprefix("SIG")
    uts_mode = "host" if spec.uts_mode == "host" else ""
    spec = replace(
        spec, host_config=_without_unchecked_fields(spec.host_config), stop_signal=signal, uts_mode=uts_mode
    )
    return today(spec, *more)
