"""A simulated world that is driven by external inputs, and is paused between them.

``apply_input`` feeds it an input, such as an API request. ``advance_time`` lets virtual time pass, for
example until a client has its response. Both collect the output for the clients.

It does no I/O. Call its methods from a thread in which no other event loop runs.
"""

import asyncio
import shlex
from collections.abc import Callable, Coroutine, Iterable
from functools import partial
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from shoal.engines.simulator.cluster import old_recordings, recording
from shoal.engines.simulator.cluster.exchange import (
    COMMAND_S,
    READS,
    ClientRequestHandler,
    Output,
    StreamControlSignal,
    TimeAdvanceUrgency,
    http_status_of,
)
from shoal.engines.simulator.cluster.mounted_folders import ReplayedMounts
from shoal.engines.simulator.latencies import Timing
from shoal.engines.simulator.loop import PausableVirtualTimeLoop
from shoal.engines.simulator.testbed import open_simulation
from shoal.engines.simulator.world import World
from shoal.node.api.current_view import STALE
from shoal.node.api.http import Answer, Request, Response, json_response
from shoal.node.edge.grpc.messages import injection
from shoal.node.errors import Conflict, Failed, Unavailable
from shoal.node.interfaces import HostPort, NullPortPublisher
from shoal.node.model.address import join_address_and_port
from shoal.node.model.choices import GeneratedValueReplayLog, RecordedRng, Values
from shoal.node.model.network import ANY_IPV4, ANY_IPV6, lan_address6
from shoal.node.rpc.v1.chaos_pb2 import InjectRequest
from shoal.node.state.keys import ROOT
from shoal.runs.sequence import set_up_and_execute_steps
from shoal.scenario.files.load import parse
from shoal.system.advice.seen import claim_advice
from shoal.testbed.interface import StepFailed

HURRY_S_MAX = 120.0
"""After this many virtual seconds, stop fast-forwarding for a request: it may never get a response."""


class WarnOnlyPortPublisher(NullPortPublisher):
    """Warns that a published port exists only inside the simulation, instead of opening a real port."""

    def __init__(self, lan_address: str, on_warning: Callable[[str], None]) -> None:
        self._on_warning = on_warning
        self._wildcards = {ANY_IPV4: lan_address.partition("/")[0], ANY_IPV6: lan_address6(lan_address)}

    def unavailable_error(self, port: HostPort) -> Unavailable | None:
        address = self._wildcards.get(port.address, port.address)
        url = shlex.quote(join_address_and_port(address, port.number))
        ask = f"wget -qO- {url}" if port.protocol == "tcp" else f"nc -u {address} {port.number}"
        warning = (
            f"this cluster is simulated, so your browser does not reach port {port.number}. "
            f"Ask from a host: docker run --rm --network host alpine {ask}"
        )
        self._on_warning(warning)
        return Unavailable(warning)


