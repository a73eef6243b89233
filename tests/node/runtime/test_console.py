"""The console cuts output into the lines of a log, and gives all of it to taps."""

import asyncio
import os
import tracemalloc
from functools import partial

import pytest

from shoal.node.edge.clock import SystemClock
from shoal.node.edge.oci import streams
from shoal.node.edge.oci.streams import FLOOD_CHUNKS, copy_output, drain_pipe, write_input
from shoal.node.model.output import STDOUT, DockerAttachOptions
from shoal.node.runtime.console import BACKLOG_BYTES_MAX, LINE_BYTES_MAX, Console

LONG = b"x" * LINE_BYTES_MAX


def logged(console):
    return [line.data for line in console.log_lines_from(0)]


@pytest.mark.parametrize(
    ("pieces", "lines"),
    [
        ([b"a\n\nb", b"c\nd"], [b"a\n", b"\n", b"bc\n"]),
        ([LONG], [LONG]),
        ([LONG[1:], b"\n"], [LONG[1:] + b"\n"]),
        ([b"a\n" + LONG + b"\n" + LONG + b"yz"], [b"a\n", LONG, b"\n", LONG]),
    ],
)
def test_a_log_has_whole_lines_and_parts_of_long_ones(pieces, lines):
    console, tapped = Console(SystemClock()), []
    console.taps.append(lambda stream, data: tapped.append(data))
    for piece in pieces:
        console.write(STDOUT, piece)
    assert logged(console) == lines
    assert tapped == pieces


def test_a_write_does_not_copy_its_rest_for_each_line():
    console, data = Console(SystemClock()), (b"y" * 999 + b"\n") * 1000
    console.log_bytes_max = 1000
    tracemalloc.start()
    try:
        console.write(STDOUT, data)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert console.forgotten == 999
    assert peak < len(data) / 10


def test_output_that_waits_in_a_pipe_is_not_lost():
    async def copy():
        console = Console(SystemClock())
        ours, theirs = os.pipe()
        os.set_blocking(ours, False)
        console.pipes[ours] = partial(drain_pipe, ours, STDOUT, console)
        copying = asyncio.create_task(copy_output(ours, STDOUT, console))
        await asyncio.sleep(0)
        os.write(theirs, b"asked for\n")
        console.read_pending_output()
        assert logged(console) == [b"asked for\n"]
        os.write(theirs, b"last words\n")
        copying.cancel()
        await asyncio.wait([copying])
        os.close(theirs)
        assert logged(console) == [b"asked for\n", b"last words\n"]
        assert not console.pipes

    asyncio.run(copy())


@pytest.mark.parametrize("is_followed", [False, True])
async def test_a_flood_is_read_in_portions_unless_a_client_follows_it(is_followed, monkeypatch):
    monkeypatch.setattr(streams, "FLOOD_S", 3600)
    console, chunks = Console(SystemClock()), []
    console.taps.append(lambda stream, data: chunks.append(data))
    if is_followed:
        console.attach_reader(DockerAttachOptions(stream=True, stdout=True))
    ours, theirs = os.pipe2(os.O_NONBLOCK)
    copying = asyncio.create_task(copy_output(ours, STDOUT, console))
    lines = [b"%d\n" % number for number in range(10 * FLOOD_CHUNKS)]
    for line in lines:
        os.write(theirs, line)
        for _ in range(3):
            await asyncio.sleep(0)
    os.close(theirs)
    await copying
    assert logged(console) == lines
    assert (chunks == lines) == is_followed


async def test_a_slow_reader_holds_up_the_program_and_loses_nothing():
    console, data = Console(SystemClock()), b"x" * 3 * BACKLOG_BYTES_MAX
    reader = console.attach_reader(DockerAttachOptions(stream=True, stdout=True))
    ours, theirs = os.pipe2(os.O_NONBLOCK)
    copying = asyncio.create_task(copy_output(ours, STDOUT, console))
    copying.add_done_callback(lambda _: console.flush_and_close_readers())
    writing = asyncio.create_task(write_input(theirs, data))
    writing.add_done_callback(lambda _: os.close(theirs))
    for _ in range(1000):
        await asyncio.sleep(0)
    assert not writing.done()
    assert b"".join([output.data async for output in reader]) == data
