"""Finds out by trying what Shoal can do on this machine, and names the command that gets what is missing."""

from __future__ import annotations

import asyncio
import platform
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from shoal.launch import fabric
from shoal.launch.address_blocks import claim
from shoal.launch.cluster import ClusterError, home, make_directory
from shoal.launch.etcd import EtcdFailed, find_binary
from shoal.node.edge.oci.root_trees import IMAGES_CACHE, prepare_all
from shoal.node.edge.oci.trial import find_limits, run_one
from shoal.node.errors import NodeError
from shoal.node.runtime import catalogue
from shoal.node.runtime.runtime import Limit

DOCKER_MIN = 20, 10
COMMAND_S = 10.0
OPTIONS: Mapping[str, Limit] = {"-m": "memory", "--cpus": "cpu", "--pids-limit": "pids"}
"""The limits that users ask for, and what each needs."""


@dataclass(frozen=True, slots=True)
class Finding:
    """What one check has found: a sentence. It names the command that helps, if anything is missing."""

    level: Literal["ok", "warning", "missing"]
    """"warning": Shoal works, but not everything does."""
    text: str


def _python() -> Finding:
    return Finding("ok", platform.python_version())


def _etcd() -> Finding:
    try:
        return Finding("ok", _output(str(find_binary()), "--version").partition("\n")[0])
    except (EtcdFailed, OSError, subprocess.SubprocessError) as error:
        return Finding("missing", str(error))


def _docker() -> Finding:
    install = "sudo apt install docker-cli (Debian 12 and Ubuntu: docker.io)"
    if shutil.which("docker") is None:
        return Finding("missing", f"the command docker is not installed: {install}")
    try:
        version = _output("docker", "--version").removeprefix("Docker version ").partition(",")[0]
        major, minor, *_ = (int(part) for part in version.split(".")[:2])
    except (OSError, ValueError, subprocess.SubprocessError) as error:
        return Finding("missing", f"the command docker does not work ({error}): {install}")
    if (major, minor) < DOCKER_MIN:
        return Finding(
            "missing", f"the command docker has version {version}, and Shoal needs 20.10: {install}"
        )
    return Finding("ok", version)


def _output(*command: str) -> str:
    """The output of a command, without blanks around it."""
    done = subprocess.run(  # noqa: S603 - a fixed command
        command, capture_output=True, text=True, timeout=COMMAND_S, check=True, stdin=subprocess.DEVNULL
    )
    return done.stdout.strip()


def _addresses() -> Finding:
    try:
        claimed = claim()
    except ClusterError as error:
        return Finding("missing", str(error))
    claimed.held.close()
    return Finding("ok", f"127.0.{claimed.block}.0/24 is free")


def _real_programs() -> Finding:
    try:
        make_directory(home())
        with tempfile.TemporaryDirectory(dir=home(), prefix="doctor-", ignore_cleanup_errors=True) as folder:
            notice = asyncio.run(run_one(Path(folder), IMAGES_CACHE))
    except (ClusterError, NodeError, OSError) as error:
        return Finding("missing", f"containers run small simulated programs only. {error}")
    return Finding("warning", notice) if notice else Finding("ok", "containers run them")


def _images() -> Finding:
    if lacking := prepare_all(IMAGES_CACHE):
        return Finding("warning", "; ".join(lacking))
    return Finding("ok", f"all {len(catalogue.IMAGES)} are ready, also without the internet")


def _direct_traffic() -> Finding:
    with tempfile.TemporaryDirectory(prefix="shoal-doctor-") as folder:
        obstacle = fabric.try_out(Path(folder))
    if obstacle:
        return Finding(
            "warning", f"containers talk only through the simulated hosts, which is slower: {obstacle}"
        )
    return Finding("ok", "containers talk at the speed of the kernel, until somebody looks on")


def _limits() -> Finding:
    try:
        with tempfile.TemporaryDirectory(dir=home(), prefix="doctor-", ignore_cleanup_errors=True) as folder:
            found = asyncio.run(find_limits(Path(folder), IMAGES_CACHE))
    except (NodeError, OSError):  # the check of real programs says why
        found = ()
    if lacking := [option for option, limit in OPTIONS.items() if limit not in found]:
        return Finding(
            "warning", f"docker run ignores {', '.join(lacking)}: that needs systemd and cgroup version 2"
        )
    return Finding("ok", f"docker run knows {', '.join(OPTIONS)}")


CHECKS: Mapping[str, Callable[[], Finding]] = {
    "python": _python,
    "etcd": _etcd,
    "docker command": _docker,
    "addresses": _addresses,
    "real programs": _real_programs,
    "traffic": _direct_traffic,
    "images": _images,
    "limits": _limits,
}
"""The checks by what they look at, in an order in which each needs only those before it."""
