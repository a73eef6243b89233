"""What a container gets when it mounts the socket and files of its host."""

import json

import pytest

from shoal.cluster.record import require_running_cluster


@pytest.mark.long
def test_the_socket_is_that_of_the_own_host_by_any_of_its_paths(real, cluster):
    other = require_running_cluster(cluster.name).node_by_name("node-1").config.socket_path
    mounts = ("-v", "/var/run/docker.sock:/a:ro", "-v", f"{other}:/b", "-v", "/var/run:/c")
    script = "for s in /a /b /c/docker.sock; do curl -s --unix-socket $s http://engine/info; done"
    done = real("node-2", "run", "--rm", *mounts, "host", "sh", "-c", script)
    assert [json.loads(line)["Name"] for line in done.out.splitlines()] == ["node-2"] * 3, done.err


@pytest.mark.long
def test_a_host_has_its_own_name_id_volumes_and_root(real):
    real("node-2", "run", "--rm", "-v", "e2e-seen:/v", "alpine", "sh", "-c", "echo seen >/v/file")
    sources = {
        "/etc/hostname": "/name",
        "/etc/machine-id": "/id",
        "/var/lib/docker/volumes": "/v",
        "/": "/host",
    }
    mounts = [f"--volume={source}:{target}" for source, target in sources.items()]
    script = """
        cat /name /id /host/etc/hostname /host/var/lib/docker/volumes/e2e-seen/_data/file; ls /host
        touch /v/e2e-seen/_data/new && echo written
        touch /host/new || mv /v/e2e-seen/_data /v/e2e-seen/moved || mkdir /v/new || echo fixed
    """
    done = real("node-2", "run", "--rm", *mounts, "alpine", "sh", "-c", script)
    identity = real("node-2", "info", "-f", "{{.ID}}").out.strip().replace("-", "")
    root = ["dev", "etc", "proc", "run", "sys", "var"]
    assert done.out.split() == ["node-2", identity, "node-2", "seen", *root, "written", "fixed"], done.err
    assert real("node-2", "volume", "rm", "e2e-seen").code == 0


def test_other_mounts_can_lie_in_the_hosts_folders_and_run_is_writable(real, tmp_path):
    (tmp_path / "file").write_text("mine\n")
    mounts = (
        *("/:/host:ro", "/var/run/docker.sock:/host/var/run/docker.sock", f"{tmp_path}:/host/var/log"),
        *("/run:/ro:ro", f"{tmp_path}/file:/ro/deep/file", "/var/run:/var/run"),
    )
    script = """
        cat /host/var/log/file /ro/deep/file; echo pid >/var/run/app.pid; cat /var/run/app.pid
        test -S /host/var/run/docker.sock -a -S /var/run/docker.sock -a -S /ro/docker.sock && echo sockets
    """
    done = real(
        "node-2", "run", "--rm", *(f"--volume={mount}" for mount in mounts), "alpine", "sh", "-c", script
    )
    assert done.out.split() == ["mine", "mine", "pid", "sockets"], done.err
