"""`docker cp`, terminals and seccomp with real programs. The values are those of moby's tests."""

import gzip
import io
import json
import tarfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import docker as docker_py
import pytest

from tests.e2e.conftest import Docker
from tests.node.containers.test_files import packed
from tests.support.waiting import wait_until

pytestmark = pytest.mark.long

TREE = "mkdir -p /d/sub; echo x >/d/sub/f; ln /d/sub/f /d/hard; ln -s d /link; ln -s sub/f /d/rel"


@pytest.fixture
def client(cluster):
    api = docker_py.APIClient(f"unix://{cluster.node_by_name('node-1').config.socket_path}", version="1.47")
    yield api
    api.close()


def test_several_copies_use_a_stopped_container_at_once(real: Docker, client) -> None:
    volumes = [f"--volume=/usr/new/{number}/deep" for number in range(10)]  # copies make their mount points
    assert real("node-1", "create", "--name", "shared", *volumes, "alpine").code == 0

    def copy_in_and_out(name):
        assert b"root" in b"".join(client.get_archive("shared", "/etc/passwd")[0])
        client.put_archive("shared", "/etc", packed(**{name: name}))
        chunks, _ = client.get_archive("shared", f"/etc/{name}")
        with tarfile.open(fileobj=io.BytesIO(b"".join(chunks))) as tar:
            return tar.extractfile(name).read().decode()

    names = [f"file-{number}" for number in range(40)]
    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(copy_in_and_out, names)) == names


def test_the_end_of_a_path_says_what_is_copied(real: Docker, client, tmp_path: Path) -> None:
    assert real("node-1", "run", "--name", "cc", "alpine", "sh", "-c", TREE).code == 0
    for number, (source, file) in enumerate(
        [("/d/.", "sub/f"), ("d/", "d/hard"), ("/link/", "link/sub/f"), ("/link/.", "sub/f")]
    ):
        (out := tmp_path / str(number)).mkdir()
        assert real("node-1", "cp", f"cc:{source}", str(out)).code == 0
        assert (out / file).read_text() == "x\n"
    assert real("node-1", "cp", "-L", "cc:/d/rel", str(tmp_path / "followed")).code == 0
    assert (tmp_path / "followed").read_text() == "x\n"
    for path in ("/d/hard/", "/d/hard/.", "/d/hard/below"):
        assert "not a directory" in real("node-1", "cp", f"cc:{path}", str(tmp_path)).err
    assert client.get_archive("cc", "/link")[1]["linkTarget"] == "/d"
    for path, name in (("/", "/d/sub/f"), ("/.", "./d/sub/f")):
        with tarfile.open(fileobj=io.BytesIO(b"".join(client.get_archive("cc", path)[0]))) as tar:
            assert name in tar.getnames()

    for body in (b"", gzip.compress(packed(**{"/new": "y"}))):
        assert client.put_archive("cc", "/link", body)
    assert client.get_archive("cc", "/d/new")[1]["size"] == 1
    (tmp_path / "in/hard").mkdir(parents=True)
    refused = real("node-1", "cp", f"{tmp_path}/in/.", "cc:/d")
    assert 'cannot overwrite non-directory "/d/hard" with directory "/d"' in refused.err


def test_nothing_is_copied_to_a_read_only_place(real: Docker) -> None:
    real("node-1", "create", "--name", "ro", "--read-only", "-v", "/w", "-v", "cv:/r:ro", "alpine", "true")
    assert "container rootfs is marked read-only" in real("node-1", "cp", __file__, "ro:/tmp").err
    assert "mounted volume is marked read-only" in real("node-1", "cp", __file__, "ro:/r").err
    assert real("node-1", "cp", __file__, "ro:/w").code == 0


def test_a_terminal_has_its_size_without_a_resize(real: Docker, client) -> None:
    host = {"ConsoleSize": [31, 97]}
    command = ["sh", "-c", "stty size; sleep 99"]
    made = client.create_container("alpine", command, tty=True, host_config=host)["Id"]
    client.start(made)
    # crun sizes the terminal of an exec after it has let the program start.
    first_size = "for _ in $(seq 300); do stty size 2>/dev/null | grep '^[1-9]' && break; sleep 0.1; done"
    body = {"Cmd": ["sh", "-c", first_size], "Tty": True, "AttachStdout": True, "ConsoleSize": [12, 34]}
    execution = client.post(f"{client.base_url}/containers/{made}/exec", json=body).json()
    assert client.exec_start(execution, tty=True).strip() == b"12 34"
    wait_until(lambda: b"\n" in client.logs(made))
    assert client.logs(made).strip() == b"31 97"
    client.remove_container(made, force=True)


def test_a_privileged_container_keeps_the_users_seccomp_profile(real: Docker, tmp_path: Path) -> None:
    calls = {"names": ["chown", "fchownat", "lchown"], "action": "SCMP_ACT_ERRNO"}
    (profile := tmp_path / "p.json").write_text(
        json.dumps({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [calls]})
    )
    run = ("node-1", "run", "--rm", "--privileged")
    assert real(*run, "--security-opt", f"seccomp={profile}", "alpine", "chown", "0", "/tmp").code == 1
    assert real(*run, "alpine", "chown", "0", "/tmp").code == 0


def test_archive_mode_gives_the_files_to_the_user_of_the_container(real: Docker) -> None:
    real("node-1", "create", "--name", "own", "--user", "nobody", "alpine", "stat", "-c", "%u", "/tmp/f")
    assert real("node-1", "cp", "-a", __file__, "own:/tmp/f").code == 0
    expected = real("node-1", "run", "--rm", "--user", "nobody", "alpine", "id", "-u").out
    assert real("node-1", "start", "-a", "own").out == expected


def test_folders_that_an_archive_does_not_list_get_mode_755(real: Docker) -> None:
    entry = tarfile.TarInfo("new/dir/key")
    entry.mode = 0o666
    real(
        "node-1",
        "create",
        "--name",
        "parents",
        "alpine",
        "stat",
        "-c",
        "%a",
        "/new",
        "/new/dir",
        "/new/dir/key",
    )
    assert real("node-1", "cp", "-", "parents:/", stdin=entry.tobuf() + bytes(1024)).code == 0
    assert real("node-1", "start", "-a", "parents").out.split() == ["755", "755", "666"]
