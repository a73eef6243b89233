"""The releases whose own code and manual the tests take from the history of this repository."""

import io
import subprocess
import tarfile
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
COMMITS = {
    "0.5.0": "b9ef8d5d",
    "0.6.0": "1f18af39",
    "0.7.0": "aa1a7e42",
    "0.8.0.dev0": "a8ca3deed",
    "0.8.0": "2cfe2c9f4",
}
LAST_RELEASE = list(COMMITS)[-1]


def check_out(release: str, folder: Path, *paths: str) -> Path:
    """Write these files and folders of a release into a folder, and return that."""
    done = subprocess.run(["git", "archive", COMMITS[release], *paths], cwd=ROOT, capture_output=True)
    if done.returncode != 0:
        pytest.skip(f"the history lacks release {release}: use a full clone")
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        archive.extractall(folder, filter="tar")
    return folder
