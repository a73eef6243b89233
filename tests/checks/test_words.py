"""The product and its pages use the terms of the field (CONTRIBUTING.md), and name only files that exist."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
INSTEAD = {
    "patience": "timeout",
    "wish(es|ed)?": "request or spec",
    "news": "watch events or updates",
    "complaints?": "error",
    "mend(s|ed|ing)?": "fix",
    "obstacles?": "reason",
    "ledgers?": "store cache",
    "seams?": "interface",
    "fabrics?": "fast path or transport",
    "undisturbed": "free of faults",
    "overtaken": "reordered",
    "process numbers?": "PID",
    "warm python": "fork server",
    "see the module": "what the class does",
}
STORED = re.compile(r"plugin_patience_s|fabric(\.sock|\.away|_process)|seed, \"fabric\"", re.IGNORECASE)
"""Names in stored data, which must stay."""
RETIRED = re.compile(
    r"(?<![`\"])((fails|hangs) meanwhile|away while callers start|restart while nobody calls)"
    r"|Never drawn|Drawn, but|drew no fault|went on without a member|With it came|id may come twice"
)
"""Phrases that newcomers did not understand. Some are values in JSON, which may stand in quotes."""


def texts():
    """Yield the path and text of the product's source files and pages."""
    for pattern in ("node/**/*.py", "kvstore/*.py", "shoal/**/*.py", "docs/**/*.md", "[RA]*.md"):
        for path in sorted(ROOT.glob(pattern)):
            if path.resolve() == ROOT.resolve() / path.relative_to(ROOT):  # not behind a link
                yield path.relative_to(ROOT), path.read_text()


def paraphrases(line):
    words = re.sub(r"(?<=[a-z])(?=[A-Z])|_", " ", STORED.sub("", line)).lower()
    return [f"say {term}" for pattern, term in INSTEAD.items() if re.search(rf"\b{pattern}\b", words)]


def test_no_paraphrase_stands_for_a_term():
    found = [
        f"{path}:{number}: {advice}: {line.strip()}"
        for path, text in texts()
        if paraphrases(text)
        for number, line in enumerate(text.splitlines(), 1)
        for advice in paraphrases(line)
    ]
    assert found == []


def test_no_retired_phrase_is_used():
    labs = [(path, path.read_text()) for path in ROOT.glob("labs/*/*") if path.suffix in (".md", ".yaml")]
    found = [f"{path}: {phrase[0]}" for path, text in (*texts(), *labs) for phrase in RETIRED.finditer(text)]
    assert found == []


@pytest.mark.parametrize("line", ["PATIENCE_S = 3", "class _OneWish:", "# It is mended."])
def test_a_paraphrase_is_found_in_names_and_comments(line):
    assert len(paraphrases(line)) == 1


def test_every_path_of_a_source_file_that_is_named_exists():
    known = [
        f"/{path}" for top in ("node", "kvstore", "shoal", "tests", "examples") for path in _sources(top)
    ]
    folders = {folder for path in known for folder in path.split("/")[1:-1]}
    missing = [
        f"{path}: {name}"
        for path, text in texts()
        for name in re.findall(r"(?<![\w/.$}-])(?:\w+/)+\w+\.py\b", text)
        if name.partition("/")[0] in folders
        and not any(known_name.endswith(f"/{name}") for known_name in known)
    ]
    assert missing == []


def _sources(top):
    return (path.relative_to(ROOT) for path in (ROOT / top).rglob("*.py"))
