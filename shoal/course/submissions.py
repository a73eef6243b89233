"""Finds a student's work in an untrusted submission, however it is packed, and reads it into memory.

uploads -> archives.py lists all files -> the answer -> its folder, within the limits -> usual names, UTF-8
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from os.path import commonpath
from pathlib import Path, PurePosixPath

from shoal.course.archives import PATH_BYTES_MAX, Entry, Listing, Unreadable, reason_of
from shoal.course.lab import Lab
from shoal.course.load import LABS
from shoal.course.students import ANSWERS, PROGRAMS, SCRIPT, STUDENT, pairs_of
from shoal.maelstrom.programs.compiled.languages import COMPILERS
from shoal.node.text import NotText, decode_text

FILES_MAX = 1000
BYTES_MAX = 16 << 20
"""The limit on the total size of the files that are graded."""
COPIES_MAX = 10
"""How many copies of one file are compared."""
NAMES_SHOWN = 8
SOURCES = (".py", ".js", ".sh", ".go", ".java", ".rs")
STARTERS = LABS / "starters"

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
"""What editors, browsers and students make of each name: Main.py, answers.yml, answer (1).sh.txt."""
_OTHER_CODING = re.compile(rb"(?:.*\n)??[ \t]*#.*?coding[:=][ \t]*(?!utf-?8)\w", re.IGNORECASE)
"""Matches a Python file that declares an encoding other than UTF-8 (PEP 263)."""


@dataclass(frozen=True, slots=True)
class Work:
    """The files to grade, and what the student and the teacher must know about their choice."""

    files: dict[str, bytes]
    remarks: tuple[str, ...] = ()


def read_work(paths: Mapping[str, Path], name: str = "", lab: Lab | None = None) -> Work:
    """Return the work for the lab with this folder name. Raises Unreadable.

    ``paths`` maps names to folders and files, in the order of their upload. With ``lab``, the starter's
    library is added if it is missing.
    """
    wanted = (SCRIPT, *PROGRAMS) if lab is None else (SCRIPT,) if lab.cluster else PROGRAMS
    try:
        with ExitStack() as opened:
            search = _Search(Listing(paths, opened), name)
            files = search.files(wanted)
    except Unreadable:
        raise
    except Exception as error:  # noqa: BLE001 - tarfile and zipfile raise all kinds for a made-up header
        raise Unreadable(f"the submission cannot be read ({reason_of(error)})") from None
    files = {path: _as_utf8(path, content) for path, content in files.items()}
    if lab is not None:
        files = with_library(files)
        may_have_facts = bool(lab.facts) and len(search.entries) > 1  # beside the answer, by any name
        for names in (wanted, (ANSWERS,)) if may_have_facts else (wanted,):
            if files.keys().isdisjoint(names):
                found = _listed(entry.path for entry in search.entries) or "no files"
                search.remarks.append(f"The submission has no file {' or '.join(names)}. It has {found}.")
    for path in files:
        if any(str(above) in files for above in PurePosixPath(path).parents):
            raise Unreadable(f'"{path}" lies in a folder that is a file, too')
    return Work(dict(sorted(files.items())), tuple(search.remarks))


def with_library(files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return the files, and the starter's library, such as node.py, if the program lacks it."""
    suffixes = {PurePosixPath(name).suffix for name in PROGRAMS if name in files}
    go = b"\n".join(content for name, content in files.items() if name.endswith(".go"))
    if b"func NewNode(" in go or not re.search(rb"(?<![\w.])NewNode\(", go):
        suffixes.discard(".go")  # Go compiles every file, so its names could clash with the program's
    needed = (one for one in STARTERS.glob("*/[Nn]ode.*") if one.suffix in suffixes)
    folders = {PurePosixPath(path).parts[0] for path in files}
    return {**{one.name: one.read_bytes() for one in needed if one.name not in folders}, **files}


def write_files(files: Mapping[str, bytes], folder: Path) -> None:
    """Write files into a new folder, where the user of a jail can read and run them."""
    folder.mkdir()
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    for path in (folder, *folder.rglob("*")):
        path.chmod(0o755)


