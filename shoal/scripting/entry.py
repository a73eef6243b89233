"""The entry points for scripts: ``simulated``, ``live``, and ``play`` for scenario files."""

import asyncio
import os
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.ownership import reserve_temporary_cluster_name
from shoal.cluster.record import require_running_cluster
from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.scenario_project import ComposeReader
from shoal.engines.choice import load_scenario_and_choose_engine, require_engine
from shoal.engines.creation import create_engine
from shoal.engines.engine import EngineOptions
from shoal.engines.live.play import play as play_live
from shoal.engines.live.testbed import LiveTestbed
from shoal.engines.python_warning import ScriptWarner
from shoal.engines.search.detours import play_past_accepted_failures, with_detour
from shoal.engines.simulator.loop import VirtualTimeLoop
from shoal.engines.simulator.play import check_failure_reproduces
from shoal.engines.simulator.play import play as play_simulated
from shoal.engines.simulator.testbed import open_simulation
from shoal.scenario.files.load import load
from shoal.scenario.files.sites import complete_sites, read_table_in
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import ALLOWANCES, Scenario
from shoal.scenario.schema.random_latencies import for_single_run
from shoal.scenario.schema.sites import SITE_KEYS
from shoal.scenario.schema.topology import InvalidSites, node_settings_of, topology_of
from shoal.scripting.arguments import build_partial_scenario
from shoal.scripting.session import ScriptSession, check_no_running_event_loop, warn_without_raising
from shoal.scripting.swarm import Swarm
from shoal.scripting.sweeps import narrowed_grid
from shoal.scripting.unread_failures import UNREAD
from shoal.scripting.workload import defer_readable_failures
from shoal.system.masking.known import known_secrets
lazy from shoal.trial.entry import play_finding


class _Default(int):
    """A default that can be told from the same number in a call."""


_DEFAULT_NODES = _Default(3)


@contextmanager
def simulated(
    nodes: int = _DEFAULT_NODES,
    seed: int = 0,
    settings: Mapping[str, str] | None = None,
    *,
    formed: bool = True,
    recovery: float | None = None,
    **checks: Any,
) -> Iterator[Swarm]:
    """Start a simulated swarm on virtual time, for a `with` block. The same seed always gives the same run.

    Seed 0 uses typical latencies, and every other seed uses different latencies.
    ``settings`` are settings of every node (`python -m shoal.node --help`), such as ``{"lease_s": "2"}``.
    With ``formed=False`` the hosts belong to no swarm, until the script sends the requests of
    `docker swarm init` and `join`. ``recovery`` (in seconds) and the ``checks`` settle, may_crash, may_exit,
    may_panic and may_stay_down mean the same as these keys in a scenario file. So do sites, round_trips,
    links, machine_site and etcd_site. With sites, ``nodes`` follows from them.

    Leaving the block raises AssertionError if the swarm's verdict is "failed", and Undecided if it is
    "undecided". For a failed workload, see ``Workload.finish``.

    >>> with simulated(nodes=3, seed=7) as swarm:
    ...     swarm.create_network("app")
    ...     web = swarm.run("web", image="nginx", on="node-1", network="app")
    ...     probe = swarm.run("probe", on="node-2", network="app")
    ...     probe.ping("web")
    ...     swarm.partition(["node-1"], ["node-2", "node-3"], seconds=20)
    ...     probe.ping("web")
    ...     swarm.sleep(21)
    ...     probe.ping("web")
    True
    False
    True
    """
    check_no_running_event_loop()
    if nodes < 1:
        raise ValueError(f"a swarm has at least one host, not {nodes}")
    scenario = _initial_scenario(nodes, settings or {}, recovery, checks)
    with _masking_secrets_in_errors(), asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        all_settings = {**node_settings_of(scenario), **(settings or {})}
        world, testbed = runner.run(
            open_simulation(seed, scenario.nodes, swarm=formed, settings=all_settings)
        )
        try:
            yield from _yield_swarm_then_check_verdict(ScriptSession(scenario, testbed, seed, runner))
        finally:
            runner.run(world.end())


@contextmanager
def live(
    name: str = "",
    nodes: int = _DEFAULT_NODES,
    seed: int = 0,
    *,
    recovery: float | None = None,
    **checks: Any,
) -> Iterator[Swarm]:
    """Provide a live cluster (real processes, etcd and time) for a `with` block. Raises ClusterError.

    With a ``name``, use that running cluster, and afterwards remove only what the script created. Without a
    name, start a new cluster, and stop it afterwards. ``seed`` affects only ``Swarm.random``. ``recovery``
    and the ``checks`` settle, may_crash, may_exit, may_panic and may_stay_down mean the same as these keys in
    a scenario file. So do sites, round_trips, links, machine_site and etcd_site, for a new cluster.

    Leaving the block raises AssertionError if the swarm's verdict is "failed", and Undecided if it is
    "undecided".
    """
    check_no_running_event_loop()
    scenario = _initial_scenario(nodes, {}, recovery, checks)
    if name and topology_of(scenario) not in (None, require_running_cluster(name).topology):
        raise ValueError(
            f'these sites and links are not those of cluster "{name}": leave them or the name out'
        )
    started = name or reserve_temporary_cluster_name("script")
    if not name:
        settings = node_settings_of(scenario)
        options = ClusterOptions(started, scenario.nodes, settings=settings, temporary=True, broker="")
        lifecycle.start(options, lambda _: None)

    async def enter() -> LiveTestbed:
        return await LiveTestbed(started, observes=False, is_new=not name).__aenter__()

    try:
        with _masking_secrets_in_errors(), asyncio.Runner() as runner:
            testbed = runner.run(enter())
            try:
                yield from _yield_swarm_then_check_verdict(ScriptSession(scenario, testbed, seed, runner))
            finally:
                runner.run(testbed.__aexit__(None, None, None))
    finally:
        if not name:
            lifecycle.delete(started)


