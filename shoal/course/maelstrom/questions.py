"""Runs the `ask` and `find` steps of a script: sends their requests, and checks the responses."""

import asyncio
import itertools
import json
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from shoal.course.maelstrom import steps
from shoal.course.maelstrom.adversary import DELAY_S_MAX
from shoal.course.maelstrom.client import Client, ErrorReply, RequestTimeout
from shoal.course.maelstrom.messages import ABOUT_DATA, Body, payload_fields_of
from shoal.judge.history import History
from shoal.judge.values import canonical_json
from shoal.judge.verdict import Finding, MaelstromKind
from shoal.node.interfaces import Clock

ANSWER_S = 2.0
"""The timeout of a request."""
DELAYED_ANSWER_S = ANSWER_S + 10 * DELAY_S_MAX
"""The timeout of a request under the fault "latency". It allows for five round trips between nodes."""
BACKGROUND_S = 86_400.0
"""The timeout of a background request. In practice, the script ends first."""
SHOWN_CHARACTERS = 200
SILENT: MaelstromKind = "no answer"
WRONG: MaelstromKind = "unexpected answer"
UNAVAILABLE = frozenset({0, 10, 11, 13, 14})
"""Error codes that say nothing about the data, and so count as no response."""


class UnexpectedAnswer(Exception):
    """A node's response, or its silence, does not match what a step expects."""

    def __init__(self, finding: Finding) -> None:
        super().__init__(finding.sentence)
        self.finding = finding


