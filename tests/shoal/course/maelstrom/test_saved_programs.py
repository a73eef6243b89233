"""A program that Windows has saved runs, or is refused with the cause."""

import pytest

from shoal.course.maelstrom.programs.choose import choose
from shoal.course.maelstrom.programs.launcher import StartError


def test_a_shebang_is_found_behind_a_bom(tmp_path):
    (tmp_path / "node").write_text("#!/usr/bin/env python3\n", "utf-8-sig", newline="\r\n")
    assert choose(str(tmp_path / "node"), ()).language == "python"


@pytest.mark.parametrize(
    ("name", "encoding", "cause"), [("a.py", "utf-16", "saved as UTF-16"), ("a.sh", "utf-8", "BOM or CRLF")]
)
def test_what_cannot_start_is_refused(tmp_path, name, encoding, cause):
    (tmp_path / name).write_text("#!/bin/sh\n", encoding, newline="\r\n")
    (tmp_path / name).chmod(0o755)
    with pytest.raises(StartError, match=cause):
        choose(str(tmp_path / name), ())
