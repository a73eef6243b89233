"""Builds the --env-file options that pass a project's env files and a scenario's variables to Compose.

Compose reads only UTF-8, with lines that end with LF or CRLF, so any other env file is converted.
"""

import os
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from shoal.node.text import TextDecodeError, decode_text
from shoal.testbed.interface import Unsupported

_ESCAPES = str.maketrans({"\\": "\\\\", '"': '\\"', "$": "$$", "\n": "\\n"})


def env_files_in(folders: Iterable[Path], working_folder: Path) -> list[Path]:
    """Return the .env files of some folders, or the files that COMPOSE_ENV_FILES names in their place."""
    if listed := os.environ.get("COMPOSE_ENV_FILES"):
        return [working_folder / name for name in listed.split(",")]
    if os.environ.get("COMPOSE_DISABLE_ENV_FILE", "").lower() in ("1", "t", "true"):
        return []
    return [folder / ".env" for folder in dict.fromkeys(folders) if os.path.isfile(folder / ".env")]


@contextmanager
def utf8_env_files(files: Sequence[Path]) -> Iterator[list[Path]]:
    """Yield the files, with a temporary copy in place of each that Compose misreads. Raises Unsupported."""
    with ExitStack() as copies:
        readable = []
        for file in files:
            content = b""
            with suppress(OSError):  # Compose reports that itself
                content = file.read_bytes()
            is_utf8 = b"\0" not in content and content.decode(errors="ignore").encode() == content
            if is_utf8 and b"\r" not in content.replace(b"\r\n", b""):
                readable.append(file)
                continue
            try:
                readable.append(copies.enter_context(_temporary_file(decode_text(content))))
            except TextDecodeError as error:
                raise Unsupported(f"{file}: {error}") from None
        yield readable


@contextmanager
def env_file_options(files: list[Path], variables: Mapping[str, str]) -> Iterator[list[str]]:
    """Yield the options that give Compose ``variables``, in addition to the project's env ``files``.

    Usually there are no options, so that Compose finds the files itself. The variables are not put in
    Compose's environment, where LD_PRELOAD would let a scenario run code on this machine. Raises Unsupported.
    """
    with ExitStack() as opened:
        passed = opened.enter_context(utf8_env_files(files))
        if variables:
            text = "".join(f'{name}="{value.translate(_ESCAPES)}"\n' for name, value in variables.items())
            overrides = opened.enter_context(_temporary_file(text))
            # First, so that the usual files can refer to the values; last, so that they win.
            passed = [overrides, *passed, overrides]
        yield [] if passed == files else [word for file in passed for word in ("--env-file", str(file))]


@contextmanager
def _temporary_file(text: str) -> Iterator[Path]:
    with tempfile.NamedTemporaryFile(prefix="shoal-env-") as file:  # only its user can read it
        file.write(text.encode())
        file.flush()
        yield Path(file.name)