class ScriptedRequestRunner:
    """Sends the requests of a lab script's `ask` and `find` steps, and checks the nodes' responses.

    A wrong or missing response raises UnexpectedAnswer. ``new_client`` creates a client with the given name,
    or with a generated name for "".
    """

    def __init__(
        self, clock: Clock, new_client: Callable[[str], Client], history: History, timeout_s: float
    ) -> None:
        self._timeout_s = timeout_s
        self._history = history
        self._clock = clock
        self._new_client = new_client
        self._unique_values: dict[str, tuple[str, float]] = {}
        """For each value of a `unique` field: which node returned it, and when."""

    async def send_and_check_requests(self, step: steps.Ask, nodes: Sequence[str]) -> None:
        """Send an `ask` step's request to the nodes, and check their responses. Raises UnexpectedAnswer.

        The step can repeat the request a number of `times` or `for` a duration, and retry failures `within` a
        timeout.
        """
        begun, count, rounds = self._clock.now(), 0, itertools.count()
        first: dict[tuple[str, str], Finding] = {}
        while count < step.times or self._clock.now() < begun + step.lasts:
            found = await self._send_to_nodes_and_check(step, nodes, next(rounds))
            problems = sorted(filter(None, found), key=lambda problem: problem.kind == SILENT)
            for problem in problems:
                first.setdefault((problem.subject, problem.kind), problem)
            if problems and step.final and problems[0].kind == WRONG:
                raise UnexpectedAnswer(problems[0])
            if problems and self._clock.now() >= begun + step.within:
                last = problems[0]
                raise UnexpectedAnswer(_merge_findings(first[last.subject, last.kind], last, step.within))
            if not problems:
                count += 1
            if problems or step.lasts:
                await self._clock.sleep(step.every)

    async def send_background_request(self, step: steps.Ask, node: str) -> None:
        """Send a background `ask` step's request to a node. Raises UnexpectedAnswer on a wrong reply."""
        problem = await self._send_to_node_and_check(step, node, step.body, step.timeout or BACKGROUND_S)
        if problem is not None and problem.kind == WRONG:
            raise UnexpectedAnswer(problem)

    async def find_node_with_expected_response(self, step: steps.Find, nodes: Sequence[str]) -> str:
        """Poll the nodes until exactly one gives the step's expected response, and return that node's name.

        If the step sets `any`, several nodes may match, and the first is returned. Raises UnexpectedAnswer on
        timeout.
        """
        deadline, ask = self._clock.now() + step.within, steps.Ask(body=step.body, answer=step.answer)
        while True:
            problems = await self._send_to_nodes_and_check(ask, nodes)
            found = [node for node, problem in zip(nodes, problems, strict=True) if problem is None]
            if len(found) == 1 or (found and step.takes_any):
                return found[0]
            if self._clock.now() >= deadline:
                break
            await self._clock.sleep(step.every)
        silent = [problem for problem in problems if problem is not None and problem.kind == SILENT]
        if silent and not found:
            raise UnexpectedAnswer(silent[0])
        reason = (
            f"for {step.within:g} s, "
            f"not exactly one of {', '.join(nodes)} has answered {_format_body(step.body)} "
            f"with {_format_body(step.answer)}; in the end, {' and '.join(found) or 'none'} did"
        )
        raise UnexpectedAnswer(self._make_finding(WRONG, "", reason))

    async def _send_to_nodes_and_check(
        self, step: steps.Ask, nodes: Sequence[str], earlier: int = 0
    ) -> list[Finding | None]:
        """Send an `ask` step's request to each node, and check the responses.

        Return one entry per node: None for the expected response, and otherwise a finding. ``earlier`` counts
        the previous repetitions of the request. If ``step.rising`` names a field of the body, that field is
        increased by this count.
        """
        if not nodes:
            reason = "the script asks while no node runs: it needs a `start` or `heal` before"
            raise UnexpectedAnswer(self._make_finding(WRONG, "", reason))
        body = step.body | ({step.rising: step.body[step.rising] + earlier} if step.rising else {})
        timeout_s = step.timeout or self._timeout_s
        if step.source or step.client:  # only one client can have that name at a time
            return [await self._send_to_node_and_check(step, node, body, timeout_s) for node in nodes]
        return await asyncio.gather(
            *(self._send_to_node_and_check(step, node, body, timeout_s) for node in nodes)
        )

    async def _send_to_node_and_check(
        self, step: steps.Ask, node: str, body: Body, timeout_s: float
    ) -> Finding | None:
        """Send the request to one node. Return a finding if the response is not as expected, else None."""
        client, refusal = self._new_client(step.source or step.client), None
        key = str(body.get("key", ""))
        call = self._history.begin(
            client.name, str(body.get("type")), key, payload_fields_of(body), server=node
        )
        try:
            answer = await client.call_node(node, body, timeout_s)
            call.succeed(payload_fields_of(answer))
        except RequestTimeout:
            reason = f"{node} does not answer {_format_body(body)} within {timeout_s:g} s"
            return None if step.fails else self._make_finding(SILENT, node, reason)
        except ErrorReply as refused:
            answer, refusal = {"type": "error", "code": refused.code}, refused
            if refused.code in ABOUT_DATA:
                call.succeed(ABOUT_DATA[refused.code])
            elif refused.is_definite:
                call.fail()
        finally:
            client.close()
        wanted = {"type": f"{body.get('type')}_ok", **step.answer}
        fits = all(
            _values_match(answer.get(key), value, any_order=step.any_order) for key, value in wanted.items()
        )
        if fits is step.fails:
            said = f"{node} answers {_format_body(body)} with {refusal or _format_body(answer)}"
            if step.fails:
                return self._make_finding(WRONG, node, f"{said}, which it must not")
            if refusal is not None and refusal.code in UNAVAILABLE:
                return self._make_finding(SILENT, node, said)
            return self._make_finding(WRONG, node, f"{said}, not with {_format_body(wanted)}")
        if step.unique and refusal is None:
            if step.unique not in answer:
                said = (
                    f"{node} answers {_format_body(body)} with {_format_body(answer)}, "
                    f'which has no "{step.unique}"'
                )
                return self._make_finding("broken program", node, said)
            value = canonical_json(answer[step.unique])
            if value in self._unique_values:
                said = f"{node} gives the {step.unique} {value[:SHOWN_CHARACTERS]}"
                first_node, first_at = self._unique_values[value]
                earlier_s = self._clock.now() - first_at
                return self._make_finding(
                    WRONG, node, f"{said}, as {first_node} did {earlier_s:.3f} s earlier"
                )
            self._unique_values[value] = node, self._clock.now()
        return None

    def _make_finding(self, kind: MaelstromKind, node: str, reason: str) -> Finding:
        return Finding(kind, reason, self._clock.now(), subject=node)


def _merge_findings(first: Finding, last: Finding, within_s: float) -> Finding:
    """Combine the findings from the first and the last failed attempt of a retried request.

    The result has the time of the first attempt, so that a replay stops at the first failure.
    """
    if first is last:
        return first
    after = f"after {within_s:g} s"
    rest = f", also {after}" if first.sentence == last.sentence else f"; {after}, {last.sentence}"
    return replace(first, sentence=first.sentence + rest)


def _values_match(found: Any, wanted: Any, *, any_order: bool) -> bool:
    if any_order and isinstance(found, list) and isinstance(wanted, list):
        return sorted(map(canonical_json, found)) == sorted(map(canonical_json, wanted))
    return bool(found == wanted)


def _format_body(body: Body) -> str:
    text = json.dumps({key: value for key, value in body.items() if key not in ("msg_id", "in_reply_to")})
    return text if len(text) <= SHOWN_CHARACTERS else f"{text[:SHOWN_CHARACTERS]}..."
