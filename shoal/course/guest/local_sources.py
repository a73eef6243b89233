"""Limits pip to the folders and indexes on this machine, for SHOAL_NODE_INTERNET=false."""

import ast
import os
from collections.abc import Mapping
from ipaddress import ip_address
from urllib.parse import urlsplit

SECTIONS = ("global", "download", ":env:")
"""The sections of pip's configuration that apply, the strongest last."""


def local_pip_environment(variables: Mapping[str, str], configuration: str) -> dict[str, str]:
    """Return the environment for a pip without remote sources. ``configuration`` is `pip config list`.

    Variables, unlike options, also reach the pip that installs the tools for building a wheel.
    """
    listed = dict(line.split("=", 1) for line in configuration.splitlines() if "=" in line)
    settings = {
        key.partition(".")[2]: str(ast.literal_eval(value))
        for section in SECTIONS
        for key, value in listed.items()
        if key.partition(".")[0] == section
    }

    def local(*names: str) -> list[str]:
        return [source for name in names for source in settings.get(name, "").split() if _is_local(source)]

    indexes = local("index-url", "extra-index-url")
    settings = settings | {
        "config-file": os.devnull,
        "proxy": "",
        "find-links": " ".join(local("find-links")),
        "index-url": " ".join(indexes[:1]),
        "extra-index-url": " ".join(indexes[1:]),
        "no-index": settings.get("no-index", "") if indexes else "1",
    }
    others = {name: value for name, value in variables.items() if not name.startswith("PIP_")}
    own = {f"PIP_{name.upper().replace('-', '_')}": value for name, value in settings.items() if value}
    return others | own | {"no_proxy": "*"}


def _is_local(source: str) -> bool:
    url = urlsplit(source)
    if url.scheme in ("", "file") or url.hostname == "localhost":
        return True
    try:
        return ip_address(url.hostname or "").is_loopback
    except ValueError:
        return False
