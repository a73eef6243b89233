"""Every documented way to run etcd compacts its history. Otherwise it fills up and refuses changes."""

import re
import subprocess
from pathlib import Path

import pytest
import yaml

from shoal.cluster.live.etcd import EtcdMember, etcd_command_line
from tests.support.warm_command import warm_shoal

ROOT = Path(__file__).parents[2]
COMMAND = re.compile(r"(?:^|[\s`/])etcd +(--(?:.*\\\n)*.*)", re.MULTILINE)


def compacts(settings: str) -> bool:
    """Whether flags or variables turn compaction on. Without the mode, the number would mean hours."""
    text = settings.lower().replace("_", "-")
    mode = re.search(r"auto-compaction-mode[= ](revision|periodic)", text)
    return bool(mode and re.search(r"auto-compaction-retention[= ][1-9]", text))


def test_shoal_up_compacts() -> None:
    member = EtcdMember("etcd-1", Path("etcd"), 2379, 2380)
    assert compacts(" ".join(etcd_command_line(Path("etcd"), member, [member])))


def test_every_command_in_the_documentation_compacts() -> None:
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("deploy/**/*.md")]
    texts = {page: page.read_text() for page in (*pages, *ROOT.glob("deploy/*.service"))}
    commands = [(page, flags) for page, text in texts.items() for flags in COMMAND.findall(text)]
    servers = [(page, flags) for page, flags in commands if not flags.startswith("--version")]
    assert ROOT / "docs/reference/cluster/machines.md" in dict(servers)
    assert [page.name for page, flags in servers if not compacts(flags)] == []


def test_every_etcd_of_the_compose_files_compacts() -> None:
    members = {}
    for file in (ROOT / "compose.yaml", *ROOT.glob("deploy/*.yaml")):
        # BaseLoader ignores Compose's own tags, such as !override, but does not merge "<<".
        services = merged(yaml.load(file.read_text(), yaml.BaseLoader)).get("services", {})
        for name, service in services.items():
            if "etcd" in name:
                variables = (f"{key}={value}" for key, value in service.get("environment", {}).items())
                place = f"{file.relative_to(ROOT)}: {name}"
                members[place] = f"{' '.join(variables)} {service.get('command', '')}"
    assert {
        "compose.yaml: etcd-1",
        "deploy/compose.yaml: etcd-1",
        "deploy/stack.yaml: etcd-3",
    } <= members.keys()
    assert [name for name, settings in members.items() if not compacts(settings)] == []


def merged(value):
    if not isinstance(value, dict):
        return value
    own = {key: merged(each) for key, each in value.items()}
    bases = value.get("<<", [])
    for base in bases if isinstance(bases, list) else [bases]:
        own = merged(base) | own
    return own


@pytest.mark.slow
def test_the_command_that_shoal_certs_prints_compacts(tmp_path: Path) -> None:
    for words in (["authority"], ["etcd", "etcd-1", "--address", "127.0.0.1"]):
        command = [warm_shoal(), "certs", *words]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    (flags,) = COMMAND.findall(done.stdout + done.stderr)
    assert compacts(flags)
