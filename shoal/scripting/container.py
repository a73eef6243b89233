"""One container, for scripts and tests. Its methods have the names of docker commands and faults."""

from __future__ import annotations

from functools import partial
from typing import Any

from shoal.scenario.commands import last_line
from shoal.scenario.docker_client import Verb, error_message, ok
from shoal.scenario.recovery import MAY_NOT_PING, NO_PING
from shoal.scenario.testbed import Outcome
from shoal.scripting.logs import LogLine
from shoal.scripting.session import Refused, Session

__tracebackhide__ = True
"""pytest shows the line of the test that failed, not the lines of this module."""
ENDED = ("exited", "dead")
"""The states of a container whose main program has ended."""


class Container:
    """A container that ``Swarm.run`` has started."""

    def __init__(self, session: Session, name: str, host: str) -> None:
        self._session = session
        self.name = name
        self.host = host
        """The name of the host that it runs on, such as "node-1"."""

    def __repr__(self) -> str:
        return f"<Container {self.name} on {self.host}>"

    # -- what it does -----------------------------------------------------------------------------

    def execute(self, *command: str, timeout_s: float = 60.0) -> Outcome:
        """Run a command in the container, as `docker exec` does: its exit code, and all that it printed.

        Each word is an argument of its own: ``execute("ls", "-l")``.
        The code is -1 if the container does not run, if the command takes longer than ``timeout_s``, or if
        its output is cut: a simulation takes 16 MiB at once.
        """
        session = self._session
        session.note(f"docker exec {self.name} {' '.join(command)}")
        outcome = session.wait_for(session.docker.execute(self.name, command, timeout_s))
        if outcome.code != 0:
            session.note(f"it ended with code {outcome.code}: {last_line(outcome.text)}")
        return outcome

    def ping(self, to: str, timeout_s: float = 1.0) -> bool:
        """Whether a name or address answers one ping within ``timeout_s``.

        Directly after a ``run``, it first gives the other hosts a moment to hear of the new container.
        A container that does not run reaches nobody. Raises Refused if it has no ping, or may not use it.
        """
        if self._session.testbed.now() < self._session.known_at:
            self._session.wait_for(self._session.testbed.sleep_until(self._session.known_at))
        outcome = self._session.wait_for(self._session.docker.ping(self.name, to, timeout_s))
        if outcome.code in NO_PING or MAY_NOT_PING.search(outcome.text):
            raise Refused(f"{self.name} cannot ping: {last_line(outcome.text)}")
        return outcome.code == 0

    @property
    def logs(self) -> list[LogLine]:
        """All that its main program has printed, each line with its time. Raises Undecided after a loss."""
        return self._session.logs.whole(self.name)

    def wait_for_log(self, pattern: str, timeout_s: float = 30.0) -> LogLine:
        """Wait until it prints a whole line that matches a regular expression. Raises TimeoutError.

        Lines from before its last start do not count. Raises Undecided if the line can have been lost.
        """
        found = partial(self._session.logs.find, self.name, pattern)
        try:
            return self._session.poll(found, timeout_s, f'{self.name} has not printed "{pattern}"')
        except TimeoutError as late:
            self._session.logs.whole(self.name)
            raise TimeoutError(f"{late}{_ending(self)}") from None

    def wait(self, timeout_s: float = 30.0) -> int:
        """Wait until its main program ends, as `docker wait` does: its exit code. Raises TimeoutError."""

        def code() -> int | None:
            state = self._state()
            return int(state["ExitCode"]) if state["Status"] in ENDED else None

        return self._session.poll(code, timeout_s, f"{self.name} still runs")

    @property
    def status(self) -> str:
        """Its state as in `docker ps`: "running", "paused", "restarting" or "exited". Raises Refused."""
        return str(self._state()["Status"])

    def _state(self) -> dict[str, Any]:
        container = self._session.request(self.host, "GET", f"/containers/{self.name}/json")
        state: dict[str, Any] = container["State"]
        if state["Status"] != "running":
            self._session.unchecked.discard(self.name)  # the script has seen it end, and decides itself
        return state

    # -- its life ---------------------------------------------------------------------------------

    def stop(self) -> None:
        """Stop it. Raises Refused."""
        self._session.do("stop", {"container": self.name})

    def start(self) -> None:
        """Start it again after it has ended. Its files stay. Raises Refused."""
        self._change("start")

    def kill(self) -> None:
        """End its programs at once, as `docker kill` does. Raises Refused."""
        self._change("kill")

    def restart(self) -> None:
        """End its programs at once and start it again, as a crash does. Its files stay. Raises Refused."""
        self._change("crash")

    def _change(self, verb: Verb) -> None:
        session = self._session
        session.note(f"docker {'restart' if verb == 'crash' else verb} {self.name}")
        if verb != "kill":
            session.logs.starts(self.name)
        if not ok(outcome := session.wait_for(session.docker.change(self.name, verb, self.host))):
            raise Refused(error_message(outcome))
        session.has_killed |= verb != "start"

    def pause(self, *, seconds: float) -> None:
        """Freeze its programs for some seconds, as `docker pause` does. Raises Refused."""
        self._session.do("pause", {"container": self.name, "for": seconds})

    def remove(self) -> None:
        """Remove it, even if it runs. Raises Refused."""
        self._session.do("remove", {"container": self.name})

    # -- its networks -----------------------------------------------------------------------------

    @property
    def addresses(self) -> tuple[str, ...]:
        """Its IPv4 addresses, one for each network; none while its host is down."""
        return self._session.wait_for(self._session.docker.addresses(self.name))

    def connect(self, network: str) -> None:
        """Connect it to one more network. Raises Refused."""
        self._session.do("connect", {"container": self.name, "network": network})

    def disconnect(self, network: str) -> None:
        """Disconnect it from a network. Raises Refused."""
        self._session.do("disconnect", {"container": self.name, "network": network})

    def partition(self, *, seconds: float) -> None:
        """Cut it off: it reaches no other container, and none reaches it. The partition ends by itself."""
        self._session.do("partition", {"containers": [self.name], "for": seconds})


def _ending(container: Container) -> str:
    """Say why a container prints nothing more, or nothing if it runs."""
    try:
        if container.status not in ENDED:
            return ""
        return f": it has ended with code {container.wait()}"
    except Refused as reason:
        return f": {reason}"
