"""Replays a recording, so that the cluster gets the same ids, addresses and ports as when it was recorded.

The first attempt applies only the recorded inputs. If the nodes choose the recorded values by themselves, the
replay is exact, down to the retries of transactions. Otherwise a second attempt makes the nodes use the
recorded values, and delays each input until the results recorded before it have occurred. If that attempt
also differs from the recording, the replay fails.
"""

import contextlib
from collections.abc import Callable, Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from shoal.cluster.record import ClusterError
from shoal.engines.simulator.cluster.exchange import COMMAND_S, http_status_of
from shoal.engines.simulator.cluster.recording import (
    Answered,
    Ask,
    Change,
    Chosen,
    Ended,
    Files,
    Heal,
    InitialState,
    Inject,
    Input,
    Mark,
    Timed,
)
from shoal.engines.simulator.cluster.simulation import HURRY_S_MAX, Simulation
from shoal.node.api.http import Answer, Response
from shoal.node.errors import NodeError
from shoal.node.model.choices import Values

REFUSED = 400
"""The lowest HTTP status of an error."""


class ReplayDiverged(ClusterError):
    """Raised when the replay of a simulated cluster does not reproduce the recorded results."""


class _RefusedRequestSucceeded(ReplayDiverged):
    """Raised when an API request that originally failed succeeds during a replay.

    ``args[0]`` is the number that identifies the request in the recording.
    """


def replay(initial: InitialState, entries: Sequence[Timed], directory: Path | None = None) -> Simulation:
    """Replay a recording, and return the simulation. Raises ReplayDiverged, and Simulation's errors.

    Its programs change none of the user's files until `mounts.end_replay` is called. They see the mounted
    files as they were, from the cluster's ``directory``. Raises ClusterError if one is lacking.
    """
    with contextlib.suppress(ReplayDiverged):
        return _ReplayAttempt(initial, entries, None, directory).run()
    left_out: set[int] = set()
    while True:
        try:
            return _ReplayAttempt(initial, entries, left_out, directory).run()
        except _RefusedRequestSucceeded as error:
            left_out.update(error.args)


