"""Bundles the live page, with its CSS and JavaScript, into one HTML file.

For the report of a run, the file also embeds the recorded events, so that it works without a server.
"""

import base64
import functools
import hashlib
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from shoal.cluster.capture.packets import MEANINGS
from shoal.node.datapath.drops import DropReason
from shoal.report.markup import SafeHtml, document, tag
from shoal.system.masking.known import known_secrets
from shoal.web.journal import ClusterEventJournal
from shoal.web.walks import pcapng_file_header

FOLDER = Path(__file__).with_name("page")
MODULES = (
    "vendor/lit-html",
    "vendor/directive",
    "vendor/directive-helpers",
    "vendor/repeat",
    "journal",
    "sites",
    "swarm",
    "swarm_text",
    "events",
    "figures",
    "periods",
    "series",
    "scale",
    "csv",
    "picture",
    "latency",
    "dots",
    "curves",
    "sheets",
    "parts",
    "saving",
    "axis",
    "charts",
    "graph",
    "experiments",
    "traffic",
    "links",
    "drawing",
    "sparks",
    "timeline",
    "connections",
    "details",
    "anomalies",
    "system",
    "plots",
    "diagram",
    "sequence",
    "run",
    "terminal",
    "main",
)
"""The JavaScript modules in dependency order: each imports only from those before it."""
_PACKET_BLOCK = re.compile(r'"block":"(BgAAA[A-Za-z0-9+/=]+)"')
"""Matches a recorded packet (walks.py): a pcapng block of type 6, in Base64."""


@functools.cache
def _bundle_script() -> str:
    """Concatenate the page's JavaScript modules into one script, giving each module its own scope.

    This is needed because the page is a single HTML file, which has no other files to import.
    """
    parts = []
    for name in MODULES:
        text = (FOLDER / f"{name}.js").read_text("utf-8")
        exported = {
            symbol: symbol for symbol in re.findall(r"^export (?:async )?\w+ (\w+)", text, re.MULTILINE)
        }
        if listed := re.search(r"export\{(.*?)\};", text):  # a minified library has one list, at its end
            text, exported = (
                text[: listed.start()],
                dict(alias.split(" as ") for alias in listed[1].split(",")),
            )
        text = re.sub(r'import\{(.*?)\}from".*?";', _rewrite_js_import_as_const, text)
        text = re.sub(r"^import .*\n|^export ", "", text, flags=re.MULTILINE)
        outside, inside = ", ".join(exported.values()), ", ".join(exported)
        parts.append(f"const [{outside}] = (() => {{\n{text}\nreturn [{inside}];\n}})();")
    return "\n".join(parts)


def _rewrite_js_import_as_const(imported: re.Match[str]) -> str:
    """Turn a minified ``import{a as b}`` into ``const b=a``."""
    return "const " + re.sub(r"([\w$]+) as ([\w$]+)", r"\2=\1", imported[1]) + ";"


def content_security_policy(*, is_served: bool) -> str:
    """Return the live page's Content-Security-Policy, which allows only its own inline script.

    With ``is_served``, the page comes from Shoal's web server instead of a file. It may then also connect to
    that server, and load the terminal emulator's script from it.
    """
    digest = base64.b64encode(hashlib.sha256(_bundle_script().encode()).digest()).decode()
    served = " 'self'; connect-src 'self'; frame-ancestors 'none'" if is_served else ""
    return (
        "default-src 'none'; base-uri 'none'; form-action 'none'; img-src data:; style-src 'unsafe-inline'; "
        f"script-src 'sha256-{digest}'{served}"
    )


def encode_initial_state(about: Mapping[str, Any], journal: ClusterEventJournal) -> bytes:
    """Encode the JSON that a newly opened page needs: the metadata in ``about``, and all recorded events."""
    meanings = {
        **MEANINGS,
        "not_arrived": "it was not seen to arrive: its receiver may be away, or it is very late",
    }
    words = {**{drop.value: drop.plain_description for drop in DropReason}, "not_arrived": "not arrived"}
    complete = {"origin": None, **about, "meanings": meanings, "words": words, "pcapng": pcapng_file_header()}
    return msgspec.json.encode(
        {
            "about": complete,
            "begin": journal.begin,
            "now": journal.now,
            "records": journal.records_for_initial_page_load,
        },
        enc_hook=float,
    )


def page_html(inside: bytes = b"") -> str:
    """Return the live page as a single HTML document.

    For a standalone report, pass the recorded events as JSON in ``inside``, and they are embedded. Otherwise
    the page gets its data from the server.
    """
    style = "".join(
        (FOLDER / name).read_text("utf-8") for name in ("vendor/xterm.css", "page.css", "plots.css")
    )
    body = [
        tag("noscript", "This page needs JavaScript."),
        tag(
            "script",
            SafeHtml(_mask_recording(inside.decode()).replace("<", "\\u003c")),
            type="application/json",
            id="journal",
        ),
        tag("script", SafeHtml(_bundle_script()), type="module"),
    ]
    icon = tag("link", rel="icon", href="data:,")
    return document(
        "Shoal",
        body,
        head=icon,
        style=style,
        policy=content_security_policy(is_served=False) if inside else "",
    )


def _mask_recording(recording: str) -> str:
    """Mask the secrets in a report's JSON. Its packets keep their lengths, so that they can still be read."""
    pieces = _PACKET_BLOCK.split(recording)
    pieces[::2] = map(known_secrets.mask_json, pieces[::2])
    blocks = (known_secrets.mask_bytes(base64.b64decode(block)) for block in pieces[1::2])
    pieces[1::2] = (f'"block":"{base64.b64encode(block).decode()}"' for block in blocks)
    return "".join(pieces)
