"""Runs the fault experiments of `shoal try` on a live cluster, redeploying the Compose project as needed."""

from __future__ import annotations

import errno
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial

from shoal.cluster import lifecycle
from shoal.cluster.testbed.compose import ComposeProgressLogger, ComposeProjectRunner
from shoal.cluster.testbed.interrupts import run_until_interrupt
from shoal.cluster.testbed.packet_observers import ClusterPacketMonitor
from shoal.cluster.testbed.play import temporary_cluster
from shoal.cluster.testbed.testbed import LiveTestbed
from shoal.node.model.capture import CapturedFrames, CaptureFilter
from shoal.scenario.compose.names import CLIENT, NAME
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.docker.set_up import set_up
from shoal.scenario.observers.calls import FRAME_BYTES, ServiceCallTracker
from shoal.scenario.observers.invariant_runner import SPARSE_INTERVAL_S
from shoal.scenario.planner.layout import published_ports
from shoal.scenario.planner.planner import FaultExperimentRunner
from shoal.scenario.planner.stage import ExperimentsStopped, ProjectUnderTest
from shoal.scenario.play.run import Run
from shoal.scenario.results.experiments import TESTS
from shoal.scenario.worlds.testbed import StepFailed, Unsupported

LINES_MAX = 30
"""How many log lines of a project that does not start are shown."""


def run_experiments_on_live_cluster(
    planner: FaultExperimentRunner, output: ComposeProgressLogger, progress: lifecycle.Progress
) -> None:
    """Run the fault experiments of `shoal try` on a temporary live cluster.

    Raises Unsupported, ClusterError and KeyboardInterrupt.
    """
    with temporary_cluster(planner.scenario, progress, planner.project.model) as cluster:
        run_until_interrupt(planner.run(partial(_deploy_project_for_experiments, cluster, planner, output)))


def require_published_ports_free(project: DeployableComposeProject, warn: Callable[[str], None]) -> None:
    """Raise Unsupported if another program on this machine uses a port that the Compose project publishes.

    The user's tests would otherwise connect to that program.
    """
    for port in published_ports(project):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port.outside))
            except OSError as error:
                what = f"{port.service} publishes port {port.outside}"
                if error.errno == errno.EADDRINUSE:
                    raise Unsupported(
                        f"{what}, but another program of this machine has it: stop that one, "
                        "for example with docker compose down"
                    ) from None
                warn(f"{what}, which needs root on this machine: if the tests use it, publish one above 1023")


@asynccontextmanager
async def _deploy_project_for_experiments(
    cluster: str, planner: FaultExperimentRunner, output: ComposeProgressLogger
) -> AsyncIterator[ProjectUnderTest]:
    """Start the Compose project for experiments of `shoal try`, and remove it with its volumes afterwards.

    Raises ExperimentsStopped if the project does not start.
    """
    project, calls = planner.project, ServiceCallTracker()
    scenario, is_first = (
        project.add_networks_and_client_container(planner.scenario),
        not planner.result.graph.services,
    )
    async with LiveTestbed(cluster, observes=False, is_new=is_first, times_output=False) as testbed:
        running = ComposeProjectRunner(
            project, testbed, output.log if is_first else lambda _: None, output.warn_once
        )
        testbed.undo_first.append(running.compose_down)
        testbed.is_disposable = True
        run, observers = Run(scenario, testbed), ClusterPacketMonitor(testbed)
        run.executor.allow_local_commands()  # the user gave the command on the command line
        try:
            # Pools connect while the project starts.
            await observers.capture_matching_frames(
                CaptureFilter(frame_bytes_max=FRAME_BYTES),
                partial(_record_service_calls, calls, _services_by_container(project), testbed),
            )
            try:
                await set_up(scenario, testbed, run.docker, running.build_and_start_services)
            except StepFailed as error:
                lines = (await testbed.read_container_output()).lines[-LINES_MAX:]
                printed = "\n".join(f"{line.who}  {line.what}" for line in lines)
                raise ExperimentsStopped(f"the project does not start: {error}", printed) from None
            await run.recovery.wait_for_propagation()
            calls.reset_time_origin(testbed.now())
            testbed.start_scenario_clock()
            await run.start_observers_and_traffic(snapshot_every_s=SPARSE_INTERVAL_S)
            yield ProjectUnderTest(run, calls)
        finally:
            await observers.close()
            await run.tasks.close()


def _services_by_container(project: DeployableComposeProject) -> dict[str, str]:
    """Map the name of each container in a Compose project to the name of its service.

    Each container is listed under both its name in Shoal and Compose's name for it, PROJECT-SERVICE-NUMBER.
    """
    services = {CLIENT: TESTS}
    for service in project.services_in_dependency_order:
        for number, name in enumerate(project.containers_of(service), start=1):
            services[name] = services[f"{NAME}-{service}-{number}"] = service
    return services


def _record_service_calls(
    calls: ServiceCallTracker, services: dict[str, str], testbed: LiveTestbed, caught: CapturedFrames
) -> None:
    calls.is_complete &= not caught.left_out
    for at, point, _, frame in caught.iter_frames():
        if point.stage in ("transmit", "deliver") and (
            service := services.get(point.interface.partition(" ")[0])
        ):
            calls.observe_frame(
                testbed.seconds_since_scenario_start(at), service, frame, is_outgoing=point.is_outgoing
            )
