"""Gives Compose a project's .env in UTF-8, the only encoding that it reads."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from shoal.node.text import NotText, decode_text
from shoal.scenario.worlds.testbed import Unsupported


@contextmanager
def env_file_options(folder: Path) -> Iterator[tuple[str, ...]]:
    """Yield the options that make Compose read a converted copy, if one is needed. Raises Unsupported."""
    file, content = folder / ".env", b""
    is_off = os.environ.get("COMPOSE_DISABLE_ENV_FILE", "").lower() in ("1", "t", "true")
    with suppress(OSError):  # Compose reports that itself
        if file.is_file() and not is_off and not os.environ.get("COMPOSE_ENV_FILES"):
            content = file.read_bytes()
    if b"\0" not in content and content.decode(errors="ignore").encode() == content:
        yield ()
        return
    try:
        text = decode_text(content)
    except NotText as error:
        raise Unsupported(f"{file}: {error}") from None
    with tempfile.NamedTemporaryFile(prefix="shoal-env-") as copy:  # only its user can read it
        copy.write(text.encode())
        copy.flush()
        yield "--env-file", copy.name
