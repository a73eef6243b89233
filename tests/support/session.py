"""The rules of every test session: what a test may ask of the machine, and that nothing stays behind.

A test that needs a part which pip cannot bring asks for it by fixture, and skips with a sentence that
names the package. With SHOAL_NO_SKIPS=1, as in CI, every skip is a failure. SHOAL_NO_SKIPS=readme permits
those that the README's packages cannot prevent. When the session is over, no process that it started may
still run.
"""

import contextlib
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from shoal.engines.guest.kernel.build import find_or_build_kernel
from shoal.engines.guest.kernel.source import KernelSource
from shoal.engines.progress import Progress
from shoal.engines.simulator.kernel.fork_server import get_or_start_fork_server
from shoal.node.keeper import user_ids
from shoal.node.keeper.disk.requests import check_fuse_device
from shoal.system.linux.crun import PERMITTED
from tests.support import readme
from tests.support.collection import OLD_DOCKER, is_worker
from tests.support.debian import cache
from tests.support.waiting import outside_time_limit
from tests.support.warm_command import serve_warm_command

MARK = "SHOAL_TEST_SESSION"
"""In the environment of every process that a test starts, and of its children."""

ENDING_S = 3.0
"""How long processes that have been told to end may take after the last test."""

MACHINE_FAULT = "this machine's kernel answers no pings"
"""A skip for this reason stays one even in CI: nothing can be installed against it. The kernel has one
small buffer for the ICMP of all namespaces, and packets stuck in anybody's slow queue fill it."""

NEEDS_ROOT = "run it as root"
"""An ordinary user skips such a test, whatever SHOAL_NO_SKIPS says."""
NEEDS_USER = "run it as an ordinary user"
"""Root skips such a test in the same way. CI runs `make test` without root."""

LEFT_BEHIND = pytest.StashKey[dict[int, str]]()
WARM_COMMAND = pytest.StashKey[contextlib.ExitStack]()

