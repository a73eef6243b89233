"""Ordinary Dockerfiles on the built-in images: every folder is writable, and pip works as in the original."""

import subprocess
import sys
import textwrap
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.node.images.terminal import Terminal
from tests.support.session import need_command

pytestmark = [pytest.mark.slow, pytest.mark.long]
Build = Callable[..., str]
WITH_WHEELS = """\
FROM python AS with-wheels
COPY wheels /wheels
ENV PIP_NO_INDEX=1 PIP_FIND_LINKS=/wheels
"""


def package_files(name: str, version: str) -> dict[str, str]:
    """A package with a command that prints its version, and whether the package `other` imports."""
    about = f"{name}-{version}.dist-info"
    files = {
        f"{name}.py": "import importlib.util\n"
        f"def main(): print('{name} {version}', bool(importlib.util.find_spec('other')))\n",
        f"{about}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n",
        f"{about}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        f"{about}/entry_points.txt": f"[console_scripts]\n{name} = {name}:main\n",
    }
    return files | {f"{about}/RECORD": "".join(f"{path},,\n" for path in (*files, f"{about}/RECORD"))}


def files_in(folder: Path) -> dict[Path, int]:
    return {path: path.lstat().st_mtime_ns for path in folder.rglob("*")}


@pytest.fixture(scope="module")
def sh(folder: Path) -> Iterator[Terminal]:
    """A host whose Python is an environment without pip, with the package `hers` in version 1."""
    need_command("docker", "docker.io")
    need_command("crun", "crun")
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv := folder / "venv"], check=True)
    [packages] = venv.glob("lib/python*/site-packages")
    for name, text in package_files("hers", "1").items():
        (packages / name).parent.mkdir(exist_ok=True)
        (packages / name).write_text(text)
    before, terminal = files_in(venv), Terminal(folder / "built-in")
    terminal(f"shoal up -d --no-broker --hosts 1 --python {venv}/bin/python")
    yield terminal
    terminal("shoal down")
    assert files_in(venv) == before


@pytest.fixture
def build(sh: Terminal, tmp_path: Path) -> Build:
    (tmp_path / "wheels").mkdir()
    (tmp_path / "note").write_text("noted\n")
    for name, version in (("hers", "2"), ("other", "1")):
        with zipfile.ZipFile(tmp_path / f"wheels/{name}-{version}-py3-none-any.whl", "w") as wheel:
            for path, text in package_files(name, version).items():
                wheel.writestr(path, text)

    def run(dockerfile: str) -> str:
        (tmp_path / "Dockerfile").write_text(WITH_WHEELS + textwrap.dedent(dockerfile))
        return sh("docker build -t built .", tmp_path)

    return run


@pytest.mark.parametrize("base", ["python", "debian:built-in", "alpine:built-in"])
def test_every_folder_is_writable(sh: Terminal, build: Build, base: str) -> None:
    folders = ["/usr/src/app-of-a-test", "/usr/share/of-a-test", "/opt/of-a-test", "/usr/lib/of-a-test"]
    dockerfile = f"""
        FROM {base}
        WORKDIR {folders[0]}
        COPY note .
        ADD note {folders[1]}/
        RUN mkdir -p {folders[2]} {folders[3]} && cp note {folders[2]} && cp note {folders[3]}
        RUN printf '#!/bin/sh\\ncat "$@"' >show && chmod +x show && ln -s $PWD/show /usr/local/bin/of-a-test
        RUN rm /usr/bin/yes
        """
    build(dockerfile)
    notes = " ".join(f"{folder}/note" for folder in folders)
    assert sh(f"docker run --rm built of-a-test {notes}").split() == ["noted"] * 4
    sh("fails docker run --rm built ls /usr/bin/yes; test -e /usr/bin/yes")
    assert not any(Path(folder).exists() for folder in folders)
    assert build(dockerfile).count("Using cache") == 6


@pytest.mark.usefixtures("further_ids")
@pytest.mark.parametrize(
    ("base", "commands"),
    [
        ("python", "useradd -m -u 1234 app && echo app:word | chpasswd"),
        ("python", "adduser -u 1234 --disabled-password --gecos '' app"),
        ("alpine:built-in", "adduser -D -u 1234 app"),
        ("alpine:built-in", "addgroup -S -g 1234 app && adduser -S -G app -u 1234 -g 'An app' app"),
        ("alpine:built-in", "groupadd -r --gid=1234 app && useradd -rm -g app --uid 1234 -s /bin/sh app"),
    ],
)
def test_a_user_is_added(sh: Terminal, build: Build, base: str, commands: str) -> None:
    steps = "COPY --chown=app:app note /usr/src/app/\nRUN chown app /opt\nUSER app"
    build(f"FROM {base}\nRUN {commands}\n{steps}")
    script = "touch /opt/new /usr/src/app/note ~/new; id; touch /usr/new 2>/dev/null || echo refused"
    said = sh(f"docker run --rm built sh -c '{script}'")
    assert said.startswith("uid=1234(app) gid=1234(app) ")
    assert said.endswith("\nrefused")