class Simulation:
    """A simulated cluster that is driven by external inputs, such as API requests and faults.

    The responses for clients collect in ``outputs``, as (client number, output) pairs.
    """

    def __init__(
        self, initial: recording.InitialState, recorded: Values | None = None, directory: Path | None = None
    ) -> None:
        """Create the simulated cluster. Raises ConfigError, ScenarioError, Failed.

        For a replay, ``recorded`` holds the ids, addresses and ports that the nodes must reuse. The
        cluster's ``directory`` keeps the versions of mounted files, and the advice that has been given.
        """
        self.outputs: list[tuple[int, Output]] = []
        self.entries: list[recording.Timed] = []
        """The inputs and results that are not yet written to the recording."""
        self.choices = GeneratedValueReplayLog(recorded or {})
        self.exchanges: dict[int, tuple[ClientRequestHandler, asyncio.Task[float], float]] = {}
        """Maps each client number to its open exchange, the task that serves it, and its virtual start time.
        """
        self.last_client = 0
        self.mounts = ReplayedMounts(directory, self.record_files)
        self.on_warning: Callable[[str], None] = lambda text: None
        """Called with each warning about a published port."""
        self._loop = PausableVirtualTimeLoop()
        self._runner = asyncio.Runner(loop_factory=lambda: self._loop)
        self._settled_at = 0.0
        self._applied = -1
        """The number of inputs so far; -1 while the world starts."""
        try:
            self.run_coroutine(self._create_world(initial, directory))
        except BaseException:
            self._runner.close()
            raise
        self._applied = 0

    async def _create_world(self, initial: recording.InitialState, directory: Path | None) -> None:
        def configure(world: World) -> None:
            for number, host in enumerate(world.hosts.values()):
                host.config = replace(host.config, role="manager" if number < initial.managers else "worker")
                host.outside = WarnOnlyPortPublisher(
                    host.config.lan_address,
                    lambda text: self.on_warning(text),  # noqa: PLW0108 - on_warning is replaced later
                )
                host.has_python, host.bind_source = not initial.is_sealed, self.mounts.source_of
                if directory is not None:
                    host.claim_advice = partial(claim_advice, directory)
            world.new_rng = lambda node, part: RecordedRng(f"{world.seed}/{part}", self.choices, node)
            if initial.is_migrated:
                old_recordings.apply_legacy_behavior(world, initial.earlier_inputs, lambda: self._applied)
            if (old_inputs := initial.inputs_before_version_4) is not None:
                world.listeners.append(
                    old_recordings.LivenessByLeaseOnly(lambda: self._applied <= old_inputs)
                )

        self.world, self.testbed = await open_simulation(
            initial.seed,
            initial.nodes,
            swarm=initial.swarm,
            settings=initial.settings,
            timing=Timing(),
            before_start=configure,
        )
        if initial.set_up:
            try:
                await set_up_and_execute_steps(parse(initial.set_up, is_saved=True), self.testbed)
            except StepFailed as error:
                await self.world.end()
                raise Failed(str(error)) from None

    @property
    def elapsed_virtual_seconds(self) -> float:
        """The virtual time in seconds since the simulation started."""
        return self._loop.time()

    @property
    def time_advance_urgency(self) -> TimeAdvanceUrgency:
        """How urgently virtual time must advance, given what the connected Docker clients are waiting for.

        This is the highest urgency of any open request. Requests to frozen nodes are ignored.
        """
        most = TimeAdvanceUrgency.NONE
        for exchange, _, begun in self.exchanges.values():
            if not self.world.is_frozen(exchange.agent.config.name):
                demand = exchange.time_advance_urgency
                is_late = (
                    demand is TimeAdvanceUrgency.ANSWER and self.elapsed_virtual_seconds > begun + HURRY_S_MAX
                )
                most = max(most, TimeAdvanceUrgency.PROGRAM if is_late else demand)
        return most

    def run_coroutine[Result](self, work: Coroutine[Any, Any, Result]) -> Result:
        """Run a coroutine to completion inside the simulation, advancing virtual time as far as needed."""
        task = self._runner.get_loop().create_task(work)
        self._loop.run_until(float("inf"), task.done)
        return task.result()

    def advance_time(self, seconds: float, is_enough: Callable[[], bool] = lambda: False) -> None:
        """Advance virtual time by ``seconds``, or until ``is_enough`` returns true."""
        self._loop.run_until(self.elapsed_virtual_seconds + seconds, is_enough)
        self._advance_until_settled()

    def run_until(self, at: float) -> None:
        """Run the simulation until the virtual time ``at``, unless that time has already passed."""
        self._loop.run_until(at)

    def apply_input(self, entry: recording.Input) -> Any:
        """Apply an external input, such as an API request, to the simulation. Raises NodeError.

        An input that injects a fault returns the new fault. An input that heals faults returns the ids of
        those faults. All other inputs return None.
        """
        self.record_allocated_ids_and_addresses()
        place, at = len(self.entries), self.elapsed_virtual_seconds
        result = self.run_coroutine(self._dispatch_input(entry))
        self.entries.insert(place, (at, entry))  # before its results, and only if it has not raised
        self._advance_until_settled()
        self._applied += 1
        return result

    def record_allocated_ids_and_addresses(self) -> Values:
        """Add newly allocated ids, addresses and ports to the recording, so that a replay can reuse them.

        Return the added values, which are all that the nodes have allocated since this method last ran.
        """
        choices, world = self.choices, self.world
        if chosen := choices.chosen:
            stores = *world.stores.by_address.values(), *(host.own for host in world.hosts.values())
            ids = {
                item.key.rpartition("/")[2]
                for store in stores
                for item in store.list_prefix_nowait(ROOT).items
            }
            stored = tuple(what for what, value in chosen.items() if what in choices.ids and value in ids)
            self.entries.append((self.elapsed_virtual_seconds, recording.Chosen(chosen, stored)))
            choices.chosen, choices.ids = {}, set()
        return chosen

    def record_files(self, entries: Iterable[recording.Files]) -> None:
        """Add to the recording what mounted paths hold now."""
        self.entries.extend((self.elapsed_virtual_seconds, entry) for entry in entries)

    def close(self) -> None:
        """Shut down the simulated cluster, and close its event loop."""
        self.run_coroutine(self.world.end())
        self._runner.close()
        self.mounts.close()

    def _advance_until_settled(self) -> None:
        while self.elapsed_virtual_seconds < self._settled_at:
            self._loop.run_until(self._settled_at)

    async def _dispatch_input(self, entry: recording.Input) -> Any:
        match entry:
            case recording.Ask():
                self._start_request(entry)
            case recording.Send() if entry.client in self.exchanges:
                self.exchanges[entry.client][0].feed_input(entry.data)
            case recording.Read() if entry.client in self.exchanges:
                self.exchanges[entry.client][0].acknowledge_output()
            case recording.Leave() if entry.client in self.exchanges:
                exchange, task, _ = self.exchanges[entry.client]
                exchange.has_left = True
                if exchange.answer is not None:  # otherwise the handler runs on, as in a real engine
                    task.cancel()
            case recording.Change():
                await self._change_node_state(entry)
            case recording.Inject():
                wanted = injection(InjectRequest.FromString(entry.request))
                return self.world.running_agent(entry.node).faults.inject_fault(
                    wanted, self.elapsed_virtual_seconds
                )
            case recording.Heal():
                return self.world.running_agent(entry.node).faults.end_faults(
                    entry.ids, self.elapsed_virtual_seconds
                )
        return None

    def _start_request(self, ask: recording.Ask) -> None:
        self.last_client = ask.client
        agent = self.world.hosts[ask.node].agent
        if agent is None:
            self.outputs.append((ask.client, StreamControlSignal.END))
            return
        query = ask.query if ask.waits_for_store else {**ask.query, STALE: "1"}
        request = Request(ask.method, ask.path, query, ask.headers, ask.body)
        exchange = ClientRequestHandler(agent, request, partial(self._on_output, ask))
        task = self.world.start_task_on_node(ask.node, exchange.serve_request())
        self.exchanges[ask.client] = exchange, task, self.elapsed_virtual_seconds
        task.add_done_callback(partial(self._on_request_done, ask))

    def _on_output(self, ask: recording.Ask, output: Output) -> None:
        self.outputs.append((ask.client, output))
        if isinstance(output, Answer) and ask.method not in READS:
            self.entries.append(
                (self.elapsed_virtual_seconds, recording.Answered(ask.client, http_status_of(output)))
            )

    def _on_request_done(self, ask: recording.Ask, task: asyncio.Task[float]) -> None:
        exchange, *_ = self.exchanges.pop(ask.client)
        if not task.cancelled():
            if (error := task.exception()) is None:
                self._settled_at = max(self._settled_at, self.elapsed_virtual_seconds + task.result())
                if not isinstance(exchange.answer, Response):
                    self.entries.append((self.elapsed_virtual_seconds, recording.Ended(ask.client)))
            else:
                self.world.log.emit(ask.node, "node.bug", {"task": ask.path, "error": repr(error)})
                message = f"{ask.method} {ask.path} met a bug in the host: {error!r}"
                self._on_output(ask, json_response({"message": message}, 500))
        self.outputs.append((ask.client, StreamControlSignal.END))

    async def _change_node_state(self, change: recording.Change) -> None:
        node, agent = change.node, self.world.hosts[change.node].agent
        if agent is None and change.verb != "restart":
            raise Conflict(f"{node} is not running")
        if change.verb in ("kill", "restart"):
            for exchange, task, _ in self.exchanges.values():
                if exchange.agent is agent:
                    task.cancel()
        actions = {
            "kill": self.testbed.kill_node,
            "pause": self.testbed.pause_node,
            "resume": self.testbed.resume_node,
            "restart": self.testbed.start if agent is None else self.testbed.restart_node,
        }
        await actions[change.verb](node)
        self._settled_at = self.elapsed_virtual_seconds + COMMAND_S
