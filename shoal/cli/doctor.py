"""The checks of `shoal doctor`. Each tries a feature on this machine, and says how to fix what is missing."""

import asyncio
import io
import platform
import shutil
import tempfile
from collections.abc import Callable, Mapping
from contextlib import closing, redirect_stderr
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from shoal.cluster.address_blocks import reserve_address_block
from shoal.cluster.live import etcd_binary, fast_path
from shoal.cluster.record import ClusterError, home, make_private_directory
from shoal.course.maelstrom.programs import node_js
from shoal.course.maelstrom.programs.compiled import go, java, rust
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.docker import downloads
from shoal.docker.compose.program import compose_binary
from shoal.engines.guest.kernel.build import check_kernel_can_be_built, kernel_cache_entry
from shoal.engines.guest.kernel.source import KernelSource
from shoal.engines.guest.modes import why_no_fast_mode
from shoal.engines.simulator.kernel.fork_server import ForkServer
from shoal.node.builtin_images.root_trees import IMAGES_CACHE, prepare_builtin_images
from shoal.node.edge.fast_path.rules import SLOWER
from shoal.node.edge.oci.probe import (
    check_data_folder_support,
    check_real_container_support,
    probe_limitable_resources,
)
from shoal.node.errors import NodeError
from shoal.node.keeper.disk.requests import check_fuse_device
from shoal.node.runtime import catalogue
from shoal.node.runtime.runtime import Limit
from shoal.scenario.files.node_settings import has_internet
from shoal.system.advice.packages import LinuxDistribution, install_command
from shoal.system.advice.suggestions import DEFAULT_CLUSTER, suggested_command
from shoal.system.linux.root_advice import is_in_image
from shoal.system.machine.architecture import why_no_guest_kernel
from shoal.system.machine.installation import manual_page
from shoal.system.machine.program_versions import (
    ProgramVersionUnknown,
    format_version,
    parse_version,
    read_program_version,
    read_program_version_text,
)

DOCKER_MIN = 20, 10
CRUN_TESTED, CRUN_COMPLETE = (0, 17), (1, 8)
"""The oldest crun that is tested, and the oldest that is not known to ignore any option."""
NEWER_CRUN = "put a newer one on your PATH, from https://github.com/containers/crun/releases"
JAIL_GAPS = {"proc": "no /proc", "users": "no user namespace for each program"}
OPTIONS: Mapping[str, Limit] = {"-m": "memory", "--cpus": "cpu", "--pids-limit": "pids"}
"""The resource limit options of `docker run`, and the cgroup controller that each needs."""


@dataclass(frozen=True, slots=True)
class DoctorCheckResult:
    """The result of one check. If something is missing, ``text`` includes the command that fixes it."""

    level: Literal["ok", "warning", "missing"]
    """The level "warning" means that Shoal works, but some feature is unavailable."""
    text: str


def _check_python() -> DoctorCheckResult:
    return DoctorCheckResult("ok", f"{platform.python_version()} on {LinuxDistribution.current().name}")


def _check_etcd() -> DoctorCheckResult:
    try:
        downloads.forget_failed_downloads()  # also that of Compose, which is checked later
        choice = etcd_binary.choose_etcd_binary()
        etcd_binary.find_binary("etcdctl")
    except (etcd_binary.EtcdFailed, OSError) as error:
        return DoctorCheckResult("missing", str(error))
    return DoctorCheckResult("ok", f"{format_version(choice.version)} at {choice.path}")


def _check_docker() -> DoctorCheckResult:
    install = install_command("docker-cli")
    if shutil.which("docker") is None:
        return DoctorCheckResult("missing", f"the command docker is not installed: {install}")
    try:
        version = read_program_version_text("docker")
    except ProgramVersionUnknown as error:
        return DoctorCheckResult("missing", f"the command docker does not work ({error}): {install}")
    if parse_version(version) < DOCKER_MIN:
        needed = f"Shoal needs {format_version(DOCKER_MIN)}"
        return DoctorCheckResult(
            "missing", f"the command docker has version {version}, and {needed}: {install}"
        )
    return DoctorCheckResult("ok", version)


