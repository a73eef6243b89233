"""Finds a student's work in an untrusted submission, however it is packed, and reads it into memory.

It looks for the main file, such as answer.sh or main.py, and reads that file's folder up to the size limits.
Misspelt file names are corrected, and source files are converted to UTF-8.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from os.path import commonpath
from pathlib import Path, PurePosixPath

from shoal.course.archives import (
    EMPTY_FOLDER,
    PATH_BYTES_MAX,
    SubmissionFileListing,
    SubmittedFile,
    UnreadableSubmission,
    error_message_of,
)
from shoal.course.lab import Lab
from shoal.course.loading.load import LABS
from shoal.course.maelstrom.programs.compiled.languages import COMPILERS
from shoal.course.students import ANSWERS, EXECUTABLE, PROGRAMS, SCRIPT, STUDENT, parse_key_value_lines
from shoal.node.text import TextDecodeError, decode_text

FILES_MAX = 1000
BYTES_MAX = 16 << 20
"""The limit on the total size of the files that are graded."""
COPIES_MAX = 10
"""How many copies of one file are compared."""
NAMES_SHOWN = 8
SOURCES = (".py", ".js", ".sh", ".go", ".java", ".rs")
STARTERS = LABS / "starters"

_Copy = tuple[SubmittedFile, str]
"""A submitted file, and the standard name that it stands for."""
_COPY = r"(?:[ _-]*(?:\(\d+\)|\d+|copy))*"
_SPELLINGS = {
    name: re.compile(rf"{stem}{_COPY}(?:\.(?:{suffix}){_COPY})+(?:\.txt)?|{other}", re.IGNORECASE)
    for name, stem, suffix, other in (
        (SCRIPT, "answers?", "sh|bash", "answer"),
        (ANSWERS, "answers?", "ya?ml", r"answers(?:\.txt)?"),
        (STUDENT, "student", "ya?ml", r"student\.txt"),
        ("main.py", "main", "py", ""),
        ("main.js", "main", "js", ""),
        ("main.go", "main", "go", ""),
        ("Main.java", "main", "java", ""),
        ("main.rs", "main", "rs", ""),
    )
} | {"main": re.compile("main", re.IGNORECASE)}
"""A pattern for the variants of each file name, such as Main.py, answers.yml or answer (1).sh.txt."""
_OTHER_CODING = re.compile(rb"(?:.*\n)??[ \t]*#.*?coding[:=][ \t]*(?!utf-?8)\w", re.IGNORECASE)
"""Matches a Python file that declares an encoding other than UTF-8 (PEP 263)."""


@dataclass(frozen=True, slots=True)
class StudentWork:
    """The files to grade, with remarks for the student and the teacher on how these files were chosen."""

    files: dict[str, bytes]
    remarks: tuple[str, ...] = ()
    omitted: tuple[str, ...] = ()
    """The files that are left out, because they are links or exceed the limits."""


def read_student_work(paths: Mapping[str, Path], name: str = "", lab: Lab | None = None) -> StudentWork:
    """Read the files to grade from a student's uploads. Raises UnreadableSubmission.

    ``paths`` has the uploaded files and folders by name, oldest first. ``name`` is the lab's folder name,
    such as "02-bridge". If ``lab`` is given, a missing helper library of the starter code, such as node.py,
    is added.
    """
    wanted: tuple[str, ...] = (SCRIPT, *PROGRAMS)
    dockerfile = PurePosixPath(lab.submitted_images[0].dockerfile) if lab and lab.submission else None
    if dockerfile:
        wanted = (str(dockerfile),)
    elif lab is not None:
        wanted = (SCRIPT,) if lab.cluster else PROGRAMS
    try:
        with ExitStack() as opened:
            listing = SubmissionFileListing(paths, opened, keeps_hidden=dockerfile is not None)
            search = _SubmissionFileSelector(listing, name, is_build_context=dockerfile is not None)
            files = search.select_files(wanted)
    except UnreadableSubmission:
        raise
    except Exception as error:  # noqa: BLE001 - tarfile and zipfile raise all kinds for a made-up header
        raise UnreadableSubmission(f"the submission cannot be read ({error_message_of(error)})") from None
    if dockerfile is None:  # a build gets the very bytes that Docker would get
        files = {path: _as_utf8(path, content) for path, content in files.items()}
    if lab is not None:
        files = files if dockerfile else add_starter_library(files)
        may_have_facts = bool(lab.facts) and len(search.entries) > 1  # beside the answer, by any name
        required = [wanted]
        if may_have_facts:
            required.append((ANSWERS,))
        for names in required:
            if files.keys().isdisjoint(names):
                listed = (entry.path for entry in search.entries if entry.path.name != EMPTY_FOLDER)
                found = _format_paths(listed) or "no files"
                search.remarks.append(f"The submission has no file {' or '.join(names)}. It has {found}.")
    for path in files:
        if any(str(above) in files for above in PurePosixPath(path).parents):
            raise UnreadableSubmission(f'"{path}" lies in a folder that is a file, too')
    return StudentWork(dict(sorted(files.items())), tuple(search.remarks), tuple(search.omitted))


def add_starter_library(files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return a submission's files, adding the starter code's library (such as node.py) if it is missing."""
    suffixes = {PurePosixPath(name).suffix for name in PROGRAMS if name in files}
    go = b"\n".join(content for name, content in files.items() if name.endswith(".go"))
    if b"func NewNode(" in go or not re.search(rb"(?<![\w.])NewNode\(", go):
        suffixes.discard(".go")  # Go compiles every file, so its names could clash with the program's
    needed = (library for library in STARTERS.glob("*/[Nn]ode.*") if library.suffix in suffixes)
    folders = {PurePosixPath(path).parts[0] for path in files}
    return {
        **{library.name: library.read_bytes() for library in needed if library.name not in folders},
        **files,
    }


