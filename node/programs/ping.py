"""The stub programs ping and traceroute.

ping sends ICMP echo requests at an interval, and prints the replies and statistics. traceroute finds the
routers on the path to a host by sending echo requests with increasing TTL.
"""

import asyncio
from contextlib import closing

from ..model.address import parse_ip
from ..runtime.signals import SIGINT
from ..stack.echo import EchoError, EchoReply
from ..stack.sockets import PingSocket
from ..wire import icmp, ip
from .options import read
from .process import Process
from .resolve import address_of, requested_ip_version

SIZE_MAX_BYTES = 65_527
"""The largest payload of an IPv6 ping. IPv4 takes 20 bytes less, and its stack refuses more."""
INTERVAL_MIN_S = 0.002
LINGER_S = 10.0
"""How long to wait for the last reply."""
PROBES = 3
"""The number of probes that traceroute sends per hop."""
TTL = 64
HOPS_MAX = 255
PROBE_BYTES = 18
"""The payload of a traceroute probe; an IPv4 packet has 46 bytes with headers, as in BusyBox."""


async def ping(process: Process) -> int:
    """Run `ping [-4|-6] [-q] [-c COUNT] [-i SECONDS] [-W SECONDS] [-s SIZE] [-t TTL] HOST`."""
    options = read(process, "46qc:i:W:s:t:", least=1, most=1)
    host = options.words[0]
    size = options.integer_option("-s", 56, SIZE_MAX_BYTES)
    run = _PingSession(process, options.integer_option("-c", 0), size, is_quiet="-q" in options)
    interval = max(options.number("-i", 1.0), INTERVAL_MIN_S)
    linger = options.number("-W", LINGER_S)
    ttl = options.integer_option("-t", TTL, HOPS_MAX) or TTL
    address = await address_of(process, host, requested_ip_version(process, options))
    process.signals.on(SIGINT, run.done.set)
    process.stdout.write(f"PING {host} ({address}): {size} data bytes\n")
    socket = process.sandbox.open_ping_socket()
    receiving = process.start(run.receive, socket)
    try:
        await run.send_echo_requests(socket, address, interval, linger, ttl)
    except OSError as error:
        return process.fail(f"ping: sendto: {error.strerror}")
    finally:
        receiving.cancel()
        socket.close()
    process.stdout.write(f"\n--- {host} ping statistics ---\n{run.format_statistics()}")
    return 0 if run.times_ms else 1


class _PingSession:
    """Sends the echo requests of a ping command, and collects the replies and their round-trip times."""

    def __init__(self, process: Process, count: int, size: int, *, is_quiet: bool) -> None:
        self.done = asyncio.Event()
        self.times_ms: dict[int, float] = {}
        """The round-trip time of each reply, by sequence number."""
        self._process = process
        self._count = count
        self._payload = bytes(index & 0xFF for index in range(size))
        self._is_quiet = is_quiet
        self._sent = 0
        self._sent_at: dict[int, float] = {}
        self._errors = 0

    async def send_echo_requests(
        self, socket: PingSocket, address: str, interval: float, linger: float, ttl: int
    ) -> None:
        """Send an echo request every ``interval`` seconds, until the count of -c is reached or ^C is pressed.

        After the last request, wait up to ``linger`` seconds for replies. Raises OSError if sending fails.
        """
        while not self.done.is_set():
            sequence = self._sent & 0xFFFF
            self._sent_at[sequence] = self._process.clock.now()
            self._sent += 1
            socket.send(address, sequence, self._payload, ttl)
            is_last = self._sent == self._count
            try:
                async with asyncio.timeout(linger if is_last else interval):
                    await self.done.wait()
            except TimeoutError:
                if is_last:
                    return

    async def receive(self, socket: PingSocket) -> None:
        """Receive and print echo replies until cancelled.

        ICMP errors are counted as responses but not printed, as in BusyBox.
        """
        while True:
            reply = await socket.receive()
            sent_at = self._sent_at.get(reply.sequence)
            if not isinstance(reply, EchoReply):
                self._errors += 1
            elif sent_at is not None:
                is_again = reply.sequence in self.times_ms
                self.times_ms[reply.sequence] = time_ms = (reply.at - sent_at) * 1000
                if not self._is_quiet:
                    self._process.stdout.write(
                        f"{len(reply.payload) + 8} bytes from {reply.source}: seq={reply.sequence} "
                        f"ttl={reply.ttl} time={time_ms:.3f} ms{' (DUP!)' if is_again else ''}\n"
                    )
            if self._count and len(self.times_ms) + self._errors >= self._count:
                self.done.set()

    def format_statistics(self) -> str:
        """Return ping's final statistics: packet loss and round-trip times."""
        received, times = len(self.times_ms), self.times_ms.values()
        lost = round(100 * (self._sent - received) / self._sent) if self._sent else 0
        text = f"{self._sent} packets transmitted, {received} packets received, {lost}% packet loss\n"
        if times:
            average = sum(times) / len(times)
            text += f"round-trip min/avg/max = {min(times):.3f}/{average:.3f}/{max(times):.3f} ms\n"
        return text


async def traceroute(process: Process) -> int:
    """Run `traceroute [-4|-6] [-n] [-m HOPS] [-w SECONDS] HOST`. Hops are shown only by address."""
    options = read(process, "46nm:w:", least=1, most=1)
    hops = options.integer_option("-m", 30, HOPS_MAX)
    wait_s = options.number("-w", 3.0)
    address = await address_of(process, options.words[0], requested_ip_version(process, options))
    try:
        process.sandbox.stack.output.resolve_route_to(parse_ip(address))
    except OSError as error:
        return process.fail(f"traceroute: can't connect to remote host ({address}): {error.strerror}")
    out = process.stdout.write
    size = ip.fixed_header_length(parse_ip(address)) + icmp.HEADER_BYTES + PROBE_BYTES
    out(f"traceroute to {options.words[0]} ({address}), {hops} hops max, {size} byte packets\n")
    with closing(process.sandbox.open_ping_socket()) as socket:
        for hop in range(1, hops + 1):
            out(f"{hop:2d}")
            source, is_end = "", False
            for number in range(hop * PROBES, (hop + 1) * PROBES):
                begun = process.clock.now()
                socket.send(address, number, bytes(PROBE_BYTES), hop)
                reply = await _wait_for_reply(socket, number, wait_s)
                if reply is None:
                    out("  *")
                    continue
                new_source = f"  {reply.source}" if reply.source != source else ""
                out(f"{new_source}  {(reply.at - begun) * 1000:.3f} ms")
                source = reply.source
                if isinstance(reply, EchoError) and reply.kind == icmp.UNREACHABLE:
                    out(" !N" if reply.code == icmp.NET_UNREACHABLE else " !H")
                is_end = is_end or isinstance(reply, EchoReply) or reply.kind == icmp.UNREACHABLE
            out("\n")
            if is_end:
                break
    return 0


async def _wait_for_reply(socket: PingSocket, number: int, wait_s: float) -> EchoReply | EchoError | None:
    """Wait for the echo reply or ICMP error that answers the ping with sequence number ``number``.

    Return None if neither arrives within ``wait_s`` seconds.
    """
    try:
        async with asyncio.timeout(wait_s):
            while (reply := await socket.receive()).sequence != number:
                pass
            return reply
    except TimeoutError:
        return None
