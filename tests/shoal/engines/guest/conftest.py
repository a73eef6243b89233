"""What the tests of the guest kernel share: the kernel, compiled programs, and a terminal."""

import json
import shutil
import tempfile
from pathlib import Path

import pytest

from shoal.node.builtin_images.layers import build_folder_once
from tests.node.images.terminal import Terminal
from tests.shoal.engines.guest.compiling import compile_programs
from tests.support.collection import is_worker


@pytest.fixture(scope="session")
def compiled(tmp_path_factory, pytestconfig):
    """The programs, compiled once for all processes of this run."""
    own = tmp_path_factory.getbasetemp()
    shared = own.parent if is_worker(pytestconfig) else own
    return build_folder_once(shared / "guest-programs", compile_programs)


class User(Terminal):
    def sim(self, arguments, code=0, before=""):
        """Return the JSON of a run that must have this exit code."""
        said = self(f"{before} shoal sim {arguments} --json 2>&1 >result.json || echo exit $?")
        text = (self.folder / "result.json").read_text()
        assert said.endswith(f"exit {code}") if code else "exit " not in said, said + text[:3000]
        return json.loads(text)


@pytest.fixture
def sh(compiled, guest_kernel):
    """A terminal in a folder that has the programs in app/."""
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        shutil.copytree(compiled, Path(name, "app"))
        yield User(Path(name))
