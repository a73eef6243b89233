"""Accepted failures and the first start, with the FUSE data folders of a live cluster and of the guest."""

import pytest

from tests.shoal.engines.search.searches import SET, as_json, scenario_file

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800), pytest.mark.usefixtures("namespaces")]
TRAFFIC = [SET | {"every": "100ms"}]


@pytest.fixture(params=["live", pytest.param("guest", marks=pytest.mark.release)])
def command(request):
    if request.param == "live":
        request.getfixturevalue("fuse")
        return ["play"]
    request.getfixturevalue("guest_kernel")
    return ["sim", "--guest"]


@pytest.mark.release
def test_search_gets_past_the_files_of_the_first_start(tmp_path, command):
    chaos = [{"containers": ["db"], "until": "3s", "without": ["kill", "crash-point", "pause", "restart"]}]
    file = scenario_file(tmp_path, "unsynced-id", chaos=chaos, traffic=TRAFFIC, settle="5s")
    failed = as_json(*command, file, "--seeds", "0,8,16,24")
    failure = failed["failures"][0]
    assert "just after the very first start, which had not synced /data/id." in failure["text"]
    again = as_json(*command, file, "--seed", failed["seed"], "--accept", failure["id"])
    assert (again["verdict"], again["detour"]["is_installed"]) == ("passed", True)
    assert "power-failure" in again["coverage"]["effective_kinds"]
