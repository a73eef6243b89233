"""Prepares the host network for the programs that may change it, and for those that capture its packets."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Iterator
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

LOOK_S = 0.1
"""Time between two looks for programs that capture packets."""
COUNTERS = "the counters of iptables miss earlier connections: they count while this container runs"
_ALL_PROTOCOLS = b"0003"
_TABLE_BYTES_MAX = 1 << 16
_Ended = asyncio.Future[ExitStatus]


class HostNetworkAdmins:
    """Follows the real programs on the host network of one host."""

    def __init__(self, parts: HostParts) -> None:
        self._parts = parts
        self._log = IneffectiveChangeLog(parts.ineffective_changes, parts.telemetry)
        self._preparing: asyncio.Task[None] | None = None
        self._takeover: HostTakeover | None = None
        self._failure = ""
        """Why the kernel cannot take over."""
        self._admins: set[_Ended] = set()
        self._programs: dict[_Ended, tuple[Console, bool]] = {}
        """The console of each running program, and whether it is a terminal. The newest comes last."""
        self._looking: asyncio.Task[None] | None = None
        self._has_listener = False

    async def prepare(
        self,
        sandbox: HostNetworkModeSandbox,
        container: tuple[ProgramSpec, _Ended],
        console: Console,
        ended: _Ended,
        *,
        is_terminal: bool,
        is_admin: bool,
    ) -> Callable[[], Awaitable[None]] | None:
        """Get ready for a program with this console. Return the check to run when it has ended, if any.

        Before a program with NET_ADMIN starts, the kernel takes over, or the log says why it cannot.
        """
        self._programs[ended] = console, is_terminal
        ended.add_done_callback(self._on_program_ended)
        if self._looking is None:
            self._looking = start_task(self._look_for_listeners(sandbox), "captures on the host network")
        if not is_admin:
            return None
        program, container_ended = container
        self._log.add_container(program.console, is_terminal=program.container.spec.tty)
        if container_ended not in self._admins:  # an exec can leave processes behind
            self._admins.add(container_ended)
            container_ended.add_done_callback(self._on_admin_ended)
        was_forwarding = self._takeover is not None and self._takeover.router.is_forwarding
        await self._take_over_once(sandbox)
        if self._failure:
            self._log.report(IneffectiveChange("NET_ADMIN on the host network", self._failure))
        elif len(self._parts.machine.firewall.translator) > 0 and not was_forwarding:
            self._log.tell(COUNTERS)
        return partial(self._audit, program.console, container_ended)

    def _on_program_ended(self, ended: _Ended) -> None:
        del self._programs[ended]
        if not self._programs and self._looking is not None:
            self._looking.cancel()
            self._looking, self._has_listener = None, False
            self._tell_users()

    def _on_admin_ended(self, ended: _Ended) -> None:
        self._admins.discard(ended)
        self._tell_users()

    def _tell_users(self) -> None:
        if self._takeover is not None:
            self._takeover.set_users(has_admin=bool(self._admins), has_listener=self._has_listener)

    async def _look_for_listeners(self, sandbox: HostNetworkModeSandbox) -> None:
        try:
            table = await sandbox.open_packet_socket_table()
        except KeeperError as error:
            self._looking = None  # the next program tries again
            for console, is_terminal in self._programs.values():
                console.write_notice(f"a capture here misses containers: {error}", is_terminal=is_terminal)
            return
        with table:
            while True:
                rows = os.pread(table.fileno(), _TABLE_BYTES_MAX, 0).splitlines()
                had_listener = self._has_listener
                self._has_listener = any(row.split()[3:4] == [_ALL_PROTOCOLS] for row in rows)
                if self._has_listener and not had_listener:
                    console, is_terminal = next(reversed(self._programs.values()))
                    await self._take_over_once(sandbox)
                    for gap in self._describe_gaps_of_capture():
                        console.write_notice(f"{gap}; `shoal capture` shows them", is_terminal=is_terminal)
                elif had_listener and not self._has_listener:
                    self._tell_users()
                await self._parts.clock.sleep(LOOK_S)

    def _describe_gaps_of_capture(self) -> Iterator[str]:
        machine = self._parts.machine
        if self._failure:
            yield f"a capture here misses the packets of containers: {self._failure}"
            return
        if machine.lan.networks or machine.lan.vlans:
            yield "a capture here misses the packets of macvlan and ipvlan containers"
        if any(machine.host.stack.interfaces[bridge].link_local for bridge in machine.host.bridges):
            yield "a capture here misses IPv6 packets"

    async def _take_over_once(self, sandbox: HostNetworkModeSandbox) -> None:
        if self._preparing is None:
            self._parts.outside.station.on_proxied = partial(self._log.on_occasion, Occasion.REAL_MACHINE)
            self._preparing = start_task(self._take_over(sandbox), "takeover of the host network")
        await asyncio.shield(self._preparing)
        self._tell_users()

    async def _take_over(self, sandbox: HostNetworkModeSandbox) -> None:
        try:
            self._takeover = await sandbox.take_over(self._parts, self._log)
        except (KeeperError, OSError) as error:
            reason = str(error).partition("\n")[0]
            needs = "the package nftables, and Linux 5.13 with bridge, nft_compat and nf_conntrack_netlink"
            self._failure = f"it needs {needs} ({reason})"

    async def _audit(self, console: Console, ended: _Ended) -> None:
        if self._takeover is not None:
            await self._takeover.audit()
        if ended.done():
            self._log.remove_container(console)

    def close(self) -> None:
        """Stop following the host network."""
        if self._looking is not None:
            self._looking.cancel()
        if self._takeover is not None:
            self._takeover.close()
            self._takeover = None
