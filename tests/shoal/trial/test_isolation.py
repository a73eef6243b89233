"""When a project gets further copies, and which ports they publish."""

import os
import signal
import socket
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from unittest import mock

import pytest

from shoal.cluster.folder_sync.client import FolderSync
from shoal.cluster.processes import ignore_interrupts
from shoal.docker.compose.binds import Bind
from shoal.docker.compose.project import DeployableComposeProject
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy import commands
from shoal.trial.live import hosting, sharing
from shoal.trial.live.own_servers import require_published_ports_free
from shoal.trial.options import TryCommandOptions
from tests.support.waiting import TIMEOUT_S


def first_copy(folder, copied_bytes=0, **options):
    return mock.Mock(
        copied_bytes=copied_bytes,
        engine=None,
        has_data_folders=True,
        sync=FolderSync(),
        project=DeployableComposeProject(published(), {}),
        scenario=mock.Mock(compose_files=(folder / "compose.yaml",)),
        options=TryCommandOptions(command=("pytest",), folder=str(folder), **options),
    )


@pytest.mark.parametrize(
    ("service", "is_writable", "reason"),
    [
        ({}, False, ""),
        ({}, True, "web can write to your uploads: add :ro, or use a volume"),
        ({"network_mode": "host"}, False, "web uses its host's network"),
        (
            {"volumes": [{"type": "volume", "source": "kept", "target": "/k"}]},
            False,
            "the volume kept is external",
        ),
    ],
)
def test_services_that_would_share_something_get_one_copy(service, is_writable, reason):
    model = {"name": "shop", "services": {"web": service}, "volumes": {"kept": {"external": True}}}
    binds = [Bind("web", Path.cwd() / "uploads", "/uploads", is_writable)]
    assert "".join(sharing.shared_by_services(DeployableComposeProject(model, {}), binds)) == reason


@pytest.mark.parametrize(
    ("report", "is_shared"), [("out/r.xml", False), ("../r.xml", True), ("link/r.xml", True)]
)
def test_a_junit_file_outside_the_private_folders_allows_one_copy(tmp_path, report, is_shared):
    (tmp_path / "link").symlink_to(tmp_path.parent)
    options = TryCommandOptions(command=("pytest", f"--junitxml={report}"), folder=str(tmp_path))
    assert any(report in reason for reason in sharing.shared_by_tests(options, [tmp_path])) == is_shared


@pytest.mark.parametrize(
    ("written", "is_shared"),
    [("inbox/a.csv", True), ("inbox/__pycache__/a", False), ("a", False), ("config", True)],
)
def test_tests_that_feed_a_service_through_a_mount_get_one_copy(tmp_path, written, is_shared):
    (tmp_path / "inbox/__pycache__").mkdir(parents=True)
    (tmp_path / written).touch()
    binds = [
        Bind("web", tmp_path / "inbox", "/inbox", is_writable=False),
        Bind("web", tmp_path / "config", "/config", is_writable=False),
    ]
    assert any(sharing.written_by_tests(binds, tmp_path, time.time() - TIMEOUT_S)) == is_shared
    assert not any(sharing.written_by_tests(binds, tmp_path, time.time() + 1))


def test_ctrl_c_works_again_after_the_clean_ups_of_two_copies_have_overlapped():
    handler, first, second = signal.getsignal(signal.SIGTERM), ExitStack(), ExitStack()
    first.enter_context(ignore_interrupts())
    second.enter_context(ignore_interrupts())
    first.close()
    assert signal.getsignal(signal.SIGTERM) != handler
    second.close()
    assert signal.getsignal(signal.SIGTERM) == handler


@pytest.mark.parametrize(
    ("idle_cores", "free_gib", "has_room"), [(1.5, 7, True), (0.2, 7, False), (1.5, 3, False)]
)
async def test_a_further_copy_needs_idle_cores_and_as_much_memory_as_the_first(
    monkeypatch, tmp_path, idle_cores, free_gib, has_room
):
    monkeypatch.setattr(hosting, "measure_idle_cores", mock.AsyncMock(return_value=idle_cores))
    monkeypatch.setattr(hosting, "available_memory_bytes", lambda: free_gib << 30)
    with ExitStack() as clusters:
        assert await hosting.LiveHosting(first_copy(tmp_path), clusters, 8 << 30).has_room() == has_room


def published(*ports):
    return {
        "name": "shop",
        "services": {"web": {"ports": [{"target": 80, "protocol": "tcp", **port} for port in ports]}},
    }


