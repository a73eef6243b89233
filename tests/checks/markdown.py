"""Lists the pages of the manual, and cuts a page into its sections."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGES = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/**/README.md")])
FENCE_OR_HEADING = re.compile(r"^```.*?^```$|^(#+) ([^\n]+)", re.DOTALL | re.MULTILINE)


def sections(page: Path) -> dict[str, str]:
    """Return the text of each section, with its subsections, by the anchor of its heading."""
    text = page.read_text()
    headings = [match for match in FENCE_OR_HEADING.finditer(text) if match[1]]
    found: dict[str, str] = {}
    for index, heading in enumerate(headings):
        ends = (later.start() for later in headings[index + 1 :] if len(later[1]) <= len(heading[1]))
        anchor = re.sub(r"[^\w -]", "", heading[2].lower()).replace(" ", "-")
        found.setdefault(anchor, text[heading.start() : next(ends, None)])
    return found


def text_at(root: Path, link: str) -> str:
    """Return the text that `page.md` or `page.md#anchor` points to."""
    page, _, anchor = link.partition("#")
    return sections(root / page)[anchor] if anchor else (root / page).read_text()
