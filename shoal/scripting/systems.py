"""The calls of a Swarm that test a whole system: Compose projects, watches, roles, traffic and rules."""

import os
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.compose.replicas import replicas_of
from shoal.docker.deployment.set_up import set_up
from shoal.engines.live.compose.runner import ComposeProgressLogger, ComposeProjectRunner
from shoal.engines.live.testbed import LiveTestbed
from shoal.judge.verdict import Undecided
from shoal.runs.ready_clients.preparation import prepare_stores
from shoal.scenario.schema.replicas import expand_replica_names
from shoal.scenario.schema.roles import RoleNotResolved, role_problems, watch_problems
from shoal.scenario.schema.rules import rule_problems
from shoal.scenario.validation import limits
from shoal.scenario.validation.traffic import CLIENTS_MAX, traffic_problems
from shoal.scripting.arguments import build_partial_scenario
from shoal.scripting.container import Container
from shoal.scripting.session import Refused, ScriptSession, raise_first_validation_error
from shoal.scripting.workload import Workload
from shoal.testbed.interface import StepFailed, Unsupported

__tracebackhide__ = True
"""pytest shows the line of the test that failed, not the lines of this module."""

File = str | os.PathLike[str]


class ComposeAndTrafficMixin:
    """The base class of Swarm, with its methods for Compose projects, watches, traffic and rules."""

    def __init__(self, session: ScriptSession, seed: int) -> None:
        self._session = session
        self.seed = seed

    def compose(self, file: File | Sequence[File], **options: Any) -> Mapping[str, Container]:
        """Start a Compose project on a live swarm, and wait until its services are healthy.

        ``file`` can be a list of files, which Compose merges. ``options`` can be `place` and `data`, as in a
        scenario file: ``place={"db": "node-2"}``.

        Returns the project's containers by name, including the `client` container that Shoal adds. The
        containers are removed when the swarm ends. Raises Refused, and ValueError if an option is wrong.
        """
        session, testbed = self._session, self._session.testbed
        if not isinstance(testbed, LiveTestbed):
            raise Refused("a Compose project has real programs: use shoal.live(), or pytest --shoal-live")
        if testbed.project:
            raise Refused("this swarm has a Compose project already: join the two with `include`")
        raise_first_validation_error(
            "compose", (f'it has no option "{key}"' for key in options if key not in ("place", "data"))
        )
        files = os.fspath(file) if isinstance(file, str | os.PathLike) else [os.fspath(path) for path in file]
        scenario = build_partial_scenario(
            "compose", {"compose": files, "nodes": len(testbed.node_names()), **options}
        )
        output = ComposeProgressLogger(None)
        try:
            project = DeployableComposeProject.from_compose_model(
                read_model(scenario.compose_files, output.warn_once), scenario
            )
            raise_first_validation_error(
                "compose", (reason for _, reason in project.find_scenario_errors(scenario))
            )
            running = ComposeProjectRunner(
                project, testbed, session.note, output.warn_once, add_closing_note=output.warn_once
            )
        except Unsupported as error:
            raise Refused(str(error)) from None
        session.python_warner.look_at(scenario)
        for note in project.multi_host_notes(scenario):
            output.warn_once(note)
        testbed.undo_first.append(running.compose_down)
        before = set(session.docker.containers)
        scenario = project.add_networks_and_client_container(scenario)
        try:
            session.wait_for(set_up(scenario, testbed, session.docker, running.build_and_start_services))
        except StepFailed as error:
            raise Refused(str(error)) from None
        for note in running.copy_notes:
            output.warn_once(note)
        session.wait_for(session.run.add_partial_scenario(scenario))
        session.record_new_container()
        placed = session.docker.containers
        return {
            name: Container(session, name, container.node)
            for name, container in placed.items()
            if name not in before
        }

    def watch(
        self, name: str, containers: Iterable[str | Container], command: Sequence[str], **options: Any
    ) -> None:
        """Run a command repeatedly in some containers, as `watch` in a scenario does. Raises ValueError.

        Afterwards, ``Swarm.find`` and ``Swarm.do`` can select a container by the command's output, with a
        role such as "NAME=master", where NAME is ``name``. ``options`` are further keys of a scenario's
        watch: pattern, every, timeout, same_at_end, never_falls.
        """
        session = self._session
        fields = {"containers": self._container_names(containers), "command": command, **options}
        part = build_partial_scenario("watch", {"watch": {name: fields}})
        raise_first_validation_error("watch", (reason for _, reason in watch_problems(part.watch[name])))
        if name in session.run.watches.specs:
            raise ValueError(f'there is a watch "{name}" already')
        session.wait_for(session.run.add_partial_scenario(part))

    def traffic(self, container: str | Container, to: str, **options: Any) -> None:
        """Keep sending requests from a container to ``to`` in the background. Raises ValueError.

        ``options`` are the keys of a `traffic` entry in a scenario file: kind, method, body, status, every,
        timeout, may_lose, latency, settle, may_stay_broken.
        """
        self._start_traffic("traffic", {**options, "from": self._container_names([container])[0], "to": to})

    def judge(self, **rule: Any) -> None:
        """Add a check that counts in the swarm's verdict, such as ``judge(printed="PANIC", at_most=0)``.

        The arguments are the keys of a `judge` entry in a scenario file. Raises ValueError.
        """
        part = build_partial_scenario("judge", {"judge": [rule]})
        raise_first_validation_error("judge", rule_problems(part.judge[0]))
        self._session.wait_for(self._session.run.add_partial_scenario(part))

    def find(self, role: str, timeout_s: float = 0.0) -> Container:
        """Return the container that has a role, such as "role=master", now or within ``timeout_s``.

        Raises Undecided if none has it, or several do, and ValueError if there is no such watch.
        """
        session = self._session
        raise_first_validation_error("find", role_problems(role, session.run.watches.specs))
        try:
            name = session.wait_for(session.run.watches.find_role_holder(role, timeout_s))
        except RoleNotResolved as error:
            raise Undecided(str(error)) from None
        return Container(session, name, session.docker.containers[name].node)

    def workload(self, model: str, containers: Iterable[str | Container], **options: Any) -> Workload:
        """Start clients that run read and write commands in these containers, and record a history.

        ``model`` is the data type by which the history is judged. ``options`` are the commands, and the other
        keys of a `traffic` entry in a scenario file:
        ``workload("set", ["db"], add=["redis-cli", "sadd", "s", "{value}"], read=[...])``.
        With ``system="redis"``, a ready client brings the commands; that raises Refused if it is not served.
        With ``to=[...]``, the clients fail over between these servers. ``rate=200`` holds through an outage,
        and the limits ``latency`` and ``may_lose`` count in the swarm's verdict.
        Raises ValueError. The swarm's verdict is undecided until ``finish`` is called on the result.
        """
        session = self._session
        if options.get("to"):
            options["to"] = self._server_names(options["to"])
        self._start_traffic(
            "workload", {**options, "from": self._container_names(containers), "model": model}
        )
        return Workload(session, session.run.traffic.workloads[-1])

    def _start_traffic(self, call: str, fields: dict[str, Any]) -> None:
        run, part = self._session.run, build_partial_scenario(call, {"traffic": [fields]})
        (spec,) = part.traffic
        raise_first_validation_error(
            call, (reason for _, reason in (*traffic_problems(spec), *limits.problems(spec)))
        )
        if spec.client_count + run.traffic.client_count() > CLIENTS_MAX:
            raise ValueError(f"all workloads together have at most {CLIENTS_MAX} clients")
        if spec.system:
            if not isinstance(run.testbed, LiveTestbed):
                raise Refused("a ready client needs real programs: use shoal.live(), or pytest --shoal-live")
            try:
                self._session.wait_for(prepare_stores([spec], run.testbed, run.docker))
            except StepFailed as error:
                raise Refused(str(error)) from None
        self._session.python_warner.look_at(part)
        self._session.note(f"start the {call} {spec.name}")
        self._session.wait_for(run.add_partial_scenario(part, is_scripted=True))

    def _server_names(self, to: str | Container | Iterable[str | Container]) -> list[str]:
        """Return the servers of `to`, which can also be aliases and addresses."""
        some = [to] if isinstance(to, str | Container) else to
        names = [server.name if isinstance(server, Container) else server for server in some]
        return list(expand_replica_names(names, replicas_of(self._session.docker.containers)))

    def _container_names(self, containers: Iterable[str | Container]) -> list[str]:
        """Return the names of containers. Raises ValueError if one is unknown."""
        some = [containers] if isinstance(containers, str | Container) else containers
        names = [container.name if isinstance(container, Container) else container for container in some]
        names = list(expand_replica_names(names, replicas_of(self._session.docker.containers)))
        for name in names:
            if name not in self._session.docker.containers:
                raise ValueError(f'there is no container "{name}" in this swarm')
        return names
