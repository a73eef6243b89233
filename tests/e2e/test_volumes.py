"""What real programs mount: folders of this machine, volumes, and files in memory."""

import sys
from pathlib import Path

import pytest

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.node.builtin_images.machine import PROGRAM_FOLDERS
from tests.e2e.conftest import Docker
from tests.support.raw_engine import RawEngineClient

pytestmark = pytest.mark.long


def says(docker: Docker, script: str, *options: str) -> str:
    """What a shell script prints in a container with these options."""
    done = docker("node-1", "run", "--rm", *options, "host", "sh", "-c", script)
    assert done.code == 0, done.err
    return done.out


def part(volume: str, subpath: str, target: str = "/part") -> dict[str, object]:
    """Return the mount of a part of a volume, as the Engine API takes it."""
    return {"Type": "volume", "Source": volume, "Target": target, "VolumeOptions": {"Subpath": subpath}}


def says_with(node: RawEngineClient, script: str, mount: dict[str, object], *binds: str) -> str:
    """Do what `says` does, through the API: Debian 12's docker command lacks volume-subpath."""
    body = {"Image": "host", "Cmd": ["sh", "-c", script], "HostConfig": {"Mounts": [mount], "Binds": binds}}
    container = node.request_json("POST", "/containers/create", body)["Id"]
    try:
        node.request_json("POST", f"/containers/{container}/start")
        assert node.request_json("POST", f"/containers/{container}/wait")["StatusCode"] == 0, node.send(
            api.containers.logs(container)
        )
        return node.send(api.containers.logs(container))
    finally:
        node.request_json("DELETE", f"/containers/{container}", force=1)


def test_a_folder_of_the_machine_is_the_same_inside_and_outside(real: Docker, tmp_path: Path) -> None:
    (tmp_path / "server.py").write_text("print('mine')\n")
    assert says(real, "ls /srv; echo x >/srv/written", "-v", f"{tmp_path}:/srv") == "server.py\n"
    assert (tmp_path / "written").read_text() == "x\n"
    assert says(real, "cat /one.py", "-v", f"{tmp_path}/server.py:/one.py:ro") == "print('mine')\n"
    refused = real("node-1", "run", "--rm", "-v", f"{tmp_path}:/srv:ro", "host", "touch", "/srv/x")
    assert "Read-only file system" in refused.err


def test_a_container_may_only_read_what_is_mounted_below_a_read_only_folder(real: Docker) -> None:
    refused = real("node-1", "run", "--rm", "-v", "/sys:/srv:ro", "host", "mkdir", "/srv/fs/cgroup/new")
    assert "Read-only file system" in refused.err


def test_a_read_only_mount_leaves_the_volume_writable_for_others(real: Docker, engine) -> None:
    reader, writer = "e2e-both:/reader:ro", "e2e-both:/writer"
    assert says(real, "mkdir /writer/in; ls /reader", "-v", reader, "-v", writer) == "in\n"
    script = "touch /reader/x /part/x /writer/in/y 2>&1; ls /part"
    refusals = says_with(
        engine("node-1"), script, part("e2e-both", "in") | {"ReadOnly": True}, reader, writer
    )
    assert refusals.count("Read-only file system") == 2
    assert refusals.endswith("\ny\n")
    assert real("node-1", "volume", "rm", "e2e-both").code == 0


def test_a_missing_working_directory_is_created_also_in_a_mount(real: Docker, tmp_path: Path) -> None:
    assert says(real, "pwd", "-w", "/new/../other/folder", "--read-only") == "/other/folder\n"
    assert says(real, "pwd", "-w", "/srv/new/folder", "-v", f"{tmp_path}:/srv") == "/srv/new/folder\n"
    assert (tmp_path / "new/folder").is_dir()


def test_a_working_directory_behind_a_link_is_never_created_on_the_machine(
    real: Docker, tmp_path: Path
) -> None:
    mounted, outside = tmp_path / "mounted", tmp_path / "outside"
    mounted.mkdir()
    outside.mkdir()
    (mounted / "link").symlink_to(outside)
    real("node-1", "run", "--rm", "-w", "/srv/link/new", "-v", f"{mounted}:/srv", "host", "true")
    assert list(outside.iterdir()) == []


def test_a_mount_that_hides_the_python_of_the_image_is_named(real: Docker, tmp_path: Path) -> None:
    def warnings(mount: str, image: str) -> str:
        done = real("node-1", "run", "--rm", "-v", mount, image, "/bin/true")
        assert done.code == 0, done.err
        return done.err

    checkout = Path(__file__).resolve().parents[2]
    has_own_mount = checkout.parts[1] not in PROGRAM_FOLDERS  # or else it comes with /opt or /usr
    said = warnings(f"{tmp_path}:{checkout}", "python")
    assert (f"The mount at {checkout} hides {checkout}" in said) == has_own_mount
    assert "hides" not in warnings(f"{checkout}:{checkout}:ro", "python")
    assert "hides" not in warnings(f"{tmp_path}:/opt", "host")


