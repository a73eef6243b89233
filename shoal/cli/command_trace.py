"""Runs a user's command under a trace, and prints what it has caused (shoal/cluster/tracing)."""

import asyncio
import os
import shutil
import signal
import sys
import textwrap
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

import click
import msgspec

from shoal.cli.output import print_json
from shoal.cli.terminal import set_status_line, styled
from shoal.cluster.record import Cluster, ClusterError
from shoal.cluster.supervisor_client import send_supervisor_command
from shoal.cluster.trace_notes import marked_environment
from shoal.cluster.tracing.collector import StepCollector
from shoal.cluster.tracing.entries import Entry, list_entries
from shoal.cluster.tracing.lines import describe_gaps, tell
from shoal.cluster.tracing.story import Story
from shoal.cluster.tracing.words import Line, shorten_ids
from shoal.node.model import steps
from shoal.system.advice.suggestions import CLUSTER_VARIABLE, docker_env_command
from shoal.system.masking.known import known_secrets

WATCH_S_MAX = 60.0
"""How long a trace waits for the end of the effects, unless the user chooses a time."""
QUIET_ROUNDS = 3
"""So many rounds without a step and without unfinished work end a trace."""
VIRTUAL_ROUND_S = 0.25
"""By how much a trace advances the time of a simulated cluster in each round."""
HOSTS_NAMED_MAX = 3
NOT_FOUND, NOT_EXECUTABLE = 127, 126
_COLOURS = {"write": "yellow", "lease": "red", "watch": "cyan", "request": "green", "exchange": "green"}


@dataclass(frozen=True, slots=True)
class TraceOptions:
    """What the user has asked of a trace."""

    watch_s: float | None
    with_heartbeats: bool
    as_json: bool


def trace_command(cluster: Cluster, words: Sequence[str], options: TraceOptions) -> int:
    """Run a command, print its trace, and return its exit code. Raises ClusterError."""
    known_secrets.add_environment(words)
    code, story = asyncio.run(_run_and_follow(cluster, words, options))
    if story is None:
        return code
    entries = list_entries(story.steps.values(), known_secrets.mask_text)
    unfinished = [shorten_ids(wait) for wait in story.waits]
    if options.as_json:
        print_json(
            {
                "exit_code": code,
                "steps": msgspec.to_builtins(entries),
                "unfinished": unfinished,
                "incomplete_hosts": story.gaps,
                "left_out": story.left_out,
                "notes": describe_gaps(story),
            }
        )
    else:
        _print_account(cluster, story, entries, unfinished, options)
    return code


async def _run_and_follow(
    cluster: Cluster, words: Sequence[str], options: TraceOptions
) -> tuple[int, Story | None]:
    loop, interrupted = asyncio.get_running_loop(), asyncio.Event()
    async with StepCollector(cluster, with_heartbeats=options.with_heartbeats) as collector:
        story = Story(steps.marked(collector.session), with_heartbeats=options.with_heartbeats)
        story.add_round(first := await collector.collect())
        if not first.reports:
            raise ClusterError(
                f"no host records, so the command was not run. {' '.join(describe_gaps(story))}"
            )
        try:
            process = await asyncio.create_subprocess_exec(
                *words,
                env=marked_environment({**os.environ, CLUSTER_VARIABLE: cluster.name}, collector.session),
                stdout=sys.stderr.fileno() if options.as_json else None,
            )
        except OSError as error:
            click.echo(f"Error: {words[0]} cannot be run: {error.strerror}", err=True)
            return NOT_FOUND if isinstance(error, FileNotFoundError) else NOT_EXECUTABLE, None

        def pass_on_termination() -> None:
            interrupted.set()
            with suppress(ProcessLookupError):
                process.terminate()

        loop.add_signal_handler(signal.SIGINT, interrupted.set)  # the terminal sends it to the command too
        loop.add_signal_handler(signal.SIGTERM, pass_on_termination)
        running = asyncio.create_task(process.wait())
        while not running.done():
            await asyncio.wait([running], timeout=collector.pause_s)
            story.add_round(await collector.collect())
        await _follow_effects(collector, story, options.watch_s, interrupted)
    code = running.result()
    return 128 - code if code < 0 else code, story


