"""Injects a fault into the nodes of a cluster, and defines the options that `shoal chaos` commands share.

The options are converted to a scenario's fault step, and then to one request for each affected node. The
first node chooses the fault's id, which the other nodes reuse. If any node refuses the fault, it is removed
from all nodes.
"""

import functools
import inspect
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Annotated, Any, get_args, get_origin, get_type_hints

import click
from msgspec.structs import fields

from shoal.cli.compose_services import expand_compose_service_names
from shoal.cli.fault_warnings import warnings_about_fault
from shoal.cli.majority_text import describe_loss_of_majority
from shoal.cli.node_calls import call_node, call_nodes, try_node_calls
from shoal.cli.output import (
    combine_click_options,
    json_option,
    name_option,
    print_json,
    print_next_step,
    warn_of_slow_path,
)
from shoal.cli.parameter_types import BANDWIDTH, BYTES, CONTAINER, FRACTION, NODE_OR_SITE, SPAN, TIME
from shoal.cluster.node_containers import list_node_containers, task_and_service_names
from shoal.cluster.record import Cluster, ClusterError, NodeEntry, require_running_cluster
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.node.chaos.durations import span
from shoal.node.chaos.faults import Direction, FaultInjectionRequest, IpProtocol, is_plain
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.chaos.kinds import Kind, Plane, default_planes
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import InvalidParameter
from shoal.node.swarm.address_book import LAN
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.fault_steps import ClockSkewStep, LinkDownStep
from shoal.scenario.schema.injections import fault_injection_requests, node_groups_of
from shoal.scenario.schema.site_members import describe_outsiders, site_names, with_site_members
from shoal.scenario.schema.step import ChaosCliParameter, ChaosCommand, FaultStep
from shoal.scenario.schema.values import Seconds
from shoal.system.advice.suggestions import suggested_command

_TYPES = {Seconds: SPAN, "fraction": FRACTION, "bandwidth": BANDWIDTH, "bytes": BYTES}


def generate_fault_command(row: type[FaultStep], spec: ChaosCommand) -> click.Command:
    """Generate the `shoal chaos` subcommand for one kind of fault.

    ``row`` is the class that defines the fault in scenario files; its fields become the command's arguments
    and options. ``spec`` supplies the command's name and help text.
    """
    types: dict[str, Any] = {}

    def build_step(**values: Any) -> FaultStep:
        return row(**values | {name: convert(values[name]) for name, convert in types.items()})

    effect = get_type_hints(row.to_impairment)["return"]
    run = fault_command_decorator(effect, wire=not row.only_planes, after=spec.after)(build_step)
    for field in reversed([field for field in fields(row) if field.name not in FaultStep.__struct_fields__]):
        plain, param = (
            get_args(field.type)[:2]
            if get_origin(field.type) is Annotated
            else (field.type, ChaosCliParameter())
        )
        types[field.name] = plain
        name, parser = param.name or field.name.replace("_", "-"), _TYPES.get(param.unit or plain, plain)
        if field.required:
            run = click.argument(field.name, type=parser, metavar=name.upper())(run)
            continue
        default = field.default_factory() if callable(field.default_factory) else field.default
        if default and (plain is Seconds or parser is BYTES):  # with its unit, as users write it
            default = span(default) if plain is Seconds else f"{default >> 10}k"
        option = functools.partial(click.option, type=parser, default=default, help=param.help)
        run = option(
            f"--{name}", field.name, is_flag=plain is bool or None, show_default=isinstance(default, str)
        )(run)
    about, _, examples = inspect.cleandoc(spec.help).rpartition("\n\n")
    return click.command(spec.name.split()[-1], help=f"{about}\n\n\b\n{examples}")(run)


def fault_command_decorator(
    kind: type[Kind], *, wire: bool = True, after: tuple[str, str] | None = None
) -> Callable[[Callable[..., FaultStep]], Callable[..., None]]:
    """Return a decorator for defining a `shoal chaos` subcommand that injects a fault of type ``kind``.

    The decorated function receives the command's options and returns the FaultStep to inject. If ``wire`` is
    true, the command also gets traffic filters such as --port. ``after`` is a (command, explanation) pair to
    suggest to the user as a next step.
    """

    def wrap(build_step: Callable[..., FaultStep]) -> Callable[..., None]:
        @fault_scope_options(kind, wire=wire)
        @functools.wraps(build_step)
        def command(name: str, as_json: bool, **values: Any) -> None:
            scope = pop_scope_options(values)
            step = build_step(**values, **scope)
            if step.is_baseline:
                raise click.UsageError("this fault would change nothing: give an amount above 0")
            inject_and_print_fault(name, step, as_json=as_json, after=after)

        return command

    return wrap


