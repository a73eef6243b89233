"""The Container class for scripts and tests. Its methods are named after docker commands and faults."""

import shlex

from shoal.docker import api
from shoal.docker.api.containers import State
from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.tracker import Verb, lifecycle_call
from shoal.runs.checks.convergence import MAY_NOT_PING, NO_PING
from shoal.scenario.schema.model import KillStep, LifecycleStep, RestartStep, StartStep
from shoal.scenario.schema.values import Seconds
from shoal.scripting.logs import LogLine
from shoal.scripting.session import Refused, ScriptSession
from shoal.testbed.interface import Outcome

__tracebackhide__ = True
"""pytest shows the line of the test that failed, not the lines of this module."""
ENDED = ("exited", "dead")
"""The states of a container whose main program has ended."""


class CrashStep(RestartStep, tag="crash", frozen=True, kw_only=True):
    """A step that kills a container at once and restarts it. It is not available in scenario files."""


class Container:
    """A container that ``Swarm.run`` has started."""

    def __init__(self, session: ScriptSession, name: str, host: str) -> None:
        self._session = session
        self.name = name
        self.host = host
        """The name of the host that it runs on, such as "node-1"."""

    def __repr__(self) -> str:
        return f"<Container {self.name} on {self.host}>"

    # -- what it does -----------------------------------------------------------------------------

    def execute(self, *command: str, timeout_s: float = 60.0) -> Outcome:
        """Run a command in the container, as `docker exec` does. Return its exit code and output.

        Pass each argument separately: ``execute("ls", "-l")``.
        The code is -1 if the container does not run, if the command takes longer than ``timeout_s``, or if
        its output is truncated: a simulation accepts 16 MiB at once.
        """
        session = self._session
        session.run.script.mark_script_tests_containers()
        session.note(f"docker exec {self.name} {shlex.join(command)}")
        session.python_warner.look_at_command(command)
        began = session.testbed.now()
        outcome = session.wait_for(session.docker.execute(self.name, command, timeout_s))
        session.run.script.record_command(self.name, command, began)
        if outcome.code != 0:
            session.note(f"it ended with code {outcome.code}: {last_line(outcome.text)}")
        return outcome

    def ping(self, to: str, timeout_s: float = 1.0) -> bool:
        """Ping a name or address once. Return whether it replies within ``timeout_s``.

        Right after a ``run``, this first waits briefly for the other hosts to learn of the new container.
        Returns False if this container is not running. Raises Refused if ping is missing or not permitted.
        """
        self._session.run.script.mark_script_tests_containers()
        if self._session.testbed.now() < self._session.known_at:
            self._session.wait_for(self._session.testbed.sleep_until(self._session.known_at))
        outcome = self._session.wait_for(self._session.docker.ping(self.name, to, timeout_s))
        if outcome.code in NO_PING or MAY_NOT_PING.search(outcome.text):
            raise Refused(f"{self.name} cannot ping: {last_line(outcome.text)}")
        return outcome.code == 0

    @property
    def logs(self) -> list[LogLine]:
        """The timestamped output lines of the main program. Raises Undecided if some output was lost."""
        return self._session.logs.all_lines(self.name)

    def wait_for_log(self, pattern: str, timeout_s: float = 30.0) -> LogLine:
        """Wait for a complete output line that matches a regular expression. Raises TimeoutError.

        Lines from before the last start do not count. Raises Undecided if the line may have been lost.
        """
        find_line = self._session.logs.line_finder(self.name, pattern)
        try:
            return self._session.poll(find_line, timeout_s, f'{self.name} has not printed "{pattern}"')
        except TimeoutError as late:
            self._session.logs.all_lines(self.name)
            raise type(late)(f"{late}{_describe_exit(self)}") from None

    def wait(self, timeout_s: float = 30.0) -> int:
        """Wait for the main program to exit, as `docker wait` does; return its code. Raises TimeoutError."""

        def code() -> int | None:
            state = self._state()
            return state.exit_code if state.status in ENDED else None

        return self._session.poll(code, timeout_s, f"{self.name} still runs")

    @property
    def status(self) -> str:
        """The container's state: "running", "paused", "restarting" or "exited". Raises Refused."""
        return self._state().status

    def _state(self) -> State:
        self._session.run.script.mark_script_tests_containers()
        state = self._session.send(self.host, api.containers.inspect(self.name)).state
        if state.status not in ("running", "paused"):
            self._session.run.script.mark_container_exit_seen(self.name)
        return state

    # -- its life ---------------------------------------------------------------------------------

    def stop(self) -> None:
        """Stop the container, as `docker stop` does. Raises Refused."""
        self._session.do("stop", {"container": self.name})

    def start(self) -> None:
        """Start the container again after it has exited. Its files are kept. Raises Refused."""
        self._change_state(StartStep, "start")

    def kill(self) -> None:
        """Kill the container's processes, as `docker kill` does. Raises Refused."""
        self._change_state(KillStep, "kill")

    def restart(self) -> None:
        """Kill the container and start it again, as after a crash. Its files are kept. Raises Refused."""
        self._change_state(CrashStep, "crash")

    def _change_state(self, kind: type[LifecycleStep], verb: Verb) -> None:
        placed = self._session.docker.containers.get(self.name)
        if placed is not None and placed.node == self.host:
            self._session.play(kind(at=Seconds(), container=self.name), is_listed=False)
        else:  # it was removed, or its name now stands for a container on another host
            self._session.send(self.host, lifecycle_call(self.name, verb))

    def pause(self, *, seconds: float) -> None:
        """Freeze the container's processes for ``seconds``, as `docker pause` does. Raises Refused."""
        self._session.do("pause", {"container": self.name, "for": seconds})

    def remove(self) -> None:
        """Remove the container, even if it is running. Raises Refused."""
        self._session.do("remove", {"container": self.name})

    # -- its networks -----------------------------------------------------------------------------

    @property
    def addresses(self) -> tuple[str, ...]:
        """The container's IP addresses in all its networks, IPv4 first; empty while its host is down."""
        return self._session.wait_for(self._session.docker.container_addresses(self.name))

    def connect(self, network: str) -> None:
        """Connect the container to another network. Raises Refused."""
        self._session.do("connect", {"container": self.name, "network": network})

    def disconnect(self, network: str) -> None:
        """Disconnect the container from a network. Raises Refused."""
        self._session.do("disconnect", {"container": self.name, "network": network})

    def partition(self, *, seconds: float) -> None:
        """Cut the container off from all other containers, in both directions, for ``seconds``."""
        self._session.do("partition", {"containers": [self.name], "for": seconds})

    def link_down(self, *networks: str, seconds: float) -> None:
        """Take the container's links to these networks down for ``seconds``; by default all its links.

        Unlike in a partition, its interfaces lose their carrier.
        """
        self._session.do("link-down", {"containers": [self.name], "networks": [*networks], "for": seconds})


def _describe_exit(container: Container) -> str:
    """Describe why a container is not running, as text to append to a timeout message.

    The text has the exit code, or the error from querying its host. It is "" if the container still runs.
    """
    try:
        if container.status not in ENDED:
            return ""
        return f": it has ended with code {container.wait()}"
    except Refused as reason:
        return f": {reason}"
