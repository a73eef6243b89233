"""Threads that decode a type for the first time, in a process of their own because a mistake ends it."""

import subprocess
import sys

import pytest

from tests.support.waiting import TIMEOUT_S

RACE = """
import os, sys, threading, time, msgspec
from shoal.system.decoding import prepared

analysing = threading.Event()

def slowly(kind):
    analysing.set()
    time.sleep(0.2)
    return kind

class Inner(msgspec.Struct):
    number: "slowly(int)"

class Outer(msgspec.Struct):
    inner: Inner

threading.Thread(target=lambda: msgspec.convert([], prepared(list[Outer]))).start()
analysing.wait()
if sys.argv[1] == "child" and os.fork():
    os.wait()
else:
    print(msgspec.json.decode('{"inner": {"number": 7}}', type=prepared(Outer)))
"""


@pytest.mark.slow
@pytest.mark.parametrize("second", ["thread", "child"])
def test_a_type_can_be_decoded_while_another_thread_first_uses_it(second):
    command = [sys.executable, "-c", RACE, second]
    assert subprocess.check_output(command, text=True, timeout=TIMEOUT_S) == "Outer(inner=Inner(number=7))\n"
