"""CPython's own tests of its network modules pass inside a container, on virtual time.

They come with Python; Debian has them in a package of their own, such as libpython3.15-testsuite. The tables
say which ones fail here, and why. A table must be exact: a test that fails is in it, and a test that is in it
fails, if this version of Python has it.
"""

import importlib.util
import json
import sys
from pathlib import Path

import pytest

from tests.shoal.engines.simulator.kernel.conftest import Computers, Play
from tests.shoal.engines.simulator.play import Outcome

RUNNER = Path(__file__).with_name("own_tests.py").read_text()

PROCESSES = "it starts another process"
IPV6 = "it wants IPv6"
IN_C = "it looks at details of the objects in C that are replaced"

FAILS: dict[str, dict[str, str]] = {
    "test_httplib": {},
    "test_httpservers": {
        "CommandLineRunTimeTestCase.test_http_client": PROCESSES,
        "CommandLineRunTimeTestCase.test_https_client": PROCESSES,
        "ScriptTestCase.test_server_test_ipv6": IPV6,
    },
    "test_xmlrpc": {},
    "test_smtplib": {},
    "test_urllib2_localnet": {},
    "test_socketserver": {
        "ErrorHandlerTest.test_forking_handled": PROCESSES,
        "ErrorHandlerTest.test_forking_not_handled": PROCESSES,
        "SocketServerTest.test_ForkingTCPServer": PROCESSES,
        "SocketServerTest.test_ForkingUDPServer": PROCESSES,
        "SocketServerTest.test_ForkingUnixDatagramServer": PROCESSES,
        "SocketServerTest.test_ForkingUnixStreamServer": PROCESSES,
    },
    "test_selectors": {},
    "test_select": {
        "SelectTestCase.test_disallow_instantiation": IN_C,
        "SelectTestCase.test_select": PROCESSES,
    },
    "test_poll": {"PollTests.test_poll2": PROCESSES},
    "test_threading_local": {},
    "test_queue": {},
    "test_thread": {},
    "test_asyncio.test_streams": {
        "StreamTests.test_read_all_from_pipe_reader": PROCESSES,
    },
    "test_asyncio.test_sock_lowlevel": {},
    "test_asyncio.test_locks": {},
    "test_asyncio.test_sendfile": {},
}
FAILS["test_thread"]["ThreadRunningTests.test_unraisable_exception"] = IN_C
NOT_BEGUN: dict[str, dict[str, str]] = {
    "test_queue": {
        "PySimpleQueueTest.test_many_threads_nonblock": "it waits 10 microseconds a million times",
        "PySimpleQueueTest.test_many_threads_timeout": "it waits 10 microseconds a million times",
    },
    "test_thread": {"TestForkInThread.test_forkinthread": "it waits for ever for a process of its own"},
}
"""Tests that would not come to an end."""


@pytest.fixture(scope="session")
def standard_tests() -> None:
    """Whether this Python has its own tests."""
    if importlib.util.find_spec("test.test_httplib") is None:
        package = f"libpython3.{sys.version_info.minor}-testsuite"
        pytest.skip(f"Python's own tests are missing: install the package {package}")


@pytest.mark.usefixtures("standard_tests")
@pytest.mark.parametrize("module", FAILS)
@pytest.mark.release
def test_pythons_own_tests_pass(play_programs: Play, module: str) -> None:
    async def story(computers: Computers) -> Outcome:
        return await computers.run("node-1", RUNNER, f"test.{module}", *NOT_BEGUN.get(module, ()))

    outcome = play_programs(story)
    assert isinstance(outcome, Outcome)
    last = outcome.text.rstrip().rpartition("\n")[2]
    assert last.startswith("{"), outcome.text[-4000:]
    told = json.loads(last)
    source = Path(importlib.util.find_spec(f"test.{module}").origin).read_text()
    failing = [name for name in FAILS[module] if f"def {name.partition('.')[2]}(" in source]
    assert told["failed"] == sorted(failing), outcome.text[-20_000:]
    assert told["passed"], f"Python {sys.version} has no such tests"
