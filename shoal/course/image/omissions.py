"""Tells whether the files that the grader has left out of a submission can matter to its images."""

import posixpath
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from shoal.course.lab import Lab, SubmittedImage
from shoal.node.builder.copying import source_and_destination_paths
from shoal.node.builder.dockerfile import parse
from shoal.node.errors import InvalidParameter
from shoal.node.model.gaps import Gap
from shoal.node.model.ignore import PathPatterns, parse_dockerignore
from shoal.node.text import decode_text


def gaps_of_omissions(
    lab: Lab, files: Mapping[str, bytes], omitted: Sequence[str], *, only_named: bool
) -> tuple[Gap, ...]:
    """Return a gap if a build would have copied one of the ``omitted`` files.

    With ``only_named``, `COPY .` does not count: the build has failed on a path that does not exist.
    """
    if not omitted:
        return ()
    for image in lab.submitted_images:
        for name in _copied_files(image, files, omitted, only_named=only_named):
            return (Gap("lacking", f'the grader has left out the file "{name}"'),)
    return ()


def _copied_files(
    image: SubmittedImage, files: Mapping[str, bytes], names: Sequence[str], *, only_named: bool
) -> Iterator[str]:
    def text_of(path: str) -> str:
        return decode_text(files.get(posixpath.normpath(path), b""), strict=False)

    if posixpath.normpath(image.dockerfile) in names:
        yield image.dockerfile
    with suppress(InvalidParameter):  # such a build fails, whatever files it has
        ignored = PathPatterns(parse_dockerignore(text_of(f"{image.context}/.dockerignore")))
        sources = [
            posixpath.normpath(source).lstrip("/") or "."
            for instruction in parse(text_of(image.dockerfile))
            if instruction.verb in ("COPY", "ADD") and "from" not in dict(instruction.flags)
            for source in source_and_destination_paths(instruction)[:-1]
        ]
        copies_all = any("$" in source or (source == "." and not only_named) for source in sources)
        named = PathPatterns(source for source in sources if source != ".")
        for name in names:
            path = posixpath.relpath(f"/{name}", f"/{image.context}")
            is_below_source = any(source.startswith(f"{path}/") for source in sources)  # a link to a folder
            is_in_context = not path.startswith("../") and not ignored.match(path)
            if is_in_context and (copies_all or is_below_source or named.match(path)):
                yield name
