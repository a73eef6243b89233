"""Builds the --env-file options that pass a project's .env and a scenario's variables to Compose.

Compose reads only UTF-8, so a .env in another encoding is converted.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from shoal.node.text import TextDecodeError, decode_text
from shoal.scenario.worlds.testbed import Unsupported

_ESCAPES = str.maketrans({"\\": "\\\\", '"': '\\"', "$": "$$", "\n": "\\n"})


@contextmanager
def compose_options_for_utf8_env_file(folder: Path) -> Iterator[tuple[str, ...]]:
    """Yield the options that make Compose read a UTF-8 copy of .env, if needed. Raises Unsupported."""
    file, content = folder / ".env", b""
    with suppress(OSError):  # Compose reports that itself
        if file.is_file() and not _is_env_file_disabled() and not os.environ.get("COMPOSE_ENV_FILES"):
            content = file.read_bytes()
    if b"\0" not in content and content.decode(errors="ignore").encode() == content:
        yield ()
        return
    try:
        text = decode_text(content)
    except TextDecodeError as error:
        raise Unsupported(f"{file}: {error}") from None
    with tempfile.NamedTemporaryFile(prefix="shoal-env-") as copy:  # only its user can read it
        copy.write(text.encode())
        copy.flush()
        yield "--env-file", copy.name


@contextmanager
def compose_options_for_variables(folder: Path, variables: Mapping[str, str]) -> Iterator[tuple[str, ...]]:
    """Yield --env-file options that pass ``variables`` to Compose, in addition to the project's env files.

    They are not put in Compose's environment, where a variable such as LD_PRELOAD would let a scenario run
    code on this machine. Raises Unsupported.
    """
    with compose_options_for_utf8_env_file(folder) as converted:
        usual = converted
        if not variables:
            yield usual
            return
        if listed := os.environ.get("COMPOSE_ENV_FILES"):
            usual = tuple(word for name in listed.split(",") for word in ("--env-file", name))
        elif not usual and (folder / ".env").is_file() and not _is_env_file_disabled():
            usual = "--env-file", str(folder / ".env")
        with tempfile.NamedTemporaryFile(prefix="shoal-env-") as file:
            file.writelines(
                f'{name}="{value.translate(_ESCAPES)}"\n'.encode() for name, value in variables.items()
            )
            file.flush()
            # First, so that the usual files can refer to the values; last, so that they win.
            yield "--env-file", file.name, *usual, "--env-file", file.name


def _is_env_file_disabled() -> bool:
    return os.environ.get("COMPOSE_DISABLE_ENV_FILE", "").lower() in ("1", "t", "true")