def test_the_deepest_folders_of_the_machine_are_writable(sh: Terminal) -> None:
    closed = (
        "find /usr/share /usr/lib -type d ! -perm -o=rx -prune -o -type d ! -name __pycache__ ! -writable"
    )
    assert sh(f"docker run --rm host {closed} -print") == ""


def test_a_container_changes_only_its_own_usr(sh: Terminal, tmp_path: Path) -> None:
    (tmp_path / "note").write_text("noted\n")
    sh("docker run --name idle python python -c 'import json'")
    assert sh("docker diff idle") == ""
    assert (
        sh("docker commit idle unchanged >/dev/null; docker inspect -f '{{len .RootFS.Layers}}' unchanged")
        == "1"
    )
    sh("docker create --name changed host sh -c 'cp /usr/share/note /opt/; rm /usr/bin/yes; sleep 99'")
    sh(f"docker cp -q {tmp_path}/note changed:/usr/share/; docker start changed")
    sh(f"docker cp -q {tmp_path}/note changed:/usr/lib/")
    sh("while docker exec changed ls /usr/bin/yes; do :; done")
    changes = {"A /opt/note", "A /usr/lib/note", "A /usr/share/note", "D /usr/bin/yes", "C /usr/share"}
    assert changes <= set(sh("docker diff changed").splitlines())
    exported = set(sh("docker export changed | tar t").splitlines())
    assert {"opt/note", "usr/lib/note"} <= exported
    assert "usr/bin/env" not in exported
    sh("docker kill changed; docker commit changed committed")
    assert sh("docker cp -q changed:/opt/note - | tar xO") == "noted"
    assert sh("docker run --rm committed cat /opt/note /usr/lib/note") == "noted\nnoted"


def test_mounts_below_usr(sh: Terminal, build: Build, tmp_path: Path) -> None:
    build("FROM host\nCOPY note /usr/src/filled/")
    mounts = f"-v {tmp_path}:/usr/src/bound -v /usr/src/filled --tmpfs /opt/memory -w /usr/src"
    script = "cat bound/note filled/note; touch filled/new /opt/memory/new; touch /usr/new || true"
    assert sh(f"docker run --rm {mounts} built sh -c '{script}'") == "noted\nnoted"
    assert sh("docker run --rm -v /usr/share built ls /usr/share") == "", "it gets no files of the machine"
    said = sh(f"docker run --rm --read-only {mounts} built sh -c '{script}'")
    assert sorted(said.splitlines()) == [
        "noted",
        "noted",
        "touch: cannot touch '/usr/new': Read-only file system",
    ]


@pytest.mark.parametrize("pip", ["pip", "pip3", "python -m pip"])
def test_pip_installs_beside_the_packages_of_the_machine(sh: Terminal, build: Build, pip: str) -> None:
    build(f"FROM with-wheels\nRUN echo other >list && {pip} install -r list hers pip")
    assert sh("docker run --rm built sh -c 'hers; other'") == "hers 1 True\nother 1 True"
    assert sh("docker run --rm python hers") == "hers 1 False"


def test_the_packages_of_her_environments_base_are_hidden(sh: Terminal) -> None:
    program = "import site, sys; print(set(sys.path) & set(site.getsitepackages([sys.base_prefix])))"
    assert sh(f"docker run --rm python python -c '{program}'") == "set()"


@pytest.mark.usefixtures("further_ids")
@pytest.mark.parametrize(
    "steps",
    [
        "RUN pip install --upgrade hers other\nUSER app",
        "USER app\nENV PATH=/home/app/.local/bin:$PATH\nRUN pip install --user hers==2 && pip install other",
        'RUN python -m venv /opt/of-a-test\nENV PATH="/opt/of-a-test/bin:$PATH"\nRUN pip install hers other',
    ],
)
def test_a_newer_version_comes_first(sh: Terminal, build: Build, steps: str) -> None:
    build(f"FROM with-wheels\nRUN useradd -m app\n{steps}")
    assert (
        sh("docker run --rm built sh -c 'hers; python -c \"import hers; hers.main()\"'")
        == "hers 2 True\nhers 2 True"
    )


@pytest.mark.parametrize(
    ("options", "copied"), [("", "/usr/local /usr/local"), ("--prefix=/install", "/install /usr/local")]
)
def test_packages_are_copied_from_another_stage(
    sh: Terminal, build: Build, options: str, copied: str
) -> None:
    build(
        f"""
        FROM with-wheels AS builder
        RUN pip install {options} other
        FROM python
        COPY --from=builder {copied}
        COPY --from=builder /usr/bin/env /usr/bin/env
        """
    )
    assert sh("docker run --rm built sh -c 'hers; env other'") == "hers 1 True\nother 1 True"
    assert int(sh("docker inspect -f '{{.Size}}' built")) < 3_000_000, "the machine's files are not copied"
