"""Tests with their application inside, which hides a failed write."""

import contextlib
import time
import uuid
from urllib.request import urlopen

import pytest

STORE = "http://store:8000"


@pytest.fixture
def sample():
    urlopen(f"{STORE}/fixtures", b"fixture", timeout=3).read()


def test_without_calls():
    time.sleep(5)


def test_reported_error(sample):
    urlopen(f"{STORE}/drafts", b"draft", timeout=3).read()


def test_hidden_error(sample):
    note = uuid.uuid4().hex.encode()
    with contextlib.suppress(OSError):
        urlopen(f"{STORE}/notes", note, timeout=3).read()
    assert note in urlopen(f"{STORE}/notes", timeout=3).read()