class _ReplayAttempt:
    """One attempt to restore a simulated cluster by replaying its recorded inputs.

    If ``left_out`` is None, the replay must be exact: the nodes have to arrive at the recorded ids, addresses
    and ports on their own. Otherwise they are forced to use those values, and ``left_out`` holds the numbers
    of the requests to skip.
    """

    def __init__(
        self,
        initial: InitialState,
        entries: Sequence[Timed],
        left_out: set[int] | None,
        directory: Path | None,
    ) -> None:
        self._entries, self._is_exact, self._left_out = entries, left_out is None, left_out or set()
        recorded: Values = {}
        if not self._is_exact:
            choices = (entry.values for _, entry in entries if isinstance(entry, Chosen))
            recorded = {key: value for values in choices for key, value in values.items()}
        self._simulation = Simulation(initial, recorded, directory)
        self._statuses = {entry.client: entry.status for _, entry in entries if isinstance(entry, Answered)}
        self._was_refused = False
        """Whether the last input is a request that was refused when it was recorded."""
        self._answers: dict[int, Answer] = {}
        self._requests: dict[int, str] = {}
        self._latest = "the start of the cluster"
        """The last input, in words."""
        self._lag_s = 0.0

    def run(self) -> Simulation:
        """Replay the recorded inputs, and return the simulation.

        Raises ReplayDiverged if a result differs.
        """
        simulation = self._simulation
        with contextlib.ExitStack() as failing:
            failing.callback(simulation.close)
            simulation.mounts.begin_replay([entry for _, entry in self._entries if isinstance(entry, Files)])
            for line, (at, entry) in enumerate(self._entries, 2):
                if not (isinstance(entry, Files) and entry.is_first):
                    simulation.run_until(at + self._lag_s)
                simulation.mounts.require_recorded_files()
                match entry:
                    case Files():
                        simulation.mounts.replay(entry)
                    case Answered(client):
                        if client not in self._left_out:
                            self._check_response_status(entry)
                    case Ended(client):
                        if not self._wait_for_result(lambda: client not in simulation.exchanges):
                            raise _divergence_error(
                                self._requests[client], "its stream", "closed", "still open"
                            )
                    case Chosen():
                        self._check_allocations_match_recording(entry)
                    case _:
                        self._apply_input(entry, f"line {line}")
            simulation.mounts.require_recorded_files(is_over=True)
            failing.pop_all()
        simulation.outputs.clear()
        simulation.choices.is_replaying = False
        return simulation

    def _apply_input(self, entry: Input, line: str) -> None:
        self._was_refused = isinstance(entry, Ask) and self._statuses.get(entry.client, 0) >= REFUSED
        if isinstance(entry, Ask):
            self._latest = f"{entry.method} {entry.path} on {entry.node} ({line})"
            self._requests[entry.client] = self._latest
            if entry.client in self._left_out:
                entry = Mark()
            elif "version" in entry.query and not (self._is_exact or self._was_refused):
                entry = self._with_current_object_version(entry)
        elif isinstance(entry, Change | Inject | Heal):
            verb = entry.verb if isinstance(entry, Change) else type(entry).__name__.lower()
            self._latest = f"{verb} on {entry.node} ({line})"
        try:
            self._simulation.apply_input(entry)
        except NodeError as error:
            raise _divergence_error(self._latest, "it", "accepted", f"refused ({error})") from None
        self._collect_responses()

    def _with_current_object_version(self, ask: Ask) -> Ask:
        """Return a recorded request, such as a service update, with its `version` parameter refreshed.

        Docker accepts an update only if it names the object's current version. Versions are store revisions,
        which may differ between the original run and the replay.
        """
        simulation = self._simulation
        if simulation.world.hosts[ask.node].agent is None:
            return ask
        response = simulation.run_coroutine(
            simulation.world.request(ask.node, "GET", f"{ask.path.removesuffix('/update')}?stale=1")
        )
        version = msgspec.json.decode(response.body).get("Version", {}).get("Index", 0)
        return replace(ask, query={**ask.query, "version": str(version)})

    def _collect_responses(self) -> dict[int, Answer]:
        outputs = self._simulation.outputs
        self._answers |= {
            client: output
            for client, output in outputs
            if client in self._requests and isinstance(output, Answer)
        }
        outputs.clear()
        return self._answers

    def _wait_for_result(self, has_occurred: Callable[[], bool]) -> bool:
        """Give a replay extra virtual time to reach a recorded result, and return ``has_occurred()``.

        The extra time is limited, and delays all remaining inputs by the same amount. No extra time is given
        if the replay has to be exact.
        """
        if not self._is_exact and not has_occurred():
            before = self._simulation.elapsed_virtual_seconds
            self._simulation.advance_time(HURRY_S_MAX, has_occurred)
            self._simulation.advance_time(COMMAND_S)
            self._lag_s += self._simulation.elapsed_virtual_seconds - before
        return has_occurred()

    def _check_response_status(self, recorded: Answered) -> None:
        request = self._requests[recorded.client]
        if not self._wait_for_result(lambda: recorded.client in self._collect_responses()):
            raise _divergence_error(request, "the status", recorded.status, "missing")
        answer = self._answers.pop(recorded.client)
        if http_status_of(answer) < REFUSED <= recorded.status:
            raise _RefusedRequestSucceeded(recorded.client)
        if isinstance(answer, Response) and recorded.status < REFUSED <= answer.status:
            reason = msgspec.json.decode(answer.body)["message"]
            raise _divergence_error(request, "the status", recorded.status, f"{answer.status} ({reason})")

    def _check_allocations_match_recording(self, recorded: Chosen) -> None:
        choices = self._simulation.choices
        if self._is_exact:
            if self._simulation.record_allocated_ids_and_addresses() != recorded.values:
                raise ReplayDiverged
            return

        def mismatched_allocations() -> list[str]:
            got = choices.handed_back
            due = (what for what in recorded.values if what in got or what in recorded.stored)
            return [what for what in due if got.get(what) != choices.recorded[what]]

        if not self._wait_for_result(lambda: not mismatched_allocations()):
            what = mismatched_allocations()[0]
            now = choices.handed_back.get(what, "missing")
            raise _divergence_error(self._latest, f"the {what}", choices.recorded[what], now)
        if self._was_refused:  # it may have drawn fewer ids now, and the next request must not get them
            choices.skip_used_key_numbers(recorded.values)


def _divergence_error(last_input: str, what: str, before: object, now: object) -> ReplayDiverged:
    return ReplayDiverged(
        f"the replay differs after {last_input}: {what} was {before}, and is {now} now. "
        "Use the Shoal that made the recording, or rewind to an earlier moment"
    )
