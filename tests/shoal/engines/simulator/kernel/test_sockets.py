"""Sockets of programs: what is sent arrives, whole and in order."""

import pytest

from tests.shoal.engines.simulator.kernel.conftest import Computers, Play
from tests.shoal.engines.simulator.play import Outcome

RECEIVER = """
    import hashlib, socket

    with socket.create_server(("", 7000)) as server:
        connection, _ = server.accept()
        received = hashlib.sha256()
        while data := connection.recv(4096):
            received.update(data)
        connection.sendall(received.digest())
"""
SENDER = """
    import hashlib, random, socket

    data = random.randbytes(3_000_000)
    with socket.create_connection(("receiver", 7000)) as connection:
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        print(connection.recv(32) == hashlib.sha256(data).digest())
"""
FORGETTER = """
    import gc, socket, time

    for turn in range(10):
        gc.disable()
        for _ in range(230):  # more than the calls that wait for the next message
            forgotten = [socket.socket()]
            forgotten.append(forgotten)
        del forgotten
        gc.set_threshold(gc.get_count()[0] + turn)
        gc.enable()
        time.sleep(0.01)
        time.sleep(0.01)
        gc.collect()
    print("still here")
"""


@pytest.mark.long
def test_much_data_arrive_whole(play_programs: Play) -> None:
    async def story(computers: Computers) -> Outcome:
        await computers.start("node-1", "receiver", RECEIVER)
        return await computers.run("node-2", SENDER)

    assert play_programs(story) == Outcome(0, "True\n")


@pytest.mark.long
def test_forgotten_sockets_can_be_closed_at_any_moment(play_programs: Play) -> None:
    async def story(computers: Computers) -> Outcome:
        return await computers.run("node-1", FORGETTER)

    assert play_programs(story) == Outcome(0, "still here\n")
