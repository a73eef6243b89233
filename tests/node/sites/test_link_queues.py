"""The file through which the nodes of one machine share the queues of their links."""

import pytest

from shoal.node.edge.link_queues import FILE_NAME, open_link_queues
from shoal.node.errors import Unavailable


def test_a_node_that_starts_later_sees_the_queues_of_the_others(tmp_path) -> None:
    first = open_link_queues(tmp_path)
    first[5] = 12.5
    second = open_link_queues(tmp_path)
    second[6] = 3.0
    assert (second[5], first[6], first[7]) == (12.5, 3.0, 0)


def test_the_times_of_an_earlier_boot_do_not_block_a_link(tmp_path) -> None:
    open_link_queues(tmp_path)[0] = 1e6
    with (tmp_path / FILE_NAME).open("r+b") as file:
        file.write(b"another boot")
    assert open_link_queues(tmp_path)[0] == 0


def test_a_directory_that_cannot_hold_the_file_is_named(tmp_path) -> None:
    with pytest.raises(Unavailable, match=f"{tmp_path}/absent/{FILE_NAME}, which cannot be used"):
        open_link_queues(tmp_path / "absent")
