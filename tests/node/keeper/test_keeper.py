"""The keeper of real containers: it starts in two ways, says what is missing, and leaves nothing behind."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.node.edge.keeper_client.start import KeeperStartFailure, explain_keeper_start_failure
from shoal.node.keeper.user_ids import find
from shoal.system.advice.packages import install_command
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S
from tests.tools.machines import NOBODY, on

ROOT = Path(__file__).parents[3]
AS_NOBODY = ("unshare", f"--map-user={NOBODY}", f"--map-group={NOBODY}")

TRY = """
import asyncio, pathlib, sys
sys.path.append(sys.argv[1])
from shoal.node.keeper.requests import FileRequestHandlers, NetworkRequestHandlers
from shoal.node.keeper.requests import ProgramRequestHandlers
from shoal.node.edge.keeper_client.connection import KeeperClient
from shoal.node.errors import NodeError

async def main():
    directory = pathlib.Path(sys.argv[2])
    try:
        keeper = await KeeperClient.start(directory)
    except NodeError as error:
        print("refused:", error)
        return
    eth0 = {"name": "eth0", "mac": "02:00:00:00:00:01", "mtu": 1500, "addresses": ["10.9.0.1/24"]}
    _, packets = await keeper.call_with_descriptors(NetworkRequestHandlers.open_packet_sockets, (), 60)
    await keeper.run_request(NetworkRequestHandlers.remove_network, name="never made")
    _, name_sockets = await keeper.call_with_descriptors(
        NetworkRequestHandlers.configure_network, (), 60, "one", [eth0], []
    )
    print("made:", len(name_sockets), len(packets), "remedy:", keeper.remedy)
    volume = directory / "volume"
    volume.mkdir()
    for number in range(5000):
        (volume / str(number)).touch()
    keeper.send_without_waiting(FileRequestHandlers.delete, directory=str(volume))
    await keeper.run_request(ProgramRequestHandlers.controllers)
    print("others wait:", not list(directory.glob("volume.*")))
    volume.mkdir()
    keeper.close()
    while list(directory.glob("volume.*")):
        await asyncio.sleep(0.01)
    volume.rmdir()
    print("left:", sorted(path.name for path in directory.iterdir()))

asyncio.run(main())
"""
"""Starts a keeper, and makes a network with an interface."""


def attempt(directory: Path, *before: str, path: str = "") -> str:
    """What an attempt to start a keeper prints. ``before`` is a command that starts the attempt."""
    with_path = ("env", f"PATH={path}") if path else ()
    command = [*before, *with_path, sys.executable, "-c", TRY, str(ROOT), str(directory)]
    done = subprocess.run(command, capture_output=True, text=True, cwd="/", timeout=TIMEOUT_S)
    return done.stdout + done.stderr


@pytest.mark.long
def test_an_ordinary_user_without_further_ids_gets_networks(
    tmp_path: Path, namespaces: None, crun: str
) -> None:
    said = attempt(tmp_path, *AS_NOBODY)
    assert "made: 2 8 remedy: sudo usermod --add-subuids " in said
    assert "others wait: False" in said
    assert "left: ['keeper.log']" in said


@pytest.mark.long
def test_crun_makes_the_namespaces_where_only_it_may(tmp_path: Path, namespaces: None, crun: str) -> None:
    said = attempt(tmp_path, *on("ubuntu-24.04"))
    assert "made: 2 8" in said
    assert "left: ['keeper.log']" in said


@pytest.mark.long
def test_the_error_of_crun_is_passed_on(tmp_path: Path, namespaces: None, crun: str) -> None:
    (tmp_path / "crun").write_text("#!/bin/sh\necho cgroups in hybrid mode not supported >&2; exit 1")
    (tmp_path / "crun").chmod(0o755)
    broken = ("unshare", "-rm", "sh", "-c", f'mount --bind {tmp_path}/crun {crun} && exec "$@"', "sh")
    said = attempt(tmp_path, *broken, *on("ubuntu-24.04"))
    assert "through crun: cgroups in hybrid mode not supported" in said


def test_a_system_that_forbids_user_namespaces_says_how_to_allow_them(
    tmp_path: Path, namespaces: None, crun: str
) -> None:
    said = attempt(tmp_path, *on("no-namespaces"))
    assert said == (
        "refused: this system forbids user namespaces: sudo sysctl user.max_user_namespaces=15000\n"
    )


@pytest.mark.parametrize("missing", ["crun", "ip"])
def test_a_missing_command_is_named(missing: str, tmp_path: Path, namespaces: None, crun: str) -> None:
    commands = tmp_path / "bin"
    commands.mkdir()
    for name in {"crun", "ip"} - {missing}:
        (commands / name).symlink_to(shutil.which(name) or "/missing")
    remedy = install_command("crun", "uidmap", "iproute2")
    said = attempt(tmp_path, *AS_NOBODY, path=str(commands))
    assert said == f"refused: the command {missing} is missing: {remedy}\n"


@pytest.mark.parametrize(
    ("failure", "setting", "expected"),
    [
        (KeeperStartFailure("veth", 95, "Unknown device type"), "", "sudo modprobe veth"),
        (KeeperStartFailure("overlay", 22, "Invalid argument"), "", "Linux 5.11"),
        (KeeperStartFailure("user namespace", 1, "not permitted"), "", "--security-opt seccomp=unconfined"),
        (
            KeeperStartFailure("namespaces", 1, "no"),
            "kernel/apparmor_restrict_unprivileged_userns=1",
            "/usr/bin/crun",
        ),
        (
            KeeperStartFailure("user namespace", 1, "no"),
            "kernel/unprivileged_userns_clone=0",
            "userns_clone=1",
        ),
    ],
)
def test_every_refusal_says_what_helps(
    failure: KeeperStartFailure, setting: str, expected: str, tmp_path: Path
) -> None:
    (tmp_path / "kernel").mkdir()
    if setting:
        name, _, value = setting.partition("=")
        (tmp_path / name).write_text(f"{value}\n")
    assert expected in explain_keeper_start_failure(failure, tmp_path)


def test_further_ids_are_asked_for_behind_those_of_others(tmp_path: Path) -> None:
    need_command("newuidmap", "uidmap")
    (tmp_path / "subuid").write_text("alice:100000:65536\n")
    ids = find(tmp_path)
    if os.geteuid() == 0:
        assert ids.users == ((0, 0, 1), (1, 300_001, 65_535)), "root needs nobody's permission"
    else:
        assert "--add-subuids 165536-231071" in ids.remedy
    (tmp_path / "subuid").write_text(f"{os.geteuid()}:200000:65536\n")
    (tmp_path / "subgid").write_text(f"{os.geteuid()}:500000:65536\n")
    ids = find(tmp_path)
    assert (ids.users[1], ids.groups[1]) == ((1, 200_000, 65_535), (1, 500_000, 65_535))
