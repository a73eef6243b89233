"""Plays a scenario in a simulated world."""

import asyncio
import contextlib
import json
import math
import sys
import zlib
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass
from functools import cache

import msgspec

from shoal.engines.search.replays import confirm_by_replay
from shoal.engines.simulator import loop
from shoal.engines.simulator.kernel.runtime import require_jail_support
from shoal.engines.simulator.latencies import Timing, latencies_for_seed
from shoal.engines.simulator.message_recorder import ContainerMessageRecorder
from shoal.engines.simulator.testbed import SimulatedTestbed, open_simulation
from shoal.engines.simulator.world import World, WorldListener, rng_for_component
from shoal.node.interfaces import Channel
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.runs.log import Emit, ignore_progress
from shoal.runs.timeline import TimelinePlayer
from shoal.scenario.results.outcomes import SHOAL_IS_SOUND
from shoal.scenario.results.result import Line, Message, Result
from shoal.scenario.schema.declared import all_programs, is_python
from shoal.scenario.schema.model import AnyStep, Scenario
from shoal.scenario.schema.random_latencies import draws_latencies
from shoal.scenario.schema.topology import node_settings_of
from shoal.scenario.validation.needs import simulator_problems, stubbed_images
from shoal.testbed.exchanges import NodeRequestRecord, describe_request_and_response
from shoal.testbed.interface import Unsupported

UNSEEDED = frozenset({"at", "lasts", "id", "files"})
"""The fields of a step that are left out of the seed of its random delay."""
ROUNDING_S = 1e-5
"""Slack for rounded failure times, so that a run until a failure includes that failure."""
_fields = cache(msgspec.structs.fields)
"""Returns the fields of a step class. It is cached, since msgspec evaluates annotations at every call."""


type AtEnd = Callable[[SimulatedTestbed], Awaitable[None]]
type Watch = Callable[[World, SimulatedTestbed], Coroutine[None, None, None]]


@dataclass(frozen=True, slots=True)
class _PlayOptions:
    """The options of one simulated run: whether to trace it, when to stop it, and which callbacks to call."""

    emit: Emit = ignore_progress
    trace: bool = False
    until: float = math.inf
    at_end: AtEnd | None = None
    watch: Watch | None = None
    is_replay: bool = False
    on_progress: Callable[[float, int], None] = lambda _at, _operations: None


@dataclass(frozen=True, slots=True)
class ResultWithEventLog:
    """The result of a simulated run, with the event log of all nodes as text.

    If tracing was on, the log also lists every datagram, and every request to a store or another node.
    """

    result: Result
    trace: str


def play(
    scenario: Scenario,
    seed: int = 0,
    *,
    emit: Emit = ignore_progress,
    trace: bool = False,
    until: float = math.inf,
    at_end: AtEnd | None = None,
) -> ResultWithEventLog:
    """Play a scenario in the simulator, and return its result and event log.

    With ``until``, the run stops at that time, and the result includes the last messages between containers.
    ``at_end`` is called with the testbed before the nodes are stopped.

    Raises Unsupported if the scenario needs a live cluster, Unavailable if this machine cannot jail the
    scenario's programs, and ConfigError for a wrong setting.
    """
    return _play_on_new_loop(scenario, seed, _PlayOptions(emit, trace, until + ROUNDING_S, at_end))


def play_showing_progress(
    scenario: Scenario,
    seed: int,
    on_progress: Callable[[float, int], None],
    emit: Emit = ignore_progress,
    *,
    trace: bool = False,
) -> ResultWithEventLog:
    """Play a scenario as ``play`` does, and regularly pass on its time and its number of operations."""
    return _play_on_new_loop(scenario, seed, _PlayOptions(emit, trace, on_progress=on_progress))


def _play_on_new_loop(scenario: Scenario, seed: int, options: _PlayOptions) -> ResultWithEventLog:
    """Generate a scenario's random faults from the seed, and play the scenario on a new event loop."""
    check_simulator_can_play(scenario)
    return loop.run(_play(generate_scenario_for_seed(scenario, seed), seed, options))


def check_simulator_can_play(scenario: Scenario) -> None:
    """Raise Unsupported if the simulator cannot play a scenario.

    Raise Unavailable if the scenario has Python programs, and this machine cannot create jails for them.
    """
    if (unsupported := next(iter(simulator_problems(scenario)), None)) is not None:
        _, reason = unsupported
        raise Unsupported(reason)
    if any(is_python(program) for _, program in all_programs(scenario)):
        require_jail_support(str(scenario.settings.get("python") or sys.executable))


def play_with_observer(scenario: Scenario, seed: int, watch: Watch) -> Result:
    """Play a scenario while the coroutine ``watch`` observes it, in a task that is cancelled at the end.

    Raises Unsupported or Unavailable if the scenario cannot be simulated here, and ConfigError for a wrong
    setting.
    """
    return _play_on_new_loop(scenario, seed, _PlayOptions(watch=watch)).result


def check_failure_reproduces(scenario: Scenario, result: Result) -> Result:
    """Replay a failed run with the same seed, to check that it fails in the same way. Return its result.

    If the replay differs, the result's field ``replay_differs`` describes the first difference.
    """
    return confirm_by_replay(
        result, lambda: _play_on_new_loop(scenario, result.seed, _PlayOptions(is_replay=True)).result
    )


