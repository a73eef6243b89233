"""Plays a scenario inside the guest, and answers debug commands if the user pauses the run.

The run is always recorded in full, even if the user wants no report. Otherwise an output option would change
the guest's work, and with it the run.
"""

import asyncio
import gc
import sys
import threading

from msgspec.structs import replace

from shoal.cluster.record import ClusterError
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.deployment.tracker import DockerClient
from shoal.engines.guest.inside.device import GuestToHostConnection
from shoal.engines.guest.inside.layers import install_image_layers
from shoal.engines.guest.inside.testbed import GuestTestbed
from shoal.engines.guest.inside.ticks import ComputingTicker
from shoal.engines.guest.inside.written_files import MountWatcher
from shoal.engines.guest.messages import (
    Command,
    Data,
    Deploy,
    KernelStatus,
    MissingKernelFeature,
    Play,
    Played,
    Reached,
    Said,
    Stopped,
    Unplayable,
)
from shoal.engines.guest.run_files import messages_for
from shoal.engines.live.compose.runner import ComposeProgressLogger, ComposeProjectRunner
from shoal.engines.live.folder_copies import copy_data_folders
from shoal.engines.live.images.hosts import HostImages, ImageTransferFailed
from shoal.engines.live.temporary import temporary_cluster
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.config import ConfigError
from shoal.node.edge import guest_loop
from shoal.node.errors import InvalidParameter, NodeError
from shoal.runs.deployment import DeploymentResult, deploy
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.runs.faults.fork import remove_faults_after_times
from shoal.runs.prompt import DebugPrompt
from shoal.runs.timeline import TimelinePlayer
from shoal.scenario.files.load import parse
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.variant import with_selected_faults
from shoal.system.machine import timeouts
from shoal.testbed.interface import Unsupported
from shoal.web.runs import RunRecording, record_live_cluster


class _DebugPromptServer:
    """Pauses a run inside the guest at the requested time, and executes the user's debug commands."""

    def __init__(self, device: GuestToHostConnection, testbed: LiveTestbed, cluster: str) -> None:
        self._device, self._testbed, self._cluster = device, testbed, cluster
        self.is_reached = asyncio.Event()
        self._waiting: threading.Thread | None = None

    def kernel_status(self) -> KernelStatus:
        return self._device.kernel_status(self._timeline_start())

    def missing_kernel_features(self) -> tuple[MissingKernelFeature, ...]:
        return self._device.missing_kernel_features(self._timeline_start())

    def _timeline_start(self) -> float:
        """Return the value of time.monotonic() at which the scenario's timeline of steps began."""
        return -self._testbed.seconds_since_scenario_start(0.0)

    def start_waiting_for_debug_stop(self) -> None:
        """Start a thread that waits for the time at which the run is to pause for debugging.

        Call this after the scenario's timeline has begun. Further calls do nothing.
        """
        loop = asyncio.get_running_loop()

        def wait() -> None:
            self._device.wait_for_debug_stop(self._timeline_start())
            loop.call_soon_threadsafe(self.is_reached.set)

        if self._waiting is None:
            self._waiting = threading.Thread(target=wait, daemon=True)
            self._waiting.start()

    async def serve_prompt(self, homes: dict[str, str]) -> None:
        await self.is_reached.wait()
        prompt, answer = DebugPrompt(self._testbed, homes), ""
        while True:
            self._device.send(Stopped(self._testbed.now(), answer, self.kernel_status()))
            command = self._device.receive()
            assert isinstance(command, Command), "the host asks for one run"
            try:
                if command.words[0] == "capture":
                    answer = await self._capture_packets(command.words)
                else:
                    answer = await prompt.answer(command.words)
            except Exception as error:  # noqa: BLE001 - the stopped run took long to get, and must outlive a command
                answer = f"the command has failed: {error!r}"

    async def _capture_packets(self, words: tuple[str, ...]) -> str:
        """Run `shoal capture`, send the packets out of the guest, and return the command's stderr."""
        command = ("-P", "-m", "shoal", "capture", "all", "--name", self._cluster, "-w", "-", *words[1:])
        pipe = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(sys.executable, *command, stdout=pipe, stderr=pipe)
        packets, stderr = await process.communicate()
        self._device.send(Data(packets))
        return stderr.decode(errors="replace").strip()


def play(device: GuestToHostConnection, asked: Deploy) -> None:
    """Deploy the user's system inside the guest, and play a scenario on it.

    The Shoal process outside the guest sends the scenario through ``device``, and receives the result.
    """
    try:
        scenario = parse(asked.scenario)
        install_image_layers()
        saves_cpu = asked.etcd_members == 1  # only their routine calls tell nodes that a member is lost
        with temporary_cluster(
            scenario, lambda _: None, asked.model, asked.etcd_members, saves_cpu=saves_cpu
        ) as name:
            guest_loop.run(_deploy_and_play(device, asked, scenario, name))
    except (Unsupported, ImageTransferFailed, ClusterError, ConfigError, NodeError) as error:
        device.send(Unplayable(str(error)))


