"""Sends the background traffic of a scenario, runs its watched commands, and records the results."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable

from shoal.judge.verdict import Verdict
from shoal.node.tasks import TaskScope
from shoal.scenario.commands import last_line
from shoal.scenario.containers import ScenarioTraffic, ScenarioWatch
from shoal.scenario.docker_client import DockerClient
from shoal.scenario.result import Answer, Sample
from shoal.scenario.testbed import Outcome, Testbed

OPEN_MAX = 64
"""The limit on outstanding requests for each traffic entry. Beyond it, requests are skipped."""
SAMPLES_MAX = 200_000
"""How many requests are recorded. Later ones are sent and counted only for `may_lose`."""
SAID_MAX = 200
"""How many characters of an error message are kept."""
ANSWER_S = 5.0
"""The timeout of a watched command."""
NOT_STARTED = (126, 127)
"""The exit codes of a command that cannot be executed, or is not found."""
ANSWERS_MAX = 10_000
ANSWER_LENGTH_MAX = 100
"""How many characters of an answer are kept."""


def http_status(said: str) -> int:
    """Return the HTTP status in wget's error message; 0 if it has none."""
    found = re.search(r"server returned error: HTTP/\S+ (\d{3})", said)
    return int(found[1]) if found else 0


def _name(spec: ScenarioTraffic) -> str:
    return f"{spec.kind} {spec.source} -> {spec.to}"


class Traffic:
    """Sends each request at its interval, without waiting for the response to the previous one.

    ``lost(traffic, text)`` is called once when more requests have failed than `may_lose` allows.
    """

    def __init__(
        self, testbed: Testbed, docker: DockerClient, tasks: TaskScope, lost: Callable[[str, str], None]
    ) -> None:
        self.samples: list[Sample] = []
        self._report = lost
        self._lost: dict[int, int] = {}
        self._testbed = testbed
        self._docker = docker
        self._tasks = tasks
        self._open: dict[int, dict[asyncio.Task[None], None]] = {}
        self._with_status: set[int] = set()
        self._limited: dict[int, ScenarioTraffic] = {}
        """The traffic with `may_lose`."""
        self._left_out: dict[int, int] = {}
        self._is_finished = False

    async def run(self, number: int, spec: ScenarioTraffic) -> None:
        """Send requests until ``finish``."""
        begun, count = self._testbed.now(), 0
        waiting = self._open[number] = {}
        if spec.may_lose is not None:
            self._limited[number] = spec
        while not self._is_finished:
            if len(waiting) >= OPEN_MAX:
                self._left_out[number] = self._left_out.get(number, 0) + 1
            elif len(self.samples) < SAMPLES_MAX or number in self._limited:
                task = self._tasks.start(self._ask(number, spec), f"traffic {number}")
                waiting[task] = None
                task.add_done_callback(waiting.pop)
            count += 1
            await self._testbed.sleep_until(begun + count * spec.every)

    async def finish(self) -> Verdict:
        """Stop sending, and await the requests that `may_lose` counts. Skipped ones may make it undecided."""
        self._is_finished = True
        undecided = []
        for number, spec in self._limited.items():
            while self._open[number]:
                await asyncio.wait([next(iter(self._open[number]))])
            lost, left_out = self._lost.get(number, 0), self._left_out.get(number, 0)
            if lost <= (spec.may_lose or 0) < lost + left_out:
                undecided.append(
                    f"{_name(spec)}: {left_out:,} requests were not sent, because {OPEN_MAX} still waited "
                    "for their answers: choose a longer time for every"
                )
        return Verdict(undecided=tuple(undecided))

    async def _ask(self, number: int, spec: ScenarioTraffic) -> None:
        at = self._testbed.now()
        outcome = await self._outcome(spec)
        good = outcome.code == 0
        said = "" if good else last_line(outcome.text)[:SAID_MAX]
        took_s, status = round(self._testbed.now() - at, 9), http_status(said)
        if len(self.samples) < SAMPLES_MAX:
            self.samples.append(
                Sample(traffic=number, at=at, took_s=took_s, ok=good, said=said, status=status)
            )
        if status:
            self._with_status.add(number)
        if not good:
            self._lost[number] = lost = self._lost.get(number, 0) + 1
            if spec.may_lose is not None and lost == spec.may_lose + 1:
                how = "failed" if number in self._with_status else "got no answer"
                self._report(
                    _name(spec),
                    f"{lost} requests {how}, and only {spec.may_lose} may: {said}"
                    if spec.may_lose
                    else f"a request {how}: {said}",
                )

    async def _outcome(self, spec: ScenarioTraffic) -> Outcome:
        match spec.kind:
            case "ping":
                return await self._docker.ping(spec.source, spec.to, spec.timeout)
            case "resolve":
                return await self._docker.resolve(spec.source, spec.to, spec.timeout)
            case "fetch":
                return await self._docker.fetch(spec.source, spec.to, spec.timeout)


class WatchRecorder:
    """Runs the watched commands and records their results. ``say`` gets a line of text for each change."""

    def __init__(self, testbed: Testbed, docker: DockerClient, say: Callable[[str], None]) -> None:
        self.answers: list[Answer] = []
        """An answer is recorded when it differs from the one before it in this container."""
        self._testbed = testbed
        self._docker = docker
        self._say = say
        self._unanswered: dict[str, str] = {}
        """For each watch and container without a result so far: the reason."""

    def verdict(self) -> Verdict:
        """Return undecided for each watched command that never completed in one of its containers."""
        return Verdict(undecided=tuple(f"{what}: {why}" for what, why in self._unanswered.items()))

    async def run(self, name: str, spec: ScenarioWatch, container: str) -> None:
        """Run a watched command periodically in one container, until cancelled or ANSWERS_MAX is reached."""
        before, key = None, f"watch {name} never got an answer in {container}"
        self._unanswered[key] = "the run ended first"
        while len(self.answers) < ANSWERS_MAX:
            at = self._testbed.now()
            outcome = await self._docker.execute(container, spec.command, ANSWER_S)
            answer = last_line(outcome.text)[:ANSWER_LENGTH_MAX], outcome.code == 0
            if outcome.code >= 0 and outcome.code not in NOT_STARTED:
                self._unanswered.pop(key, None)
            elif key in self._unanswered:
                self._unanswered[key] = last_line(outcome.text)[:SAID_MAX]
            if answer != before:
                said, ok = before = answer
                self.answers.append(Answer(watch=name, container=container, at=at, said=said, ok=ok))
                self._say(f"{name} in {container}: {said}")
            await self._testbed.sleep_until(at + spec.every)
        self._say(f"{name} in {container}: not watched any more, after {ANSWERS_MAX:,} changes of answers")
