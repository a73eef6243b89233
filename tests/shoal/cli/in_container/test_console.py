"""The console of the Compose cluster, as far as it shows without an engine."""

import asyncio
import os
import socket
import subprocess
import time
from ipaddress import IPv4Network
from pathlib import Path

import pytest

from shoal.cli.in_container.cluster_keys import provide_keys
from shoal.cli.in_container.host_watcher import HostWatcher
from shoal.cli.in_container.published_ports import LocalhostPorts
from shoal.cli.in_container.user_files import prepare_python_environment
from shoal.node.edge.tls.x509 import certificate_info


def keys_for(subnet: str, folder: Path) -> dict[str, bytes]:
    provide_keys(folder / "own", folder / "hosts", folder / "etcd", IPv4Network(subnet), time.time())
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_only_the_console_has_the_keys_of_the_ca_and_the_operator(tmp_path):
    files = keys_for("172.18.0.0/28", tmp_path)
    handed_out = {name: content for name, content in files.items() if not name.startswith("own/")}
    assert not {files["own/authority/ca-key.pem"], files["own/bench/key.pem"]} & {*handed_out.values()}
    roles = {certificate_info(pem).subject.part for name, pem in handed_out.items() if "cert.pem" in name}
    assert roles == {"manager", "worker", "store"}


@pytest.mark.long
def test_certificates_change_only_with_the_subnet(tmp_path):
    first = keys_for("172.18.0.0/28", tmp_path)
    assert keys_for("172.18.0.0/28", tmp_path) == first
    moved = keys_for("172.19.0.0/28", tmp_path)
    assert moved["hosts/node-2/ca.pem"] == first["hosts/node-2/ca.pem"]
    for name in ("hosts/node-2/cert.pem", "etcd/etcd/cert.pem"):
        assert "172.19.0.9" in certificate_info(moved[name]).subject.addresses


async def test_localhost_leads_to_the_first_host_and_is_free_after_the_last():
    def tell_address(_reader, writer):
        writer.write(writer.get_extra_info("sockname")[0].encode())
        writer.close()

    with socket.create_server(("127.0.0.1", 0)) as probe:
        number = probe.getsockname()[1]
    hosts, ports = ["127.0.0.3", "127.0.0.2"], LocalhostPorts()
    async with await asyncio.start_server(tell_address, hosts, number):
        for host in hosts:
            ports.update(host, {("tcp", number)})
        for host in hosts:
            reader, writer = await asyncio.open_connection("127.0.0.1", number)
            assert await reader.read() == host.encode()
            writer.close()
            await writer.wait_closed()
            ports.update(host, set())
    socket.create_server(("127.0.0.1", number)).close()


@pytest.mark.parametrize("error", [socket.gaierror, socket.herror])
async def test_the_console_keeps_waiting_while_no_host_has_a_name(error, tmp_path, monkeypatch):
    def find_nothing(_name):
        raise error

    provide_keys(tmp_path / "cluster-keys", tmp_path, tmp_path, IPv4Network("172.18.0.0/30"), time.time())
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(socket, "gethostbyname_ex", find_nothing)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(HostWatcher().run(), 0.2)


@pytest.mark.slow
@pytest.mark.long
def test_pytest_prefers_the_users_packages_also_after_a_restart(tmp_path):
    prepare_python_environment(tmp_path / "venv")
    (packages,) = tmp_path.glob("venv/lib/*/site-packages")
    (packages / "click.py").write_text("IS_MINE = True")
    for link in tmp_path.glob("venv/bin/python*"):  # the next image has its Python elsewhere
        link.unlink()
        link.symlink_to("/nowhere/python3")
    prepare_python_environment(tmp_path / "venv")
    (tmp_path / "test_it.py").write_text("def test(): import click, yaml; assert click.IS_MINE")
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    subprocess.run([tmp_path / "venv/bin/pytest", "test_it.py"], cwd=tmp_path, env=environment, check=True)
