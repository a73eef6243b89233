"""Fetches a project, and gives each run a fresh copy of it."""

import contextlib
import fcntl
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from tests.tools.projects.packages import NotPrepared, cache, digest, path_with, run, say
from tests.tools.projects.table import Project


@dataclass(frozen=True)
class Checkout:
    """The files of one project in the cache. Its methods raise NotPrepared."""

    name: str
    project: Project

    @property
    def _home(self) -> Path:
        return cache() / "checkouts" / self.name

    def variables(self) -> dict[str, str]:
        """Return what the project's steps and tests need in their environment."""
        return {**self.project.variables, "PATH": path_with(self.project.tools)}

    @contextlib.contextmanager
    def reserved(self) -> Iterator[None]:
        """Keep other runs away, which would replace the one copy of the project."""
        self._home.mkdir(parents=True, exist_ok=True)
        with (self._home / "lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise NotPrepared(f"another run is using {self._home}: wait for its end") from None
            yield

    def source(self) -> Path:
        """Return a folder with the pinned commit, which nobody may change."""
        folder, making = self._home / self.project.commit, self._home / "fetching"
        if not folder.exists():
            say(f"fetching {self.project.repository}")
            shutil.rmtree(making, ignore_errors=True)
            run("git", "init", making)
            address = f"https://github.com/{self.project.repository}"
            run("git", "fetch", "--depth", "1", address, self.project.commit, folder=making)
            run("git", "checkout", self.project.commit, folder=making)
            making.rename(folder)
        return folder

    def fresh_copy(self) -> Path:
        """Return the project as it is after its own steps.

        The path is always the same, because virtual environments cannot be moved.
        """
        project, copy = self.project, self._home / self.name
        prepared = self._home / f"prepared-{digest(project.commit, project.tools, project.prepare)}"
        if copy.exists():
            _remove(copy)
        if not prepared.exists():
            for outdated in self._home.glob("prepared-*"):
                _remove(outdated)
            run("cp", "--archive", self.source(), copy)
            say(f"preparing {self.name}")
            run("sh", "-ec", project.prepare, folder=copy, variables=self.variables())
            try:
                run("git", "diff", "--exit-code", "--stat", folder=copy)
            except NotPrepared as error:
                raise NotPrepared(f"the steps have changed files of the project: {error}") from None
            copy.rename(prepared)
        run("cp", "--archive", "--reflink=auto", prepared, copy)
        return copy


def _remove(folder: Path) -> None:
    """Delete a folder, even if users of containers own files in it. Raises NotPrepared."""
    try:
        shutil.rmtree(folder)
    except PermissionError:
        run("unshare", "--map-auto", "--map-root-user", "rm", "-rf", folder)
