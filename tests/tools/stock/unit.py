"""deploy/shoal-node.service, as it is and as docs/reference/cluster/machines.md extends it.

tests/tools/stock runs it as root.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.waiting import wait_until
from tests.tools.stock.shell import ALLOCATE, KILLED, keeper_groups, sh

SOCKET = Path("/run/shoal/docker.sock")


@pytest.fixture(scope="module", autouse=True)
def _unit() -> Iterator[None]:
    assert sh("hostname") == "stock", "these tests change the system: run python -m tests.tools.stock unit"
    # Without a network card, there is no address for `auto`.
    settings = "SHOAL_NODE_INTERNET=false\nSHOAL_NODE_UNDERLAY_ADDRESS=127.0.9.2\n"
    Path("/etc/shoal-node.env").write_text(settings)
    sh("systemctl enable --now /opt/shoal/deploy/shoal-node.service")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DOCKER_HOST", f"unix://{SOCKET}")
        yield
    print(sh("journalctl --unit shoal-node --output cat --lines 40"))


def test_the_unit_runs_real_programs_and_says_what_it_lacks() -> None:
    wait_until(SOCKET.exists, why="the node does not start")
    said = sh("docker run --name kept -m 32m alpine readlink /proc/self/exe")
    assert "/busybox" in said
    assert "Limitation discarded" in said
    assert "no user but root" in said
    assert "docs/reference/cluster/machines.md" in said
    assert "usermod" not in said
    assert "Function not implemented" in sh("docker run --rm -v data:/data alpine true", 125)


def test_with_a_user_of_its_own_it_has_limits_users_and_volumes() -> None:
    (block,) = re.findall(
        r"```bash\n(.*?)```", Path("docs/reference/cluster/machines.md").read_text(), re.DOTALL
    )
    sh(block)
    wait_until(SOCKET.exists, why="the node does not start")
    assert sh("docker start --attach kept").endswith("/busybox")
    sh("docker run --rm -v data:/data alpine touch /data/file")
    assert sh("docker run --rm --user 1000 alpine:built-in id -u") == "1000"
    sh(f"docker run --rm -m 32m alpine {ALLOCATE}", KILLED)


def test_a_stop_ends_the_containers() -> None:
    sh("docker run -d alpine sleep 9999")
    assert keeper_groups()
    sh("systemctl stop shoal-node")
    wait_until(lambda: not keeper_groups(), why="the containers do not end")
    assert "sleep 9999" not in sh("ps -eo args")
