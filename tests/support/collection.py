"""Collects the tests quickly, marks them with what they need, and orders them for several processes."""

import contextlib
import functools
import gc
import importlib
import shutil
import zlib
from collections.abc import Generator
from importlib import resources
from pathlib import Path

import pytest
from hypothesis import given, settings, strategies

from shoal.system.machine.program_versions import read_program_version

DOCKER_VERSION = 28
OLD_DOCKER = f"install docker-ce-cli {DOCKER_VERSION} or newer"
NEEDS_NEW_DOCKER = resources.files("tests") / "support/needs-docker-28.txt"

LONGEST = (
    *("test_labs.py", "test_programs.py", "test_programs_under_test.py", "test_automatic_checks.py"),
    *("test_live_scenarios.py", "test_incident_pages.py", "test_pages.py", "test_try_findings.py"),
)
"""The files that take longest, and whose tests share no live cluster."""
TEST_PROCESSES = 4
"""How many processes `make test-all` runs side by side."""


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare the last phase of `make test-all` from importing hundreds of files that have no test for it."""
    is_test_file = collection_path.match("test_*.py")
    if is_test_file and config.option.markexpr.startswith("alone") and not _names_alone(collection_path):
        return True
    return None


@functools.cache
def _names_alone(file: Path) -> bool:
    return "mark.alone" in file.read_text()


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Mark tests with what they need, and with whom they have to share a process.

    Whoever uses such a fixture gets its marker, so that `-m "not root"` chooses, and counts as slow, as do
    tests of live clusters. Tests of one file stay together, and so do all that use the shared cluster: each
    process would start one of its own.

    Of several processes, those that come first get the tests of live clusters. They take longest, and the
    many short tests then keep all processes busy until the end.
    """
    if is_worker(config):
        items.sort(
            key=lambda item: {"images": 0, "e2e": 1}.get(
                item.path.parent.name, 3 - (item.path.name in LONGEST)
            )
        )
    _skip_for_old_docker(items)
    for item in items:
        if item.get_closest_marker("alone") and not _names_alone(item.path):
            raise pytest.UsageError(f"{item.nodeid} would never run: write pytest.mark.alone in its own file")
        if item.get_closest_marker("release") or item.get_closest_marker("alone"):
            item.add_marker(pytest.mark.long)
        slow = live = item.path.parent.name == "e2e"
        uses_cluster = live and "cluster" in getattr(item, "fixturenames", ())
        group = "images" if item.path.parent.name == "images" else str(item.path)
        if item.path.name in LONGEST and item.get_closest_marker("long"):
            # Split each test's cases, or one process would still work when the others are done.
            share = zlib.crc32(item.name.encode()) % TEST_PROCESSES
            group += f"{item.name.partition('[')[0]}-{share}"
        item.add_marker(pytest.mark.xdist_group("cluster" if uses_cluster else group))
        for fixture, marker in (("docker_cli", "docker_cli"), ("tshark", "tshark"), ("needs_root", "root")):
            if fixture in getattr(item, "fixturenames", ()):
                item.add_marker(marker)
                slow = True
        if slow:
            item.add_marker(pytest.mark.slow)


def _skip_for_old_docker(items: list[pytest.Item]) -> None:
    """Skip the cases that expect flags or messages of a newer docker command than the installed one."""
    docker = shutil.which("docker")
    if docker is None or (version := read_program_version(docker)[0]) >= DOCKER_VERSION:
        return
    listed = set(NEEDS_NEW_DOCKER.read_text().splitlines())
    reason = f"the docker command has version {version}: {OLD_DOCKER}"
    for item in items:
        # An id starts at pytest's rootdir: the clone under make, and otherwise tests/.
        if f"tests/{item.nodeid.removeprefix('tests/')}".partition("@")[0] in listed:
            item.add_marker(pytest.mark.skip(reason=reason))


@pytest.hookimpl(wrapper=True)
def pytest_collection(session: pytest.Session) -> Generator[None, object, object]:
    """Keep the garbage collector from looking again and again at modules and thousands of tests."""
    _start_hypothesis()
    gc.disable()
    try:
        _compile_own_share(session.config)
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def _compile_own_share(config: pytest.Config) -> None:
    """Import this worker's share of the test files, so that the other workers find them compiled.

    In a new clone, each worker would otherwise rewrite the assertions of all files, which takes 15 s.
    """
    if not is_worker(config) or config.args != ["tests"]:
        return
    number, count = int(config.workerinput["workerid"].removeprefix("gw")), config.workerinput["workercount"]
    for file in sorted(Path("tests").rglob("test_*.py"))[number::count]:
        with contextlib.suppress(
            Exception, pytest.skip.Exception
        ):  # the collection imports it again, and reports that
            importlib.import_module(".".join(file.with_suffix("").parts))


@settings(database=None)
@given(strategies.none())
def _start_hypothesis(_value: None) -> None:
    """Let Hypothesis register its rng. After gc.freeze, it finds no referrer on Python 3.14, and warns."""


def is_worker(config: pytest.Config) -> bool:
    return hasattr(config, "workerinput")
