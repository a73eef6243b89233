"""Renews the sample outputs and the pictures of the manual from real runs."""

import argparse
import functools
import json
import os
import sys
from collections.abc import Sequence
from pathlib import Path

from shoal.node.builtin_images.root_trees import IMAGES_CACHE, prepare_builtin_images
from tests.checks.markdown import PAGES, ROOT
from tests.tools.samples import pictures, shell
from tests.tools.samples.declarations import SampleError, Script, digest, samples

OUTPUTS = ROOT / "build/samples"
STALE = "stale"


@functools.cache
def outputs_of(script: Script, *, reuse: bool) -> list[str]:
    """Run a script, and save its whole output. With ``reuse``, a saved output replaces the run."""
    saved = OUTPUTS / f"{digest(repr(script).encode())}.json"
    if not (reuse and saved.exists()):
        OUTPUTS.mkdir(parents=True, exist_ok=True)
        saved.write_text(json.dumps(shell.run(script)))
    return json.loads(saved.read_text())


def renew_page(page: Path, *, only_stale: bool, reuse: bool) -> None:
    found = samples(page.read_text())
    stale = {sample.script for sample in found if not sample.is_intact}
    for sample in found:
        if only_stale and sample.script not in stale:
            continue
        print(f"{page.relative_to(ROOT)}: {sample.script.commands[sample.own][-1]}", flush=True)
        renewed = sample.renewed(outputs_of(sample.script, reuse=reuse))
        text = page.read_text()  # a run can take minutes, during which its author goes on writing
        if sample.source not in text:
            raise SampleError("the sample was edited during its run; try again with --reuse")
        page.write_text(text.replace(sample.source, renewed, 1))


def renew_picture(picture: Path) -> None:
    print(picture.relative_to(ROOT), flush=True)
    shell.run(pictures.PICTURES[picture])
    pictures.record(picture)


def selected(names: Sequence[str]) -> list[Path]:
    """Return the pages and pictures with these names, or all of them if there is no name."""
    files = [*PAGES, *pictures.PICTURES]
    for name in names:
        if not any(file.match(name) for file in files):
            sys.exit(f"The manual has no page or picture {name}.")
    return [file for file in files if not names or any(map(file.match, names))]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.tools.samples", description=__doc__)
    parser.add_argument("only", nargs="*", help=f"pages, pictures, or the word {STALE}")
    parser.add_argument("--reuse", action="store_true", help="take the saved output of an equal run")
    options = parser.parse_args()
    files = selected([name for name in options.only if name != STALE])
    if os.geteuid():
        sys.exit("Run this as root: each sample gets a network namespace, in which all ports are free.")
    shell.exit_on_signals()
    if missing := prepare_builtin_images(IMAGES_CACHE):  # samples have no network to get programs from
        sys.exit("; ".join(missing))
    only_stale, failed = STALE in options.only, []
    for file in files:
        try:
            if file in PAGES:
                renew_page(file, only_stale=only_stale, reuse=options.reuse)
            elif not (only_stale and pictures.is_intact(file)):
                renew_picture(file)
        except SampleError as error:
            failed.append(str(file.relative_to(ROOT)))
            print(f"{failed[-1]}: {error}", file=sys.stderr)
    if failed:
        print(f"Not renewed: {', '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
