"""What the console advises where another machine gets a command with sudo."""

import pytest

from shoal.cluster.live.etcd_binary import install_instructions
from shoal.node.keeper.disk import requests
from shoal.system.advice.packages import LinuxDistribution, install_command
from shoal.system.linux.namespaces import why_user_namespaces_are_forbidden


@pytest.fixture(autouse=True)
def _in_the_image(monkeypatch):
    monkeypatch.setenv("SHOAL_IN_IMAGE", "1")


def test_packages_come_from_a_new_image():
    assert install_instructions(LinuxDistribution("debian", "trixie")).endswith('--build" on your machine')
    assert install_command("crun", again=True).startswith('run "docker compose build --no-cache"')


@pytest.mark.parametrize(
    ("name", "value"), [("apparmor_restrict_unprivileged_userns", 1), ("unprivileged_userns_clone", 0)]
)
def test_the_kernel_is_changed_outside(name, value, tmp_path):
    (tmp_path / "kernel").mkdir()
    (tmp_path / "kernel" / name).write_text(str(value))
    said = why_user_namespaces_are_forbidden("refused", "refused", str(tmp_path))
    assert f'on the machine of your Docker engine, run "sysctl kernel.{name}={1 - value}" as root' in said
    assert "apt" not in said


def test_the_device_of_data_folders_is_a_setting(tmp_path, monkeypatch):
    monkeypatch.setattr(requests, "DEVICE", str(tmp_path / "fuse"))
    with pytest.raises(OSError, match=r"\): put FUSE=/dev/fuse into the file \.env"):
        requests.check_fuse_device()
