"""Runs in the guest: lays out the folder of the teacher's tests, and tells what they have done with it."""

import json
import os
import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path, PurePosixPath

from shoal.course.guest.inside import HOME, LabGuest, give_to_student
from shoal.course.guest.messages import LAB_FOLDER, TESTS_PYTHON
from shoal.course.image.build_contexts import SUBMITTED_AT, ContextFilter
from shoal.course.image.folder_events import FolderEvents
from shoal.course.image.folder_files import files_that_take_over
from shoal.course.image.guarded_copies import guarded_copy, language_of
from shoal.course.image.messages import RunTests
from shoal.course.submissions import write_files
from shoal.node.model.gaps import Gap

PLAN = Path("/run/confinement.json")
"""It exists while the tests run with guarded copies."""
ORIGINALS = Path("/submission")
NO_SETTINGS = ".shoal-pytest.ini"
"""An empty file, for a lab without settings of pytest."""
LAUNCHER = (f"{TESTS_PYTHON}/bin/python", "-IBc", "from shoal_reporters.confinement import main; main()")


class WorkFolder:
    """The submission's folder, with the lab's files copied over it."""

    def __init__(self, guest: LabGuest, request: RunTests) -> None:
        self.path, files = guest.folder, guest.setup.files
        self._of_lab = {name: guest.setup.lab_files[name] for name in request.files} | {NO_SETTINGS: b""}
        self._add_lab_files(files)
        self.submitted = {
            name: content
            for name, content in files.items()
            if name not in self._of_lab and (self.path / name).is_file()
        }
        """The student's files that are still in the folder."""
        self._programs = [name for name, content in self.submitted.items() if language_of(name, content)]
        self._opened: set[str] = set()
        self._secret = request.secret
        """Her containers and confined programs get the copies in LAB_FOLDER, so that their reads show."""
        self._withheld: dict[str, bytes] = {}
        """The programs whose guarded copies do not work in a container."""
        originals = self._guard_programs() if request.is_guarded else {}
        for name in self.submitted:
            os.utime(self.path / name, (SUBMITTED_AT, SUBMITTED_AT))
        give_to_student(self.path)
        give_to_student(LAB_FOLDER)
        self.contexts = ContextFilter(files, self._of_lab, originals)
        of_tests = [name for name, content in self._of_lab.items() if language_of(name, content)]
        self._changed_at = {name: self._change_time(name) for name in (*of_tests, *self._programs)}
        self._events = FolderEvents(self.path, self._programs)
        self._copies_changed_at = {name: (LAB_FOLDER / name).stat().st_ctime_ns for name in self._secret}
        self._events_of_copies = FolderEvents(LAB_FOLDER, self._secret)

    def _add_lab_files(self, submitted: Mapping[str, bytes]) -> None:
        """Copy the lab's files over the submission, and remove what could pass for them."""
        for name in files_that_take_over(submitted, self._of_lab):
            (self.path / name).unlink()
        for name, content in self._of_lab.items():
            for path in (self.path / name, *(self.path / above for above in PurePosixPath(name).parents)):
                if path.is_file():  # a folder of the lab may have the name of a submitted file
                    path.unlink()
            shutil.rmtree(self.path / name, ignore_errors=True)
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name).write_bytes(content)
            (self.path / name).chmod(0o755)

    def _guard_programs(self) -> dict[bytes, bytes]:
        """Replace the submitted programs by guarded copies. Return the originals by their copies."""
        hidden = ["/run", os.environ["SHOAL_HOME"]]  # both have the hosts' sockets
        covered = {str(self.path / name): str(LAB_FOLDER / name) for name in self._secret}
        PLAN.write_text(json.dumps({"private": str(HOME), "hidden": hidden, "covered": covered}))
        originals = {}
        for name in self._programs:
            path, content = self.path / name, self.submitted[name]
            path.write_bytes(copy := guarded_copy(str(path), content, str(PLAN), (*LAUNCHER, str(PLAN))))
            originals[copy] = content
            if language_of(name, content) == "other":
                self._withheld[name] = content
        write_files(self._withheld, ORIGINALS)
        return originals

    def _change_time(self, name: str) -> int:
        return (self.path / name).stat().st_ctime_ns if (self.path / name).exists() else 0

    def opened_programs(self) -> tuple[str, ...]:
        """Return the submitted programs that something other than a build has read, and so may have run.

        A program that is named once stays named, so it cannot hide behind a build that it starts later.
        """
        self._events.update()
        self._opened |= {
            name for name in self._programs if self._events.opens[name] > self.contexts.sent[name]
        }
        return tuple(sorted(self._opened))

    def read_tests(self) -> list[str]:
        """Return the secret files that a container or a confined program has read."""
        self._events_of_copies.update()
        return sorted(self._events_of_copies.opens)

    def covers_below(self, source: Path) -> Iterator[tuple[Path, Path]]:
        """Yield each file that a mount of ``source`` gets from elsewhere, and its path within that mount.

        These are the originals of the withheld programs, and the copies of secret files in a mounted folder.
        """
        for folder, names in ((ORIGINALS, self._withheld), (LAB_FOLDER, self._secret)):
            for name in names:
                path = self.path / name
                if source in path.parents or (source == path and folder == ORIGINALS):
                    yield folder / name, path.relative_to(source)

    def gaps_of_changed_tests(self, mounts: Mapping[Path, bool]) -> Iterator[Gap]:
        """Yield a gap if a program has changed, or a module has appeared, where a container could write."""
        self._events.update()
        writable = [source for source, is_writable in mounts.items() if is_writable]
        changed = [name for name, at in self._changed_at.items() if self._change_time(name) != at]
        present = (str(path.relative_to(self.path)) for path in self.path.rglob("*"))
        for name in sorted({*self._events.created, *present} - {*self._of_lab, *self.submitted}):
            if name.endswith((".py", ".pyc", ".so")) and "__pycache__" not in name:
                changed.append(name)
        changed = [name for name in changed if any(map((self.path / name).is_relative_to, writable))]
        for name, at in self._copies_changed_at.items():
            if not (LAB_FOLDER / name).exists() or (LAB_FOLDER / name).stat().st_ctime_ns != at:
                changed.append(name)
        if changed:
            what = f"a container may have written {changed[0]!a}, which the tests could run"
            yield Gap("dropped", what, "the teacher can mount their folder read-only")