def replay_to_collect_messages(scenario: Scenario, result: Result) -> Result:
    """Return a failed run's result, with the messages that containers exchanged before its harm showed.

    The run is replayed for this, because recording messages in every run would be slow.
    """
    again = play(scenario, result.seed, until=result.failures[0].harm_seen_at).result
    return msgspec.structs.replace(result, messages=again.messages, printed=again.printed)


class _TrafficTracer(WorldListener):
    """Logs every datagram in a simulation, and every request from a node to a store or another node."""

    def __init__(self, world: World) -> None:
        self._log = world.log
        world.listeners.append(self)
        world.transport.taps.append(self._log_datagram)

    def on_node_request_ended(self, exchange: NodeRequestRecord) -> None:
        self._log.emit(exchange.node, describe_request_and_response(exchange), {}, is_detail=True)

    def _log_datagram(self, channel: Channel, source: str, destination: str, datagram: bytes) -> None:
        fields: dict[str, object] = {
            "channel": channel.value,
            "from": source,
            "to": destination,
            "bytes": len(datagram),
            "crc32": f"{zlib.crc32(datagram):08x}",
        }
        self._log.emit("transport", "sent", fields, is_detail=True)


async def _play(scenario: Scenario, seed: int, options: _PlayOptions) -> ResultWithEventLog:
    messages: ContainerMessageRecorder | None = None

    def attach_listeners(world: World) -> None:
        nonlocal messages
        if options.until < math.inf:
            messages = ContainerMessageRecorder(world)
        if options.trace:
            _TrafficTracer(world)

    draws = draws_latencies(scenario, seed)
    world, testbed = await open_simulation(
        seed,
        scenario.nodes,
        settings=node_settings_of(scenario),
        timing=latencies_for_seed(seed) if draws else Timing(),
        before_start=attach_listeners,
    )
    log = world.log.telemetry_for_node("scenario")

    def step_delay_s(step: AnyStep) -> float:
        return round(
            rng_for_component(seed, f"late/{_step_rng_name(step)}").uniform(0.0, world.timing.steps_s), 6
        )

    def log_and_emit(at: float, what: str) -> None:
        log.emit("said", what=what)
        options.emit(at, what)

    timeline = TimelinePlayer(scenario, testbed, seed, emit=log_and_emit, late=step_delay_s)
    timeline.call_on_progress(options.on_progress)
    try:
        watching = asyncio.create_task(options.watch(world, testbed)) if options.watch else None
        result = await timeline.play(options.until)
        if watching is not None:
            watching.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await watching
        start = world.clock.now() - testbed.now()
        if messages is not None:
            result = _add_messages_to_result(
                result, messages.last_messages(options.until, start), testbed.printed_lines()
            )
        if options.at_end is not None:
            await options.at_end(testbed)
        printed = tuple(testbed.printed_lines())
    finally:
        await world.end()
    crashes = timeline.parties.attribute_blame(
        world.log.crashes.pop_new_crashes_as_verdict(start)
    )  # during the shutdown
    result = msgspec.structs.replace(
        result.with_further_outcome(SHOAL_IS_SOUND.judged(crashes)),
        story=_event_log_lines(world, start),
        stubs=stubbed_images(scenario),
        has_random_latencies=draws,
    )
    if result.verdict.findings or options.is_replay:
        # At equal times, program output sorts first: it is the cause, and the story's event the effect.
        run_log = sorted((*printed, *result.story), key=lambda line: line.at)
        result = msgspec.structs.replace(result, run_log=tuple(run_log))
    return ResultWithEventLog(result, world.log.as_text())


def _step_rng_name(step: AnyStep) -> str:
    """Return a text that identifies a scenario step, for seeding the step's random delay.

    The text must survive shrinking, another checkout and a later release. So it omits the step's time,
    duration, id and file paths, and all fields that have their default value.
    """
    fields = {
        field.encode_name: value
        for field in _fields(type(step))
        if (value := getattr(step, field.name)) != field.default and field.name not in UNSEEDED
    }
    return f"{type(step).__struct_config__.tag}/{json.dumps(fields, sort_keys=True, default=lambda _: None)}"


def _add_messages_to_result(result: Result, messages: tuple[Message, ...], printed: Sequence[Line]) -> Result:
    """Return a copy of a run's result that includes ``messages``, the latest traffic between containers.

    The copy also includes the output lines in ``printed``, starting at the time of the first message.
    """
    begin = messages[0].at if messages else 0.0
    lines = tuple(line for line in printed if line.at >= begin)
    return msgspec.structs.replace(result, messages=messages, printed=lines)


def _event_log_lines(world: World, start: float) -> tuple[Line, ...]:
    """Return a simulation's event log as report lines, with times in seconds since ``start``.

    The lines show both the scenario's progress and the nodes' telemetry events.
    """
    lines = []
    for event in world.log.events:
        fields = dict(event.fields)
        at = round(event.at - start, 9) + 0.0
        what = str(fields.get("what", "")) if event.node == "scenario" else event.format_name_and_fields()
        if not event.is_detail:
            lines.append(Line(at=at, who=event.node, what=what))
    return tuple(lines)