class _Search:
    """Chooses the files to grade. Its methods raise as ``Entry.read``."""

    def __init__(self, listing: Listing, lab: str) -> None:
        self.remarks: list[str] = []
        self._problems, self._outside = listing.problems, listing.outside
        self._archives = {entry.archive for entry in listing.entries}
        self.entries = listing.entries
        self._contents: dict[Entry, bytes] = {}
        self._labs = {
            entry.path.parent: PurePosixPath(pairs_of(self._read(entry)).get("lab", "")).name
            for entry, _ in self._named((STUDENT,))[: 2 * COPIES_MAX]
            if entry.open and entry.size < BYTES_MAX // COPIES_MAX
        }
        """The lab for which each folder with a student.yaml was started."""
        self._lab = lab

    def files(self, wanted: Sequence[str]) -> dict[str, bytes]:
        """Return the files of the folder with the answer, which has one of the ``wanted`` names."""
        answer = self._best(self._named(wanted)) or self._guess(wanted)
        if answer is None and (self._problems or self._outside):
            raise Unreadable(self._problems[0] if self._problems else self._outside)
        self.remarks += [f"A part is not graded, because {problem}." for problem in self._problems[:3]]
        root = answer[0].path.parent if answer else self._common_folder()
        chosen = {answer[1]: answer[0]} if answer else {}
        for name in (STUDENT, ANSWERS):
            if found := self._best(self._named((name,)), root):
                chosen[name] = found[0]
        if self._is_for_another_lab(root):
            self.remarks.append(f'The folder was started for the lab "{self._labs[root]}".')
        home = answer[0].archive if answer else None
        others = {
            str(entry.path.relative_to(root)): entry
            for entry in self.entries
            if root in entry.path.parents
            and home in (None, entry.archive)
            and str(entry.path) not in self._archives
        }
        earlier = wanted[: wanted.index(answer[1])] if answer else ()  # they would run in its place
        for name in (*chosen, *earlier):
            others.pop(name, None)
        return self._within_limits(chosen, others, may_omit=answer is not None)

    def _read(self, entry: Entry) -> bytes:
        if entry not in self._contents:
            if entry.size > BYTES_MAX or sum(map(len, self._contents.values())) > 4 * BYTES_MAX:
                raise Unreadable(f"the submission has more than {BYTES_MAX >> 20} MiB")
            self._contents[entry] = entry.read()
        return self._contents[entry]

    def _named(self, names: Sequence[str]) -> list[tuple[Entry, str]]:
        """Return the files that have one of these names in any spelling, the outermost first."""
        found = [
            (entry, name)
            for name in names
            for entry in self.entries
            if _SPELLINGS[name].fullmatch(entry.path.name) and "node_modules" not in entry.path.parts
        ]
        return sorted(found, key=lambda one: len(one[0].path.parts))

    def _is_for_another_lab(self, folder: PurePosixPath) -> bool:
        return bool(self._lab) and self._labs.get(folder, "") not in ("", self._lab)

    def _best(
        self, found: list[tuple[Entry, str]], root: PurePosixPath | None = None
    ) -> tuple[Entry, str] | None:
        """Choose among the copies of a file, and remark on those that differ. One in ``root`` comes first."""
        found = [one for one in found if not self._is_for_another_lab(one[0].path.parent)] or found
        found.sort(key=lambda one: (one[0].path.parent != root, -one[0].upload))
        found = [one for one in found if one[0].open and one[0].size <= BYTES_MAX][:COPIES_MAX] or found[:1]
        texts = {entry: decode_text(self._read(entry), strict=False).strip() for entry, _ in found}
        edited = [(entry, name) for entry, name in found if not _is_untouched(name, texts[entry])] or found
        if not edited:
            return None
        best = min(
            edited,
            key=lambda one: (
                one[0].path.parent != root,
                -one[0].upload,
                one[0].path.parent not in self._labs,
                len(one[0].path.parts),
                one[0].path.name != one[1],
            ),
        )
        if differing := [entry.path for entry, _ in edited if texts[entry] != texts[best[0]]]:
            self.remarks.append(f'"{best[0].path}" is graded, and not {_listed(differing)}, which differs.')
        return best

    def _guess(self, wanted: Sequence[str]) -> tuple[Entry, str] | None:
        """Return the only source file of the right language, if there is just one."""
        names = {PurePosixPath(name).suffix: name for name in wanted if "." in name}
        found = [one for one in self.entries if one.path.suffix.lower() in names]
        found = [one for one in found if one.path.stem != "node" and one.path.name != "Node.java"]
        found = [one for one in found if one.path.suffix.lower() not in COMPILERS] or found
        if len(found) != 1 or not self._lab:
            return None
        name = names[found[0].path.suffix.lower()]
        self.remarks.append(f'The submission has no file {name}. "{found[0].path}" is graded in its place.')
        return found[0], name

    def _common_folder(self) -> PurePosixPath:
        if len(self._labs) == 1:
            return next(iter(self._labs))
        files = [entry for entry in self.entries if str(entry.path) not in self._archives]
        latest = [entry.path.parent for entry in files if entry.upload == files[-1].upload]
        return PurePosixPath(commonpath(latest or [PurePosixPath()]))

    def _within_limits(
        self, chosen: Mapping[str, Entry], others: Mapping[str, Entry], *, may_omit: bool
    ) -> dict[str, bytes]:
        """Read the chosen files, and as many others as fit: first source files, near the top, and small."""

        def rank(name: str) -> tuple[bool, bool, int, int]:
            return "node_modules" in name, not name.endswith(SOURCES), name.count("/"), others[name].size

        kept, omitted, room = dict(chosen), [], BYTES_MAX - sum(entry.size for entry in chosen.values())
        for name in sorted(others, key=rank):
            if not (reason := _misfit(name, others[name], len(kept), room)):
                kept[name] = others[name]
                room -= others[name].size
            elif may_omit:
                omitted.append((name, reason))
            else:
                raise Unreadable(reason)
        if omitted:
            names = _listed(name for name, _ in omitted)
            self.remarks.append(f"It is graded without {names}, because {omitted[0][1]}.")
        needed = set(kept.values())
        for entry in self.entries:  # in this order, a compressed archive is passed only once
            if entry in needed:
                self._read(entry)
        return {name: self._read(entry) for name, entry in kept.items()}