# A shell lets commands in the background ignore Ctrl-C. Programs that tests start would do so, too.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# Machines that run tests are shared and slow at times: how long an example took says nothing here.
settings.register_profile(
    "shoal",
    deadline=None,
    derandomize="CI" in os.environ,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("shoal")


@pytest.fixture(autouse=True)
def _process_stays_as_it_was() -> Iterator[None]:
    """Fail a test that changes what later tests inherit. Otherwise, chance decides which of them fail."""
    before = _inherited()
    yield
    assert _inherited() == before, "the test has changed the process in which all later tests run"


def _inherited() -> dict[str, object]:
    status = Path("/proc/self/status").read_text()
    return {"umask": status.partition("Umask:")[2].split()[0], "processors": os.sched_getaffinity(0)}


@pytest.fixture(scope="session")
def docker_cli() -> str:
    """Path of the real docker command."""
    return need_command("docker", "docker-cli (Debian 12 and older, Ubuntu: docker.io)")


@pytest.fixture(scope="session")
def crun() -> str:
    """Path of the distribution's crun."""
    if not os.path.exists(PERMITTED):
        pytest.skip(f"{PERMITTED} is missing: install the package crun")
    return PERMITTED


@pytest.fixture(scope="session")
def curl() -> str:
    """Path of curl."""
    return need_command("curl", "curl")


@pytest.fixture(scope="session")
def iputils_ping() -> str:
    """Path of the machine's ping, which the image `host` has, too."""
    return need_command("ping", "iputils-ping")


@pytest.fixture(scope="session")
def tshark() -> str:
    """Path of tshark."""
    return need_command("tshark", "tshark")


@pytest.fixture(scope="session")
def faketime() -> Path:
    """The library that shows a process another time than the machine's (LD_PRELOAD)."""
    found = sorted(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    if not found:
        pytest.skip("libfaketime is missing: install the package faketime")
    return found[0]


@pytest.fixture(scope="session")
def node_js() -> str:
    """Path of Node.js, which runs JavaScript."""
    return need_command("node", "nodejs")


@pytest.fixture(scope="session")
def mosquitto() -> str:
    """Path of Debian's MQTT broker."""
    return need_command("mosquitto", "mosquitto")


@pytest.fixture(scope="session")
def mosquitto_sub() -> str:
    """Path of the command that subscribes."""
    return need_command("mosquitto_sub", "mosquitto-clients")


@pytest.fixture(scope="session")
def needs_root() -> None:
    """The right to make network namespaces and devices, and iproute2 to do it with."""
    need_command("ip", "iproute2")
    if os.geteuid() != 0:
        pytest.skip(f"this test makes network namespaces or acts as another user: {NEEDS_ROOT}")
    if subprocess.run(["unshare", "--net", "true"], capture_output=True).returncode != 0:
        pytest.skip("this test makes network namespaces, and here even root may not")


@pytest.fixture(scope="session")
def namespaces() -> None:
    """The right to make user and network namespaces with virtual interfaces, as root or not."""
    need_command("ip", "iproute2")
    attempt = ["unshare", "--map-root-user", "--net", "ip", "link", "add", "one", "type", "veth"]
    done = subprocess.run(attempt, capture_output=True, text=True)
    if done.returncode != 0:
        pytest.skip(f"this machine allows no network namespaces with veth interfaces: {done.stderr.strip()}")


@pytest.fixture(scope="session")
def fuse() -> None:
    """The device that data folders need. On some machines only root may open it."""
    try:
        check_fuse_device()
    except OSError as error:
        pytest.skip(f"{error}; or {NEEDS_ROOT}")


def build_guest_kernel(source: KernelSource | None = None) -> None:
    """Build the guest kernel unless it is cached. A command under test may not download its source."""
    with outside_time_limit():
        find_or_build_kernel(Progress(), downloads=True, source=source)


@pytest.fixture
def guest_kernel(crun: str) -> None:
    """Provide the guest kernel from its usual source."""
    build_guest_kernel()


@pytest.fixture(scope="session")
def further_ids() -> None:
    """Subordinate ids, with which containers have other users than root."""
    if remedy := user_ids.find().remedy:
        pytest.skip(f"containers of this user have only the user root: {remedy}")


@pytest.fixture(scope="session")
def jails() -> None:
    """Jails for users' programs. A test of a hostile program must ask for them: it would harm the machine."""
    if reason := get_or_start_fork_server(sys.executable).missing.get("files"):
        pytest.skip(f"this machine permits no jails: {reason}")


def need_command(name: str, package: str) -> str:
    """Return the path of a command, also of one that only root has on PATH. Skip the test without it."""
    path = shutil.which(name) or shutil.which(name, path="/usr/sbin:/sbin")
    if path is None:
        pytest.skip(f"the command {name} is missing: install the package {package}")
    return path


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """A test that skips, in its set-up or on its way."""
    report = yield
    _refuse_skip(report, has_real_containers="real" in getattr(item, "fixturenames", ()))
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """A module that skips itself."""
    report = yield
    _refuse_skip(report)
    return report


def _refuse_skip(
    report: pytest.TestReport | pytest.CollectReport, *, has_real_containers: bool = False
) -> None:
    rule = os.environ.get("SHOAL_NO_SKIPS")
    expected_to_fail = hasattr(report, "wasxfail")
    if not report.skipped or expected_to_fail or rule not in ("1", "readme"):
        return
    reason = str(report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr)
    if MACHINE_FAULT in reason or (NEEDS_ROOT if os.geteuid() else NEEDS_USER) in reason:
        return
    if rule == "readme" and not has_real_containers and _asks_for_more_than_readme(reason):
        return
    report.outcome = "failed"
    report.longrepr = f"{reason} (and SHOAL_NO_SKIPS={rule} makes that a failure)"


def _asks_for_more_than_readme(reason: str) -> bool:
    named = re.search(r"install the package (\S+)$", reason)
    return OLD_DOCKER in reason or (named is not None and named[1] not in readme.packages())


def pytest_configure(config: pytest.Config) -> None:
    """Mark what this session is going to start, and let it find `shoal`, as a user's terminal does.

    Its processes keep the modules that they compile, whatever the environment says: hundreds of them start.
    """
    if not is_worker(config):
        sys.dont_write_bytecode = False
        os.umask(0o022)  # tests expect modes; Debian 13 and Ubuntu give users 002
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
        os.environ["SHOAL_NODE_INTERNET"] = "false"  # tests that want it make one of their own
        os.environ["SHOAL_LOCAL_IMAGES"] = "false"  # tests use only engines that they have started
        os.environ["SHOAL_NODE_LAYER_STORE"] = str(cache() / "layers-of-tests")  # they prune
        os.environ[MARK] = secrets.token_hex(8)
        os.environ["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        server = config.stash[WARM_COMMAND] = contextlib.ExitStack()
        config.add_cleanup(server.close)
        server.enter_context(serve_warm_command())


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    """Fail the session for processes that outlive it, and end them."""
    if is_worker(session.config):
        return
    session.config.stash[WARM_COMMAND].close()
    deadline = time.monotonic() + ENDING_S
    while (left := processes_of_session(os.environ[MARK])) and time.monotonic() < deadline:
        time.sleep(0.05)
    session.config.stash[LEFT_BEHIND] = left
    for process in left:
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGKILL)
    if left and session.exitstatus in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    """Name what was left behind."""
    left = config.stash.get(LEFT_BEHIND, {})
    if left:
        terminalreporter.section("FAILED: processes left behind (ended now)", red=True)
        for process, command in left.items():
            terminalreporter.line(f"{process}  {command}")


def processes_of_session(mark: str) -> dict[int, str]:
    """Command lines by process id: whoever carries ``mark`` or descends from this process.

    The mark finds daemons, which have another parent by now; descent finds forks of this process, whose
    environment as the kernel shows it is the one from before the mark.
    """
    commands: dict[int, str] = {}
    parents: dict[int, int] = {}
    marked: set[int] = set()
    for folder in Path("/proc").glob("[0-9]*"):
        process = int(folder.name)
        try:
            state, parent = (folder / "stat").read_text().rpartition(")")[2].split()[:2]
            command = (folder / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
            environment = (folder / "environ").read_bytes()
        except FileNotFoundError, ProcessLookupError, PermissionError:
            continue  # gone meanwhile, or somebody else's
        if state != "Z" and "multiprocessing.resource_tracker" not in command:  # which ends with its parent
            commands[process], parents[process] = command, int(parent)
            if f"{MARK}={mark}".encode() in environment.split(b"\0"):
                marked.add(process)
    return {
        process: command
        for process, command in sorted(commands.items())
        if process != os.getpid() and (process in marked or _descends(process, os.getpid(), parents))
    }


def _descends(process: int, ancestor: int, parents: dict[int, int]) -> bool:
    while process in parents:
        process = parents[process]
        if process == ancestor:
            return True
    return False
