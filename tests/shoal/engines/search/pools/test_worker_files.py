"""A worker on another machine notices that its copy of the project is not the user's."""

import pytest

from shoal.engines.search.pools.worker_files import digests_of_folder, find_outdated_file


@pytest.mark.parametrize(
    ("name", "is_outdated"),
    [("kv.py", True), ("rules.json", True), ("old.py", True), ("run.html", False), (".swap.py", False)],
)
def test_changed_files_and_further_code_count(tmp_path, name, is_outdated):
    for file in ("kv.py", "rules.json"):
        (tmp_path / file).write_text("1")
    wanted = digests_of_folder(str(tmp_path))
    (tmp_path / name).write_text("2")
    assert find_outdated_file(str(tmp_path), wanted) == (str(tmp_path / name) if is_outdated else "")