def test_nobody_copies_into_what_a_container_may_only_read(real: Docker, tmp_path: Path) -> None:
    (tmp_path / "new").write_text("x")
    (tmp_path / "mine").mkdir()
    mounts = ("-v", f"{tmp_path}/mine:/mine:ro", "-v", f"{tmp_path}/later:/new")
    real("node-1", "create", "--name", "e2e-reader", *mounts, "python", "true")
    assert real("node-1", "cp", str(tmp_path / "new"), "e2e-reader:/new/").code == 0
    assert (tmp_path / "later/new").read_text() == "x"
    for place in ("/mine", sys.prefix):
        refused = real("node-1", "cp", str(tmp_path / "new"), f"e2e-reader:{place}/")
        assert "read-only" in refused.err.lower()
        assert not (tmp_path / "mine/new").exists()
    real("node-1", "rm", "e2e-reader")


def test_only_the_short_option_creates_a_missing_folder(real: Docker, tmp_path: Path) -> None:
    missing = tmp_path / "new/folder"
    refused = real("node-1", "run", "--mount", f"type=bind,src={missing},dst=/srv", "host", "true")
    assert f"bind source path does not exist: {missing}" in refused.err
    says(real, "true", "-v", f"{missing}:/srv")
    assert missing.is_dir()


def test_a_volume_is_filled_from_the_image_kept_and_removed(real: Docker) -> None:
    assert "passwd" in says(real, "echo x >/etc/mine; ls /etc", "-v", "e2e-volume:/etc")
    assert says(real, "cat /data/mine", "-v", "e2e-volume:/data") == "x\n"
    folder = Path(real("node-1", "volume", "inspect", "-f", "{{.Mountpoint}}", "e2e-volume").out.strip())
    assert (folder / "mine").read_text() == "x\n"
    assert real("node-1", "volume", "rm", "e2e-volume").code == 0
    assert not folder.parent.exists()


def test_a_part_of_a_volume_never_leads_out_of_it(real: Docker, engine) -> None:
    says(
        real,
        "mkdir /data/in; echo x >/data/in/a; ln -s / /data/out; ln -s in /data/near",
        "-v",
        "e2e-parts:/data",
    )
    node = engine("node-1")
    assert says_with(node, "ls /part", part("e2e-parts", "in")) == "a\n"
    assert says_with(node, "ls /part", part("e2e-parts", "near")) == "a\n"
    for subpath, error in (("out", "escapes the base directory"), ("none", "cannot access path")):
        with pytest.raises(EngineApiError, match=error):
            says_with(node, "true", part("e2e-parts", subpath))
    assert real("node-1", "volume", "rm", "e2e-parts").code == 0


def test_an_empty_part_of_a_volume_gets_the_files_of_the_image(real: Docker, engine) -> None:
    says(real, "mkdir /data/empty", "-v", "e2e-filled:/data")
    says_with(engine("node-1"), "true", part("e2e-filled", "empty", "/etc"))
    assert says(real, "ls /data /data/empty/passwd", "-v", "e2e-filled:/data").split() == [
        "/data/empty/passwd",
        "/data:",
        "empty",
    ]
    assert real("node-1", "volume", "rm", "e2e-filled").code == 0


def test_a_volume_in_memory_is_shared_until_its_last_container_stops(real: Docker) -> None:
    options = ("-o", "type=tmpfs", "-o", "device=tmpfs", "-o")
    assert "invalid tmpfs option" in real("node-1", "volume", "create", *options, "o=sise=8m", "e2e-ram").err
    assert real("node-1", "volume", "create", *options, "o=size=8m,mode=750", "e2e-ram").code == 0
    real("node-1", "run", "-d", "--name", "e2e-ram", "-v", "e2e-ram:/c", "host", "sleep", "1000")
    says(real, "echo x >/c/a", "-v", "e2e-ram:/c")
    seen = says(real, "cat /c/a; stat -c %a /c; stat -fc %T /c", "-v", "e2e-ram:/c")
    assert seen.split() == ["x", "750", "tmpfs"]
    real("node-1", "rm", "-f", "e2e-ram")
    assert says(real, "ls /c", "-v", "e2e-ram:/c") == ""
    assert real("node-1", "volume", "rm", "e2e-ram").code == 0


def test_devices_work_in_a_read_only_dev(real: Docker) -> None:
    assert says(real, "echo x >/dev/null; head -c3 /dev/zero | wc -c", "-v", "/dev:/dev:ro") == "3\n"


def test_files_in_memory_have_the_options_that_were_asked_for(real: Docker) -> None:
    mounted = says(real, "grep /fast /proc/mounts", "--tmpfs", "/fast:size=1m,exec")
    assert "size=1024k" in mounted
    assert "noexec" not in mounted


def test_the_shared_memory_of_a_host_has_only_what_containers_put_there(real: Docker, tmp_path: Path) -> None:
    """The keeper has the secrets of all containers in its own /dev/shm."""
    (tmp_path / "link").symlink_to("/dev/shm")
    assert says(real, "ls /x; mkdir /x/state; echo mine >/x/state/note", "-v", "/dev/shm:/x") == ""
    for source, folder in (("/dev", "/x/shm"), (tmp_path / "link", "/x"), ("/dev/shm/state/..", "/x")):
        assert says(real, f"cd {folder}; ls . state", "-v", f"{source}:/x") == ".:\nstate\n\nstate:\nnote\n"
    assert says(real, "ls /x; rm /x/note", "-v", "/dev/shm/state:/x") == "note\n"