def _check_compose() -> DoctorCheckResult:
    try:
        command, version = compose_binary.find_compose()
    except compose_binary.ComposeNotFound as error:
        return DoctorCheckResult("warning", str(error))
    found = f"{format_version(version) or 'a build without a version number'}, as {' '.join(command)}"
    if command in (compose_binary.PLUGIN, compose_binary.STANDALONE):
        return DoctorCheckResult("ok", found)
    how = compose_binary.plugin_install_command(command[0])
    return DoctorCheckResult("ok", f'{found}. To type "docker compose" yourself, first run: {how}')


def _check_crun() -> DoctorCheckResult:
    if (path := shutil.which("crun")) is None:
        return DoctorCheckResult("missing", f"the command crun is not installed: {install_command('crun')}")
    try:
        version = read_program_version(path)
    except ProgramVersionUnknown as error:
        return DoctorCheckResult("missing", f"{error}: {install_command('crun', again=True)}")
    found = f"{format_version(version)} at {path}"
    if version < CRUN_TESTED:
        return DoctorCheckResult(
            "warning", f"{found} is older than any tested, {format_version(CRUN_TESTED)}: {NEWER_CRUN}"
        )
    if version < CRUN_COMPLETE:
        gaps = "may ignore --domainname, and create no working directory in a tmpfs"
        return DoctorCheckResult(
            "warning", f"{found} runs containers, but {gaps}. If you need that: {NEWER_CRUN}"
        )
    return DoctorCheckResult("ok", found)


def _check_node_js() -> DoctorCheckResult:
    """Check that a suitable Node.js is installed. Only JavaScript needs it, so problems are just warnings."""
    try:
        version = node_js.require_supported_version(path := node_js.find())
    except StartError as error:
        return DoctorCheckResult("warning", str(error))
    return DoctorCheckResult("ok", f"{format_version(version)} at {path}")


def _check_compiler(toolchain: Callable[[], tuple[Path, str]]) -> DoctorCheckResult:
    """Check that a compiler is installed, by calling ``toolchain`` to get its folder and version.

    A missing compiler is only a warning, because Shoal needs it only to test programs in that language.
    """
    try:
        root, version = toolchain()
    except StartError as error:
        return DoctorCheckResult("warning", str(error))
    return DoctorCheckResult("ok", f"{version} at {root}")


def _check_jails() -> DoctorCheckResult:
    try:
        with redirect_stderr(io.StringIO()), closing(ForkServer(preloaded=())) as server:  # hide its warning
            missing = server.missing
    except (NodeError, OSError) as error:
        return DoctorCheckResult("missing", f"Python programs cannot run on virtual time: {error}")
    if "files" in missing:
        effect = "Python programs cannot run in simulations, and submissions are graded only with --trust"
        return DoctorCheckResult("missing", f"{effect}: {missing['files']}")
    if missing:
        gaps = "; ".join(f"{JAIL_GAPS.get(part, f'no {part}')} ({why})" for part, why in missing.items())
        return DoctorCheckResult("warning", f"programs run in jails, but with {gaps}")
    return DoctorCheckResult("ok", "each program on virtual time has its own files, processes and network")


def _check_free_loopback_subnet() -> DoctorCheckResult:
    try:
        claimed = reserve_address_block()
    except ClusterError as error:
        return DoctorCheckResult("missing", str(error))
    claimed.held.close()
    return DoctorCheckResult("ok", f"127.0.{claimed.block}.0/24 is free")


def _check_real_programs() -> DoctorCheckResult:
    try:
        make_private_directory(home())
        with tempfile.TemporaryDirectory(dir=home(), prefix="doctor-", ignore_cleanup_errors=True) as folder:
            notice = asyncio.run(check_real_container_support(Path(folder), IMAGES_CACHE))
    except (ClusterError, NodeError, OSError) as error:
        return DoctorCheckResult("missing", f"containers run stub programs only. {error}")
    return DoctorCheckResult("warning", notice) if notice else DoctorCheckResult("ok", "containers run them")


def _check_images() -> DoctorCheckResult:
    may_download = has_internet()
    if missing := prepare_builtin_images(IMAGES_CACHE, downloads=may_download):
        cause = [] if may_download else ["SHOAL_NODE_INTERNET forbids downloads"]
        return DoctorCheckResult("warning", "; ".join([*cause, *missing]))
    return DoctorCheckResult("ok", f"all {len(catalogue.IMAGES)} are ready, also without the internet")


