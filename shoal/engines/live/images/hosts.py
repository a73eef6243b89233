"""Finds, loads and pulls images on one emulated host."""

import io
import json
import shutil
import tarfile
from collections.abc import Sequence
from http import HTTPStatus
from pathlib import Path
from typing import IO

from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose.program.project_files import run_command
from shoal.docker.deployment.commands import last_line
from shoal.docker.environment import docker_environment_for_socket
from shoal.docker.local_engines import TRANSFER_S
from shoal.node.model.image import parse_image_document
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue


class ImageTransferFailed(Exception):
    """A host could not load or pull an image. The message is the host's error."""


class HostImages:
    """The images of the host at ``socket``. Methods raise EngineApiError and ImageTransferFailed."""

    def __init__(self, socket: Path) -> None:
        self._socket = socket
        self.engine = EngineClient(socket, TRANSFER_S)

    def architecture(self) -> str | None:
        """Return the architecture of the images that the host can run; None if it runs only stubs."""
        info = self.engine.send(api.system.info())
        return None if set(info.runtimes) == {"simulated"} else info.architecture

    def find_id(self, name: str) -> str | None:
        """Return the id of an image; None if the host lacks it."""
        try:
            return self.engine.send(api.images.inspect(name)).id
        except EngineApiError as error:
            if error.status == HTTPStatus.NOT_FOUND:
                return None
            raise

    def load(self, archive: IO[bytes]) -> None:
        """Do what `docker load` does."""
        archive.seek(0)
        self._transfer(api.images.load(), archive)

    def register(self, document: bytes, tags: Sequence[str]) -> None:
        """Add an image by its configuration alone. That fails unless its layers are in the host's store."""
        layers = parse_image_document(document).rootfs.diff_ids
        manifest = json.dumps([{"Config": "config", "RepoTags": tags, "Layers": layers}]).encode()
        with tarfile.open(fileobj=(saved := io.BytesIO()), mode="w") as archive:
            for name, data in (("config", document), ("manifest.json", manifest)):
                (member := tarfile.TarInfo(name)).size = len(data)
                archive.addfile(member, io.BytesIO(data))
        self.load(saved)

    def pull(self, name: str, platform: str = "") -> None:
        """Pull an image, with the user's registry logins if the docker command is installed."""
        was_known = self.find_id(name) is not None
        if shutil.which("docker"):
            options = [f"--platform={platform}"] if platform else []
            environment = docker_environment_for_socket(self._socket)
            done = run_command("docker", "pull", *options, "--", name, env=environment)
            if done.returncode:
                raise ImageTransferFailed(last_line(done.stderr).removeprefix("Error response from daemon: "))
            lines = done.stdout.splitlines()
        else:
            lines = self._transfer(api.images.pull(str(parse_image_reference(name)), platform))
        if self.find_id(name) in catalogue.built_in_image_records():
            # The registry has failed, and a stand-in is not the user's system.
            reason = next((line for line in lines if "is not pulled" in line), "its registry has failed")
            if was_known:  # the pull has not added this name
                raise ImageTransferFailed(reason)
            self.engine.send(api.images.remove(name))
            raise ImageTransferFailed(
                f"{reason}. To choose built-in images, set SHOAL_NODE_INTERNET=false and no registry_mirror"
            )

    def _transfer(self, call: api.Call[list[str]], body: IO[bytes] | None = None) -> list[str]:
        """Send a call that answers with a stream of progress, and return the lines of that."""
        try:
            return self.engine.transfer(call, body)
        except EngineApiError as error:
            raise ImageTransferFailed(str(error)) from None
