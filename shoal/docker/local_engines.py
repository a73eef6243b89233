"""Reads images from the user's own Docker or Podman engine.

It runs the commands `docker` and `podman`, so contexts, TLS and SSH work as in the user's shell, and Podman
needs no socket. The only subcommands are `version`, `image inspect` and `image save`.
"""

import functools
import os
import shutil
import subprocess
from dataclasses import dataclass
from typing import IO

import msgspec

from shoal.docker.deployment.commands import last_line
from shoal.node.model.image import Platform
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.node.settings import convert_to_setting_type
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts
from shoal.testbed.interface import Unsupported

VARIABLE, OPTION = "SHOAL_LOCAL_IMAGES", "--no-local-images"
ANSWER_S, TRANSFER_S = 20.0, 3600.0


class LocalEngineError(Exception):
    """A command of the user's engine has failed."""


class _RootFs(msgspec.Struct, frozen=True, rename="pascal"):
    layers: tuple[str, ...] | None = None


class _Inspected(msgspec.Struct, frozen=True, rename="pascal"):
    id: str
    os: str
    architecture: str
    root: _RootFs = msgspec.field(name="RootFS")


@dataclass(frozen=True, slots=True)
class LocalImage:
    """An image in the user's engine."""

    command: str
    """The engine's command: "docker" or "podman"."""
    id: str
    """The engine's id. In the containerd store it is a manifest's digest, and so differs from a host's id."""
    platform: Platform
    layers: tuple[str, ...]

    def save(self, file: IO[bytes]) -> None:
        """Write the image to a file, as an archive without tags. Raises LocalEngineError."""
        done = _run(self.command, "image", "save", "--", self.id, output=file)
        if done.returncode:
            raise LocalEngineError(last_line(done.stderr))


class LocalEngines:
    """Looks for images in Docker, and then in Podman. No command runs before the first lookup."""

    def __init__(self, *, is_enabled: bool) -> None:
        """Raises Unsupported if the environment variable is invalid."""
        self.is_enabled = is_enabled and _is_enabled_by_environment()
        self.problems: list[str] = []
        """A message for each installed engine that does not answer."""

    def find(self, name: str) -> LocalImage | None:
        """Return the user's image of this name, or None. Raises Unsupported and InvalidParameter."""
        reference = parse_image_reference(name)
        # Only a registry proves a digest.
        if not self.is_enabled or reference.digest or catalogue.can_only_name_built_in_image(reference):
            return None
        for command in self._answering:
            try:
                image = _inspect(command, str(reference))
            except (LocalEngineError, msgspec.DecodeError) as error:
                raise Unsupported(
                    f"{command} cannot describe the image {name}: {error}. {OPTION} leaves that engine out"
                ) from None
            # The engine can be a Shoal host, which answers to many names with a built-in image.
            if image and image.id not in catalogue.built_in_image_records():
                return image
        return None

    @functools.cached_property
    def _answering(self) -> list[str]:
        installed = [command for command in ("docker", "podman") if shutil.which(command)]
        if os.environ.get("DOCKER_HOST") or os.environ.get("DOCKER_CONTEXT"):
            installed = installed[:1]  # the user has chosen one engine
        answering = []
        for command in installed:
            try:
                if (done := _run(command, "version")).returncode:
                    raise LocalEngineError(last_line(done.stderr))
                answering.append(command)
            except LocalEngineError as error:
                self.problems.append(f"Going on without the images of {command}: {error}")
        return answering


def _is_enabled_by_environment() -> bool:
    text = os.environ.get(VARIABLE) or "true"
    try:
        return bool(convert_to_setting_type(text, bool))
    except ValueError:
        raise Unsupported(f'{VARIABLE} must be true or false, not "{text}"') from None


def _inspect(command: str, name: str) -> LocalImage | None:
    done = _run(command, "image", "inspect", "--", name)
    if done.returncode:
        return None
    (shown,) = msgspec.json.decode(done.stdout, type=prepared(tuple[_Inspected]))
    return LocalImage(command, shown.id, Platform(shown.os, shown.architecture), shown.root.layers or ())


def _run(*command: str, output: IO[bytes] | None = None) -> subprocess.CompletedProcess[str]:
    timeout_s = (TRANSFER_S if output else ANSWER_S) * timeouts.timeout_scale_factor()
    try:
        return subprocess.run(  # noqa: S603 - no shell
            command,
            stdin=subprocess.DEVNULL,
            stdout=output or subprocess.PIPE,
            stderr=subprocess.PIPE,
            errors="replace",
            timeout=timeout_s,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise LocalEngineError(f"it has not answered in {timeout_s:g} s") from None
    except OSError as error:
        raise LocalEngineError(str(error)) from None
