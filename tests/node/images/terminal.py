"""A user's terminal, with a home, a store of layers and clusters of its own."""

import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from tests.support.imitations import without_imitation_warning
from tests.support.warm_command import warm_shoal, with_warm_shoal

BEFORE = """
on() { docker -H "unix://$(shoal_socket "$1")" "${@:2}"; }
shoal_socket() { echo "$SHOAL_HOME/default/$1/docker.sock"; }
fails() { if "$@"; then echo "it has not failed: $*"; return 1; fi; }
"""


class Terminal:
    """Runs bash, where `docker` means node-1, `on node-2 ...` another host, and `fails ...` must fail."""

    def __init__(self, folder: Path, inside: Sequence[str] = (), **variables: str) -> None:
        self.folder, self.inside, self.layers = folder, inside, folder / "layers"
        (plugins := folder / "docker/cli-plugins").mkdir(parents=True)
        (plugins / "docker-compose").symlink_to(shutil.which("docker-compose") or "it is not installed")
        self._command_folder = os.path.dirname(warm_shoal())
        self.environment = {
            **{key: value for key, value in os.environ.items() if not key.lower().endswith("_proxy")},
            "SHOAL_HOME": f"{folder}/home",
            "SHOAL_NODE_LAYER_STORE": str(self.layers),
            "DOCKER_CONFIG": f"{folder}/docker",
            "DOCKER_HOST": f"unix://{folder}/home/default/node-1/docker.sock",
            "DOCKER_BUILDKIT": "0",
            "PATH": with_warm_shoal(os.environ)["PATH"],
            **variables,
        }

    def start(self, script: str, folder: Path | None = None) -> subprocess.Popen[str]:
        command = [*self.inside, "bash", "-eo", "pipefail", "-c", BEFORE + script]
        # A terminal that several tests share must use the command of the running test.
        path = self.environment["PATH"].replace(self._command_folder, os.path.dirname(warm_shoal()))
        return subprocess.Popen(
            command, cwd=folder or self.folder, env=self.environment | {"PATH": path},
            text=True, errors="replace",
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )  # fmt: skip

    def __call__(self, script: str, folder: Path | None = None, *, is_whole: bool = False) -> str:
        """Return what the commands print, with warnings of imitations if ``is_whole``. They must succeed."""
        with self.start(script, folder) as process:
            try:
                said = process.communicate()[0]
            finally:
                process.kill()
        assert process.returncode == 0, said
        return (said if is_whole else without_imitation_warning(said)).strip()

    def left_overs(self) -> list[str]:
        """The temporary files in the store."""
        return [path.name for kind in ("work", "download") for path in self.layers.glob(f"*/{kind}-*")]