async def _follow_effects(
    collector: StepCollector, story: Story, watch_s: float | None, interrupted: asyncio.Event
) -> None:
    """Collect for ``watch_s`` seconds, or else until the story has settled."""
    began, watched_s, quiet_rounds = time.monotonic(), 0.0, 0
    limit_s = WATCH_S_MAX if watch_s is None else watch_s
    while watched_s < limit_s and not interrupted.is_set():
        if watch_s is None and quiet_rounds >= QUIET_ROUNDS:
            break
        if collector.cluster.is_simulated:
            step_s = min(VIRTUAL_ROUND_S, limit_s - watched_s) if story.waits or watch_s else 0.0
            watched_s += step_s
            if step_s and not await _advance(collector.cluster, step_s):
                break
        else:
            await asyncio.sleep(collector.pause_s)
            watched_s = time.monotonic() - began
        story.add_round(await collector.collect())
        quiet_rounds = quiet_rounds + 1 if story.is_settled else 0
        if story.waits:
            set_status_line(f"Still tracing, until Ctrl-C: {shorten_ids(story.waits[0])}")
    set_status_line("")


async def _advance(cluster: Cluster, seconds: float) -> bool:
    try:
        await asyncio.to_thread(send_supervisor_command, cluster, command="wait", seconds=repr(seconds))
    except ClusterError:  # the command may have stopped the cluster
        return False
    return True


def _print_account(
    cluster: Cluster, story: Story, entries: Sequence[Entry], unfinished: Sequence[str], options: TraceOptions
) -> None:
    account = tell(story, entries)
    notes = account.notes
    if account.lines:
        width = shutil.get_terminal_size().columns if sys.stdout.isatty() else 0
        click.echo("\n".join(["", *_format_lines(account.lines, width, cluster.is_simulated), ""]))
    if not any(entry.kind == "request" for entry in entries):
        there = docker_env_command(cluster.nodes[0].config.name, cluster.name)
        notes.insert(
            0, f'The command sent nothing to cluster "{cluster.name}". For docker, first type: {there}'
        )
    if unfinished:
        notes.append(f"Not over yet: {'; '.join(unfinished[:HOSTS_NAMED_MAX])}. --for TIME watches longer.")
    if cluster.is_simulated and any(entry.kind == "event" for entry in entries):
        notes.append("A simulated cluster has no MQTT broker, so its hosts only log their events.")
    left_out = [] if options.with_heartbeats else ["heartbeats (--heartbeats)"]
    if account.left_out:
        left_out.append(f"{', and '.join(account.left_out)} (--json)")
    if left_out and account.lines:
        notes.append(f"Left out: {'; '.join(left_out)}.")
    for note in notes:
        click.echo(note)


def _format_lines(lines: Sequence[Line], width: int, is_virtual: bool) -> Iterator[str]:
    """Yield a table. With a ``width``, long texts wrap within their column."""
    times = [f"{line.at_s:.{4 if lines[-1].at_s < 10 else 3}f}" for line in lines]
    parties = [
        " -> ".join(_name_all(names) for names in (line.sources, line.targets) if names) for line in lines
    ]
    time_title = "VIRTUAL S" if is_virtual else "SECONDS"
    left, middle = max(map(len, [time_title, *times])), max(map(len, ["WHO", *parties]))
    indent = " " * (left + middle + 4)
    room = max(width - len(indent), 40) if width else sys.maxsize
    yield styled(f"{time_title:>{left}}  {'WHO':{middle}}  WHAT", bold=True)
    for line, at, who in zip(lines, times, parties, strict=True):
        look = {"fg": _COLOURS[line.kind]} if line.kind in _COLOURS else {}
        first, *rest = _wrap(line.text, room, "")
        yield f"{at:>{left}}  {styled(f'{who:{middle}}', **look)}  {first}"
        yield from (indent + part for part in rest)
        yield from (indent + part for detail in line.details for part in _wrap(detail, room, "  "))


def _wrap(text: str, room: int, start: str) -> list[str]:
    return textwrap.wrap(
        text, room, initial_indent=start, subsequent_indent=start + "    ", break_on_hyphens=False
    )


def _name_all(names: Sequence[str]) -> str:
    """Join the names of hosts, as in node-1,2,3."""
    if len(names) > HOSTS_NAMED_MAX:
        return f"{len(names)} hosts"
    return ",".join([names[0], *(name.removeprefix("node-") for name in names[1:])])
