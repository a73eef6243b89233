"""A child that uses its parent's objects copies few of their pages."""

import subprocess
import sys

import pytest

from shoal.system.machine.shared_heap import MANY_CHILDREN

PROGRAM = """
import os, resource, sys
from shoal.system.machine.shared_heap import prepare_for_fork

table = [(str(number), float(number)) for number in range(100_000)]
del table[::2]  # leaves gaps
reader, writer = os.pipe()
held = open(writer, "wb")
prepare_for_fork(int(sys.argv[1]))
del held
assert os.read(reader, 1) == b"", "a file is still closed with its last reference"
if os.fork() == 0:
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    copies = [(text + ".", number + 1) for text, number in table[::100]]
    sum(len(text) for text, _ in table)
    print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before, flush=True)
    os._exit(0)
os.wait()
"""


def copied_pages(children: int) -> int:
    command = [sys.executable, "-c", PROGRAM, str(children)]
    return int(subprocess.run(command, capture_output=True, check=True, timeout=120).stdout)


@pytest.mark.slow
def test_the_pages_of_modules_stay_shared_with_many_children() -> None:
    """If a new Python fails this, its functions for immortal objects have changed."""
    assert copied_pages(MANY_CHILDREN) < copied_pages(1) / 10


UNUSUAL_PYTHON = """
import ctypes, resource, sys, sysconfig
from shoal.system.machine.shared_heap import MANY_CHILDREN, prepare_for_fork

resource.setrlimit(resource.RLIMIT_AS, (512 << 20, 512 << 20))
{change}
prepare_for_fork(MANY_CHILDREN)
# Unlike getrusage(), this leaves out the peak of the process that has started this one.
peak_kib = open("/proc/self/status").read().partition("VmHWM:")[2].split()[0]
print(sys._is_immortal(ctypes), int(peak_kib) >> 10)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "change", "is_immortal"),
    [
        (["-X", "dev"], "", True),
        ([], "ctypes.pythonapi = ctypes.PyDLL('libm.so.6')", False),
        ([], "sysconfig.get_config_vars()['Py_GIL_DISABLED'] = 1", False),
    ],
    ids=["debug allocator", "no symbols", "free-threaded"],
)
def test_an_unusual_python_is_safe(options: list[str], change: str, is_immortal: bool) -> None:
    command = [sys.executable, *options, "-c", UNUSUAL_PYTHON.format(change=change)]
    said, peak_mib = subprocess.run(command, capture_output=True, check=True, timeout=120).stdout.split()
    assert (said == b"True") == is_immortal
    assert int(peak_mib) < 250
