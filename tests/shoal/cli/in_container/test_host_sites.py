"""The variable SITES of compose.yaml, as the container of a host reads it."""

import pytest

from shoal.cli.in_container import host
from shoal.cluster.record import ClusterError
from shoal.node.config import NodeConfig


@pytest.fixture(autouse=True)
def user_files(tmp_path, monkeypatch):
    (tmp_path / "sites.yaml").write_text("sites: {eu: 2, us: 1}\nlinks: [{round_trip: 80ms}]\n")
    monkeypatch.setattr(host, "USER_FILES", tmp_path)


def test_a_host_gets_its_site(tmp_path):
    config = NodeConfig(name="node-3", directory=tmp_path).with_overrides(
        host._site_settings("node-3", "sites.yaml")
    )
    assert config.topology.round_trip_to_store_s("node-3") == 0.08


@pytest.mark.parametrize(
    ("name", "file", "error"),
    [("node-4", "sites.yaml", "node-4 lies in no site .* NODES=3"), ("node-1", "site.yaml", "did you mean")],
)
def test_a_host_says_why_it_does_not_start(name, file, error):
    with pytest.raises(ClusterError, match=error):
        host._site_settings(name, file)
