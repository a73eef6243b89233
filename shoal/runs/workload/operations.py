"""Does the operations of a workload's clients, and records them.

All times are from the testbed's clock, taken before a call is sent and after its reply has arrived. So an
operation took effect within its recorded time, whatever the clocks and the load of the hosts are.
"""

from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple

from msgspec import structs

from shoal.databases.session import Conflict, NotANumber, NotPrimary, OtherValue
from shoal.judge import Outcome as Known
from shoal.judge.history import OrderedTimestampSource, Phase
from shoal.runs.ready_clients.client import ReadyClient
from shoal.runs.workload.client import Client
from shoal.runs.workload.client_commands import PersistentClientProcess
from shoal.runs.workload.recording import WorkloadRecording
from shoal.runs.workload.replies import (
    NumericReplyValidator,
    OperationReply,
    interpret_reply,
    mentions_error,
)
from shoal.runs.workload.schedule import Turn
from shoal.scenario.results.workload_result import OperationResult, UnwrittenValue
from shoal.scenario.schema.background import SERVER
from shoal.scenario.workload_models.base import TRANSACTION, Request
from shoal.testbed.interface import Outcome

SAID_MAX = 200
FINAL_READ_S = 10.0
"""The least timeout of a final read, which can be large."""
NEW_KEY = "use a new key or table"


class _CommandReply(NamedTuple):
    reply: OperationReply
    said: str = ""
    is_late: bool = False
    is_unsent: bool = False
    server: str = ""
    is_at_follower: bool = False
    is_conflict: bool = False
    """Whether the server has aborted a transaction, which is no reason to leave it."""


