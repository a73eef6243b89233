"""The names that a simulated power failure leaves."""

import random

from shoal.engines.simulator.kernel.durability import (
    ROOT,
    FileTree,
    apply_directory_entry_changes,
    files_after_power_failure,
)


def test_moves_of_directories_never_lose_a_synced_file():
    contents = {1: None, 2: None, 3: None, 4: b"synced"}
    before = {(ROOT, "a"): 1, (1, "b"): 2, (2, "c"): 3, (3, "file"): 4}
    now = {(ROOT, "b"): 2, (2, "c"): 3, (3, "a"): 1, (3, "file"): 4}  # mv a/b b; mv a b/c/a
    for seed in range(20):
        left = files_after_power_failure(
            FileTree(before, contents), FileTree(now, contents), {}, random.Random(seed)
        )
        assert {inode: content for _, inode, content in left} == contents


def test_a_directory_is_removed_only_after_its_file_has_moved_out():
    before, now = {(ROOT, "a"): 1, (1, "file"): 2}, {(ROOT, "file"): 2}
    assert apply_directory_entry_changes(before, now, lambda _: [(ROOT, "a")]) == now
