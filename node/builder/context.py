"""Reads the Dockerfile and .dockerignore of a build context, in whatever encoding they were saved."""

import posixpath
import re
from dataclasses import dataclass

from ..errors import InvalidParameter
from ..images.content import BuildFileManager, Folder
from ..model.ignore import PathPatterns, parse_dockerignore
from ..text import TextDecodeError, decode_text

IGNORE_FILE = ".dockerignore"
_APPENDED = re.compile(rb"\n\.dockerfile\.[0-9a-f]+\n\Z")
"""Clients append this line in ASCII, in any encoding, if the Dockerfile is outside the context."""


@dataclass(frozen=True, slots=True)
class BuildContext:
    """The input of a `docker build`: the folder that COPY reads from, and the text of the Dockerfile."""

    folder: Folder
    dockerfile: str


async def open_context(files: BuildFileManager, folder: Folder, path: str) -> BuildContext:
    """Read the Dockerfile at ``path`` in a build context, and drop the files that .dockerignore excludes.

    Raises NodeError, for example if the Dockerfile is missing.
    """
    data = files.read(folder, path)
    if data is None and (path != "Dockerfile" or (data := files.read(folder, path := "dockerfile")) is None):
        raise InvalidParameter(f"Cannot locate specified Dockerfile: {path}")
    dockerfile, ignore = _decode_file(path, data), files.read(folder, IGNORE_FILE) or b""
    if files.read(folder, f"{path}{IGNORE_FILE}") not in (None, ignore):
        raise InvalidParameter(f"{path}{IGNORE_FILE} is not supported: copy it to {IGNORE_FILE}")
    own = _APPENDED.sub(b"", ignore)
    patterns = parse_dockerignore(_decode_file(IGNORE_FILE, own) + ignore[len(own) :].decode())
    # Clients omit what the file names if they can read it, which takes UTF-8 with LF or CRLF.
    if patterns != parse_dockerignore(ignore.decode("utf-8-sig", "replace")):
        return BuildContext(await files.copy_without_ignored(folder, patterns), dockerfile)
    for name in filter(PathPatterns(patterns).match, (posixpath.normpath(path), IGNORE_FILE)):
        files.remove_from_context(folder, name)  # these two are always sent
    return BuildContext(folder, dockerfile)


def _decode_file(name: str, data: bytes) -> str:
    """Decode the bytes of a Dockerfile or .dockerignore to text.

    Undecodable bytes raise InvalidParameter, except in comment lines, where Docker allows them too.
    """
    try:
        return decode_text(data)
    except TextDecodeError as error:
        text = decode_text(data, strict=False)
        lines = (line for line in text.split("\n") if not line.lstrip().startswith("#"))
        if "\0" in text or any("\ufffd" in line for line in lines):
            raise InvalidParameter(f"{name}: {error}") from None
        return text
