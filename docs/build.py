"""`make docs`: builds the documentation as a website in build/site/. A broken link fails.

    pages, and the files they link to --> build/docs/, in the same folders --> Zensical --> build/site/

Links are relative, so the same Markdown works on the site and where the code is hosted. The site loads
nothing from other servers.
"""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PAGES, SITE = ROOT / "build" / "docs", ROOT / "build" / "site"
INDEX = "docs/README.md"
LINK = re.compile(r"\]\(([^)#:\s]+)")
SECTION = re.compile(r"^## (.+)$|^\| \[(.+?)\]\((.+?)\)", re.MULTILINE)


def collect() -> None:
    """Copies the README, the index, and every file to which links lead from there."""
    shutil.rmtree(PAGES, ignore_errors=True)
    waiting, seen = {ROOT / "README.md", ROOT / INDEX}, set()
    while waiting:
        seen.add(file := waiting.pop())
        if not file.is_file():  # Zensical reports what is missing, with its line
            continue
        copy = PAGES / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, copy)
        if file.suffix == ".md":
            waiting |= {(file.parent / link).resolve() for link in LINK.findall(file.read_text())} - seen


def navigation() -> list[dict[str, object]]:
    """The menu: the sections of the index page, and the pages in their tables."""
    menu: list[dict[str, object]] = [{"Shoal": "README.md"}, {"All documentation": INDEX}]
    pages: list[dict[str, str]] = []
    for section, title, link in SECTION.findall((ROOT / INDEX).read_text()):
        if section:
            menu.append({section: (pages := [])})
        else:
            pages.append({title: str((ROOT / "docs" / link).resolve().relative_to(ROOT))})
    return [entry for entry in menu if all(entry.values())]


def main() -> int:
    """Builds the site; its exit code is Zensical's."""
    collect()
    settings = {
        "site_name": "Shoal documentation",
        "docs_dir": PAGES.name,
        "site_dir": SITE.name,
        "use_directory_urls": False,
        "nav": navigation(),
        "plugins": ["search"],
        "theme": {
            "font": False,  # the browser's own, so that nothing is loaded from elsewhere
            "features": ["content.code.copy", "navigation.sections", "navigation.footer", "navigation.top"],
            "palette": [
                {"media": "(prefers-color-scheme: light)", "scheme": "default"},
                {"media": "(prefers-color-scheme: dark)", "scheme": "slate"},
            ],
        },
    }
    configuration = ROOT / "build" / "mkdocs.yml"
    configuration.write_text(json.dumps(settings, indent=2))  # which is YAML, too
    command = [sys.executable, "-m", "zensical", "build", "--clean", "--strict", "-f", str(configuration)]
    done = subprocess.run(command, check=False)
    if done.returncode == 0:
        site = SITE.relative_to(ROOT)
        print(f"Open {site}/index.html. To use the search, first run: python3 -m http.server -d {site}")
    return done.returncode


if __name__ == "__main__":
    sys.exit(main())
