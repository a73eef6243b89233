"""Releases write the volumes of compose.yaml and of the two projects in deploy/, and this version opens them.

Each scene says what it has shown, or raises Failed.
"""

import re

from tests.tools.compose.images import BASE, RELEASE, RELEASES_OF_THE_CLUSTER, ROOT
from tests.tools.compose.terminal import Console, block_of

UP = "docker compose up --wait --build"
ON = 'on() { docker -H "tcp://$(docker compose port --index "$1" node 2375)" "${@:2}"; }'
STATE = """
on 1 node ls --format '{{.ID}} {{.Hostname}} {{.Status}}'; on 1 network ls; on 2 volume ls; on 1 secret ls -q
on 2 ps --format '{{.ID}} {{.Names}} {{.State}}' --filter name=web; on 1 service ls
"""


def check_out_release(console: Console) -> str:
    """Put the release beside the clone. Return the commands with which a shell goes to its deploy/."""
    console.outside.run(
        f"mkdir -p ../release; git -C {ROOT} archive {RELEASE} | tar -xC ../release\n"
        "chown -R 1000 . ../release"
    )
    return f"cd ../release/deploy; export BASE={BASE}"


def opens_the_volumes_of_the_stubs(console: Console) -> str:
    terminal, old, new = console.outside, f"{check_out_release(console)}; {ON}\n", f"cd deploy; {ON}\n"
    try:
        terminal.run(
            f"{old}{UP}; on 2 network create -d overlay --attachable app; on 1 network create near\n"
            "on 2 volume create data; on 2 run -d --name web --restart always --network app nginx\n"
            "echo word | on 1 secret create key -\n"
            "on 2 service create --name many --replicas 3 --network app nginx"
        )
        before = terminal.soon(old + STATE, "web running", "3/3")
        terminal.run(f"{old}docker compose down")
        terminal.run(new + UP)
        terminal.until(f"all is as before:\n{before}", lambda: terminal.soon(new + STATE) == before)
        for name in ("web", "many"):
            terminal.soon(f"{new}on 3 run --rm --network app alpine wget -qO- {name}", "Server address")
    finally:
        terminal.run(f"{new}docker compose down --volumes --timeout 0")
    return "deploy/compose.yaml: the nodes, networks, volume, container, secret and service of 0.5.0 are back"


def opens_the_volume_of_the_whole(console: Console) -> str:
    """That volume keeps the client's certificate and the user's home. A kill also leaves a cluster there."""
    terminal, old, new = console.outside, f"{check_out_release(console)}; cd whole\n", "cd deploy/whole\n"
    try:
        terminal.run(
            f"{old}{UP}\n{block_of('docs/reference/cluster/run-in-docker.md', 'docker context create')}"
        )
        terminal.run(f"{old}docker compose exec shoal sh -c 'echo mine >~/note'; docker compose kill")
        terminal.shows(f"{new}{UP}; docker compose exec shoal sh -c 'cat ~/note'", "mine")
        terminal.run("docker --context shoal-2 run -d -p 8080:80 nginx")
        terminal.soon("curl -fsS 127.0.0.1:8080", "Server address")
    finally:
        terminal.run(f"{new}docker compose down --volumes --timeout 0 --rmi all")
    return "deploy/whole: the certificate, the files and the ports of 0.5.0 still work"


def opens_the_volumes_of_the_cluster(console: Console) -> str:
    for version, commit in RELEASES_OF_THE_CLUSTER.items():
        _upgrade_cluster(console, version, commit)
    versions = " and ".join(RELEASES_OF_THE_CLUSTER)
    return f"compose.yaml: the swarm, image, container, volume and owners of {versions} are back"


def _upgrade_cluster(console: Console, version: str, commit: str) -> None:
    """Both versions name the same project, so the console's commands reach whichever runs."""
    outside, old = console.outside, f"../cluster-{version}"
    outside.run(f"mkdir {old}; git -C {ROOT} archive {commit} | tar -xC {old}")
    outside.run(f"chown -R 1000 . {old}; cd {old}; {UP}")
    console.shows("shoal --version", re.escape(version))
    console.run(
        "on 2 network create -d overlay --attachable app; on 1 network create near; echo mine >~/note\n"
        "printf 'FROM nginx\\nRUN echo built >/mark\\n' | on 2 build -t mine -\n"
        "on 2 run -d --name web --restart always --network app -v data:/data mine\n"
        "on 2 exec web sh -c 'echo kept >/data/file; chown 999:998 /data/file; echo own >/own'\n"
        "echo word | on 1 secret create key -\n"
        "on 2 service create --name many --replicas 3 --network app nginx"
    )
    state = STATE + "cat ~/note; on 2 exec web sh -c 'cat /mark /own /data/file; stat -c %u:%g /data/file'"
    before = console.soon(state, "web running", "3/3", "mine\nbuilt\nown\nkept\n999:998")
    outside.run(UP)  # as after `git pull`, while the old containers run
    console.shows("shoal --version", rf"\A(?!.*{re.escape(version)})")
    console.until(f"all is as before:\n{before}", lambda: console.soon(state) == before)
    for name in ("web", "many"):
        console.soon(f"on 3 run --rm --network app alpine wget -qO- {name}", "Server address")
    console.shows("shoal status --json", '(?s)("state": "on".*){3}')
    outside.run("docker compose down --volumes --timeout 0")


SCENES = (opens_the_volumes_of_the_cluster, opens_the_volumes_of_the_stubs, opens_the_volume_of_the_whole)
