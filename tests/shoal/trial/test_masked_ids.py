"""No report of `shoal try` shows a secret, and each id can be accepted as it is printed."""

import json
import re
from contextlib import suppress

import pytest

from shoal.system.masking.known import known_secrets
from shoal.system.masking.rules import Source
from shoal.trial.report.formats import as_json, as_junit
from shoal.trial.report.page import try_report_html
from shoal.trial.report.summary import try_report_lines
from tests.shoal.trial.applications import Web, add_and_count, new_name, notes, request, store
from tests.shoal.trial.simulated import Service, SimulatedProject

TOKEN = "wombat_gallop"


@pytest.fixture(autouse=True)
def no_known_secrets():
    known_secrets.clear()
    yield
    known_secrets.clear()


def reports(result):
    """Return the terminal's text, the JSON, the JUnit file and the page, masked as the command does it."""
    return [
        known_secrets.mask_text("\n".join(try_report_lines(result))),
        known_secrets.mask_json(json.dumps(as_json(result))),
        as_junit(result),
        try_report_html(result, "shoal try"),
    ]


def printed_ids(result):
    text, document, junit, _ = reports(result)
    parsed = json.loads(document)
    ids = [entry["id"] for entry in (*parsed["findings"], *parsed["unexplained"])]
    for shown in (text, junit):
        assert set(re.findall(r"--accept ([^\s<]+)", shown)) == set(ids)
    return tuple(ids)


class RetriesAndGuesses(Web):
    async def get(self, name):
        with suppress(OSError):
            return await super().get(name)
        return 0


@pytest.mark.long
def test_a_secret_in_a_path_and_in_the_output_is_in_no_report():
    async def tests(connect):
        path = f"{TOKEN}/{new_name()}"
        await request(connect, "POST", path)
        assert await request(connect, "GET", path) == 1, f"wrong count with {TOKEN}"

    def tried(*accepted):
        project = notes(RetriesAndGuesses.service(attempts=2), tests)
        return project.tried("*lose reply to RPUSH", "*each LLEN", accepted=accepted)

    known_secrets.add_variables({"API_TOKEN": TOKEN}, Source.PASSED_IN)
    result = tried()
    assert [report.count(TOKEN) for report in reports(result)] == [0, 0, 0, 0]
    assert len(ids := printed_ids(result)) == 2
    assert tried(*ids).verdict.word == "passed"


def with_store(name, password, *, is_unread=False):
    known_secrets.add_public_names(["web", name])
    known_secrets.add_variables({"DB_PASSWORD": password}, Source.PASSED_IN)
    web = RetriesAndGuesses.service(host=name, attempts=2, is_unread=is_unread)
    return SimulatedProject({name: Service(store), "web": web}, add_and_count)


@pytest.mark.parametrize(
    ("name", "password", "is_unread", "first"),
    [
        ("postgres", "postgres", False, "unsafe-retry:web:postgres:RPUSH@POST-notes-_"),
        ("postgres", "postgres", True, "unsafe-retry:web:postgres@POST-notes-_"),
        ("wombats-db", "wombats", False, "unsafe-retry:web:secret-DB_PASSWORD-db:RPUSH@POST-notes-_"),
    ],
)
@pytest.mark.long
def test_a_password_in_the_name_of_a_service_leaves_ids_that_are_accepted(name, password, is_unread, first):
    experiments = ["*lose reply to a call"] if is_unread else ["*lose reply to RPUSH", "*each LLEN"]
    ids = printed_ids(with_store(name, password, is_unread=is_unread).tried(*experiments))
    accepted = with_store(name, password, is_unread=is_unread).tried(*experiments, accepted=ids)
    assert (ids[0], accepted.verdict.word) == (first, "passed")


@pytest.mark.parametrize("callee", ["wombats-db", "<secret:DB_PASSWORD>-db"])
def test_a_broad_id_is_accepted_with_or_without_its_secret(callee):
    project = with_store("wombats-db", "wombats")
    result = project.tried("*lose reply to RPUSH", accepted=(f"unsafe-retry:web:{callee}:RPUSH",))
    assert result.verdict.word == "passed"


def test_the_id_of_a_scenario_failure_is_not_taken_for_a_login():
    known_secrets.add_public_names(["postgres"])
    known_secrets.add_variables({"DB_PASSWORD": "postgres"}, Source.PASSED_IN)
    assert known_secrets.mask_text("exit:postgres:5f0c2a91@429, not app:postgres@db") == (
        "exit:postgres:5f0c2a91@429, not app:<secret:DB_PASSWORD>@db"
    )
