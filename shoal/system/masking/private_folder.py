"""Keeps the files that cannot be searched for secrets out of a folder that the user may hand on."""

from pathlib import Path
lazy import tempfile

NAME_LENGTH_MAX = 50


class PrivateFolder:
    """A folder beside ``shared`` that only the user can read. It is made when the first file needs it."""

    def __init__(self, shared: Path) -> None:
        self._shared = shared
        self._path: Path | None = None
        self._count = 0

    def place_for(self, file: Path) -> Path:
        """Return where to write a file in place of its path in the shared folder. Raises OSError."""
        if self._path is None:
            self._path = self._create()
        place = self._path / file.relative_to(self._shared)
        place.parent.mkdir(parents=True, exist_ok=True)
        self._count += 1
        return place

    def _create(self) -> Path:
        shared = self._shared.resolve()
        prefix = f"{shared.name[:NAME_LENGTH_MAX]}-unmasked-"
        try:
            path = Path(tempfile.mkdtemp(prefix=prefix, dir=shared.parent))
        except OSError:  # the shared folder can be the only one there that she may write to
            path = Path(tempfile.mkdtemp(prefix=prefix))
        (path / ".gitignore").write_text("*\n")
        return path

    def notes(self) -> list[str]:
        """Return the sentence that tells the user where the files are; none if there are no files."""
        if self._path is None:
            return []
        files, are = ("1 file", "it is") if self._count == 1 else (f"{self._count:,} files", "they are")
        return [
            f"Shoal cannot search {files} for secrets, so {are} not in {self._shared}, but in {self._path}, "
            "which only you can read. Do not hand that folder on."
        ]
