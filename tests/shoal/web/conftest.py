"""A cluster for the tests of the page."""

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.node.images.terminal import Terminal
from tests.shoal.web.browser import address_in


@pytest.fixture(scope="module")
def sh(docker_cli: Path) -> Iterator[Terminal]:
    folder = Path(tempfile.mkdtemp(prefix="shoal-"))  # short, for sockets lie in it
    yield Terminal(folder)
    shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture(scope="module")
def address(sh: Terminal) -> Iterator[str]:
    """The address that `shoal up` prints. probe on node-3 pings db on node-1."""
    said = sh("shoal up -d --no-broker")
    try:
        sh("""docker network create -d overlay --attachable app
            docker run -d --name db --network app --restart always nginx
            on node-3 run -d --name probe --network app --restart always alpine ping -i 0.2 db""")
        yield address_in(said)
        assert sh("cat home/default/web.log") == ""
    finally:
        sh("shoal down")
