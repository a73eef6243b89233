"""A program reads the private files of its own folder, and no others."""

import os
from pathlib import Path

import pytest

import shoal
from tests.shoal.engines.simulator.kernel.conftest import printed

pytestmark = pytest.mark.slow


@pytest.mark.usefixtures("jails")
@pytest.mark.parametrize("folder_mode", [0o755, 0o700])
def test_a_program_reads_the_private_files_of_its_folder(tmp_path: Path, folder_mode: int) -> None:
    folder = tmp_path / "app"
    (folder / "keys").mkdir(0o700, parents=True)
    folder.chmod(folder_mode)
    for name in (".env", "keys/key"):
        (folder / name).write_text(name)
        (folder / name).chmod(0o600)
    program = "import os; print(open('.env').read(), open('keys/key').read(), os.path.getmtime('.env'))"
    with shoal.simulated(nodes=1) as swarm:
        box = swarm.run("box", files=folder)
        assert printed(box, program) == ".env keys/key 1735689600.0"
        (folder / ".env").write_text("changed")
        assert printed(box, program).startswith("changed")
        assert "Read-only file system" in box.execute("python", "-c", "open('.env', 'w')").text
    assert (folder / ".env").stat().st_mode & 0o777 == 0o600


@pytest.mark.usefixtures("jails")
def test_a_link_in_its_folder_gives_a_program_no_other_file(tmp_path: Path) -> None:
    (tmp_path / "secret").write_text("secret")
    for mode in (0o755, 0o700):
        folder = tmp_path / f"{mode:o}"
        folder.mkdir(mode)
        os.symlink(tmp_path / "secret", folder / "link")
        with shoal.simulated(nodes=1) as swarm:
            outcome = swarm.run("box", files=folder).execute("python", "-c", "open('link')")
        assert "FileNotFoundError" in outcome.text


@pytest.mark.usefixtures("jails")
def test_a_large_private_file_keeps_no_program_from_starting(tmp_path: Path) -> None:
    tmp_path.chmod(0o755)
    for name, size in (("archive", 1 << 30), ("key", 3)):
        (tmp_path / name).touch(0o600)
        os.truncate(tmp_path / name, size)
    with shoal.simulated(nodes=1) as swarm:
        assert printed(swarm.run("box", files=tmp_path), "print(len(open('key').read()))") == "3"
