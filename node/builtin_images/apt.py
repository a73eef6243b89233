"""Downloads and unpacks Debian packages with apt, without root. Nothing is installed on the machine.

apt checks the archive's signature on each package list, and each package against its hash in that list.
"""

import re
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ..errors import Unavailable
from .commands import output_of

DOWNLOAD_SECONDS_MAX = 120
DEBIAN_KEYS = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
SETTINGS = {
    "Acquire::Retries": "1",
    "Acquire::http::Timeout": "10",
    "Acquire::https::Timeout": "10",
    "Acquire::AllowInsecureRepositories": "false",
    "APT::Get::AllowUnauthenticated": "false",
}
UPDATE_HOOKS = ("Pre-Invoke", "Post-Invoke", "Post-Invoke-Success")


@dataclass(frozen=True, slots=True)
class AptRunner:
    """Runs apt commands, using this machine's package lists by default. Failures raise Unavailable."""

    options: tuple[str, ...] = ()

    @staticmethod
    def with_updated_package_lists(state: Path) -> AptRunner:
        """Run `apt-get update` into the folder ``state``, and return a runner that uses those lists."""
        apt = AptRunner(_prepare_state_folder(state))
        apt.run("apt-get", "update")
        return apt

    def for_debian_release(self, suite: str, state: Path) -> AptRunner:
        """Return an apt runner for the Debian release ``suite``, which may differ from the machine's.

        The release's package lists are downloaded into the folder ``state``. The runner treats every package
        as not installed.
        """
        options = _prepare_state_folder(state)
        sources, empty = state / "sources.list", state / "empty"
        sources.write_text(
            f"deb [signed-by={DEBIAN_KEYS} target=Packages] {self.debian_mirror_url()} {suite} main\n"
        )
        empty.mkdir(exist_ok=True)
        settings = {
            "Dir::Etc::SourceList": sources,
            "Dir::Etc::SourceParts": empty,
            "Dir::Etc::Preferences": "/dev/null",
            "Dir::Etc::PreferencesParts": empty,
            "Dir::State::Status": "/dev/null",
            "APT::Default-Release": "",
        }
        apt = AptRunner((*options, *_settings_as_apt_options(settings)))
        apt.run("apt-get", "update", "--error-on=any")
        return apt

    def debian_mirror_url(self) -> str:
        """Return the URL of the Debian mirror that this machine uses."""
        if not DEBIAN_KEYS.exists():
            raise Unavailable("this machine lacks Debian's keys, the package debian-archive-keyring")
        addresses = self.run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
        if not addresses:
            raise Unavailable("this machine's apt knows no mirror of Debian")
        return addresses[0]

    def with_dependencies(self, packages: Sequence[str]) -> list[str]:
        """Return the given package names, plus any dependencies that apt would have to install with them."""
        plan = self.run("apt-get", "install", "--simulate", "--no-install-recommends", *packages)
        return list(dict.fromkeys((*packages, *re.findall(r"^Inst (\S+)", plan, re.MULTILINE))))

    def download_and_unpack(self, packages: Sequence[str], folder: Path) -> None:
        """Download Debian packages and extract them into ``folder``, without running install scripts."""
        # apt 3 can leave a refused file behind, and a second attempt in that folder would take it unchecked.
        with tempfile.TemporaryDirectory(dir=folder) as downloads:
            self.run("apt-get", "download", *packages, folder=Path(downloads))
            for archive in sorted(Path(downloads).glob("*.deb")):
                output_of("dpkg-deb", "--extract", archive, folder)

    def run(self, command: str, *arguments: str, folder: Path = Path("/")) -> str:
        """Run apt-get or apt-cache, and return its stdout."""
        options = (*_settings_as_apt_options(SETTINGS), *self.options)
        return output_of(command, *options, *arguments, folder=folder, timeout_s=DOWNLOAD_SECONDS_MAX)


def _prepare_state_folder(state: Path) -> tuple[str, ...]:
    """Prepare a folder for apt's lists and caches, and return the options that make apt use it."""
    for name in ("lists/partial", "cache/archives/partial"):
        (state / name).mkdir(parents=True, exist_ok=True)
    # The hooks update databases of the machine, and only a file can clear a list of them.
    file = state / "apt.conf"
    file.write_text("".join(f"#clear APT::Update::{hook};\n" for hook in UPDATE_HOOKS))
    settings = {
        "Dir::State::Lists": state / "lists",
        "Dir::State::extended_states": state / "extended_states",
        "Dir::Cache": state / "cache",
        "Acquire::Languages": "none",
    }
    return "-c", str(file), *_settings_as_apt_options(settings)


def _settings_as_apt_options(settings: Mapping[str, object]) -> list[str]:
    return [word for key, value in settings.items() for word in ("-o", f"{key}={value}")]
