"""The tests that `shoal try` runs reach no server of the user in place of the project's."""

import json
import socket
import sys

import pytest

from tests.e2e.test_try_docker import DOES_NOT_START, project  # noqa: F401 - the fixture

pytestmark = [pytest.mark.usefixtures("crun", "lab_home"), pytest.mark.long]


@pytest.fixture
def her_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        yield server.getsockname()[1]
        with pytest.raises(BlockingIOError):
            server.accept()


@pytest.mark.parametrize(
    "compose",
    ["", "services: {web: {image: '${UNSET:?}'}}", pytest.param(DOES_NOT_START, marks=pytest.mark.release)],
    ids=["missing", "invalid", "broken"],
)
def test_not_while_shoal_looks_for_the_project(project, her_port, compose):  # noqa: F811
    (project.folder / "compose.yaml").unlink()
    if compose:
        (project.folder / "compose.yaml").write_text(compose)
    done = project.shoal("try", "--", sys.executable, "app.py", "test", f"localhost:{her_port}")
    assert done.returncode in (2, 3)
    assert f"kept your tests from 127.0.0.1:{her_port}" in done.stdout + done.stderr


def test_not_after_their_script_has_moved_the_project_to_its_port(project, her_port):  # noqa: F811
    script = f"PORT={her_port} docker compose up -d; touch went-on; curl -m 1 localhost:{her_port}"
    done = project.shoal("try", "--", "sh", "-c", script)
    assert f"web publishes port {her_port}, but another program" in done.stderr
    assert not (project.folder / "went-on").exists()


def test_not_beside_the_project_and_no_run_passes_after_they_have_sought_her_engine(project, her_port):  # noqa: F811
    engine = project.folder.with_name("run") / "docker.sock"
    engine.parent.mkdir()
    engine.symlink_to(project.engine.server_address)
    script = f"""
        {sys.executable} app.py test localhost:{project.port}
        curl -m 1 localhost:{her_port} || true
        curl -m 1 --unix-socket {engine} localhost/containers/json || true
    """
    assert f"kept your tests from the engine at {engine}" in json.dumps(
        project.try_script(script)["undecided"]
    )
