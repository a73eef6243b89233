"""shoal capture: writes the packets of a cluster to a pcapng file."""

import asyncio
import os
import shlex
import signal
import sys
from contextlib import ExitStack, closing
from typing import Any

import click
from rich.filesize import decimal

from shoal.cli.node_calls import check_node_running
from shoal.cli.output import name_option, print_next_step, warn_of_slow_path
from shoal.cli.parameter_types import BYTES, NODE, TIME
from shoal.cli.terminal import set_status_line
from shoal.cluster.capture.esp_keys import EspKeyFileWriter
from shoal.cluster.capture.live import Capture, CaptureLimits, CaptureProgress
from shoal.cluster.capture.sink import CaptureOutputWriter
from shoal.cluster.record import ClusterError, NodeEntry, require_running_cluster
from shoal.node.model.capture import CaptureFilter
from shoal.scenario.schema.fault_text import describe_active_fault

ALL = "all"


@click.command()
@click.argument("node", metavar="HOST|all", type=NODE)
@click.argument("expression", nargs=-1)
@click.option(
    "-w", "--write", "path", metavar="FILE", required=True, help="Write to this file; - is standard output."
)
@click.option("--container", default="", help="Capture only packets from and to this container.")
@click.option(
    "--network", default="", help="Capture only packets on this network. `lan` means the hosts' LAN."
)
@click.option("--drops", is_flag=True, help="Capture only dropped packets.")
@click.option("--count", type=click.IntRange(1), default=None, help="Stop after this many packets.")
@click.option("--for", "lasts", type=TIME, default=None, help="Stop after this time, such as 10s or 2m.")
@click.option("--size", type=BYTES, default=None, help="Stop when the file reaches this size, such as 10M.")
@click.option(
    "--snaplen",
    type=click.IntRange(1, 65_535),
    default=None,
    help="Keep only this many bytes of each packet.",
)
@click.option(
    "--esp-keys",
    metavar="FILE",
    default="",
    help="Add the keys of encrypted overlays to this file, as rows of Wireshark's table esp_sa.",
)
@name_option
def command(node: str, expression: tuple[str, ...], path: str, name: str, **options: Any) -> None:
    """Capture packets at every hop, into one pcapng file for Wireshark.

    The file has an interface for each port of a container, each bridge, each tunnel and the LAN of the
    hosts. A dropped packet has a comment with the reason. EXPRESSION is a tcpdump filter.

    \b
    shoal capture all -w walk.pcapng
    shoal capture all -w - | wireshark -k -i -
    shoal capture node-1 -w web.pcapng --container web --for 10s port 80
    shoal capture all -w lost.pcapng --drops
    shoal capture all -w sealed.pcapng --esp-keys esp_sa
    """
    cluster = require_running_cluster(name)
    entries = cluster.nodes if node == ALL else [cluster.node_by_name(node)]
    if node != ALL:
        check_node_running(entries[0])
    capture_filter = CaptureFilter(
        container=options["container"],
        network=options["network"],
        expression=" ".join(expression),
        drops_only=bool(options["drops"]),
        frame_bytes_max=options["snaplen"] or 0,
        sealed=True,
        with_keys=bool(options["esp_keys"]),
    )
    limits = CaptureLimits(options["count"] or 0, options["lasts"] or 0.0, int(options["size"] or 0))
    with ExitStack() as opened:
        keys = (
            opened.enter_context(closing(EspKeyFileWriter(options["esp_keys"])))
            if capture_filter.with_keys
            else None
        )
        descriptor = _open_output(path)
        if path != "-":
            opened.callback(os.close, descriptor)
        warn_of_slow_path(cluster)
        reporter = CaptureProgressPrinter()
        opened.callback(reporter.clear_progress_line)
        try:
            sink = CaptureOutputWriter(descriptor, replaces=path != "-")
            capture = Capture(name, sink, reporter, describe_active_fault, keys)
            progress = asyncio.run(_run_capture(capture, sink, entries, capture_filter, limits))
        except OSError as error:
            raise ClusterError(f"cannot write {path}: {error.strerror}") from None
    click.echo(format_progress(progress), err=True)
    if keys is not None:
        click.echo(keys.describe_written_keys(), err=True)
    if path != "-":
        print_next_step(f"wireshark {shlex.quote(path)}")


def _open_output(path: str) -> int:
    """Open the capture's output file ("-" is stdout); return its descriptor.

    Raises ClusterError, UsageError.
    """
    if path == "-":
        if sys.stdout.isatty():
            raise click.UsageError(
                "a capture is binary data: use -w FILE, or pipe it with | wireshark -k -i -"
            )
        return sys.stdout.fileno()
    try:
        return os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)
    except OSError as error:
        raise ClusterError(f"cannot write {path}: {error.strerror}") from None


async def _run_capture(
    capture: Capture,
    sink: CaptureOutputWriter,
    entries: list[NodeEntry],
    capture_filter: CaptureFilter,
    limits: CaptureLimits,
) -> CaptureProgress:
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, sink.ending.set)
    try:
        return await capture.run(entries, capture_filter, limits)
    finally:
        sink.close()


class CaptureProgressPrinter:
    """Prints the messages and the progress line of `shoal capture` on stderr. Implements CaptureListener."""

    def __init__(self) -> None:
        self._is_live = sys.stderr.isatty()
        self._has_line = False

    def emit(self, message: str) -> None:
        self.clear_progress_line()
        click.echo(message, err=True)

    def show_progress(self, progress: CaptureProgress) -> None:
        if self._is_live:
            set_status_line(f"{format_progress(progress)}  (Ctrl-C stops it)")
            self._has_line = True

    def clear_progress_line(self) -> None:
        """Erase the progress line."""
        if self._has_line:
            set_status_line("")
            self._has_line = False


def format_progress(progress: CaptureProgress) -> str:
    """Format a capture's progress, such as "12 packets, 3.4 kB", and mention any missed packets."""
    noun = "packet" if progress.packets == 1 else "packets"
    text = f"{progress.packets} {noun}, {decimal(progress.bytes)}"
    missing = progress.left_out
    return text + (f"; {missing} are missing, because writing was too slow" if missing else "")