async def _deploy_and_play(
    device: GuestToHostConnection, asked: Deploy, deployed: Scenario, name: str
) -> None:
    testbed = GuestTestbed(name, observes=asked.observes_packets, times_output=asked.times_output)
    testbed.ticker = ticker = ComputingTicker(device, testbed.now)
    stop, recording = _DebugPromptServer(device, testbed, name), RunRecording(keeps_output=True)
    project = DeployableComposeProject.from_compose_model(asked.model, deployed) if asked.model else None

    mounts = MountWatcher(project)

    def emit(at: float, what: str) -> None:
        stop.start_waiting_for_debug_stop()
        device.send(Said(at, what))

    for image in asked.images:
        for config in testbed.configs.values():
            HostImages(config.socket_path).register(image.document, image.tags)
    async with testbed:
        prompt = asyncio.create_task(stop.serve_prompt(_nodes_by_container(deployed, project)))
        async with record_live_cluster(recording, deployed, name, testbed, captures=asked.observes_packets):
            if asked.follows_calls:
                await testbed.follow_calls()
            deployment = await _deploy(device, testbed, deployed, project, asked)
            gc.freeze()  # a collection would touch every page, which each branch must map again
            scenario, request = _receive_scenario(device)
            timeouts.count_all_time()
            notes = tuple(project.multi_host_notes(scenario)) if project else ()
            whole = project.add_networks_and_client_container(scenario) if project else scenario
            whole = with_selected_faults(whole, request.variation.faults, surveys=request.variation.surveys)
            recording.batch_s = testbed.choose_packet_batches(whole)
            player = TimelinePlayer(whole, testbed, request.seed, emit=emit, deployment=deployment)
            player.call_on_progress(lambda at, operations: device.send(Reached(at, operations)))
            with copy_data_folders(testbed, recording.copies, request.variation.copied):
                result = await player.play()
        files, result = result.files, replace(result, notes=(*notes, *result.notes), files=())
        journal, status = recording.journal, stop.kernel_status()
        times = recording.origin, journal.begin, journal.now
        played = Played(
            result,
            status,
            recording.printed.unpacked(),
            *times,
            tuple(journal.records_for_initial_page_load),
            stop.missing_kernel_features(),
            tuple(recording.copies),
            tuple(deployment.docker.found_passwords.items()),
            ticker.limits,
        )
        for message in messages_for(files):
            device.send(message)
        if request.variation.sends_files:
            device.send(mounts.written_files())
        device.send(played)
        device.restore_snapshot()
        stop.is_reached.set()
        await prompt


async def _deploy(
    device: GuestToHostConnection,
    testbed: LiveTestbed,
    scenario: Scenario,
    project: DeployableComposeProject | None,
    asked: Deploy,
) -> DeploymentResult:
    docker = DockerClient(testbed)
    docker.watches_volumes = asked.watches_volumes
    if project is None:
        return await deploy(scenario, testbed, docker, None)
    if asked.watches_volumes:
        project = project.with_watched_volumes()
    output = ComposeProgressLogger(lambda what: device.send(Said(None, what)))
    running = ComposeProjectRunner(project, testbed, output.log, output.warn_once)
    testbed.undo_first.append(running.compose_down)
    return await deploy(
        project.add_networks_and_client_container(scenario), testbed, docker, running.start_for(scenario)
    )


def _receive_scenario(device: GuestToHostConnection) -> tuple[Scenario, Play]:
    """Wait for the next Play request from outside the guest, and return the scenario to play and the request.

    The scenario's random faults are already generated from the seed. Raises InvalidParameter if the request
    has an invalid value for the option --without.
    """
    asked = device.snapshot_and_await_play_request()
    scenario = generate_scenario_for_seed(parse(asked.scenario), asked.seed)
    try:
        return remove_faults_after_times(scenario, asked.without), asked
    except InvalidParameter as error:
        device.send(Unplayable(str(error)))
        device.restore_snapshot()
        raise


def _nodes_by_container(scenario: Scenario, project: DeployableComposeProject | None) -> dict[str, str]:
    """Map the name of each container in the scenario and its Compose project to the node it runs on."""
    containers = scenario.containers
    if project is not None:
        containers = project.add_networks_and_client_container(scenario).containers
        for service in project.services_in_dependency_order:
            containers = containers | project.containers_of(service)
    return {name: container.on for name, container in containers.items()}
