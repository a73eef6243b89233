"""Builds HTML and SVG. Every text is escaped, and its secrets are masked.

tag("p", "a < b", cls="note")  ->  <p class="note">a &lt; b</p>
"""

from collections.abc import Iterable
from html import escape
from pathlib import Path

from shoal.system.masking.known import known_secrets

VOID = frozenset({"meta", "link", "br", "hr", "line", "rect", "circle", "path"})
"""Elements without an end tag; those of SVG close themselves."""
STATIC = "default-src 'none'; style-src 'unsafe-inline'"
"""The Content-Security-Policy of a page that runs no script and loads nothing."""


class SafeHtml(str):
    """A string of HTML or SVG that is safe to insert into a page without further escaping."""

    __slots__ = ()


type Content = str | int | float | Iterable[Content] | None


def tag(name: str, /, *content: Content, **attributes: str | float | None) -> SafeHtml:
    """Build an HTML or SVG element.

    In attribute names, write ``cls`` for "class" and "_" for "-". Attributes that are None are omitted.
    """
    shown = "".join(
        f' {"class" if key == "cls" else key.replace("_", "-")}="{escape(_format_value(value))}"'
        for key, value in attributes.items()
        if value is not None
    )
    inner = join(content)
    if name in VOID and not inner:
        return SafeHtml(f"<{name}{shown}/>")
    return SafeHtml(f"<{name}{shown}>{inner}</{name}>")


def join(content: Content) -> SafeHtml:
    """Concatenate nested content into SafeHtml, escaping all plain text."""
    if content is None:
        return SafeHtml("")
    if isinstance(content, SafeHtml):
        return content
    if isinstance(content, (str, int, float)):
        return SafeHtml(escape(_format_value(content)))
    return SafeHtml("".join(join(piece) for piece in content))


def _format_value(value: str | float) -> str:
    if isinstance(value, str):
        return known_secrets.mask_text(value)
    return f"{value:.2f}".rstrip("0").rstrip(".") if isinstance(value, float) else str(value)


def document(title: str, *body: Content, head: Content = None, style: str = "", policy: str = STATIC) -> str:
    """Build a complete HTML page.

    ``style`` is CSS to use instead of the default style.css, and ``policy`` is the Content-Security-Policy.
    """
    whole_head = (
        tag("meta", charset="utf-8"),
        tag("meta", http_equiv="Content-Security-Policy", content=policy) if policy else None,
        tag("meta", name="viewport", content="width=device-width, initial-scale=1"),
        head,
        tag("title", title),
        tag("style", SafeHtml(style or Path(__file__).with_name("style.css").read_text())),
    )
    return f"<!doctype html>\n{tag('html', tag('head', whole_head), tag('body', body), lang='en')}\n"


def section(title: str, *content: Content) -> SafeHtml:
    """Build an HTML <section> with ``title`` as its heading."""
    return tag("section", tag("h2", title), content)


def table(heads: tuple[str, ...], rows: list[list[Content]], numbers: tuple[int, ...] = ()) -> SafeHtml:
    """Build an HTML table with the headings ``heads``. ``numbers`` lists the indexes of numeric columns."""

    def cell(name: str, place: int, content: Content) -> SafeHtml:
        return tag(name, content, cls="number" if place in numbers else None)

    return tag(
        "table",
        tag("tr", [cell("th", place, head) for place, head in enumerate(heads)]),
        [tag("tr", [cell("td", place, content) for place, content in enumerate(row)]) for row in rows],
    )