def fault_scope_options[Command: Callable[..., Any]](
    kind: type[Kind], *, on: bool = True, wire: bool = True
) -> Callable[[Command], Command]:
    """Return a decorator that adds --for, --name and --json to a `shoal chaos` subcommand.

    If ``on`` is true, it also adds --on for choosing nodes. If ``wire`` is true, it adds traffic filters such
    as --port.
    """
    many = functools.partial(click.option, multiple=True)
    options: list[Callable[[Any], Any]] = [duration_option, name_option, json_option]
    if on:
        options.append(
            many(
                "--on",
                type=NODE_OR_SITE,
                help="Inject the fault only on these hosts or sites.  [default: all]",
            )
        )
    if wire:
        planes = click.Choice([plane.value for plane in kind.planes if plane is not Plane.BALANCERS])
        minority = ", and the store of a minority" if kind is Partition else ""
        usual = f"Affect only this kind of traffic.  [default: {', '.join(default_planes(kind))}{minority}]"
        protocols = click.Choice([protocol.value for protocol in IpProtocol])
        options += [
            many("--network", "networks", help="Affect only these networks, given by name or VNI."),
            many("--plane", "planes", type=planes, help=usual),
            many(
                "--port",
                "ports",
                type=click.IntRange(1, 65_535),
                help="Affect only this TCP or UDP port. It may be a port of the hosts, such as 4789.",
            ),
            many(
                "--protocol",
                "protocols",
                type=protocols,
                help="Affect only this protocol. esp is the encrypted overlay traffic between hosts.",
            ),
            many("--to", type=CONTAINER, help="Affect only traffic between --container and this container."),
            many(
                "--container",
                "containers",
                type=CONTAINER,
                help="Affect only packets of this container or service, including packets that stay on its "
                "host.",
            ),
        ]
    if on and wire:
        ways = click.Choice([way.value for way in Direction])
        only = "Affect only the outgoing or only the incoming traffic of the --on hosts."
        options += [
            many(
                "--peer",
                "peers",
                type=NODE_OR_SITE,
                help="Affect only traffic between the --on hosts and these hosts or sites.  [default: all]",
            ),
            click.option("--direction", type=ways, default="both", show_default=True, help=only),
        ]

    return combine_click_options(*options)


def duration_option[Command: Callable[..., Any]](command: Command) -> Command:
    """Add --for: how long a fault lasts."""
    text = "Duration of the fault, such as 10s or 2m. The maximum is one hour."
    return click.option("--for", "lasts", type=TIME, default="30s", show_default=True, help=text)(command)


def pop_scope_options(values: dict[str, Any]) -> dict[str, Any]:
    """Remove the options that say where and how long a fault acts (--on, --for, ...) from ``values``.

    Return them as keyword arguments for a FaultStep.
    """
    taken: dict[str, Any] = {"at": 0.0, "lasts": values.pop("lasts")}
    for field in ("on", "peers", "containers", "to"):
        taken[field] = tuple(name for text in values.pop(field, ()) for name in text.split(",") if name)
    taken["networks"] = tuple(values.pop("networks", ()))
    taken["planes"] = tuple(Plane(plane) for plane in values.pop("planes", ()))
    taken["protocols"] = tuple(IpProtocol(protocol) for protocol in values.pop("protocols", ()))
    taken["ports"] = tuple(values.pop("ports", ()))
    taken["direction"] = Direction(values.pop("direction", "both"))
    return taken