def write_files(files: Mapping[str, bytes], folder: Path) -> None:
    """Write files into a new folder, where the user of a jail can read and run them."""
    folder.mkdir()
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        if PurePosixPath(name).name != EMPTY_FOLDER:
            (folder / name).write_bytes(content)
    for path in (folder, *folder.rglob("*")):
        path.chmod(0o755)


class _SubmissionFileSelector:
    """Chooses which files of a submission are graded.

    Its methods can raise UnreadableSubmission, and the errors of zipfile and tarfile.
    """

    def __init__(self, listing: SubmissionFileListing, lab: str, *, is_build_context: bool) -> None:
        self.remarks: list[str] = []
        self.omitted: list[str] = []
        self._is_build_context = is_build_context
        self._problems, self._outside = listing.problems, listing.outside
        self._archives = {entry.archive for entry in listing.entries}
        self.entries = listing.entries
        self._contents: dict[SubmittedFile, bytes] = {}
        self._labs = {
            entry.path.parent: PurePosixPath(
                parse_key_value_lines(self._read_cached(entry)).get("lab", "")
            ).name
            for entry, _ in self._files_named((STUDENT,))[: 2 * COPIES_MAX]
            if entry.open and entry.size < BYTES_MAX // COPIES_MAX
        }
        """The lab for which each folder with a student.yaml was started."""
        self._lab = lab

    def select_files(self, wanted: Sequence[str]) -> dict[str, bytes]:
        """Find the answer file, which has one of the ``wanted`` names, and return the files of its folder."""
        answer, binary = self._choose_answer(wanted)
        if answer is None and not self._is_build_context:
            answer = self._guess_answer_file(wanted)
        if answer is None and (self._problems or self._outside):
            raise UnreadableSubmission(self._problems[0] if self._problems else self._outside)
        self.remarks += [f"A part is not graded, because {problem}." for problem in self._problems[:3]]
        root = answer[0].path.parents[answer[1].count("/")] if answer else self._common_folder()
        chosen = {name: entry for entry, name in filter(None, (answer, binary))}
        for name in (STUDENT, ANSWERS):
            if found := self._choose_among_duplicates(self._files_named((name,)), root):
                chosen[name] = found[0]
        if self._is_for_another_lab(root):
            self.remarks.append(f'The folder was started for the lab "{self._labs[root]}".')
        home = answer[0].archive if answer else None
        others = {
            str(entry.path.relative_to(root)): entry
            for entry in self.entries
            if root in entry.path.parents
            and home in (None, entry.archive)
            and (str(entry.path) not in self._archives or (self._is_build_context and answer is not None))
        }
        for name in (*chosen, *(name for name in wanted if self._is_starter(others.get(name), name))):
            others.pop(name, None)
        return self._read_within_limits(chosen, others, may_omit=answer is not None or self._is_build_context)

    def _choose_answer(self, wanted: Sequence[str]) -> tuple[_Copy | None, _Copy | None]:
        """Return the answer file. If that is a binary, return the student's source first, and the binary."""
        answer = self._choose_among_duplicates(self._files_named(wanted))
        if answer is None or answer[1] != EXECUTABLE or self._read_cached(answer[0]).startswith(b"#!"):
            return answer, None
        # A binary may be an old build, and does not depend on its folder.
        sources = [
            (entry, name)
            for entry, name in self._files_named([name for name in wanted if name != EXECUTABLE])
            if entry.open and not self._is_starter(entry, name)
        ]
        source = self._choose_among_duplicates(sources)
        if source is None or source[0].size + answer[0].size > BYTES_MAX:
            return source or answer, None
        return source, answer

    def _is_starter(self, entry: SubmittedFile | None, name: str) -> bool:
        if entry is None or entry.open is None or entry.size > BYTES_MAX // COPIES_MAX:
            return False
        return _is_unedited_starter_file(name, decode_text(self._read_cached(entry), strict=False).strip())

    def _read_cached(self, entry: SubmittedFile) -> bytes:
        if entry not in self._contents:
            if entry.size > BYTES_MAX or sum(map(len, self._contents.values())) > 4 * BYTES_MAX:
                raise UnreadableSubmission(f"the submission has more than {BYTES_MAX >> 20} MiB")
            self._contents[entry] = entry.read()
        return self._contents[entry]

    def _files_named(self, names: Sequence[str]) -> list[tuple[SubmittedFile, str]]:
        """Return (file, standard name) for each submitted file that matches one of ``names``.

        Variants such as "Main (1).py" match too. The least deeply nested files come first.
        """
        found = [
            (entry, name)
            for name in names
            for entry in self.entries
            if _is_spelling_of(name, entry.path) and "node_modules" not in entry.path.parts
        ]
        return sorted(found, key=lambda copy: len(copy[0].path.parts))

    def _is_for_another_lab(self, folder: PurePosixPath) -> bool:
        return bool(self._lab) and self._labs.get(folder, "") not in ("", self._lab)

    def _choose_among_duplicates(
        self, copies: list[tuple[SubmittedFile, str]], root: PurePosixPath | None = None
    ) -> tuple[SubmittedFile, str] | None:
        """Choose which of several submitted copies of a file to grade, preferring the folder ``root``.

        If the copies differ, add a remark that tells the student and the teacher which copy was graded.
        """
        copies = [copy for copy in copies if not self._is_for_another_lab(copy[0].path.parent)] or copies
        copies.sort(key=lambda copy: (copy[0].path.parent != root, -copy[0].upload))
        copies = [copy for copy in copies if copy[0].open and copy[0].size <= BYTES_MAX][
            :COPIES_MAX
        ] or copies[:1]
        texts = {entry: decode_text(self._read_cached(entry), strict=False).strip() for entry, _ in copies}
        edited = [
            (entry, name) for entry, name in copies if not _is_unedited_starter_file(name, texts[entry])
        ] or copies
        if not edited:
            return None
        best = min(
            edited,
            key=lambda copy: (
                copy[0].path.parent != root,
                -copy[0].upload,
                copy[0].path.parent not in self._labs,
                len(copy[0].path.parts),
                copy[0].path.name != copy[1],
            ),
        )
        rivals = [
            entry for entry, name in edited if name == best[1] or entry.path.parent != best[0].path.parent
        ]
        if differing := [entry.path for entry in rivals if texts[entry] != texts[best[0]]]:
            self.remarks.append(
                f'"{best[0].path}" is graded, and not {_format_paths(differing)}, which differs.'
            )
        return best

    def _guess_answer_file(self, wanted: Sequence[str]) -> tuple[SubmittedFile, str] | None:
        """Guess the student's main file when no file has one of the ``wanted`` names.

        If exactly one source file has a matching extension, return it with the name that it should have.
        """
        names = {PurePosixPath(name).suffix: name for name in wanted if "." in name}
        sources = [entry for entry in self.entries if entry.path.suffix.lower() in names]
        sources = [entry for entry in sources if entry.path.stem != "node" and entry.path.name != "Node.java"]
        sources = [entry for entry in sources if entry.path.suffix.lower() not in COMPILERS] or sources
        if len(sources) != 1 or not self._lab:
            return None
        name = names[sources[0].path.suffix.lower()]
        self.remarks.append(f'The submission has no file {name}. "{sources[0].path}" is graded in its place.')
        return sources[0], name

    def _common_folder(self) -> PurePosixPath:
        if len(self._labs) == 1:
            return next(iter(self._labs))
        files = [entry for entry in self.entries if str(entry.path) not in self._archives]
        latest = [entry.path.parent for entry in files if entry.upload == files[-1].upload]
        return PurePosixPath(commonpath(latest or [PurePosixPath()]))

    def _read_within_limits(
        self, chosen: Mapping[str, SubmittedFile], others: Mapping[str, SubmittedFile], *, may_omit: bool
    ) -> dict[str, bytes]:
        """Read all ``chosen`` files of a submission, plus as many ``others`` as its size limits allow.

        Among the other files, priority goes to source code, then to less deeply nested files, then to smaller
        files.
        """

        def rank(name: str) -> tuple[bool, bool, int, int]:
            return "node_modules" in name, not name.endswith(SOURCES), name.count("/"), others[name].size

        kept, omitted, room = dict(chosen), [], BYTES_MAX - sum(entry.size for entry in chosen.values())
        for name in sorted(others, key=rank):
            try:
                _check_file_type_and_limits(name, others[name], len(kept), room)
            except UnreadableSubmission as error:
                if not may_omit:
                    raise
                omitted.append((name, str(error)))
            else:
                kept[name] = others[name]
                room -= others[name].size
        self.omitted = [name for name, _ in omitted]
        if omitted:
            names = _format_paths(name for name, _ in omitted)
            self.remarks.append(f"It is graded without {names}, because {omitted[0][1]}.")
        needed = set(kept.values())
        for entry in self.entries:  # in this order, a compressed archive is passed only once
            if entry in needed:
                self._read_cached(entry)
        return {name: self._read_cached(entry) for name, entry in kept.items()}


