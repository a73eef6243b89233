"""Runs `shoal try` on virtual time. Hosts, packets, parsers and faults are Shoal's own, in the simulator.

A service is a coroutine that runs as the stub program of its container (applications.py).
"""

import asyncio
import fnmatch
from collections import defaultdict
from collections.abc import Callable
from contextlib import asynccontextmanager, nullcontext
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from unittest import mock

from msgspec.structs import replace

from shoal.cluster.calls.call_log import CallLog
from shoal.docker import api
from shoal.docker.compose.names import NAME, PROJECT_LABEL, run_name
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.deployment.set_up import set_up
from shoal.engines.simulator import loop
from shoal.engines.simulator.testbed import open_simulation
from shoal.engines.simulator.world import Timing, WorldListener
from shoal.node.programs.pausing import PausableCoroutine, PauseSwitch
from shoal.node.programs.resolve import address_of
from shoal.node.programs.table import PROGRAMS
from shoal.runs.observers.slowdowns import InfrastructureSlowdown
from shoal.runs.run import Run
from shoal.scenario.schema.values import Seconds
from shoal.testbed.interface import Outcome
from shoal.trial import runner
from shoal.trial.judge.ids import broad_id
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.choice import plan_experiments
from shoal.trial.plan.layout import scenario_for_compose_project, services_by_container
from shoal.trial.result import TESTS
from shoal.trial.stage.plugins.link import temporary_plugin_link
from shoal.trial.stage.stage import REAL_FOLDERS, ExperimentsStopped, Stage, TestsPlace
from tests.shoal.trial.suites import Suite, environment

FRONT, PUBLISHED = "web", 8080
RUN_S_MAX = 12_000
in_view = ContextVar("in_view", default=False)
"""Tells tests whether they run in the view of a further copy."""


def now():
    return asyncio.get_running_loop().time()


@dataclass
class Service:
    program: Callable
    """Takes the process and the service's volume, which is a dict, and returns the exit code."""
    restart: str = "always"
    has_health_check: bool = False
    """The check fails while the volume has the key "sick"."""
    replicas: int = 1


@dataclass
class UsersMachine:
    """Stands in for LocalCommands. The tests call the published port from outside the containers."""

    project: SimulatedProject
    connect: Callable
    has_view: bool
    pause: PauseSwitch = field(default_factory=PauseSwitch)

    async def run(self, command, folder, limit_s, variables, output):
        in_view.set(self.has_view)
        environment.set(dict(variables))
        try:
            async with asyncio.timeout(limit_s):
                return Outcome(*await PausableCoroutine(self.pause, self.project.run_tests(self.connect)))
        except TimeoutError:
            return Outcome(-1, "", is_late=True)

    def set_paused(self, *, is_paused):
        (self.pause.pause_coroutines if is_paused else self.pause.resume_coroutines)()


class CallListener(WorldListener):
    def __init__(self, log):
        self.log = log

    def on_agent_created(self, node, agent):
        agent.container_faults.calls.readers.attach(lambda report: self.log.record(agent, report, report.at))


