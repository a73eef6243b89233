"""Prepares the host network for the programs that may change it, and checks it after each of them."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

from ...host_kernel.audit import IneffectiveChange, Occasion
from ...host_kernel.parts import HostParts
from ...host_kernel.reports import IneffectiveChangeLog
from ...runtime.console import Console
from ...runtime.runtime import ProgramSpec
from ...tasks import start_task
from ..keeper_client.connection import ExitStatus, KeeperError
from .host_network import HostNetworkModeSandbox
from .host_takeover import HostTakeover


class HostNetworkAdmins:
    """Follows the programs of one host that have NET_ADMIN on the host network."""

    def __init__(self, parts: HostParts) -> None:
        self._parts = parts
        self._log = IneffectiveChangeLog(parts.ineffective_changes, parts.telemetry)
        self._preparing: asyncio.Task[None] | None = None
        self._takeover: HostTakeover | None = None

    async def prepare(
        self, sandbox: HostNetworkModeSandbox, program: ProgramSpec, ended: asyncio.Future[ExitStatus]
    ) -> Callable[[], Awaitable[None]]:
        """Let the kernel take over before the first such program starts, or report why it cannot.

        ``program`` and ``ended`` are those of its container. Return the check to run when it has ended.
        """
        self._log.add_container(program.console, is_terminal=program.container.spec.tty)
        if self._preparing is None:
            self._parts.outside.on_traffic = partial(self._log.on_occasion, Occasion.REAL_MACHINE)
            self._preparing = start_task(self._take_over(sandbox), "takeover of the host network")
        await asyncio.shield(self._preparing)
        return partial(self._audit, program.console, ended)

    async def _take_over(self, sandbox: HostNetworkModeSandbox) -> None:
        try:
            self._takeover = await sandbox.take_over(self._parts, self._log)
        except KeeperError as error:
            reason = str(error).partition("\n")[0]
            why = f"it needs the package nftables, and Linux 5.13 with bridges and NAT ({reason})"
            self._log.report(IneffectiveChange("NET_ADMIN on the host network", why))

    async def _audit(self, console: Console, ended: asyncio.Future[ExitStatus]) -> None:
        if self._takeover is not None:
            await self._takeover.audit()
        if ended.done():
            self._log.remove_container(console)

    def close(self) -> None:
        """Stop following the host network."""
        if self._takeover is not None:
            self._takeover.close()
