"""Runs `shoal try` on one variant of a project, and keeps its output."""

import json
import os
import subprocess
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import msgspec

from tests.tools.projects.checkout import Checkout
from tests.tools.projects.images import assemble
from tests.tools.projects.registry import SHOAL, offered
from tests.tools.projects.score import Tried
from tests.tools.projects.table import Project

VARIANTS = UNCHANGED, PLANTED = "unchanged", "planted"


@dataclass(frozen=True)
class Run:
    """One variant of a project. Its output goes to files in ``kept`` that begin with its name."""

    name: str
    project: Project
    variant: str
    kept: Path

    def __str__(self) -> str:
        return f"{self.name}.{self.variant}"

    def file(self, suffix: str) -> Path:
        return self.kept.absolute() / f"{self}.{suffix}"

    def try_project(self, options: Sequence[str]) -> Tried:
        """Prepare the project, and run `shoal try` with further options. Raises NotPrepared and NoPackages.

        The project's own test command is added unless the options have one.
        """
        checkout = Checkout(self.name, self.project)
        with checkout.reserved():
            return self._try_in(checkout, options)

    def _try_in(self, checkout: Checkout, options: Sequence[str]) -> Tried:
        images = {name: assemble(image, checkout.source()) for name, image in self.project.images.items()}
        copy = checkout.fresh_copy()
        if self.variant == PLANTED:
            self.project.bug.plant(copy)
        outputs = "--json", "--report", str(self.file("html")), "--scenarios", str(self.file("scenarios"))
        tests = () if {"--", "--in"} & set(options) else ("--", *self.project.command)
        with offered(images) as variables:
            arguments = *self._compose_files(), *outputs, *options, *tests
            return self._shoal(arguments, copy / self.project.folder, checkout.variables() | variables)

    def _compose_files(self) -> tuple[str, ...]:
        """Return the project's Compose files, and one more if it has services that must not start."""
        if not self.project.without:
            return self.project.files
        services = {name: {"profiles": ["not-started"]} for name in self.project.without}
        self.file("yaml").write_text(json.dumps({"services": services}))
        return *self.project.files, str(self.file("yaml"))

    def _shoal(self, arguments: Sequence[str], folder: Path, variables: Mapping[str, str]) -> Tried:
        """Run the command. Each line of its log begins with the seconds since its start."""
        began = time.monotonic()
        with (
            self.file("json").open("w") as output,
            self.file("log").open("w", buffering=1) as log,
            subprocess.Popen(
                [*SHOAL, "try", *arguments],
                cwd=folder,
                env={**os.environ, **variables},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.PIPE,
                text=True,
            ) as process,
        ):
            for line in process.stderr or ():
                log.write(f"{time.monotonic() - began:6.1f} {line}")
        try:
            tried = msgspec.json.decode(self.file("json").read_bytes(), type=Tried)
        except msgspec.DecodeError:
            tried = Tried()
        if not (tried.has_baseline or tried.stopped):
            tried = Tried(stopped=f"Shoal exited with {process.returncode}: see {self.file('log')}")
        return msgspec.structs.replace(tried, wall_s=time.monotonic() - began)
