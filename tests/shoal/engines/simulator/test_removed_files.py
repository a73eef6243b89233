"""The files of a removed container take no part in a later power failure."""

import random

from shoal.engines.simulator.kernel.container_files import ContainerDirectoryManager
from shoal.node.programs.files import InMemoryFileSystem


def test_a_host_can_be_killed_after_a_container_was_removed(tmp_path) -> None:
    folders, files = ContainerDirectoryManager(tmp_path, ()), InMemoryFileSystem()
    root, _ = folders.move_files_to_disk("gone", (), files)
    files.writable_layer.clear()
    folders.simulate_power_failure(random.Random(1))
    assert not root.exists()
