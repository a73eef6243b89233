"""Examines a student's program: plays the runs of a lab, each node in a jail."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import msgspec

from shoal.course.grade import Miss
from shoal.course.lab import Condition, Lab, Run
from shoal.judge.verdict import Finding, Verdict
from shoal.maelstrom.messages import Message
from shoal.maelstrom.network import Latency
from shoal.maelstrom.play import BROKEN, FLOOD, QUIET, Watch, play
from shoal.maelstrom.programs.choose import Choice, find_interpreter
from shoal.maelstrom.result import Result
from shoal.maelstrom.services import key_of
from shoal.maelstrom.settings import Limits, Settings
from shoal.maelstrom.workloads.workload import Options
from shoal.sim.kernel.fork_server import fork_server

PROGRAMS = ("main.py", "main.js", "main")
"""The names that a student's program can have. The last one is any executable, and runs in real time."""
LIMITS = Limits(memory_bytes=512 << 20, processes=64, cpu_s=60, patience_s=10.0)
CRASHED = "Your program has ended, or has broken a rule of the protocol or a limit."
MEASURES = {
    "requests": "clients could send {:.0f} requests",
    "answered": "the nodes carried out {:.0%} of the requests",
    "messages": "the nodes sent each other {:.0f} messages",
    "messages_per_request": "the nodes sent each other {:.1f} messages for each request",
    "spread_s": "a value took {:.2f} s to reach all nodes",
}


def choice_of(program: Path) -> Choice:
    """Say how a program runs. Its first line has no say: no student chooses what starts outside a jail.

    Raises NoStart.
    """
    command = (str(program.absolute()),)
    if program.suffix == ".py":
        return Choice("python", sys.executable, command)
    if program.suffix == ".js":
        return Choice("javascript", find_interpreter("", "javascript"), command)
    return Choice("", "", command)


def limits_here() -> Limits | None:
    """Return the limits of a student's program; None if this machine permits no jails."""
    return None if "files" in fork_server(sys.executable).missing else LIMITS


def play_run(
    run: Run, choice: Choice, seed: int, jail: Limits | None, watch: Watch = QUIET, cluster: str = ""
) -> Result:
    """Play one run of a lab; with ``cluster`` in its containers. Raises NoStart, Failed, ClusterError."""
    nodes = tuple(f"n{number}" for number in range(1, run.nodes + 1))
    settings = Settings(
        workload=run.workload,
        command=choice.command,
        options=Options(nodes, len(nodes), run.topology, run.latency),
        time_limit_s=run.time_limit,
        rate=run.rate,
        latency=Latency(run.latency),
        faults=run.nemesis,
        fault_interval_s=run.nemesis_interval,
        script=run.script,
        has_services=run.services,
        jail=jail,
        cluster=cluster,
    )
    senders: dict[str, dict[str, None]] = {}

    def note_sender(event: str, message: Message) -> None:
        if event == "send" and (field := run.one_sender.get(kind := str(message.body.get("type")))):
            what = f"{kind} with {field} {key_of(message.body.get(field))}"
            senders.setdefault(what, {})[message.src] = None
        if watch.messages is not None:
            watch.messages(event, message)

    result = play(settings, choice, seed, replace(watch, messages=note_sender))
    shared = [f"{' and '.join(who)} have sent {what}" for what, who in senders.items() if len(who) > 1]
    more = [Finding("two senders", sentence, 0.0) for sentence in shared[:1]]
    return msgspec.structs.replace(result, verdict=Verdict(tuple(more)) + result.verdict)


class ProgramChecks:
    """Plays each run once for each seed, when a condition needs it. ``labs`` has the lab of each seed."""

    def __init__(self, labs: Mapping[int, Lab], choice: Choice, jail: Limits | None) -> None:
        self._labs = labs
        self._own = next(iter(labs.values()))
        self._choice = choice
        self._jail = jail
        self._results: dict[tuple[str, int], Result] = {}

    def examine(self, condition: Condition) -> Miss | None:
        """Return why a condition is not true with the first seed that shows it, or None. Raises NoStart."""
        place = next(place for place, one in _by_place(self._own).items() if one is condition)
        for seed, lab in self._labs.items():
            varied = _by_place(lab).get(place)
            if varied is None or not varied.run:
                continue  # `only` leaves it out for this seed
            key = varied.run, seed
            if key not in self._results:
                self._results[key] = play_run(lab.runs[varied.run], self._choice, seed, self._jail)
            if miss := _miss(varied, self._results[key]):
                return msgspec.structs.replace(miss, replay=f"lab replay {varied.run} --seed {seed}")
        return None


def _by_place(lab: Lab) -> dict[tuple[str, int], Condition]:
    return {(check.name, number): one for check in lab.checks for number, one in enumerate(check.conditions)}


def _miss(condition: Condition, result: Result) -> Miss | None:
    for mistake in result.mistakes:
        if mistake.kind in (BROKEN, FLOOD) and mistake.kind not in (condition.without or ()):
            return Miss(mistake.sentence, CRASHED)
        if condition.without is None or mistake.kind in condition.without:
            return Miss(mistake.sentence)
    for sentence in result.undecided:
        return Miss(sentence, "The judge cannot decide this run. Too many requests may have got no answer.")
    for bounds, sign, word in ((condition.at_most, 1, "most"), (condition.at_least, -1, "least")):
        for name, bound in bounds.items():
            if (found := result.measures.get(name, 0.0)) * sign > bound * sign:
                limit = f"{bound:.0%}" if name == "answered" else f"{bound:g}"
                return Miss(f"{MEASURES[name].format(found)}; the lab asks for at {word} {limit}")
    return None