def test_a_further_copy_publishes_each_port_once_and_not_at_localhost():
    model = published(
        {"published": "8080", "host_ip": "127.0.0.1"},
        {"published": "8080", "host_ip": "::1"},
        {"published": "81"},
    )
    ports = hosting.without_localhost(model)["services"]["web"]["ports"]
    assert [(port["host_ip"], port["published"]) for port in ports] == [
        ("127.0.0.2", "8080"),
        ("127.0.0.2", "81"),
    ]


@pytest.mark.parametrize(
    ("address", "protocol"), [("127.0.0.1", "tcp"), ("::1", "tcp"), ("127.0.0.1", "udp")]
)
def test_a_published_port_that_another_program_has_is_refused(address, protocol):
    kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind) as other:
        try:
            other.bind((address, 0))
        except OSError:
            pytest.skip("this machine has no IPv6")
        if protocol == "tcp":
            other.listen()
        port = {"published": str(other.getsockname()[1]), "protocol": protocol}
        with pytest.raises(Unsupported, match="another program"):
            require_published_ports_free(DeployableComposeProject(published(port), {}), print)


def test_sudo_docker_leads_to_the_project_and_any_other_command_to_sudo(tmp_path, monkeypatch):
    for name in ("sudo", "docker"):
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$@" "$DOCKER_HOST"')
        (tmp_path / name).chmod(0o700)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.defpath}")
    monkeypatch.setattr(commands, "compose_command", lambda: commands.PLUGIN)
    variables = commands.write_commands(tmp_path / "commands", Path("/project.sock"))
    script = "unset DOCKER_HOST; sudo docker ps; sudo -E docker ps; sudo -E id"
    said = subprocess.check_output(["sh", "-c", script], env=variables, text=True)
    assert said.splitlines() == [*["docker ps unix:///project.sock"] * 2, "sudo -E id unix:///project.sock"]


@pytest.mark.parametrize(
    ("options", "bind", "reason"),
    [
        ({}, {}, ""),
        ({}, {"is_writable": True}, "web can write"),
        ({"test_report": "/srv/r.xml"}, {}, "copies would"),
        ({"test_report": "/srv/r.xml", "tester": "web"}, {}, ""),
        ({}, {"name": "inbox"}, "the tests write"),
    ],
)
def test_each_reason_for_one_copy_is_asked_for(tmp_path, options, bind, reason):
    first = first_copy(tmp_path, **options)
    first.real_binds = [
        Bind("web", tmp_path / bind.get("name", "src"), "/srv", bind.get("is_writable", False))
    ]
    (tmp_path / "inbox").touch()
    os.utime(tmp_path / "inbox", (0, time.time() + TIMEOUT_S))
    with ExitStack() as clusters:
        given = hosting.LiveHosting(first, clusters, 0).reason_for_one_copy()
    assert (given.startswith(reason), bool(given)) == (True, bool(reason))


@pytest.mark.parametrize(
    ("source", "tester", "mounted", "has_port", "reason"),
    [
        ("src", "", "tests", False, ""),
        ("../src", "", "tests", False, "web can write"),
        ("src", "web", "tests", False, "web can write"),
        ("src", "", "../cache", False, "the tests start a container that mounts"),
        ("src", "", "tests", True, "the tests start a container that publishes"),
    ],
)
def test_a_view_keeps_apart_only_the_mounts_within_its_folders(
    tmp_path, source, tester, mounted, has_port, reason
):
    first = first_copy(tmp_path, tester=tester)
    first.has_data_folders, first.engine = False, mock.Mock()
    first.real_binds = [Bind("web", (tmp_path / source).resolve(), "/srv", is_writable=True)]
    first.engine.engine.state = mock.Mock(
        mounted_paths={(tmp_path / mounted).resolve()}, shared_by_containers="publishes a port" * has_port
    )
    with ExitStack() as clusters:
        given = hosting.LiveHosting(first, clusters, 0).reason_for_one_copy()
    assert (given.startswith(reason), bool(given)) == (True, bool(reason))


async def test_a_further_copy_needs_room_for_its_private_copies(monkeypatch, tmp_path):
    monkeypatch.setattr(hosting, "SAMPLE_S", 0)
    monkeypatch.setattr(hosting, "measure_idle_cores", mock.AsyncMock(return_value=2))
    monkeypatch.setattr(hosting, "available_memory_bytes", lambda: 7 << 30)
    monkeypatch.setattr(hosting, "free_disk_bytes", lambda _: 5 << 30)
    with ExitStack() as clusters:
        for copied_gib, has_room in (2, True), (3, False):
            first = first_copy(tmp_path, copied_gib << 30)
            assert await hosting.LiveHosting(first, clusters, 8 << 30).has_room() == has_room
