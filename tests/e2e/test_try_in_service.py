"""Tests that run in a service are not that service, whichever address they call it at."""

import shutil
from pathlib import Path

import pytest

from tests.e2e.test_try import user  # noqa: F401 - a fixture

pytestmark = [pytest.mark.long, pytest.mark.ignores_load, pytest.mark.usefixtures("crun")]


def copy_project(user):  # noqa: F811
    (user.folder / "compose.override.yaml").unlink()
    shutil.copytree(Path(__file__).parent / "notes", user.folder, dirs_exist_ok=True)


@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "address",
    [
        pytest.param("127.0.0.1", marks=pytest.mark.release),
        "[::1]",
        pytest.param("web", marks=pytest.mark.release),
    ],
)
def test_the_service_is_blamed_for_its_own_calls_and_is_killed(user, address):  # noqa: F811
    copy_project(user)
    tests = "--in", "web", "--", "python", "-S", "/srv/smoke.py", address
    result = user.result_until("web: kill", "--copies", "1", *tests)
    links = {(link["caller"], link["callee"]): link["ports"] for link in result["graph"]["links"]}
    assert links == {("(tests)", "store"): [8000], ("(tests)", "web"): [8000], ("web", "store"): [8000]}
    assert [found["id"] for found in result["findings"]] == ["false-success:web:store:POST-notes@POST-notes"]
    rows = {(row["caller"], row["service"], row["fault"]): row["effect"] for row in result["rows"]}
    assert (rows["", "web", "kill"], "fixtures" in str(rows)) == ("recovers", False)


@pytest.mark.release
@pytest.mark.timeout(600)
@pytest.mark.usefixtures("docker_cli")
def test_pytest_in_a_service_gets_a_selection_and_its_application_is_named(user):  # noqa: F811
    copy_project(user)
    pytest_in_web = "docker", "compose", "exec", "-T", "web", "python", "-m", "pytest", "/srv/inside.py"
    result = user.result_until("store: kill", "--copies", "1", "--", *pytest_in_web)
    assert len(result["unexplained"]) == 1, result["rows"]
    (seen,) = result["unexplained"]
    assert "the application inside the tests reports success although its POST /notes" in seen["summary"]
    selected = {row["fault"]: row["selected_tests"] for row in result["rows"] if row["caller"]}
    assert selected == {
        "lose reply to POST /drafts": ["inside.py::test_reported_error"],
        "lose reply to POST /notes": [],
    }
