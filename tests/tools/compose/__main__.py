"""Tests the ways to launch a cluster, on real Docker engines in namespaces of their own.

    cluster    the root's compose.yaml: the common story (story.py), its guards, and Docker's faults
    fast-path  Docker's faults and the loss of the service fast-path, and the common story with FAST_PATH=0
    local      the common story on `shoal up`
    machines   the common story on two machines
    readme     the README's examples in the console
    upgrade    the volumes of the releases since 0.5.0
    compose, stack, whole    the variants in deploy/

Only on request:

    figures    the time to start, and the memory of a host
    starts     fifty first starts in a row
    shell      a shell in a clone, with an engine that has the built image; it reads stdin

Exit code 0: all is as it should be; 1: something is not; 2: there is no engine to try it on. What takes
long to make is kept in ~/.cache/shoal; nothing else is left behind.
"""

import argparse
import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from tests.support import debian
from tests.tools.compose import (
    cluster,
    fast_path,
    figures,
    images,
    machines,
    readme,
    stack,
    starts,
    story,
    stubs,
    upgrade,
    whole,
)
from tests.tools.compose.engine import CLUSTER_IMAGE, build_image, open_project, start_engine
from tests.tools.compose.project import Failed, Project
from tests.tools.compose.terminal import Console
from tests.tools.differential import hosts, packages

LOOKS = (
    ("ps", "--all"),
    ("logs", "--tail", "3", "mqtt", "etcd-1", "etcd-2", "etcd-3"),
    ("logs", "--tail", "20", "node"),
)
"""What a failure is understood by."""
STACK_LOOKS = (("stack", "ps", "--no-trunc", "shoal"), ("service", "logs", "--tail", "20", "shoal_node"))
WHOLE_LOOKS = (("ps", "--all"), ("logs", "--tail", "20"))
KINDS = ("cluster", "fast-path", "local", "machines", "readme", "upgrade", "compose", "stack", "whole")
ALL_KINDS = (*KINDS, "figures", "starts", "shell")
WITHOUT_ENGINE = {
    "local": (machines.local_cluster, story.ON_ONE_MACHINE),
    "machines": (machines.two_machines, story.EVERYWHERE),
}


def _offer_shell(console: Console) -> str:
    project = console.project
    console.outside.run("chown -R 1000 .")
    command = ["nsenter", f"--net=/proc/{project.host.pid}/ns/net", "bash"]
    done = subprocess.run(command, cwd=project.folder, env=project.environment, check=False)
    return f"the shell has ended with code {done.returncode}"


IN_THE_ROOT = {
    "cluster": cluster.SCENES,
    "fast-path": fast_path.SCENES,
    "starts": starts.SCENES,
    "readme": readme.SCENES,
    "upgrade": upgrade.SCENES,
    "figures": figures.SCENES,
    "shell": (_offer_shell,),
}


def main() -> int:
    """The exit code."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    parser = argparse.ArgumentParser(prog="python -m tests.tools.compose", description=__doc__.split("\n")[0])
    parser.add_argument("kinds", nargs="*", default=KINDS, help=f"some of {', '.join(ALL_KINDS)}")
    kinds = parser.parse_args().kinds
    if unknown := set(kinds) - set(ALL_KINDS):
        parser.error(f"there is no part {min(unknown)}: choose from {', '.join(ALL_KINDS)}")
    begun = time.monotonic()

    def say(text: str) -> None:
        print(f"{time.monotonic() - begun:6.1f} s  {text}", flush=True)

    if os.geteuid() != 0:
        print("A real Docker engine needs root: run it with sudo", file=sys.stderr)
        return 2
    try:
        return int(_play_all(kinds, say))
    except (packages.NoEngine, debian.NoPackages) as trouble:
        print(f"There is no engine to try it on: {trouble}", file=sys.stderr)
        return 2
    except Failed as failure:
        print(f"FAILED before the story: {failure}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("Interrupted; nothing is left behind.", file=sys.stderr)
        return 130


def _play_all(kinds: Sequence[str], say: debian.Say) -> bool:
    """Whether a story failed."""
    failed = False
    for kind, (launch, scenes) in WITHOUT_ENGINE.items():
        if kind in kinds:
            with launch() as terminal:
                say(f"the cluster is launched: {kind}")
                failed |= _story(scenes, terminal, [("shoal status",)], terminal.run, say)
    if set(kinds) <= WITHOUT_ENGINE.keys():
        return failed
    with start_engine(say) as (host, deploy):
        for kind in IN_THE_ROOT:
            if kind in kinds:
                failed |= _play_in_the_root(host, deploy.parent, kind, say)
        if "compose" in kinds or "stack" in kinds:
            failed |= _play(host, deploy, kinds, say)
        if "whole" in kinds:
            failed |= _play_whole(host, deploy, say)
    return failed


def _play_in_the_root(host: hosts.Host, root: Path, kind: str, say: debian.Say) -> bool:
    """Whether it failed."""
    of_the_release = (images.BASE, images.DEBIAN) if kind in ("upgrade", "figures") else ()
    with open_project(host, root, (images.SERVICES, *of_the_release), say) as project:
        build_image(project, CLUSTER_IMAGE, say)
        return _story(IN_THE_ROOT[kind], Console(project), WHOLE_LOOKS, project.compose, say)


def _play(host: hosts.Host, deploy: Path, kinds: Sequence[str], say: debian.Say) -> bool:
    """Play the stories of compose.yaml and stack.yaml, which share their image; whether one failed."""
    with open_project(host, deploy, (images.SERVICES,), say) as project:
        build_image(project, "shoal", say)
        failed = "compose" in kinds and _story(stubs.SCENES, project, LOOKS, project.compose, say)
        project.compose("down", "--volumes", "--timeout", "0")
        return ("stack" in kinds and _play_stack(project, say)) or failed


def _play_whole(host: hosts.Host, deploy: Path, say: debian.Say) -> bool:
    """Whether it failed."""
    with open_project(host, deploy / "whole", (), say) as project:
        build_image(project, "shoal-whole:1000-1000", say)
        failed = _story(whole.SCENES, project, WHOLE_LOOKS, project.compose, say)
        project.compose("down", "--volumes", "--timeout", "0", "--rmi", "all")  # `up` must build it next time
        return failed


def _play_stack(project: Project, say: debian.Say) -> bool:
    """Whether it failed."""
    archive = project.home / "images.tar"
    project.docker("save", "--output", str(archive), "shoal", images.SERVICES)
    with stack.machines(packages.find(say), project.home, archive) as swarm:
        say(f"{stack.MACHINES} engines form a swarm")
        return _story(stack.SCENES, swarm, STACK_LOOKS, lambda *look: swarm.docker(1, *look), say)


def _story[T](
    scenes: Iterable[Callable[[T], str]],
    stage: T,
    looks: Iterable[tuple[str, ...]],
    look_at: Callable[..., str],
    say: debian.Say,
) -> bool:
    """Play one scene after the other; whether one failed."""
    for scene in scenes:
        try:
            say(scene(stage))
        except Failed as failure:
            print(f"\nFAILED in {scene.__name__}: {failure}\n", file=sys.stderr)
            for look in looks:
                with contextlib.suppress(Failed):
                    print(look_at(*look), file=sys.stderr)
            return True
    return False


if __name__ == "__main__":
    sys.exit(main())