def _misfit(name: str, entry: Entry, count: int, room: int) -> str:
    """Return why a file cannot be added to ``count`` others with ``room`` bytes left, or ""."""
    if entry.open is None:
        return f'"{name}" is a link or a device, and a submission has only files'
    if len(name.encode()) > PATH_BYTES_MAX:
        return "a file of the submission has a name that is too long"
    if count >= FILES_MAX:
        return f"the submission has more than {FILES_MAX} files"
    return f"the submission has more than {BYTES_MAX >> 20} MiB" if entry.size > room else ""


def _is_untouched(name: str, text: str) -> bool:
    """Return whether a file is as `shoal lab start` has written it."""
    if name == ANSWERS:
        return not any(pairs_of(text.encode()).values())
    return any(text == starter.read_text("utf-8").strip() for starter in STARTERS.glob(f"*/{name}"))


def _as_utf8(name: str, content: bytes) -> bytes:
    """Return a source file as interpreters expect it, and any other file unchanged."""
    if name.endswith(".py") and _OTHER_CODING.match(content):
        return content
    if name.endswith(SOURCES):
        return decode_text(content, strict=False).encode()
    if name == "main":
        with suppress(NotText):  # a compiled program
            text = decode_text(content)
            return text.encode() if text.startswith("#!") else content
    return content


def _listed(paths: Iterable[object]) -> str:
    names = [f'"{path!s:.{PATH_BYTES_MAX}}"' for path in paths]
    rest = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return ", ".join(names[:NAMES_SHOWN]) + rest
