"""What a user without Python does with deploy/whole: the README's example, a scenario, labs, and the ports.

Each scene says what it has shown, or raises Failed.
"""

import json
import re
import subprocess
import time
from pathlib import Path

from shoal.cluster.authority import create_certificate_authority, issue_certificate
from shoal.course.loading.load import find
from shoal.course.students import derive_student_seed
from shoal.course.teacher.verify import solution_files
from shoal.node.edge.tls.x509 import CertificateSubject
from tests.support.readme import KV_PAGE
from tests.tools.compose.images import ROOT
from tests.tools.compose.project import Failed, Project
from tests.tools.compose.terminal import block_of

OWNER, GROUP = 1234, 2345
"""Of the user's folder. They are not the defaults."""
STUDENT = "Ada Lovelace"
BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.DOTALL | re.MULTILINE)
README_PRINTS = (
    "stored\nred\n",
    "Cut node-1 | node-2",
    "stored\nblue\nred\n",
    "underlay_fault",
    "Healed 1 fault.\nred\n",
    "PASSED: A key-value store forgets to ask",
    "PASSED: A partition and its end",
)
CERTIFICATE_REQUIRED = "certificate required|bad certificate"
"""The alert of TLS, as OpenSSL and Go name it."""


def commands_of(page: str, words: str) -> str:
    """The commands of the first section of a page that has these words in one of them."""
    for section in re.split(r"^##+ ", (ROOT / page).read_text(), flags=re.MULTILINE):
        if words in (commands := "".join(BLOCK.findall(section))):
            return commands
    raise Failed(f'{page} has no command with "{words}"')


def inside(project: Project, script: str) -> str:
    """Run a script in the container's shell; return all that it printed."""
    return project.compose("exec", "shoal", "bash", "-ec", f"exec 2>&1\n{script}")


def folder_of(project: Project) -> Path:
    """The user's folder, which is /files in the container."""
    return project.folder.parents[1]


def shows(project: Project, said: str, *patterns: str) -> None:
    """Expect each regular expression in an output."""
    for pattern in patterns:
        project.expect(bool(re.search(pattern, said)), f"the output has {pattern!r}", said)


def is_the_users(project: Project, *paths: str) -> None:
    """Expect files in the user's folder that belong to the user."""
    for path in (folder_of(project) / path for path in paths):
        project.expect(path.exists(), f"{path} exists", "")
        project.expect((path.stat().st_uid, path.stat().st_gid) == (OWNER, GROUP), "it is the user's", path)


def names_the_owner_of_the_folder(project: Project) -> str:
    """On Linux, the first `up` of a user with another id than 1000 says what to set."""
    subprocess.run(["chown", "-R", f"{OWNER}:{GROUP}", folder_of(project)], check=True)
    said = project.shell("docker compose up --wait; docker compose logs; docker compose down --volumes")
    shows(project, said, f"start with USER_ID={OWNER} GROUP_ID={GROUP}")
    return "a folder of another user: the container says which ids to set"


def comes_up(project: Project) -> str:
    """One command builds the image for this user, and starts three hosts."""
    (project.folder / ".env").write_text(f"USER_ID={OWNER}\nGROUP_ID={GROUP}\n")
    begun = time.monotonic()
    project.compose("up", "--detach", "--wait")
    seconds = time.monotonic() - begun
    states = project.compose("exec", "shoal", "docker", "node", "ls", "--format", "{{.Status}}")
    project.expect(states.split() == ["Ready"] * 3, "three hosts are ready", states)
    return f"docker compose up in deploy/whole: three hosts after {seconds:.1f} s"


def has_few_rights(project: Project) -> str:
    """Shoal is an ordinary user without a capability, and two programs can get one each."""
    shown = json.loads(project.docker("inspect", "shoal-whole-shoal-1"))[0]
    project.expect(not shown["HostConfig"]["Privileged"], "it is not privileged", shown)
    addresses = {
        binding["HostIp"] for ports in shown["NetworkSettings"]["Ports"].values() for binding in ports
    }
    project.expect(addresses == {"127.0.0.1"}, "all ports are published on loopback", addresses)
    said = inside(
        project, "cat /proc/1/status; ! touch /opt/shoal/x; test ! -w /proc/sys/kernel/core_pattern"
    )
    shows(project, said, f"Uid:\t{OWNER}", "CapEff:\t0+\n", "CapBnd:\t0+c0\n", "Seccomp:\t2", "Read-only")
    said = inside(project, "find /usr /opt -type f -perm /6000; getcap -r /usr /opt | sort")
    wanted = "/usr/bin/newgidmap cap_setgid=ep\n/usr/bin/newuidmap cap_setuid=ep\n"
    project.expect(said == wanted, "no other program gains a right", said)
    return "no root and no capability; only newuidmap and newgidmap get one; all ports are on loopback"