def inject_and_print_fault(
    name: str, step: FaultStep, *, as_json: bool, after: tuple[str, str] | None = None
) -> None:
    """Inject a fault into the cluster ``name``, and print its description and any warnings.

    ``after`` is a shoal or docker command to suggest next, with its purpose. Raises ClusterError, in which
    case no node keeps the fault.
    """
    cluster = require_running_cluster(name)
    entries = running_nodes(cluster)
    step, spared = expand_compose_service_names(step, entries)
    as_written, step = step, aim_at_site_members(cluster, step)
    node_injections = _plan_injections(cluster, entries, step)
    outsiders = describe_outsiders(node_groups_of(step), cluster.topology)
    # Clock skew still affects the host, even though its real programs keep the right time.
    identity, unreached, outvoted = _inject_on_all_nodes(
        entries, node_injections, may_miss=isinstance(step, ClockSkewStep)
    )
    warnings = [*unreached, *spared, *warnings_about_fault(entries, step, node_injections)]
    description = describe_step(as_written)
    if as_json:
        nodes = [node for node, injection in node_injections if not injection.scope.is_witness]
        shown = {"id": identity, "nodes": nodes, "what": description, "warnings": warnings}
        print_json(shown | {"without_majority": outvoted})
        return
    description = f"only for the hosts' own leases and timers, {description}" if unreached else description
    click.echo(f"{description[0].upper()}{description[1:]} (fault {identity}).", err=True)
    if outsiders:
        click.echo(f"{outsiders[0].upper()}{outsiders[1:]}.", err=True)
    if outvoted or (node_injections[0][1].scope.cuts and cluster.etcd_endpoints):
        first, running = node_injections[0][1], [entry.config for entry in entries]
        flap_s = first.kind.period_s if isinstance(first.kind, Partition) else 0.0
        click.echo(describe_loss_of_majority(outvoted, running, first.duration_s, flap_s), err=True)
    for message in warnings:
        click.echo(message, err=True)
    planes = {plane for _, injection in node_injections for plane in injection.scope.planes}
    if planes & {Plane.DATA, Plane.CONTAINERS} and not isinstance(step, LinkDownStep):
        if not all(is_plain(injection.kind, injection.scope) for _, injection in node_injections):
            warn_of_slow_path(cluster)
        elif any(isinstance(injection.kind, Loss) for _, injection in node_injections):
            warn_of_slow_path(cluster, is_plain_loss=True)
    command, why = after or ("chaos heal", "to end it now; it also ends by itself")
    print_next_step(command if command.startswith("docker ") else suggested_command(command, name), why)


def aim_at_site_members(cluster: Cluster, step: FaultStep) -> FaultStep:
    """Check the hosts that a fault names, and replace its sites by their members. Raises ClusterError."""
    sites = site_names(cluster.topology)
    for node in (name for side in node_groups_of(step) for name in side if name not in sites):
        entry = cluster.node_by_name(node)
        if node in step.on and (not entry.is_alive or entry.is_paused):
            raise ClusterError(entry.why_not_running())
    try:
        return with_site_members(step, cluster.topology)
    except InvalidParameter as error:
        raise ClusterError(str(error)) from None


def running_nodes(cluster: Cluster) -> list[NodeEntry]:
    """Return the nodes that are alive and not frozen, and print a warning for each frozen or silent node.

    Raises ClusterError if no node is running.
    """
    living = [entry for entry in cluster.nodes if entry.is_alive]
    frozen = [entry for entry in living if entry.is_paused]
    for entry in frozen:
        awake = suggested_command(f"resume {entry.config.name}", cluster.name)
        click.echo(f'{entry.config.name} is frozen and does not answer: "{awake}" resumes it.', err=True)
    for entry in cluster.nodes:
        if entry.state == "silent":
            click.echo(f"{entry.why_not_running()}.", err=True)
    able = [entry for entry in living if entry not in frozen]
    if not able:
        again = suggested_command("restart node-1", cluster.name)
        raise ClusterError(f'no host of cluster "{cluster.name}" answers: "{again}" starts one')
    return able


def _plan_injections(
    cluster: Cluster, entries: list[NodeEntry], step: FaultStep
) -> list[tuple[str, FaultInjectionRequest]]:
    able = [entry.config.name for entry in entries]
    try:
        node_injections = list(
            fault_injection_requests(step, able, _possible_hosts_by_container(cluster, entries, step))
        )
    except InvalidParameter as error:
        raise ClusterError(str(error)) from None
    _reject_store_fault_without_store(cluster, node_injections)
    # A node that is down needs no fault: the other side has it.
    node_injections = [injection for injection in node_injections if injection[0] in able]
    if all(injection.scope.is_witness for _, injection in node_injections):
        raise ClusterError("none of these hosts is running")
    targets = [cluster.node_by_name(node) for node, _ in node_injections]
    _check_target_networks([*targets, entries[0]], step.networks, node_injections[0][1].scope.planes)
    return node_injections


