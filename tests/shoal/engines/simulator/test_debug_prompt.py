"""`shoal sim --debug`, as a person types at a terminal."""

import os
import pty
import select
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.slow

COUNTER = """\
import time
for number in range(100):
    time.sleep(1)
    if number == 2:
        breakpoint()
    print("number", number, flush=True)
"""
SCENARIO = """\
title: it does not count to three
nodes: 1
containers:
  counter: {on: node-1, image: python, files: program, command: [python, counter.py]}
lasts: 9s
judge:
  - {printed: number 3, at_most: 0}
"""


def talk(command: list[str], typed: list[str]) -> str:
    """Type each line when a prompt waits for it; return all that the terminal shows."""
    ours, theirs = pty.openpty()
    person = subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True)
    os.close(theirs)
    shown, answered, end = b"", 0, time.monotonic() + TIMEOUT_S
    try:
        while time.monotonic() < end:
            if not select.select([ours], [], [], 0.2)[0]:
                continue
            shown += os.read(ours, 65536)
            if typed and shown[answered:].rstrip().endswith((b"(Pdb)", b" s>")):
                answered = len(shown)
                os.write(ours, typed.pop(0).encode() + b"\n")
    except OSError:  # nobody has the terminal any more
        assert person.wait(TIMEOUT_S) == 1, shown.decode()
    finally:
        person.kill()
        person.wait()
        os.close(ours)
    return shown.decode().replace("\r\n", "\n")


@pytest.mark.long
def test_a_person_looks_around_at_the_failure_and_debugs_a_program(tmp_path: Path) -> None:
    (tmp_path / "program").mkdir()
    (tmp_path / "program" / "counter.py").write_text(COUNTER)
    (tmp_path / "count.yaml").write_text(SCENARIO)
    command = [sys.executable, "-m", "shoal", "sim", str(tmp_path / "count.yaml"), "--debug"]
    typed = ["p 'the number is', number", "c", "ps", "docker exec counter python -c 'print(6 * 7)'"]
    shown = talk(command, [*typed, "sleep 2", "logs counter", "logs nobody", "quit"])
    assert "('the number is', 2)" in shown
    _, _, at_failure = shown.partition('seed 0 fails here: counter printed "number 3" at 4.0')
    assert "counter          node-1     running" in at_failure
    assert "\n42\n" in at_failure
    assert "number 5\n" in at_failure, "time goes on while the person wants it"
    assert "number 6\n" not in at_failure
    assert "name one of the containers: counter" in at_failure