@contextmanager
def _masking_secrets_in_errors() -> Iterator[None]:
    """Mask the message of an error that leaves a swarm's block, and of its causes, which Python prints."""
    known_secrets.add_environment()
    try:
        yield
    except Exception as error:
        masked: list[BaseException] = []
        cause: BaseException | None = error
        while cause is not None and cause not in masked:
            if cause.args and isinstance(message := cause.args[0], str):
                cause.args = (known_secrets.mask_text(message), *cause.args[1:])
            masked.append(cause)
            cause = cause.__cause__ or cause.__context__
        raise


def _initial_scenario(
    nodes: int, settings: Mapping[str, str], recovery: float | None, checks: dict[str, Any]
) -> Scenario:
    """Build a scenario without steps from the arguments of ``shoal.simulated`` or ``shoal.live``.

    Raises ValueError for an invalid value.
    """
    known = ("settle", *ALLOWANCES)
    for key in checks:
        if key not in (*known, *SITE_KEYS):
            raise TypeError(
                f'unexpected keyword argument "{key}": the checks have {", ".join(known)}, '
                f"and sites have {', '.join(SITE_KEYS)}"
            )
    fields = checks if recovery is None else {**checks, "recovery": recovery}
    if isinstance(table := fields.get("round_trips"), os.PathLike):
        fields = {**fields, "round_trips": os.fspath(table)}
    scenario = build_partial_scenario(", ".join(fields), fields)
    scenario = replace(scenario, settings={name: str(value) for name, value in settings.items()})
    scenario = replace(scenario, nodes=int(nodes))
    try:
        return complete_sites(scenario, partial(read_table_in, Path()), has_nodes=nodes is not _DEFAULT_NODES)
    except InvalidSites as error:
        raise ValueError(f"{error.key[0]}: {error}") from None


def _yield_swarm_then_check_verdict(session: ScriptSession) -> Iterator[Swarm]:
    """Yield the Swarm for a script's `with` block. Afterwards, raise unless the run's verdict passes."""
    successful_exit = None
    try:
        session.testbed.start_scenario_clock()
        session.wait_for(session.run.start_observers_and_traffic())
        try:
            yield (swarm := Swarm(session, session.run.seed))
        except AssertionError as error:
            for note in session.read_lateness():  # the assertion may be about a time
                error.add_note(note)
            if (blamed := session.as_undecided_if_environment_at_fault(error)) is error:
                raise
            raise blamed from error
        except SystemExit as error:
            if error.code not in (None, 0):
                raise
            successful_exit = error
        dropped = defer_readable_failures(session)
        verdict = swarm.finish()
    finally:
        session.runner.run(session.run.tasks.close())
    for note in session.run.lateness.notes:
        warn_without_raising(note)
    if verdict.findings:
        for workload in dropped:
            UNREAD.pop(workload, None)  # the error below reports it, and the script may catch that error
    verdict.require()
    if successful_exit is not None:
        raise successful_exit


def play(  # noqa: PLR0913 - all but the file are optional
    scenario: str | Path,
    seed: int = 0,
    *,
    live: bool = False,
    guest: bool = False,
    allow_local: bool = False,
    random_latencies: bool | None = None,
    vary: Mapping[str, object] | None = None,
) -> Result:
    """Play a scenario file on virtual time or, with ``live``, on a live cluster of its own.

    On virtual time, a scenario with real programs runs in the guest kernel; ``guest`` forces that for any
    scenario. ``seed`` determines the random faults of `chaos`, also on a live cluster. ``allow_local`` lets
    the scenario's settings and commands act on this machine. With ``random_latencies``, the seed also draws
    latencies, as in a search; by default it does only with `chaos`. Raises ScenarioError for an invalid file.
    ``vary`` chooses one point of a sweep, as in ``{"loss": "5%"}``; ``shoal.sweep`` plays them all.
    The verdict of the result is passed, failed or undecided:

    >>> play("examples/partition.yaml", seed=3).verdict.word
    'passed'
    """
    if live and guest:
        raise ValueError("a run is either live or in the guest kernel: leave out one of the two")
    if live and random_latencies:
        raise ValueError("only virtual time has random latencies: leave out live or random_latencies")
    point = next(narrowed_grid(Path(scenario), vary, to_one_point=True).points()) if vary else None
    if live:
        read = load(Path(scenario), allow_local=allow_local, projects=ComposeReader(read_model), point=point)
        ScriptWarner(read.settings).look_at(read)
        if read.finding is None:
            return play_past_accepted_failures(
                lambda variant: play_live(variant, seed=seed, allow_local=allow_local, local_images=True),
                read,
            )
        return play_finding(read, allow_local=allow_local, local_images=True)
    read, choice = load_scenario_and_choose_engine(
        Path(scenario), guest=guest, allow_local=allow_local, point=point
    )
    require_engine(read, choice, f"shoal.play({str(scenario)!r}, live=True)")
    ScriptWarner(read.settings).look_at(read)
    read = for_single_run(read, random_latencies)
    if choice.is_guest:
        with closing(
            create_engine(Path(scenario), EngineOptions(guest=guest, allow_local=allow_local), choice)
        ) as engine:
            result = engine.play_scenario(read, seed, None)
            result = engine.explain_failure(with_detour(read, result.detour), result, has_pages=False)
    else:
        result = play_past_accepted_failures(lambda variant: play_simulated(variant, seed).result, read)
        result = check_failure_reproduces(with_detour(read, result.detour), result)
    return replace(result, engine_reason=str(choice))