class OperationRunner:
    """Performs the operations of a workload's clients, and adds them to a recording."""

    def __init__(
        self,
        recording: WorkloadRecording,
        now: Callable[[], float],
        pause: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """Prepare to perform a workload's operations, and to add them to ``recording``.

        The optional callback ``pause`` is awaited between the statements of a transaction.
        """
        self._pause = pause
        self._recording, self._spec, self._model = recording, recording.spec, recording.model
        self._timestamps = OrderedTimestampSource(now)
        functions = self._model.functions | self._model.optional
        self._shapes, self._commands = functions, {name: self._spec.command_of(name) for name in functions}
        self._counts = {
            name: NumericReplyValidator(are_usual=self._model.prints_counts, servers=len(self._spec.routes))
            for name in functions
        }
        self.own_values: range | None = None
        """The values that this run writes, if it could not see that the system begins empty."""
        self.elements = 0
        """How many values all reads have returned."""

    async def send_and_record(
        self, client: Client, request: Request, phase: Phase = "run", turn: Turn | None = None
    ) -> OperationResult:
        """Send a client's read, write or transaction to the user's system, and record it in the history.

        After an error, the client fails over. It repeats the operation at the next server only if that has
        certainly had no effect, so the history has one operation for all attempts.
        """
        spec, operations = self._spec, self._recording.operations
        place, began = len(operations), self._timestamps.take(is_end=False)
        operation = OperationResult(
            client=client.name,
            container=client.container,
            function=request.function,
            kind=self._model.kind_of(request.function, request.argument),
            key=request.key,
            argument=request.argument,
            began=began,
            ended=began,
            outcome="unknown",
            said="the run ended first",
            phase=phase,
            due=None if turn is None else min(turn.due, began),
            wait_s=0.0 if turn is None else turn.wait_s,
        )
        operations.append(operation)
        is_final_read = phase in ("final", "marker") and operation.kind == "read"
        timeout_s = max(spec.timeout_s, FINAL_READ_S, spec.settle_s) if is_final_read else spec.timeout_s
        for _ in client.programs:
            operation, is_answered = await self._attempt(client, request, timeout_s, operation)
            if is_answered:
                client.has_session = self._model.has_sessions
                break
            client.fail_over()
            if operation.outcome != "failed" or operation.ended >= began + timeout_s:
                break
        operations[place] = self._model.record_outcome(operation, is_refused=operation.is_refused)
        return operations[place]

    async def _attempt(
        self, client: Client, request: Request, timeout_s: float, operation: OperationResult
    ) -> tuple[OperationResult, bool]:
        """Ask the client's current server. Return the operation, and whether that server has served it."""
        program, waited_s = client.program, client.program.wait_s
        answer = await self._perform(client, request, timeout_s, operation.phase)
        reply = answer.reply
        operation = structs.replace(
            operation,
            client=client.name,
            result=reply.result,
            ended=max(operation.began, self._timestamps.take(is_end=True)),
            outcome=reply.outcome.value,
            said=answer.said,
            is_unreadable=reply.is_unreadable,
            server=answer.server or client.target,
            target=client.target,
            is_refused=reply.is_refusal,
            is_standby=answer.is_at_follower and not self._spec.to and self._spec.server_count > 1,
            wait_s=round(operation.wait_s + program.wait_s - waited_s, 9),
        )
        if isinstance(program, ReadyClient):
            self._recording.unwritten_values += (
                UnwrittenValue(
                    client=client.name,
                    began=operation.began,
                    ended=operation.ended,
                    server=operation.server,
                    **value._asdict(),
                )
                for value in program.wrong_values
            )
        if isinstance(program, PersistentClientProcess) and (
            reply.outcome is Known.UNKNOWN or reply.is_unreadable
        ):
            program.discard_after_unclear_reply(answer.said, is_unreadable=reply.is_unreadable)
        if program.problem:
            self._recording.stopped = self._recording.stopped or program.problem
            self._recording.cannot_be_judged = True
        return operation, reply.outcome is Known.OK or reply.is_refusal or answer.is_conflict

    async def _perform(
        self, client: Client, request: Request, timeout_s: float, phase: Phase
    ) -> _CommandReply:
        if isinstance(client.program, ReadyClient):
            result = await client.program.perform(request, timeout_s, self._pause, may_lag=phase != "run")
            if request.function != TRANSACTION:
                self.elements += len(result.numbers_read)
            elif result.outcome is Known.OK:
                self.elements += sum(len(values) for verb, _, values in result.value if verb == "r")
            reply = OperationReply(
                result.outcome,
                result.value,
                is_unreadable=isinstance(result.error, NotANumber),
                is_refusal=isinstance(result.error, OtherValue),
            )
            return _CommandReply(
                reply,
                result.said[:SAID_MAX],
                # The other models can spread one operation over several servers.
                server=client.program.server_of(result) if self._model.write_replaces else "",
                is_at_follower=isinstance(result.error, NotPrimary),
                is_conflict=isinstance(result.error, Conflict),
            )
        work = self._run_transaction if request.function == TRANSACTION else self._execute_operation_command
        return await work(client, request, timeout_s)

    def _fill_in_command(self, client: Client, request: Request) -> tuple[str, ...]:
        function, argument, key = request
        old, value = map(str, argument if isinstance(argument, tuple) else (None, argument))
        words = (
            word.replace("{value}", value).replace("{old}", old).replace("{client}", client.name)
            for word in self._commands[function].command_words
        )
        if server := client.target or self._spec.target:
            words = (word.replace(SERVER, server) for word in words)
        return tuple(words if key is None else (word.replace("{key}", str(key)) for word in words))

    async def _execute_operation_command(
        self, client: Client, request: Request, timeout_s: float
    ) -> _CommandReply:
        assert not isinstance(client.program, ReadyClient), "a ready client has no commands"
        self._counts[request.function].unconfirmed += 1
        return self._parse_command_reply(
            request.function,
            await client.program.run_command(self._fill_in_command(client, request), timeout_s),
        )

    def _parse_command_reply(self, function: str, ended: Outcome) -> _CommandReply:
        reply = interpret_reply(self._shapes[function], self._commands[function], ended.code, *ended.streams)
        if (reply := self._counts[function].validate_reply(reply)).outcome is Known.OK:
            self._check_read_for_preexisting_data(reply.result)
            return _CommandReply(reply)
        said = " ".join(ended.text[: 2 * SAID_MAX].split())[:SAID_MAX]
        said = said or ("nothing" if self._spec.client else f"nothing, with exit code {ended.code}")
        return _CommandReply(
            OperationReply(Known.FAILED) if ended.is_unsent else reply, said, ended.is_late, ended.is_unsent
        )

    async def _run_transaction(self, client: Client, request: Request, timeout_s: float) -> _CommandReply:
        steps = [
            Request("read" if verb == "r" else verb, value, key) for verb, key, value in request.argument
        ]
        program = client.program
        if isinstance(program, PersistentClientProcess) and self._model.has_transactions:
            calls = [Request("begin"), *steps, Request("commit")]
            answers = await self._send_statements(client, program, calls, timeout_s)
            if wrong := next((answer for answer in answers if answer.reply.outcome is not Known.OK), None):
                last = answers[-1]
                is_commit_sent = len(answers) == len(calls) or (
                    self._should_pipeline_statements(program) and not last.is_unsent
                )
                is_refused = len(answers) == len(calls) and last.reply.outcome is Known.FAILED
                has_failed = is_refused or not (is_commit_sent or last.is_late)
                outcome = Known.FAILED if has_failed else Known.UNKNOWN
                return _CommandReply(wrong.reply._replace(outcome=outcome), wrong.said)
            answers = answers[1:-1]
        else:
            answers = [await self._execute_operation_command(client, steps[0], timeout_s)]
            if answers[0].reply.outcome is not Known.OK:
                return answers[0]
        pairs = zip(request.argument, answers, strict=True)
        done = (
            (verb, key, answer.reply.result if verb == "r" else value) for (verb, key, value), answer in pairs
        )
        return _CommandReply(OperationReply(Known.OK, tuple(done)))

    def _should_pipeline_statements(self, program: PersistentClientProcess) -> bool:
        """Return whether all statements of a transaction are sent at once."""
        return bool(program.guard) and self._pause is None

    async def _send_statements(
        self, client: Client, program: PersistentClientProcess, calls: Sequence[Request], timeout_s: float
    ) -> list[_CommandReply]:
        """Send the statements of a transaction, and return their answers.

        After the first error, stop and roll back, unless all statements were sent at once.
        """
        words = [self._fill_in_command(client, call) for call in calls]
        ahead = [statement[0] for statement in words[1:]] if self._should_pipeline_statements(program) else ()
        answers: list[_CommandReply] = []
        for call, statement in zip(calls, words, strict=True):
            if answers and self._pause is not None:
                await self._pause()
            self._counts[call.function].unconfirmed += 1
            program.is_continued = bool(answers)
            answers.append(
                self._parse_command_reply(
                    call.function, await program.run_command(statement, timeout_s, ahead)
                )
            )
            if not program.is_running or not (ahead or answers[-1].reply.outcome is Known.OK):
                break
        if program.is_running and not ahead and answers[-1].reply.outcome is not Known.OK:
            # Without a statement for it, the end of the client's connection ends the transaction.
            rollback = self._commands["rollback"].command_words
            reply = await program.run_command(rollback, timeout_s) if rollback else None
            if reply is None or reply.code or mentions_error(reply.text):
                program.discard_process()
        program.is_continued = False
        return answers

    def _check_read_for_preexisting_data(self, result: int | tuple[int, ...] | None) -> None:
        """Stop the workload if a read's result contains a value left over from an earlier run.

        Also add the size of the result to the total number of values read.
        """
        if result is None:
            return
        values = result if isinstance(result, tuple) else (result,)
        self.elements += len(values)
        if (own := self.own_values) is not None and (old := [value for value in values if value not in own]):
            self.stop_because_of_preexisting_data(
                f"the {self._spec.model} has {old[0]}, which this run did not write: {NEW_KEY}"
            )

    def stop_because_of_preexisting_data(self, reason: str) -> None:
        """Stop the workload and mark its history as uncheckable, because old data may be in the system."""
        self._recording.cannot_be_judged, self._recording.stopped = True, reason
