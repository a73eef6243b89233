"""Ordinary Python programs run in simulated containers, and the same seed plays the same run."""

import subprocess
import sys

import pytest

import shoal
from tests.shoal.engines.simulator.kernel.conftest import Computers, Play, printed

SERVER = """
    import socketserver

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            for line in self.rfile:
                self.wfile.write(line.upper())

    socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
"""
CLIENT = """
    import random, socket, threading, time, uuid

    def talk(number):
        with socket.create_connection(("server", 7000), timeout=5) as connection:
            file = connection.makefile("rw")
            for turn in range(3):
                file.write(f"hello {number}.{turn}\\n")
                file.flush()
                print(f"{time.monotonic():.6f}", file.readline().strip())
                time.sleep(random.random())

    threads = [threading.Thread(target=talk, args=(number,)) for number in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    print(uuid.uuid4())
"""


async def conversation(computers: Computers) -> str:
    await computers.start("node-1", "server", SERVER)
    return (await computers.run("node-2", CLIENT)).text


def test_threads_talk_to_a_server_on_another_host(play_programs: Play) -> None:
    text = str(play_programs(conversation))
    assert sorted(line.partition(" ")[2] for line in text.splitlines()[:-1]) == [
        f"HELLO {number}.{turn}" for number in range(3) for turn in range(3)
    ]


@pytest.mark.long
def test_the_same_seed_plays_the_same_run(play_programs: Play) -> None:
    first = play_programs(conversation, seed=3)
    assert play_programs(conversation, seed=3) == first
    assert play_programs(conversation, seed=4) != first


@pytest.mark.long
def test_time_passes_only_while_a_program_waits(play_programs: Play) -> None:
    program = """
        import asyncio, datetime, time

        before = time.monotonic(), datetime.datetime.now()
        for _ in range(100_000):
            pass
        assert time.monotonic() == before[0]
        asyncio.run(asyncio.sleep(3600))
        print(round(time.monotonic() - before[0], 3), datetime.datetime.now() - before[1])
    """

    async def story(computers: Computers) -> object:
        return await computers.run("node-1", program)

    outcome = play_programs(story)
    assert outcome.text == "3600.0 1:00:00\n"  # type: ignore[attr-defined]


@pytest.mark.long
def test_a_program_that_never_waits_is_ended_with_its_line(play_programs: Play, monkeypatch: object) -> None:
    program = """
        def forget():
            while True:
                pass

        forget()
    """
    monkeypatch.setattr("shoal.engines.simulator.kernel.runtime.TIMEOUT_S", 0.5)  # type: ignore[attr-defined]

    async def story(computers: Computers) -> object:
        return await computers.run("node-1", program)

    outcome = play_programs(story)
    assert outcome.code == 137  # type: ignore[attr-defined]
    assert "without waiting for anything: it is in forget, <string> line" in outcome.text  # type: ignore[attr-defined]


@pytest.mark.parametrize(
    ("end", "code"), [("import ctypes; ctypes.string_at(0)", 139), ("while True: pass", 137)]
)
@pytest.mark.long
def test_the_last_lines_of_a_program_that_crashes_or_hangs_are_kept(
    box: shoal.Container, monkeypatch: pytest.MonkeyPatch, end: str, code: int
) -> None:
    monkeypatch.setattr("shoal.engines.simulator.kernel.runtime.TIMEOUT_S", 3.0)
    program = f"import time\nprint('x' * 200_000); time.sleep(1); print('PANIC')\n{end}"
    outcome = box.execute("python", "-c", program)
    assert (outcome.code, outcome.text.count("x" * 200_000), outcome.text.count("PANIC\n")) == (code, 1, 1)


def test_what_c_code_prints_is_in_the_log_at_the_end(box: shoal.Container) -> None:
    assert box.execute("python", "-c", "import ctypes; ctypes.CDLL(None).write(2, b'in C', 4)").text == "in C"


def test_a_file_of_the_program_shadows_a_preloaded_module(box: shoal.Container) -> None:
    printed(box, "open('/html.py', 'w').write('WORD = 7')")
    assert printed(box, "import html; print(html.WORD)") == "7"


@pytest.mark.parametrize("module", ["urllib.request", "http.client", "http.server", "email.utils"])
def test_a_forgotten_import_of_a_preloaded_module_fails(box: shoal.Container, module: str) -> None:
    forgotten = box.execute("python", "-c", f"import {module.partition('.')[0]}; {module}")
    assert "AttributeError" in forgotten.text
    assert printed(box, f"import {module}; print({module}.__spec__.name)") == module


def test_a_preloaded_module_brings_those_that_it_imports(box: shoal.Container) -> None:
    assert printed(box, "import urllib.request; print(urllib.error.URLError.__name__)") == "URLError"


def test_an_annotation_of_the_main_program_may_name_a_later_class(box: shoal.Container) -> None:
    assert printed(box, "def first(node: Node): ...\nclass Node: ...\nprint('ran')") == "ran"


WITHOUT_PERSONALITY = """
import ctypes, os, struct
import shoal

number = {"x86_64": 135, "aarch64": 92}[os.uname().machine]
steps = [(0x20, 0, 0, 0), (0x15, 0, 1, number), (6, 0, 0, 0x50001), (6, 0, 0, 0x7FFF0000)]  # EPERM, or allow
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
prctl, NO_NEW_PRIVS, SECCOMP, FILTER = ctypes.CDLL(None).prctl, 38, 22, 2
assert not prctl(NO_NEW_PRIVS, 1, 0, 0, 0)
assert not prctl(SECCOMP, FILTER, struct.pack("HP", len(steps), ctypes.addressof(code)))
with shoal.simulated(nodes=1) as swarm:
    program = "open('/own.py', 'w').close(); import os, own; print(os.path.exists('/__pycache__'))"
    print(swarm.run("box", image="python").execute("python", "-c", program).text)
"""


@pytest.mark.long
@pytest.mark.slow
def test_a_program_writes_no_bytecode_where_address_randomization_must_stay_on(jails: None) -> None:
    """Docker's default seccomp profile is such a place."""
    assert subprocess.check_output([sys.executable, "-c", WITHOUT_PERSONALITY], text=True).strip() == "False"
