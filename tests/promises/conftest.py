"""The data of earlier releases, unpacked for one test, and today's commands on it."""

import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from shoal.cluster.address_blocks import reserve_address_block
from tests.promises.record_data import PLACE, move_paths
from tests.support.warm_command import warm_shoal

DATA = Path(__file__).with_name("data")


class Place:
    """A folder with a SHOAL_HOME of its own."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.environment = {
            **{key: value for key, value in os.environ.items() if not key.startswith("SHOAL_NODE_")},
            "SHOAL_HOME": str(path / "home"),
            "SHOAL_CLUSTER": "old",
            "SHOAL_NODE_INTERNET": "false",
        }

    def unpack(self, release: str) -> None:
        with tarfile.open(DATA / f"{release}.tar.gz") as archive:
            for entry in archive:  # by hand, since the files name their own folder
                file = self.path / entry.name
                if entry.isdir():
                    file.mkdir(entry.mode, exist_ok=True)
                    continue
                content = archive.extractfile(entry).read()
                if file.name == "state.db":
                    file.write_bytes(content)
                    move_paths(file, PLACE, str(self.path))
                else:
                    file.write_bytes(content.replace(PLACE.encode(), bytes(self.path)))
                file.chmod(entry.mode)

    def json(self, name: str):
        return json.loads((self.path / name).read_text())

    def python(self, *words: str, cwd: str = "") -> subprocess.CompletedProcess[str]:
        command = [warm_shoal(), *words[1:]] if words[0] == "shoal" else [sys.executable, "-m", *words]
        done = subprocess.run(
            command, cwd=self.path / cwd, env=self.environment, capture_output=True, text=True, timeout=250
        )
        assert "Traceback" not in done.stderr, done.stderr
        return done

    def shoal(self, line: str, cwd: str = "") -> str:
        done = self.python("shoal", *line.split(), cwd=cwd)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def refusal(self, line: str, cwd: str = "") -> str:
        done = self.python("shoal", *line.split(), cwd=cwd)
        assert done.returncode != 0, done.stdout
        return done.stdout + done.stderr

    @contextmanager
    def cluster(self, line: str):
        """Run the cluster that a command starts."""
        self.shoal(line)
        try:
            yield
        finally:
            self.shoal("down")

    @contextmanager
    def nodes(self, count: int, store: tuple[str, ...] = ()):
        """Start nodes on their old folders with their old settings, but on free addresses and without TLS."""
        with ExitStack() as stack:
            claimed = reserve_address_block(last=True)
            stack.enter_context(claimed.held)
            processes, sockets = [], []
            for number, entry in enumerate(self.json("home/old/cluster.json")["nodes"][:count], 2):
                settings = entry["config"] | {
                    "underlay_address": f"127.0.{claimed.block}.{number}",
                    **dict.fromkeys(("certificates", "authority", "metrics_password_file", "store_starter")),
                    "store": store,
                    "neighbors": {},
                    "broker": "",
                    "layer_store": str(self.path / "layers"),
                }
                (file := self.path / f"{settings['name']}.json").write_text(json.dumps(settings))
                command = [sys.executable, "-m", "shoal.node", "--config", file]
                process = subprocess.Popen(command, env=self.environment, stdout=subprocess.PIPE)
                stack.enter_context(process)
                stack.callback(process.terminate)
                processes.append(process)
                sockets.append(Path(settings["directory"], "docker.sock"))
            for process in processes:
                assert b"answers" in process.stdout.readline()
            yield sockets


@pytest.fixture
def place():
    """A short path, for sockets lie in it."""
    from shoal.cluster.deletion import delete_cluster_directory

    path = Path(tempfile.mkdtemp(prefix="shoal-"))
    yield Place(path)
    delete_cluster_directory(path)


@pytest.fixture
def layers(place, namespaces):
    """The folder of the last release's layers, under the name that it has for this user."""
    from shoal.node.keeper import user_ids

    if not shutil.which("crun"):
        pytest.skip("the command crun is missing: install the package crun")
    place.unpack("c56313d1")
    (folder,) = place.path.glob("layers/ids-*")
    return folder.rename(folder.with_name(f"ids-{user_ids.find().users[-1][1]}"))