def _check_fast_path() -> DoctorCheckResult:
    with tempfile.TemporaryDirectory(prefix="shoal-doctor-") as folder:
        reason = fast_path.describe_fast_path_limits(Path(folder))
    if not reason:
        return DoctorCheckResult(
            "ok", "containers use the kernel fast path, also under delay, loss and bandwidth"
        )
    reason = reason.strip().partition("\n")[0]  # nft goes on with the rule, and marks a place in it
    if reason.startswith(SLOWER):
        return DoctorCheckResult("warning", reason)
    if "libnftables" in reason:
        reason = f"nftables is not installed: {install_command('nftables')}"
    elif LinuxDistribution.current().is_wsl:
        reason = f"Microsoft's kernel for WSL 2 lacks CONFIG_NFT_FWD_NETDEV ({reason})"
    elif "Could not process rule" in reason:
        reason = f"it needs a kernel with CONFIG_NF_TABLES_NETDEV and CONFIG_NFT_FWD_NETDEV ({reason})"
    return DoctorCheckResult(
        "warning", f"there is no kernel fast path, so traffic between containers is slower: {reason}"
    )


def _check_resource_limits() -> DoctorCheckResult:
    try:
        with tempfile.TemporaryDirectory(dir=home(), prefix="doctor-", ignore_cleanup_errors=True) as folder:
            found = asyncio.run(probe_limitable_resources(Path(folder), IMAGES_CACHE))
    except NodeError, OSError:  # the "real programs" check reports the reason
        return DoctorCheckResult("warning", "not checked, because no real programs run")
    if missing := [option for option, limit in OPTIONS.items() if limit not in found]:
        needs = "that needs systemd and cgroup version 2"
        how = (
            f". {manual_page('reference/install.md')} says how WSL 2 gets them"
            if LinuxDistribution.current().is_wsl
            else ""
        )
        if is_in_image():
            how = ", which Shoal's image cannot offer"
        return DoctorCheckResult("warning", f"docker run ignores {', '.join(missing)}: {needs}{how}")
    return DoctorCheckResult("ok", f"docker run supports {', '.join(OPTIONS)}")


def _check_disk_faults() -> DoctorCheckResult:
    gap = "on a live cluster, real programs get no power failures and no disk faults"
    try:
        check_fuse_device()
        make_private_directory(home())
        with tempfile.TemporaryDirectory(dir=home(), prefix="doctor-", ignore_cleanup_errors=True) as folder:
            asyncio.run(check_data_folder_support(Path(folder), IMAGES_CACHE))
    except (NodeError, OSError) as error:
        return DoctorCheckResult("warning", f"{gap}: {error}")
    return DoctorCheckResult(
        "ok", "data folders of real programs can lose power, and be slow, full or failing"
    )


def _check_guest_kernel() -> DoctorCheckResult:
    if reason := why_no_guest_kernel():
        commands = (
            f'"{suggested_command("play")}" or "{suggested_command("lab start --live", DEFAULT_CLUSTER)}"'
        )
        return DoctorCheckResult("warning", f"{reason}: run real programs in real time, with {commands}")
    source = KernelSource.from_environment()
    if (kernel := kernel_cache_entry(source)).executable_path.exists():
        if reason := why_no_fast_mode(kernel):
            return DoctorCheckResult("warning", f"it runs in its safe mode, which is slower: {reason}")
        return DoctorCheckResult("ok", f"Linux {kernel.version} plays real programs from a seed")
    try:
        check_kernel_can_be_built()
        source.check_is_available(downloads=has_internet())
    except NodeError as error:
        return DoctorCheckResult("warning", f"real programs cannot run on virtual time: {error}")
    return DoctorCheckResult(
        "ok", "it is built when real programs first need it, in 15 to 20 CPU minutes on a slow machine"
    )


CHECKS: Mapping[str, Callable[[], DoctorCheckResult]] = {
    "python": _check_python,
    "etcd": _check_etcd,
    "docker command": _check_docker,
    "compose": _check_compose,
    "addresses": _check_free_loopback_subnet,
    "crun": _check_crun,
    "real programs": _check_real_programs,
    "jails": _check_jails,
    "node.js": _check_node_js,
    "go": lambda: _check_compiler(go.find_toolchain),
    "java": lambda: _check_compiler(java.find_toolchain),
    "rust": lambda: _check_compiler(rust.find_toolchain),
    "traffic": _check_fast_path,
    "images": _check_images,
    "limits": _check_resource_limits,
    "disks": _check_disk_faults,
    "guest kernel": _check_guest_kernel,
}
"""The checks by name. Each depends only on earlier ones."""
