"""Gives a Dockerfile of the submission only the student's own files, when the tests build it again.

The tests' folder also has the lab's files. An ordinary `COPY . .` would take them into her image, where her
program could print them, and where they would stand in the place of her files of the same names.
"""

import io
import posixpath
import tarfile
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field

SUBMITTED_AT = 1_000_000_000
"""The modification time of the submitted files in the tests' folder, which tells them from copies."""


@dataclass(slots=True)
class ContextFilter:
    """Rewrites the contexts of builds, and remembers what it has seen. Paths count from the tests' folder."""

    submitted: Mapping[str, bytes]
    of_lab: Mapping[str, bytes]
    """The lab's files that were copied over the submission."""
    originals: Mapping[bytes, bytes] = field(default_factory=dict)
    """The submitted programs, by the contents of their guarded copies."""
    withheld: set[str] = field(default_factory=set)
    """The lab's files that a build of the student has not got."""
    sent: Counter[str] = field(default_factory=Counter)
    """How often the docker command or Compose has read each submitted file for a build."""

    def rewrite(self, context: bytes, dockerfile: str, *, is_from_docker: bool = False) -> bytes:
        """Return the tar archive that the host gets in place of ``context``."""
        try:
            with tarfile.open(fileobj=io.BytesIO(context)) as archive:
                members = [(member, self._content_of(archive, member)) for member in archive]
        except tarfile.TarError, EOFError:
            return context  # the host explains what is wrong with it
        contents = {
            posixpath.normpath(member.name): content for member, content in members if member.isfile()
        }
        outer, inner = self._place_of(contents)

        def path_of(name: str) -> str:
            return inner + posixpath.normpath(name).removeprefix(outer)

        recipe = contents.get(posixpath.normpath(dockerfile))
        is_submitted = recipe in self.submitted.values() or path_of(dockerfile) in self.submitted
        is_hers = is_submitted and recipe not in self.of_lab.values()
        with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
            for member, content in members:
                path = path_of(member.name)
                if is_from_docker and member.mtime == SUBMITTED_AT and content == self.submitted.get(path):
                    self.sent[path] += 1
                if is_hers and member.isfile() and path in self.of_lab:
                    if path not in self.submitted:
                        self.withheld.add(path)
                        continue
                    content = self.submitted[path]  # noqa: PLW2901
                member.size = len(content)
                member.pax_headers = {key: text for key, text in member.pax_headers.items() if key != "size"}
                archive.addfile(member, io.BytesIO(content))
        return packed.getvalue()

    def _content_of(self, archive: tarfile.TarFile, member: tarfile.TarInfo) -> bytes:
        file = archive.extractfile(member) if member.isfile() else None
        content = file.read() if file else b""
        return self.originals.get(content, content)

    def _place_of(self, contents: Mapping[str, bytes]) -> tuple[str, str]:
        """Return where the tests' folder is in a context, and where the context is in that folder.

        One of them is "". A request does not tell this, so the files that both have in common decide.
        """
        known: dict[bytes, list[str]] = {}
        for path, content in {**self.submitted, **self.of_lab}.items():
            known.setdefault(content, []).append(path)
        votes = Counter({("", ""): 0})
        for name, content in contents.items():
            for path in known.get(content, ()):
                if f"/{path}".endswith(f"/{name}"):
                    votes["", path.removesuffix(name)] += 1
                elif name.endswith(f"/{path}"):
                    votes[name.removesuffix(path), ""] += 1
        return votes.most_common(1)[0][0]