def lacks_nothing(project: Project) -> str:
    """The doctor misses only systemd, FUSE, other languages and the internet. Containers have users."""
    said = inside(project, "shoal doctor")
    troubles = [line for line in said.splitlines() if re.search(r"\b(warning|missing)\b", line)]
    known = re.compile(r"limits|fuse|(Go|Java|Rust) source needs|SHOAL_NODE_INTERNET forbids")
    project.expect(all(map(known.search, troubles)), "the doctor is content", said)
    shows(project, inside(project, "docker run --rm --user 999 alpine:built-in id -u"), r"\A999\n\Z")
    version = re.findall(r"etcd Version: (\d+)\.(\d+)\.(\d+)", inside(project, "etcd --version"))[0]
    project.expect(tuple(map(int, version)) >= (3, 5, 6), "etcd has no known data loss", version)
    return f"shoal doctor finds all but limits; etcd is {'.'.join(version)}"


def has_a_page(project: Project) -> str:
    """The address that `shoal up` prints works on the user's machine, and only with its token."""
    look = "import sys; from tests.shoal.web.browser import cut_and_heal; cut_and_heal(sys.argv[1])"
    project.python(look, project.compose("logs"))
    for path in ("", "?token=wrong", "journal", "terminal?node=node-1"):
        shows(project, project.shell(f"curl -si 'http://127.0.0.1:8801/{path}'"), "403 Forbidden")
    return "the live page cuts node-3 off, and heals it; without the token: 403"


def serves_the_users_docker(project: Project) -> str:
    """The commands of the manual reach node-2 from the user's machine, with input and a published port."""
    said = project.shell(commands_of("docs/reference/cluster/run-in-docker.md", "docker context create"))
    shows(project, said, "(?m)^node-2$", "Server address")
    said = project.shell(
        "seq 200000 | docker --context shoal-2 run --rm -i alpine:built-in sh -c 'sleep 0.2; tac | head -1'"
    )
    shows(project, said, r"\A200000\n\Z")
    return "with the certificate, docker on the user's machine runs nginx, and curl reaches it"


def refuses_strangers(project: Project) -> str:
    """Each refusal has a counterpart that works, so that it shows the guard and not a wrong address."""
    ping = "curl -sS --cacert ~/.shoal-client/ca.pem https://127.0.0.1:23761/_ping"
    ours = "--cert ~/.shoal-client/cert.pem --key ~/.shoal-client/key.pem"
    shows(project, project.shell(f"{ping} {ours}"), r"\AOK\Z")
    shows(project, project.shell(f"! {ping}"), CERTIFICATE_REQUIRED)
    create_certificate_authority(project.home, "a stranger", time.time())
    issue_certificate(project.home, CertificateSubject("bench", "client"), time.time())
    shows(project, project.shell(f"! {ping} --cert ~/bench/cert.pem --key ~/bench/key.pem"), "unknown ca")
    project.shell("! docker --host tcp://127.0.0.1:23761 version")

    # etcd, gRPC, joining and metrics listen only on the container's own loopback.
    listed = inside(project, "ss -Htuln").splitlines()
    places = [line.split()[4].rpartition(":") for line in listed]
    open_ports = {
        int(port) for address, _, port in places if not re.match(r"127\.|\[::1]|\[::ffff:127\.", address)
    }
    published = {*range(23761, 23770), *range(8801, 8806), *range(8080, 8090)}
    project.expect(open_ports == published, "only the published ports are open to the outside", listed)
    address = inside(project, "hostname -i").strip()
    for port in (2377, 2378, 2379, 2380, 9323):
        shows(project, project.shell(f"curl -s {address}:{port} || echo $?"), r"\A7\n")  # connection refused

    bench = "$SHOAL_HOME/default/certificates/bench"
    for port in (2377, 2379):
        loopback = next(address for address, _, number in places if number == str(port))
        call = (
            f"curl -sS --http2 --insecure -o /dev/null -w 'status %{{http_code}}' -d '' "
            f"-H 'TE: trailers' -H 'Content-Type: application/grpc' "
            f"https://{re.sub(r'[][]|::ffff:', '', loopback)}:{port}/a/b"
        )
        shows(project, inside(project, f"{call} --cert {bench}/cert.pem --key {bench}/key.pem"), "status 200")
        shows(project, inside(project, f"! {call}"), "status 000")
    return "without the certificate, the Engine API, gRPC and etcd refuse; the last two are not even in reach"


