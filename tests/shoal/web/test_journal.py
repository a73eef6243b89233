"""An hour does not make the journal larger, in the server or in the page."""

import hashlib
import json
import subprocess

import msgspec
import pytest

from shoal.web.document import FOLDER
from shoal.web.journal import KEPT_S, ClusterEventJournal, Record

PLAYER = """
import { readFileSync } from "node:fs";
import { Journal } from "./journal.js";
const journal = new Journal();
const sizes = JSON.parse(readFileSync(0)).map((message) => (journal.take(message), journal.size));
console.log(JSON.stringify([sizes, journal.at("host", journal.begin).get("quiet")]));
"""


@pytest.mark.slow
@pytest.mark.long
def test_an_hour_does_not_grow_and_what_still_holds_is_kept(node_js: str) -> None:
    journal, messages, sizes = ClusterEventJournal(KEPT_S), [], []
    updates: list[Record | None] = []
    journal.listeners.append(updates.append)
    for second in range(3600):
        journal.advance_time(second)
        journal.record_state("host", "quiet", "as ever")
        journal.record_state("fault", str(second), "new")
        journal.record_state("fault", str(second - 1), None)
        for kind in ("event", *["packet"] * 20):
            journal.record_event(kind, second)
        messages.append({"begin": journal.begin, "now": journal.now, "records": updates.copy()})
        sizes.append(len(journal.records_for_initial_page_load))
        updates.clear()
    command = [node_js, "--input-type=module", "-e", PLAYER]
    in_page, quiet = json.loads(
        subprocess.check_output(command, input=msgspec.json.encode(messages), cwd=FOLDER)
    )
    assert sizes[-1] == sizes[700] == in_page[-1] == in_page[700]
    assert quiet == journal.records_for_initial_page_load[0].value == "as ever"


def test_the_libraries_of_the_page_are_unchanged() -> None:
    for digest, name in map(str.split, (FOLDER / "vendor/checksums.txt").read_text().splitlines()[1:]):
        assert hashlib.sha256((FOLDER / "vendor" / name).read_bytes()).hexdigest() == digest
