"""Every incident fails as its page says, passes when it is fixed, and can be read."""

import json
import re

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.engines.simulator.play import play
from shoal.scenario.incidents.incident import Incident, incident, names
from tests.support.choice import for_releases, one_in


@pytest.mark.parametrize("name", one_in(3, names()))
@pytest.mark.parametrize("seed", [0, *for_releases([1])])
def test_as_it_was_it_fails_for_the_reason_on_its_page(name: str, seed: int) -> None:
    found = incident(name)
    result = play(found.faulty, seed).result
    assert not result.passed
    assert found.page.fails in result.failures[0].text, result.failures


@pytest.mark.parametrize("name", one_in(3, names()))
@pytest.mark.parametrize("seed", [0, *for_releases([1])])
def test_fixed_it_passes(name: str, seed: int) -> None:
    found = incident(name)
    result = play(found.fixed, seed).result
    assert [failure.text for failure in result.failures] == []
    assert found.is_expected_result(result, fixed=True)
    assert not found.is_expected_result(result, fixed=False)


@pytest.mark.parametrize("name", names())
def test_every_incident_has_its_page(name: str) -> None:
    found = incident(name)
    shown = CliRunner().invoke(shoal, ["incident", "show", name])
    assert shown.exit_code == 0
    words = " ".join(shown.output.split())
    page = found.page
    for text in (page.title, page.issue_url, page.cause, page.remedy):
        assert " ".join(text.split()) in words
    for step in (*page.reproduce, *page.diagnosis, *page.fix):
        assert " ".join(step.run.split()) in words
        assert not step.run.startswith("docker") or step.on in _nodes(found), step
    assert re.fullmatch(r"(moby|libnetwork)#\d+", page.issue)
    assert len(page.diagnosis) >= 3, "a path has several steps"


def _nodes(found: Incident) -> tuple[str, ...]:
    return tuple(f"node-{number}" for number in range(1, found.faulty.nodes + 1))


def test_the_command_plays_both_forms_and_says_what_to_do_next() -> None:
    run = CliRunner().invoke(shoal, ["incident", "run", "address-exhaustion"], standalone_mode=False)
    assert run.return_value == 0, run.output
    assert "no available IPv4 addresses" in run.output
    assert "Next: shoal incident show address-exhaustion  (to read why)" in run.output
    fixed = CliRunner().invoke(
        shoal, ["incident", "run", "address-exhaustion", "--fixed", "--json"], standalone_mode=False
    )
    assert [json.loads(fixed.output)[key] for key in ("fixed", "as_expected", "passed")] == [True] * 3


def test_a_real_cluster_has_no_seeds() -> None:
    run = CliRunner().invoke(shoal, ["incident", "run", "stale-dns", "--live", "--seed", "3"])
    assert run.exit_code == 2
    assert "a live cluster has no seed: use --seed or --live, not both" in run.output


@pytest.mark.long
def test_all_incidents_are_listed_and_others_are_not_known() -> None:
    listed = CliRunner().invoke(shoal, ["incident", "list", "--json"])
    assert [row["name"] for row in json.loads(listed.output)] == list(names())
    assert "moby#33416" in CliRunner().invoke(shoal, ["incident", "list"]).output
    unknown = CliRunner().invoke(shoal, ["incident", "show", "nothing"], standalone_mode=False)
    assert unknown.return_value == 2
    assert "there is no incident nothing. There are address-exhaustion," in unknown.output