@dataclass
class SimulatedProject:
    """Implements Hosting. ``tests`` takes a function that connects to `web`, and fails with an exception."""

    services: dict[str, Service]
    tests: Callable
    hosts: int = 1
    busy_until_s: float = 0.0
    busy_cores: float = 0.0
    """How many cores a run of the tests uses."""
    room_from_s: float = 0.0
    shared_thing: str = ""
    further_starts_max: int = 1000
    test_runs: list = field(default_factory=list)
    """The start, the end and the output of each run of the tests, in all copies."""
    progress: mock.Mock = field(default_factory=mock.Mock)
    volumes: defaultdict = field(default_factory=lambda: defaultdict(dict))
    starts: int = 0

    def tried(self, *patterns, **options):
        """Return the result of the planned experiments whose names match a pattern, or else of all."""

        def plan(*arguments):
            whole = plan_experiments(*arguments)
            names = [experiment.name for experiment in whole.experiments]
            assert all(fnmatch.filter(names, pattern) for pattern in patterns), names
            chosen = {name for pattern in patterns or "*" for name in fnmatch.filter(names, pattern)}
            whole.experiments = [experiment for experiment in whole.experiments if experiment.name in chosen]
            return whole

        defaults = {"command": ("tests",), "settle_s": 8.0, "outage_s": 12.0, "copies": 1}
        self.options = TryCommandOptions(**defaults | options)
        programs = {"service": self._run_service, "health": self._check_health, "tests": self._test_inside}
        with mock.patch.dict(PROGRAMS, programs), mock.patch.object(runner, "plan_experiments", plan):
            return loop.run(self._try())

    @property
    def said(self):
        return "\n".join(call.args[0] for call in self.progress.show_progress.call_args_list)

    async def _try(self):
        self.runner = runner.ExperimentRunner(*self._place(self.hosts), self.options, self.progress, now)
        async with asyncio.timeout(RUN_S_MAX):
            await self.runner.run(self)
        return self.runner.recorder.result

    def _place(self, hosts):
        services = {
            name: {
                "image": "alpine",
                "restart": service.restart,
                "networks": {"default": None},
                "scale": service.replicas,
            }
            for name, service in self.services.items()
        }
        model = {"name": "notes", "services": services, "networks": {"default": {"name": "notes_default"}}}
        scenario = scenario_for_compose_project(model, [Path("compose.yaml")], hosts)
        idle = ("tests",) if "tests" in services else ()
        scenario = replace(scenario, settle=Seconds(self.options.settle_s), idle=idle)
        return scenario, DeployableComposeProject.from_compose_model(model, scenario)

    async def run_tests(self, connect):
        began, output = now(), ""
        try:
            await self.tests(connect)
        except (AssertionError, OSError) as error:
            output = f"FAIL test_notes: {error!r}"
        await asyncio.sleep(0.01)  # a test runner takes a moment to end
        self.test_runs.append((began, now(), output))
        return int(bool(output)), output

    async def _test_inside(self, process):
        async def connect():
            return await process.sandbox.connect_tcp(await address_of(process, FRONT), 80)

        code, output = await self.run_tests(connect)
        return process.fail(output, code)

    async def _run_service(self, process):
        await asyncio.sleep(0.1)
        try:
            return await self.services[process.arguments[1]].program(
                process, self.volumes[process.arguments[1:]]
            )
        except OSError as error:
            return process.fail(repr(error))

    async def _check_health(self, process):
        return process.fail("sick") if self.volumes[process.arguments[1:]].get("sick") else 0

    def start_first_copy(self):
        return self._start(self.hosts)

    def reason_for_one_copy(self):
        return self.shared_thing

    def core_count(self):
        return 2

    def used_cpu_s(self):
        return self.busy_cores * sum(ended - began for began, ended, _ in self.test_runs)

    async def has_room(self):
        await asyncio.sleep(1)
        return now() >= self.room_from_s

    @asynccontextmanager
    async def further_cluster(self):
        def start():
            self.further_starts_max -= 1
            if self.further_starts_max < 0:
                raise ExperimentsStopped("the disk is full")
            return self._start(1, has_view=bool(self.options.command) and not self.options.tester)

        yield start

    async def prepare_further_copies(self):
        pass

    @asynccontextmanager
    async def _start(self, hosts, *, has_view=False):
        scenario, project = self._place(hosts)
        scenario = project.add_networks_and_client_container(scenario)
        calls = CallLog(services_by_container(project), TESTS)
        self.starts += 1
        create = partial(self._create_containers, project, str(self.starts))
        world, testbed = await open_simulation(
            self.starts,
            scenario.nodes,
            settings={"idle_pause_s": 15},
            timing=Timing(),
            before_start=lambda world: world.listeners.append(CallListener(calls)),
        )

        async def connect():
            if (agent := world.hosts[project.node_of(FRONT)].agent) is None:
                raise ConnectionRefusedError
            return await agent.host.connect_tcp(agent.config.lan_address.partition("/")[0], PUBLISHED)

        run = Run(scenario, testbed)
        run.executor.allow_local_commands()
        run.executor.commands.local_commands = UsersMachine(self, connect, has_view)
        if self.busy_until_s:
            busy = InfrastructureSlowdown(0, self.busy_until_s, "this machine was busy", "wait", is_load=True)
            run.parties.slowdowns.record(busy)
        try:
            await set_up(scenario, testbed, run.docker, partial(create, testbed))
            await run.start_observers_and_traffic(snapshot_every_s=15, records_outages=False)
            place = TestsPlace(("view",)) if has_view else REAL_FOLDERS
            stage = Stage(run, calls, project, self.options, place)
            with temporary_plugin_link() if isinstance(self.tests, Suite) else nullcontext() as stage.plugins:
                yield stage
        finally:
            await run.tasks.close()
            await world.end()

    async def _create_containers(self, project, start, testbed, docker):
        replicas = [
            (name, *replica) for name in self.services for replica in project.containers_of(name).items()
        ]
        for name, replica, container in replicas:
            service = self.services[name]
            policy, _, count = service.restart.partition(":")
            host = {
                "NetworkMode": run_name("default"),
                "RestartPolicy": {"Name": policy, "MaximumRetryCount": int(count or 0)},
                "PortBindings": {"80/tcp": [{"HostPort": str(PUBLISHED)}]} if name == FRONT else {},
            }
            body = {"Image": "alpine", "Cmd": ["service", name, start], "ExposedPorts": {"80/tcp": {}}}
            body["Labels"] = {PROJECT_LABEL: NAME}
            if service.has_health_check:
                body["Healthcheck"] = {"Test": ["CMD", "health", name, start], "Interval": 2 * 10**9}
            await api.send(testbed, container.on, api.containers.create(body | {"HostConfig": host}, replica))
            await api.send(testbed, container.on, api.containers.start(replica))
            docker.containers[replica] = project.make_tracked_container(name, container)
            await asyncio.sleep(0.5)


def ids_of(result):
    """Return the broad ids of the findings of a run, which must have been complete and decided."""
    return [*map(broad_id, exact_ids_of(result))]


def exact_ids_of(result):
    open_ends = (*result.verdict.undecided, *result.left_out)
    assert not open_ends, open_ends
    return [finding.id for finding in result.findings]


def unexplained_of(result):
    """Return the ids of the harm that has made a run undecided, which must have no finding."""
    assert (result.verdict.word, result.findings) == ("undecided", ()), result.findings
    return [seen.id for seen in result.unexplained]


def gaps_of(result):
    return "\n".join(f"{gap.what}, because {gap.because}" for gap in result.not_tested)
