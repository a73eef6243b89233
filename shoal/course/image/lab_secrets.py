"""Finds the secrets in a lab's own files, so that no feedback for a student quotes them.

The teacher's environment does not reach a guest, so her tests can know no others.
"""

import re
from collections.abc import Mapping
from pathlib import PurePosixPath

from shoal.course.loading.hidden_files import is_hidden
from shoal.system.masking.known import KnownSecrets
from shoal.system.masking.rules import Source
from shoal.system.masking.written import written_secrets

BYTES_MAX = 64 << 10
"""How much of each file is searched."""
_CODE = re.compile(r"[a-z_.]+|[\w.]*[(\[{].*")
"""Matches what a program assigns to its variable `token`, and what feedback must still be able to say."""
_ASSIGNMENT = re.compile(r"""(?<![\w.])([A-Za-z_]\w*)["']?[ \t]*[=:][ \t]*("[^"\n]+"|'[^'\n]+'|[^\s"']+)""")


def secrets_of_lab(command: str, files: Mapping[str, bytes]) -> KnownSecrets:
    """Return the values in a lab's hidden files and env files, and the passwords and tokens in its others."""
    secrets = KnownSecrets()
    for path, content in {"": command.encode(), **files}.items():
        text, file = content[:BYTES_MAX].decode(errors="replace"), PurePosixPath(path)
        if is_hidden(file) or file.suffix == ".env":
            values = [(name, value.strip("\"'")) for name, value in _ASSIGNMENT.findall(text)]
            for name, value in values or [(file.name, text)]:  # a file without names may be a key
                secrets.add_variables({name: value}, Source.PASSED_IN)
        for name, value in written_secrets(text).items():
            if not _CODE.fullmatch(value):
                secrets.add_variables({name: value}, Source.AMBIENT)
    return secrets
