"""A search in the guest kernel varies Compose's variables, and its failure replays."""

import pytest

from tests.support.varied_project import write_project

pytestmark = pytest.mark.long


@pytest.mark.release
def test_a_search_reaches_the_second_value(sh):
    write_project(sh.folder)
    result = sh.sim("it.yaml --seeds 3-4", 1)
    assert (result["seed"], result["guest"]["has_repeated"]) == (4, True)
    assert "this seed has set MODE=PANIC" in result["notes"]
