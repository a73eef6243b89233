"""`shoal lab list` shows what the labs say, though it does not parse them."""

import shutil

import pytest

from shoal.course import listing
from shoal.course.loading import load


@pytest.mark.long
def test_the_stored_summaries_are_current():
    assert listing.LISTING.read_bytes() == listing.listing_json(), "run: python -m shoal.course.listing"


def test_a_lab_that_was_edited_is_listed_as_it_is_now(tmp_path, monkeypatch):
    for name in ("01-pieces", "02-bridge"):
        shutil.copytree(load.LABS / name, tmp_path / name)
    file = tmp_path / "01-pieces/lab.yaml"
    file.write_text(file.read_text().replace("title: Pieces", "title: Parts"))
    monkeypatch.setattr(load, "LABS", tmp_path)
    assert [summary.title for summary in listing.lab_summaries()] == ["Parts", "Bridge"]