def runs_the_readme(project: Project) -> str:
    """The first example starts a cluster of its own. It has `shoal chaos`, `shoal play` and `shoal sim`."""
    inside(project, "shoal down")
    shows(project, project.shell("! docker --context shoal-2 ps"), 'cluster "default" is not running')
    blocks = (block_of(KV_PAGE, words) for words in ("kv.py serve", "shoal chaos partition", "shoal play"))
    said = inside(project, "".join(blocks))
    shows(project, said, *map(re.escape, README_PRINTS), r"http://127\.0\.0\.1:8801/")
    is_the_users(project, "run.html")
    shows(project, project.shell("docker --context shoal-2 ps"), "kv-2")
    return "the example kv.py, with shoal chaos and shoal play; the report is in the user's folder"


def teaches(project: Project) -> str:
    """A student edits on the user's machine, and a teacher grades in jails: without --trust."""
    inside(project, "shoal down")
    for lab in ("01-pieces", "09-ids"):
        said = inside(project, f"shoal lab start {lab} --as '{STUDENT}'; cd lab-{lab}; ! shoal lab check")
        shows(project, said, r": 0 of \d points")
        is_the_users(project, f"lab-{lab}", f"lab-{lab}/README.md")
        for name, content in solution_files(find(lab), derive_student_seed(STUDENT, lab)).items():
            (folder_of(project) / f"lab-{lab}" / name).write_bytes(content)
        solve = 'eval "$(shoal env node-1)"; source answer.sh;' if lab == "01-pieces" else ""
        shows(project, inside(project, f"cd lab-{lab}; {solve} shoal lab check"), r": (\d) of \1 points")
        hand_in = f"mkdir class-{lab}; mv lab-{lab} 'class-{lab}/{STUDENT}'"
        said = inside(project, f"{hand_in}; shoal grade {lab} class-{lab} --out grades-{lab}")
        shows(project, said, "1 of 1 submissions have all")
        is_the_users(project, f"grades-{lab}")
    return "labs 1 and 9: start, check, and grade in jails; all files are the user's"


def returns_after_a_kill(project: Project) -> str:
    """The next start resumes the cluster, and the user's certificate still works."""
    inside(project, "shoal down; shoal up -d")
    project.shell("docker --context shoal-2 run --rm -v work:/data alpine sh -c 'echo again >/data/file'")
    project.compose("kill")
    project.compose("up", "--detach", "--wait")
    read = "docker --context shoal-2 run --rm -v work:/data alpine:built-in cat /data/file"
    shows(project, project.shell(read), r"(?m)^again$")
    return "killed; up: the same volume, and the same certificate"


def goes_away(project: Project) -> str:
    """It stops by itself, and only the user's files and the image stay."""
    project.compose("stop")
    code = project.docker("inspect", "--format", "{{.State.ExitCode}}", "shoal-whole-shoal-1")
    project.expect(code == "0\n", "it has stopped its clusters, and ended", code)
    project.compose("down", "--volumes")
    ours = ("--quiet", "--filter", "label=com.docker.compose.project=shoal-whole")
    left = "".join(
        project.docker(*kind, *ours) for kind in (("ps", "--all"), ("volume", "ls"), ("network", "ls"))
    )
    project.expect(not left, "docker compose down leaves nothing", left)
    is_the_users(project, "run.html")
    return "docker compose down: no container, network or volume is left"


SCENES = (
    names_the_owner_of_the_folder,
    comes_up,
    has_few_rights,
    lacks_nothing,
    has_a_page,
    serves_the_users_docker,
    refuses_strangers,
    runs_the_readme,
    teaches,
    returns_after_a_kill,
    goes_away,
)