def _possible_hosts_by_container(
    cluster: Cluster, entries: list[NodeEntry], step: FaultStep
) -> dict[str, list[str]]:
    """Map each container that a fault targets to the nodes on which it may run.

    A node whose containers cannot be listed is always included. A swarm task maps to
    all nodes, because it can be rescheduled. Raises ClusterError if a container is not found.
    """
    homes: dict[str, list[str]] = {name: [] for name in (*step.containers, *step.to)}
    if not homes:
        return homes
    for entry in entries:
        node, listed = entry.config.name, list_node_containers(entry, ended=True)
        for name, nodes in homes.items():
            if any(name in task_and_service_names(container) for container in listed or ()):
                nodes += [candidate.config.name for candidate in entries]
            elif listed is None or any(container.name == name for container in listed):
                nodes.append(node)
    if missing := next((name for name, nodes in homes.items() if not nodes), None):
        known = suggested_command("ps --all", cluster.name)
        raise ClusterError(f'no running host has a container "{missing}": "{known}" lists all')
    return homes


def _reject_store_fault_without_store(
    cluster: Cluster, node_injections: Sequence[tuple[str, FaultInjectionRequest]]
) -> None:
    if not cluster.etcd_endpoints and any(
        injection.scope.planes == (Plane.STORE,) for _, injection in node_injections
    ):
        raise ClusterError(f'cluster "{cluster.name}" has no swarm, so it has no store')


def _check_target_networks(
    entries: list[NodeEntry], networks: Sequence[str], planes: Sequence[Plane]
) -> None:
    """Raise ClusterError unless a host knows each network. A bridge may exist on only one of them."""
    for network in networks:
        if network == LAN or network.isdecimal():
            continue
        errors = []
        for entry in entries:
            try:
                _check_network_on_host(entry, network, planes)
                break
            except EngineApiError as error:
                errors.append(f"{entry.config.name}: {error}")
        else:
            raise ClusterError(errors[0])


def _check_network_on_host(entry: NodeEntry, network: str, planes: Sequence[Plane]) -> None:
    """Raise EngineApiError if the host lacks the network, and ClusterError if a fault cannot select it."""
    engine = EngineClient(entry.config.socket_path)
    try:
        try:
            shown = engine.send(api.networks.inspect(network))
        except EngineApiError:  # a worker shows an unused overlay only by scope
            shown = engine.send(api.networks.inspect(network, scope="swarm"))
    except EngineApiError as error:
        if entry.no_access and not (error.status or error.is_late):
            click.echo(f'Shoal cannot check that the network "{network}" exists: {error}.', err=True)
            return
        raise
    if shown.name != network:  # Docker finds networks by id, too; faults do not
        raise ClusterError(f"a fault finds a network by its name: write --network {shown.name}")
    if shown.driver in ("bridge", "macvlan", "ipvlan") and Plane.CONTAINERS not in planes:
        raise ClusterError(
            f'"{network}" is not an overlay, so hosts cannot identify its packets: add --plane containers'
        )


def _inject_on_all_nodes(
    entries: list[NodeEntry], node_injections: list[tuple[str, FaultInjectionRequest]], *, may_miss: bool
) -> tuple[str, list[str], list[str]]:
    """Inject one fault into several nodes. Return its id, their warnings, and those without a majority now.

    A node sends a warning if the fault cannot affect some of its programs. Unless ``may_miss`` is true, any
    warning raises ClusterError. The injection is rolled back on all nodes before a ClusterError is raised.
    The first node chooses the id, and the other nodes then get it at the same time.
    """
    by_name = {entry.config.name: entry for entry in entries}
    (first, injection), *others = node_injections
    injected = call_node(by_name[first], lambda client: client.inject_fault(injection))
    identity, outvoted = injected.id, {first} if injected.cuts_store else set()
    calls = [
        (by_name[node], functools.partial(NodeClient.inject_fault, injection=replace(other, id=identity)))
        for node, other in others
    ]
    warnings, errors = {first: injected.warning}, []
    for (node, _), outcome in zip(others, try_node_calls(calls), strict=True):
        if isinstance(outcome, ClusterError):
            errors.append(outcome)
        else:
            warnings[node] = outcome.warning
            if outcome.cuts_store:
                outvoted.add(node)
    unreached = [f"{node}: {warning}" for node, warning in warnings.items() if warning]
    if unreached and not may_miss:
        errors.append(ClusterError(f"this fault cannot act on {unreached[0]}"))
    if errors:
        call_nodes([by_name[node] for node in warnings], lambda client: client.roll_back_fault(identity))
        raise errors[0]
    return identity, unreached, [node for node in by_name if node in outvoted]
