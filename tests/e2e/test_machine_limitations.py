"""What a machine denies containers is said each time, and is never the failure of the user's program."""

import json
import os

import pytest

from tests.node.images.making import busybox
from tests.support.ordinary_user import ordinary_user

pytestmark = pytest.mark.long

REMEDY = "sudo usermod --add-subuids"


@pytest.fixture(scope="module")
def sh(docker_cli, namespaces):
    """The terminal of a user without subordinate ids."""
    with ordinary_user(has_subordinate_ids=False) as terminal:
        yield terminal


def run_project(sh, command, script, **keys):
    """Return the exit code of a command on a project of one service, and its output without warnings."""
    service = {"image": "alpine", "command": ["sh", "-ec", script], **keys}
    (sh.folder / "compose.yaml").write_text(json.dumps({"services": {"db": service}}))
    (sh.folder / "s.yaml").write_text("{title: t, compose: ./compose.yaml, nodes: 1, lasts: 3s, settle: 1s}")
    *lines, code = sh(f"set +e; shoal {command}; echo $?").splitlines()
    return int(code), " ".join(" ".join(line for line in lines if "Compose warns" not in line).split())


def test_missing_ids_are_announced_once_and_named_at_each_failure(sh):
    assert REMEDY in sh("rm -f home/default/seen-advice/*; docker create alpine true")
    for script in ("chown 999 /tmp", "chgrp 999 /tmp", "su -s /bin/sh nobody -c true"):
        [container] = sh(f"docker create alpine {script}").splitlines()
        for _ in range(2):
            assert REMEDY in sh(f"fails docker start -a {container}")
        assert REMEDY in sh(f"docker inspect -f '{{{{.State.Error}}}}' {container}")


def test_another_user_is_refused_with_the_cause(sh):
    sh("docker create --name other --user 999 alpine true; docker run -d --name box alpine sleep 600")
    assert REMEDY in sh("fails docker start other")
    assert REMEDY in sh("fails docker exec -u 999 box true")


def test_a_failure_that_needs_no_other_user_is_not_explained_by_them(sh):
    sh("docker create --name bug alpine sh -c 'chown 0:0 /tmp; chgrp 0 /tmp; exit 1'")
    assert sh("fails docker start -a bug") == ""


def test_a_task_names_the_cause(sh):
    sh("docker service create -d --name task --restart-condition none alpine chown 999 /tmp")
    assert REMEDY in sh("until docker service ps --no-trunc task | grep Failed; do sleep 0.1; done")


def test_her_own_id_needs_no_subordinate_ids(sh):
    for user in ("$(id -u):$(id -g)", "$(id -u)"):
        container = sh(f"mkdir -p own; docker run -d --user {user} -v $PWD/own:/d alpine sleep 600")
        assert sh(f"docker exec {container} sh -ec 'touch /d/x; test -O /d; id -u'") == sh("id -u")


@pytest.mark.parametrize(("mode", "part"), [(0o755, ""), (0o700, ""), (0o700, "pgdata")])
def test_the_owner_of_a_folder_from_docker_is_named(sh, needs_root, mode, part):
    name = f"docker-{mode:o}{part}"
    sh(f"mkdir -p -m {mode:o} {name}/{part}")
    os.chown(sh.folder / name / part, 999, 999)
    assert "belongs to user 999" in sh(
        f"docker create --name {name} -v $PWD/{name}:/d alpine touch /d/{part}/x"
    )
    assert "sudo chown -R" in sh(f"fails docker start -a {name}")
    code, said = run_project(sh, "play --name default s.yaml", f"touch /d/{part}/x", volumes=[f"./{name}:/d"])
    if mode == 0o755:  # Shoal can copy it, so the service writes as it would on Docker
        assert (code, os.listdir(sh.folder / name)) == (0, []), said
    else:
        assert code in (2, 3), said
    assert "belongs to user 999" in said


@pytest.mark.parametrize(
    ("command", "script", "keys"),
    [
        ("play --name default s.yaml", "sleep 2; chown 999 /tmp", {}),
        ("play --name default s.yaml", "true", {"user": "999"}),
        ("try --settle 2s", "chown 999 /tmp", {"restart": "always"}),
        pytest.param("try --settle 2s -- false", "sleep 3; chown 999 /tmp", {}, marks=pytest.mark.release),
    ],
)
def test_an_experiment_quotes_the_cause_and_does_not_fail(sh, command, script, keys):
    code, said = run_project(sh, command, script, **keys)
    assert code in (2, 3), said
    assert "this machine has hindered db" in said
    assert REMEDY in said


def test_the_cause_is_named_where_calls_cannot_be_watched(sh):
    """As in WSL, another program has the only seccomp listener."""
    (sh.folder / "base.tar").write_bytes(busybox())
    (sh.folder / "supervised.py").write_text("""import subprocess, sys
from shoal.system.linux import held_syncs, seccomp, syscalls
syscalls.set_no_new_privs()
held_syncs.add_listener(seccomp.build_user_notification_filter({}))
subprocess.run(["sh", "-c", sys.argv[1]])""")
    sh("""python supervised.py 'shoal up -d --name wsl --hosts 1 --no-broker
        eval "$(shoal env --name wsl node-1)"
        docker import base.tar base; docker create --name db base chown 999 /tmp
        docker start -a db 2>said'""")
    assert "They need subordinate ids" in sh("cat said")
