"""Knows which real processes count as callers from outside the cluster (node/chaos/calls/outside.py).

They are the containers and execs with OUTSIDE_SETTING in their environment, and all that those start.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

from ..agent import Agent
from ..chaos.calls.outside import Owners
from ..chaos.places import HOST, namespace_owner
from ..containers.instances import ContainerInstance
from ..errors import Failed
from ..model.container import ContainerRecord, ExecSpec
from ..model.event import EngineEvent
from ..model.ids import OUTSIDE_SETTING
from ..runtime.runtime import Task
from ..wire.tcp_head import TcpHeaderFields
from .keeper_client.connection import KeeperError
from .netns.loopback_relay import LoopbackRelay
from .netns.sandbox import NetworkNamespaceSandbox
from .oci.task import RealContainerProcess

LOOKUPS_MAX = 1024
"""While so many SYNs wait for the keeper, a further SYN counts as the container's own."""


class OutsideProcesses:
    """Tells a node's OutsideCallers which network namespaces have such processes, and who owns a socket."""

    def __init__(self, agent: Agent) -> None:
        self._agent, self._callers = agent, agent.container_faults.outside_callers
        self._roots: dict[str, dict[str, Awaitable[Task | None]]] = {}
        """By the owner of a shared namespace: the outside processes in it, which may still be starting."""
        self._relays: dict[str, LoopbackRelay] = {}
        self._diverting = asyncio.Lock()
        self._lookups = 0
        agent.execs.start_process = self._start_exec
        agent.instances.listeners.append(self._on_new_container)
        agent.events.taps.append(self._on_engine_event)

    def _owner_of(self, container: ContainerRecord) -> str:
        return namespace_owner(container, self._agent.own.view.containers)

    def _sandbox_of(self, owner: str) -> NetworkNamespaceSandbox | None:
        instance = self._agent.instances.by_id.get(owner)
        sandbox = instance.running_sandbox.sandbox if instance and instance.running_sandbox else None
        return sandbox if isinstance(sandbox, NetworkNamespaceSandbox) else None

    def _on_new_container(self, container: ContainerRecord, instance: ContainerInstance) -> None:
        if OUTSIDE_SETTING not in container.spec.environment:
            return
        owner = self._owner_of(container)
        if owner in (container.id, HOST):
            self._callers.namespaces[owner] = lambda _head, answer: answer(Owners(is_caller_outside=True))
        elif self._sandbox_of(owner) is not None:
            self._add_root(owner, container.id, asyncio.ensure_future(instance.wait_for_start()))
            self._agent.tasks.start(self._divert_loopback(owner), f"loopback of {owner[:12]}")

    async def _start_exec(
        self, container: ContainerRecord, spec: ExecSpec, start: Callable[[], Awaitable[Task]]
    ) -> Task:
        owner = self._owner_of(container)
        is_marked_already = OUTSIDE_SETTING in container.spec.environment and owner == container.id
        if OUTSIDE_SETTING not in spec.environment or is_marked_already or self._sandbox_of(owner) is None:
            return await start()
        await self._divert_loopback(owner)
        # The process can open a connection before its start is reported.
        started: asyncio.Future[Task | None] = asyncio.get_running_loop().create_future()
        key, task = f"exec-{id(started)}", None
        self._add_root(owner, key, started)
        try:
            task = await start()
        finally:
            started.set_result(task)
            if task is None:
                self._remove_root(owner, key)
        assert isinstance(task, RealContainerProcess), "its container has a kernel namespace"
        task.ended.add_done_callback(lambda _: self._remove_root(owner, key))
        return task

    def _add_root(self, owner: str, key: str, started: Awaitable[Task | None]) -> None:
        self._roots.setdefault(owner, {})[key] = started
        self._callers.namespaces[owner] = partial(self._find_owners, owner)

    def _remove_root(self, owner: str, key: str) -> None:
        roots = self._roots.get(owner, {})
        if roots.pop(key, None) and not roots:
            del self._roots[owner], self._callers.namespaces[owner]

    async def _divert_loopback(self, owner: str) -> None:
        """Lead a namespace's loopback through the node until its container ends. Raises Failed."""
        async with self._diverting:
            if owner in self._relays or (sandbox := self._sandbox_of(owner)) is None:
                return
            try:
                sockets = await sandbox.divert_loopback()
            except KeeperError as error:
                raise Failed(f"the calls over the loopback cannot be followed: {error}") from None
            self._relays[owner] = LoopbackRelay(
                owner, sockets, partial(self._callers.pass_loopback_frame, owner)
            )
            if self._sandbox_of(owner) is not sandbox:
                self._relays.pop(owner).close()

    def _find_owners(self, owner: str, head: TcpHeaderFields, answer: Callable[[Owners], None]) -> None:
        if self._lookups >= LOOKUPS_MAX:
            answer(Owners(is_caller_outside=False))
            return
        self._lookups += 1
        self._agent.tasks.start(self._ask_keeper(owner, head, answer), f"owner of a socket in {owner[:12]}")

    async def _ask_keeper(self, owner: str, head: TcpHeaderFields, answer: Callable[[Owners], None]) -> None:
        owners = Owners(is_caller_outside=False)
        try:
            tasks = [await started for started in list(self._roots.get(owner, {}).values())]
            pids = [task.pid for task in tasks if isinstance(task, RealContainerProcess)]
            if (sandbox := self._sandbox_of(owner)) is not None:
                with suppress(KeeperError):  # the container has ended
                    owners = Owners(*await sandbox.find_socket_owners(pids, head.source[1], head.destination))
        finally:
            self._lookups -= 1
            answer(owners)

    def _on_engine_event(self, event: EngineEvent) -> None:
        if event.action == "die" and (relay := self._relays.pop(event.actor, None)) is not None:
            relay.close()
        if event.action in ("die", "destroy"):
            for owner in list(self._roots):
                self._remove_root(owner, event.actor)
        if event.action == "destroy" and event.actor not in self._roots:
            self._callers.namespaces.pop(event.actor, None)

    def close(self) -> None:
        """Stop carrying the frames of loopbacks."""
        while self._relays:
            self._relays.popitem()[1].close()
