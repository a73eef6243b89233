"""An encrypted overlay between real containers: transfers, a firewall, and a capture that tshark decrypts."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cluster.record import Cluster
from tests.e2e.conftest import Docker
from tests.e2e.test_shoal_capture import Shoal, end
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long

DECRYPT = ("-o", "esp.enable_encryption_decode:TRUE", "-o", "esp.enable_authentication_check:TRUE")


@pytest.fixture
def safe(docker: Docker) -> Iterator[None]:
    """vault on node-1 and clerk on node-2, in the encrypted network safe."""
    assert (
        docker("node-1", "network", "create", "-d", "overlay", "--attachable", "-o", "encrypted", "safe").code
        == 0
    )
    for node, name in (("node-1", "vault"), ("node-2", "clerk")):
        assert (
            docker(node, "run", "-d", "--name", name, "--network", "safe", "alpine", "sleep", "9999").code
            == 0
        )
    yield
    docker("node-1", "rm", "-f", "vault")
    docker("node-2", "rm", "-f", "clerk")
    docker("node-1", "network", "rm", "safe")


def test_tshark_reads_a_capture_only_with_the_keys(
    cluster: Cluster, docker: Docker, safe: None, tshark: str, tmp_path: Path
) -> None:
    def pings() -> bool:
        return docker("node-2", "exec", "clerk", "ping", "-c", "1", "-W", "2", "vault").code == 0

    def tunnelled(*options: str, keys: Path) -> list[str]:
        fields = [word for name in ("frame.protocols", "esp.icv_good") for word in ("-e", name)]
        command = [
            tshark,
            "-r",
            path,
            *options,
            "-Y",
            'frame.interface_name contains "tunnel"',
            "-T",
            "fields",
            *fields,
        ]
        environment = {**os.environ, "WIRESHARK_CONFIG_DIR": str(keys)}
        said = subprocess.run(command, capture_output=True, text=True, check=True, env=environment).stdout
        return said.replace("True", "1").splitlines()

    shoal, path, keys = Shoal(cluster.name), tmp_path / "sealed.pcapng", tmp_path / "esp_sa"
    assert pings()
    capture = shoal.capture(path, "all", "--network", "safe", "--esp-keys", str(keys), "icmp")
    assert pings()
    assert f"2 ESP keys added to {keys}" in end(capture)
    assert keys.stat().st_mode & 0o777 == 0o600
    assert tunnelled(keys=tmp_path / "none") == ["eth:ethertype:ip:esp\t"] * 4
    assert (
        tunnelled(*DECRYPT, keys=tmp_path)
        == ["eth:ethertype:ip:esp:udp:vxlan:eth:ethertype:ip:icmp:data\t1"] * 4
    )

    keys.chmod(0o644)
    refused = shoal.start("capture", "all", "-w", str(path), "--esp-keys", str(keys))
    assert "others could read the keys" in refused.communicate(timeout=TIMEOUT_S)[1]

    try:
        shoal.run("chaos", "partition", "--port", "4789", "--protocol", "udp")
        assert pings()
        shoal.run("chaos", "partition", "node-1", "node-2", "--protocol", "esp", "--plane", "data")
        assert not pings()
    finally:
        shoal.run("chaos", "heal")


def test_a_large_transfer_arrives_whole_through_the_switchboards(
    cluster: Cluster, docker: Docker, safe: None
) -> None:
    shoal = Shoal(cluster.name)
    assert (
        docker(
            "node-1",
            "exec",
            "-d",
            "vault",
            "nc",
            "-l",
            "-p",
            "99",
            "-e",
            "head",
            "-c",
            "5000000",
            "/dev/zero",
        ).code
        == 0
    )
    wait_until(
        lambda: ":99 " in docker("node-1", "exec", "vault", "netstat", "-ltn").out, why="nc does not listen"
    )
    shoal.run(
        "chaos", "delay", "1ms", "--jitter", "0.1ms", "--plane", "data", "--for", "5m"
    )  # not in the kernel
    try:
        assert docker("node-2", "exec", "clerk", "sh", "-c", "nc vault 99 | wc -c").out.strip() == "5000000"
    finally:
        shoal.run("chaos", "heal")