def _is_spelling_of(name: str, path: PurePosixPath) -> bool:
    """Return whether a submitted file means ``name``: a standard name, or the path of a lab's Dockerfile."""
    if name in _SPELLINGS:
        return bool(_SPELLINGS[name].fullmatch(path.name))
    ending = "/".join(path.parts[-1 - name.count("/") :])
    return bool(re.fullmatch(rf"{re.escape(name)}(?: ?\(\d+\))?(?:\.txt)?", ending, re.IGNORECASE))


def _check_file_type_and_limits(name: str, entry: SubmittedFile, count: int, room: int) -> None:
    """Raise UnreadableSubmission if a file is not regular, or would exceed a submission's limits.

    ``count`` is the number of files accepted so far, and ``room`` the number of bytes still allowed.
    """
    if entry.open is None:
        raise UnreadableSubmission(f'"{name}" is a link or a device, and a submission has only files')
    if len(name.encode()) > PATH_BYTES_MAX:
        raise UnreadableSubmission("a file of the submission has a name that is too long")
    if count >= FILES_MAX:
        raise UnreadableSubmission(f"the submission has more than {FILES_MAX} files")
    if entry.size > room:
        raise UnreadableSubmission(f"the submission has more than {BYTES_MAX >> 20} MiB")


def _is_unedited_starter_file(name: str, text: str) -> bool:
    """Return whether a submitted file is still the unedited template from `shoal lab start`."""
    if name not in _SPELLINGS:
        return False
    if name == ANSWERS:
        return not any(parse_key_value_lines(text.encode()).values())
    return any(text == starter.read_text("utf-8").strip() for starter in STARTERS.glob(f"*/{name}"))


def _as_utf8(name: str, content: bytes) -> bytes:
    """Convert a source file to UTF-8, unless it declares another encoding. Return other files unchanged."""
    if name.endswith(".py") and _OTHER_CODING.match(content):
        return content
    if name.endswith(SOURCES):
        return decode_text(content, strict=False).encode()
    if name == "main":
        with suppress(TextDecodeError):  # a compiled program
            text = decode_text(content)
            return text.encode() if text.startswith("#!") else content
    return content


def _format_paths(paths: Iterable[object]) -> str:
    names = [f'"{path!s:.{PATH_BYTES_MAX}}"' for path in paths]
    rest = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return ", ".join(names[:NAMES_SHOWN]) + rest
