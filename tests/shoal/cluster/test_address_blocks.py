"""Every cluster has a block of addresses of its own, whoever else starts one in the same moment."""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from shoal.cluster.address_blocks import preferred_block, reserve_address_block
from shoal.cluster.record import BLOCKS_MAX, ClusterError


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """No records at all: only the claims tell."""
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path))


def test_those_who_start_in_one_moment_get_different_blocks() -> None:
    with ThreadPoolExecutor(16) as starting:
        claims = list(starting.map(lambda _: reserve_address_block(last=True), range(16)))
    blocks = {claim.block for claim in claims}
    for claim in claims:
        claim.held.close()
    assert len(blocks) == 16
    assert min(blocks) > BLOCKS_MAX // 2, "the first ones are left to those who type their addresses"


def test_a_block_is_taken_until_the_last_process_that_inherited_it_ends() -> None:
    first = reserve_address_block(150)
    waiting = [sys.executable, "-c", "import sys; sys.stdin.read()"]
    with subprocess.Popen(waiting, stdin=subprocess.PIPE, pass_fds=(first.held.fileno(),)):
        first.held.close()
        with pytest.raises(ClusterError, match=r"another cluster uses the addresses 127\.0\.150\.0/24"):
            reserve_address_block(150)
    reserve_address_block(150).held.close()


def test_a_name_has_the_same_block_each_time_while_it_is_free() -> None:
    claims = [reserve_address_block(name=name) for name in ("lab", "lab", "other")]
    for claim in claims:
        claim.held.close()
    first, second, other = (claim.block for claim in claims)
    assert second == first + 1, "it was taken: the next one"
    assert other not in (first, second)
    again = reserve_address_block(name="lab")
    again.held.close()
    assert again.block == first
    assert preferred_block("default") == 0


def test_a_block_has_to_exist() -> None:
    with pytest.raises(ClusterError, match="--block 250 must be between 0 and 249"):
        reserve_address_block(250)
