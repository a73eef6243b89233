"""Serves a lab's wheels to pip in the guest (PEP 503), and records the packages that pip has missed.

With an index in place of installed packages, a student's `pip install` runs as she has written it, although
the guest has no internet. The requests also show when the lab's list, and not her Dockerfile, has failed a
build.
"""

import email
import html
import re
import threading
import zipfile
from email.message import Message
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from operator import eq, ge, gt, le, lt, ne
from pathlib import Path
from urllib.parse import quote, unquote

from shoal.course.loading.lab_files import project_name_of

PORT = 3141
"""The usual port of the index server devpi, which an assignment is unlikely to publish."""
URL = f"http://host.docker.internal:{PORT}/simple/"
ENVIRONMENT = (
    f"PIP_INDEX_URL={URL}",
    "PIP_TRUSTED_HOST=host.docker.internal",
    "PIP_DISABLE_PIP_VERSION_CHECK=1",
    f"UV_INDEX_URL={URL}",
)
"""The variables that lead the installers in a container to the index."""
INSTALLERS = ("pip", "setuptools", "wheel")
"""Images have these packages already, and many Dockerfiles upgrade them. So every index offers them."""
_COMPARISONS = {"==": eq, "!=": ne, "<": lt, "<=": le, ">": gt, ">=": ge}
PROJECTS_MAX = 1000
"""The submission chooses the names. Further ones are still served, but not recorded as missed."""


class PackageIndex:
    """An index with the wheels in ``folder``."""

    def __init__(self, folder: Path) -> None:
        self._wheels = {path.name: path for path in sorted(folder.glob("*.whl"))}
        self._asked: dict[str, None] = {}
        """The projects whose list of files was requested, the latest last."""
        self._fetched: set[str] = set()
        self._fetched_wheels: dict[Path, None] = {}

    def missed_packages(self, *, has_failed_build: bool) -> list[str]:
        """Return the packages of which pip has read the list of files, and has then taken none.

        An installer may simply be up to date, so it counts only as the last request of a failed build.
        """
        last = list(self._asked)[-1:] if has_failed_build else []
        unused = [name for name in self._asked if name not in self._fetched]
        return [name for name in unused if name not in INSTALLERS or name in last]

    def packages_in_conflict(self) -> list[str]:
        """Return the fetched packages that rule out a fetched version of another.

        pip then goes back through their older versions, which a full index has, and this one lacks.
        """
        versions = [(_project_of(wheel), wheel.name.split("-")[1]) for wheel in self._fetched_wheels]
        return [
            _project_of(wheel)
            for wheel in self._fetched_wheels
            for requirement in _metadata_of(wheel).get_all("Requires-Dist", [])
            for project, version in versions
            if project == project_name_of(requirement) and not surely_allows(requirement, version)
        ]

    def answer(self, path: str) -> tuple[str, bytes] | None:
        """Return the content type and the body for a request's path; None if there is no such thing."""
        match unquote(path).strip("/").split("/"):
            case ["simple", name]:
                project = project_name_of(name)
                self._asked.pop(project, None)
                self._fetched.discard(project)  # a later pip may want another version
                if len(self._asked) < PROJECTS_MAX:
                    self._asked[project] = None
                wheels = [wheel for wheel in self._wheels.values() if _project_of(wheel) == project]
                page = f"<!DOCTYPE html><html><body>{''.join(map(_link_to, wheels))}</body></html>"
                return ("text/html", page.encode()) if wheels else None
            case ["files", name] if name in self._wheels:
                self._fetched.add(_project_of(self._wheels[name]))
                self._fetched_wheels[self._wheels[name]] = None
                return "application/octet-stream", self._wheels[name].read_bytes()
        return None

    def serve_in_background(self) -> None:
        """Listen on the loopback address until the process ends."""
        index = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self) -> None:
                found = index.answer(self.path)
                content_type, body = found or ("text/plain", b"")
                self.send_response_only(HTTPStatus.OK if found else HTTPStatus.NOT_FOUND)
                self.send_header("Content-Type", content_type)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                if self.command == "GET":
                    self.wfile.write(body)

            do_HEAD = do_GET  # noqa: N815 - as http.server names it

            def log_message(self, *_: object, **__: object) -> None:
                """Keep the guest's console for errors."""

        server = ThreadingHTTPServer(("127.0.0.1", PORT), Handler)
        # Nothing shuts the server down, so it need not wake up to look for that.
        threading.Thread(target=server.serve_forever, args=(3600,), daemon=True).start()


def _project_of(wheel: Path) -> str:
    return project_name_of(wheel.name.partition("-")[0])


def _metadata_of(wheel: Path) -> Message:
    with zipfile.ZipFile(wheel) as archive:
        name = min((name for name in archive.namelist() if name.endswith(".dist-info/METADATA")), key=len)
        return email.message_from_bytes(archive.read(name))


def surely_allows(requirement: str, version: str) -> bool:
    """Return whether a version meets a requirement. False if that takes more than comparing numbers.

    >>> [surely_allows("lib (>=2.1,!=2.3.*,<3); os_name=='nt'", v) for v in ("2.1.0", "2.3.1", "3", "2.2b1")]
    [True, False, False, False]
    >>> [surely_allows("lib~=1.4.2", version) for version in ("1.4.10", "1.5")]
    [True, False]
    """
    for sign, limit in re.findall(r"([<>=!~]=?=?)\s*([^\s,)]+)", requirement.partition(";")[0]):
        plain = limit.removesuffix(".*")
        if not all(re.fullmatch(r"\d+(\.\d+)*", text) for text in (plain, version)):
            return False
        found, wanted = ([*map(int, text.split("."))] for text in (version, plain))
        length = len(wanted)
        found, wanted = found + [0] * (length - len(found)), wanted + [0] * (len(found) - length)
        if plain != limit:
            found, wanted = found[:length], wanted[:length]
        if sign == "~=":
            is_met = found >= wanted and found[: length - 1] == wanted[: length - 1]
        else:
            is_met = sign in _COMPARISONS and _COMPARISONS[sign](found, wanted)
        if not is_met:
            return False
    return True


def _link_to(wheel: Path) -> str:
    """Return a wheel's link, with the versions of Python that it needs. An older Python then skips it."""
    needed = _metadata_of(wheel).get("Requires-Python")
    attribute = f' data-requires-python="{html.escape(needed)}"' if needed else ""
    return f'<a href="/files/{quote(wheel.name)}"{attribute}>{html.escape(wheel.name)}</a>\n'
