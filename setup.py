"""Adds to the package `shoal` the parts that lie elsewhere in the repository. pyproject.toml has the rest.

Git shows these parts in shoal/ by symbolic links. A zip file or a clone with core.symlinks=false has small
text files in their place, so the build never reads a link:

    wheel, sdist        take each part from its real place
    editable install    makes the links that are missing, because Python, mypy and import-linter follow them

Both also copy the MQTT broker's packages from the build's environment to shoal.libs, beside the package. Only
the broker's process imports them, so their pins do not touch the user's environment.
"""

import os
import shutil
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path

from setuptools import Command, setup
from setuptools.command.build import build
from setuptools.errors import FileError


@dataclass(frozen=True)
class Part:
    """A file or folder of the repository, and its place in the package."""

    source: str
    target: str
    patterns: tuple[str, ...] = ()
    """The files of a folder that are installed."""
    is_linked: bool = True

    def files(self) -> dict[Path, Path]:
        """Return the source of each file by its place in the package. Raises FileError if one is missing."""
        source = Path(self.source)
        if not source.exists():
            raise FileError(f"{source} is missing: build Shoal from its whole repository or sdist")
        if not self.patterns:
            return {Path(self.target): source}
        return {
            self.target / path.relative_to(source): path
            for pattern in self.patterns
            for path in sorted(source.glob(pattern))
            if path.is_file() and "__pycache__" not in path.parts
        }

    def link(self) -> None:
        """Make the link, if it is missing or is Git's text file. Raises FileError."""
        target = Path(self.target)
        relative = os.path.relpath(self.source, target.parent)
        if target.is_file() and target.read_bytes().strip() in (relative.encode(), b""):
            target.unlink()
        if os.path.lexists(target):
            return
        try:
            target.symlink_to(relative)
        except OSError as error:
            raise FileError(
                f"cannot make the symbolic link {target} ({error.strerror}): "
                "move the repository to a file system that has links, or install without --editable"
            ) from None


CODE = ("**/*.py", "**/*.pyi")
PAGES = ("README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "LICENSE")
PARTS = (
    Part("node", "shoal/node", CODE),
    Part("kvstore", "shoal/kvstore", CODE),
    # Students install the labs without their solutions.
    Part(
        "labs",
        "shoal/labs",
        ("listing.json", "*/lab.yaml", "*/text.md", "*/rules.py", "starters/*/*.*", "template*/**/*"),
    ),
    # The manual and the files to which it links keep their layout (shoal/system/machine/installation.py).
    Part("docs", "shoal/docs", ("**/*.md", "**/*.png", "**/*.svg", "*.json"), is_linked=False),
    *(Part(name, f"shoal/{name}", is_linked=False) for name in PAGES),
    Part("examples", "shoal/examples", ("**/*",), is_linked=False),
    Part("deploy", "shoal/deploy", ("plugins/*.py", "grafana/*", "*.service"), is_linked=False),
    Part("requirements/runtime.lock", "shoal/course/runtime.lock", is_linked=False),
)
PRIVATE_FOLDER = "shoal.libs"
PRIVATE_PACKAGES = ("amqtt", "dacite", "six", "transitions", "typing-extensions", "websockets")
"""The broker, and what it imports beside Shoal's own requirements. All work as pure Python."""


def copy_private_packages(target: Path) -> None:
    """Replace a folder with the modules and licences of PRIVATE_PACKAGES. Raises FileError."""
    try:
        packages = [metadata.distribution(name) for name in PRIVATE_PACKAGES]
    except metadata.PackageNotFoundError as error:
        raise FileError(
            f"the build needs the package {error.name}: build without --no-build-isolation, "
            "or first install what [build-system] in pyproject.toml requires"
        ) from None
    shutil.rmtree(target, ignore_errors=True)
    for package in packages:
        for file in package.files or ():
            if file.name.startswith("LICENSE"):
                copy = target / "licenses" / f"{package.name}-{package.version}" / file.name
            elif file.suffix == ".py" and ".." not in file.parts:
                copy = target / file
            else:
                continue
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(file.locate(), copy)


class BuildParts(Command):
    """A step of the build, as setuptools.command.build.SubCommand describes it."""

    def initialize_options(self) -> None:
        self.build_lib: str | None = None
        self.editable_mode = False

    def finalize_options(self) -> None:
        self.set_undefined_options("build_py", ("build_lib", "build_lib"))

    def run(self) -> None:
        outputs = self.get_output_mapping()
        copy_private_packages(Path("." if self.editable_mode else self.build_lib, PRIVATE_FOLDER))
        if self.editable_mode:
            for part in PARTS:
                if part.is_linked:
                    part.link()
            return
        for target, source in outputs.items():
            Path(target).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, target)

    def get_output_mapping(self) -> dict[str, str]:
        return {
            f"{self.build_lib}/{target}": str(source)
            for part in PARTS
            for target, source in part.files().items()
        }

    def get_outputs(self) -> list[str]:
        return list(self.get_output_mapping())

    def get_source_files(self) -> list[str]:
        return list(self.get_output_mapping().values())


class Build(build):
    """Copies the parts last, so that they replace what stands for a link."""

    sub_commands = [*build.sub_commands, ("build_parts", None)]  # noqa: RUF012 - as setuptools declares it


setup(cmdclass={"build": Build, "build_parts": BuildParts})
