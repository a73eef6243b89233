"""An ordinary user's folders: those that a container has closed, and her own with `--user "$(id -u)"`."""

import pytest

from tests.node.images.making import busybox
from tests.support.choice import one_in
from tests.support.ordinary_user import ordinary_user

ME = '--user "$(id -u):$(id -g)"'


@pytest.fixture(scope="module")
def sh(docker_cli, namespaces, further_ids):
    """Her terminal. The image `app` has a USER with her uid, who owns /app."""
    with ordinary_user(has_subordinate_ids=True) as terminal:
        (terminal.folder / "base.tar").write_bytes(busybox())
        terminal("""docker import base.tar base; docker build -t app - <<END
FROM base
RUN mkdir /app && touch /app/a /app/root && ln /app/a /app/b && chown $(id -u):$(id -g) /app /app/a
RUN rm /bin/vi && touch /setuid && chmod 4755 /setuid
USER $(id -u):$(id -g)
END""")
        yield terminal


def close(sh, folder, script="true"):
    """Let a container run a script in a folder, and then close it as PostgreSQL does."""
    sh(f"docker run --rm -v $PWD/{folder}:/d -w /d alpine sh -ec '{script}; chown 999 .; chmod 700 .'")
    sh(f"fails ls {folder}")


@pytest.mark.long
def test_a_closed_folder_and_its_parts_can_be_mounted_again(sh):
    close(sh, "closed", "mkdir part; echo kept >part/file")
    sh("docker volume create -o type=none -o o=bind -o device=$PWD/closed/part bound")
    for mount, file in {
        "-v $PWD/closed:/d": "/d/part/file",
        "--mount type=bind,src=$PWD/closed/part/file,dst=/file": "/file",
        "-v bound:/d": "/d/file",
        "-v /:/host -v $PWD/closed/part/file:/host/file": "/host/file",
    }.items():
        container = sh(f"docker create {mount} alpine cat {file}")
        assert sh(f"docker start -a {container}; docker cp {container}:{file} - | tar -xO") == "kept\nkept"
    assert "does not exist" in sh("fails docker create --mount type=bind,src=$PWD/closed/no,dst=/d alpine")


def test_a_closed_folder_hides_nothing_that_is_refused(sh):
    sh("""mkdir engine links; ln -s ~ links/home; ln -s /dev/shm links/shm; ln -s /dev links/dev
          python -c 'import socket; socket.socket(socket.AF_UNIX).bind("engine/later")'""")
    close(sh, "engine", "mv later docker.sock")
    close(sh, "links")
    for source, reason in {
        "engine": "docker.sock controls programs",
        "links/home": "your home directory",
        "links/shm": "it is a symlink to /dev/shm",
        "links/dev": "it is a symlink to /dev",
    }.items():
        assert reason in sh(f"fails docker create -v $PWD/{source}:/d alpine")


def test_the_terminal_of_exec_belongs_to_its_user(sh):
    sh("docker run -d --name terminal -u 7 alpine sleep 600")
    for user in ("999", "7", "0"):
        assert sh(f"docker exec -t -u {user} terminal sh -c 'stat -Lc %u /dev/stderr >/dev/stdout'") == user


@pytest.mark.parametrize("image", one_in(4, ["app", "alpine", "host"]))
def test_her_own_id_uses_her_files(sh, image):
    sh(f"mkdir -m 700 {image}; echo secret >{image}/key; chmod 600 {image}/key")
    script = "cat /d/key >/dev/stdout; touch /d/new; id -u; stat -c %u:%g /d/key /etc/passwd"
    said = sh(f"docker run --rm {ME} -v $PWD/{image}:/d {image} sh -ec '{script}'")
    assert said.split() == sh("echo secret $(id -u) $(id -u):$(id -g) 0:0").split()
    sh(f"test -O {image}/new -a -G {image}/new")


def test_such_a_container_works_like_any_other(sh):
    me = sh("id -u")
    sh(f"""mkdir -m 700 whole; touch whole/key; chmod 600 whole/key
        docker create --name whole {ME} -v $PWD/whole:/d --sysctl net.core.somaxconn=77 -w /new --tmpfs /t \\
            --health-cmd 'touch /d/healthy' --health-interval 100ms app httpd -f -p 80 -h /d
        docker cp whole/key whole:/before; docker start whole; docker cp whole/key whole:/during
        docker exec whole touch /app/new /t/x; docker exec -u 0 whole touch /by-root
        docker stop -t 0 whole; docker cp whole/key whole:/after; docker start whole
        until test -O whole/healthy; do sleep 0.1; done
        docker exec -t whole sh -ec 'test -u /setuid -a ! -e /bin/vi; echo >/dev/stdout'
        until docker exec whole wget -qO- 127.0.0.1/key; do sleep 0.1; done
        fails docker exec whole touch /etc/passwd; docker commit whole committed""")
    owners = "stat -c %u /before /during /after /app/new /app/a /app/b /by-root /bin/busybox /app/root"
    for command in ("docker exec whole", "docker run --rm committed"):
        assert sh(f"{command} {owners}").split() == [me] * 6 + ["0"] * 3
    assert sh("docker exec whole cat /proc/sys/net/core/somaxconn") == "77"
    assert {"eth0", "lo"} <= {*sh("docker exec whole ls /sys/class/net").split()}
    assert "/bin" not in sh("docker diff whole")
    assert sh("docker top whole").splitlines()[1].split()[0] == me
    sh("docker rm -f whole")


def test_a_service_with_her_id_uses_her_files_and_its_secret(sh):
    sh(f"""mkdir -m 700 served; echo word | docker secret create word -
        docker service create -d --name served {ME} --mount type=bind,src=$PWD/served,dst=/d \\
            --secret source=word,uid=$(id -u),mode=0400 alpine cp /run/secrets/word /d
        until test -O served/word; do sleep 0.1; done; docker service rm served""")


@pytest.mark.long
def test_containers_with_her_uid_share_a_volume(sh):
    sh(f"mkdir beside; docker run --rm {ME} -v $PWD/beside:/d -v shared:/app app touch /d/x /app/first")
    for user in (ME, ""):
        sh(f"docker run --rm {user} -v shared:/app app sh -ec 'test -O /app/first; touch /app/a'")
    assert sh("docker run --rm -v shared:/app base stat -c %u:%g /app/root") == "0:0"


@pytest.mark.long
def test_a_volume_of_the_subordinate_user_stays_usable(sh):
    sh("mkdir later; docker run --rm -v older:/app app chmod 700 /app")
    run = f"docker run --rm {ME} -v $PWD/later:/d -v older:/app app touch /app/a"
    warning = sh(run)
    assert "older has files of that id" in warning
    sh(warning.rpartition("again: ")[2])
    assert sh(f"{run} /d/x") == ""


def test_the_user_of_an_image_becomes_her_only_to_write_her_folder(sh):
    assert sh("mkdir plain; docker run --rm -v $PWD/plain:/d:ro app stat -c %u /d") == "0"
    sh("docker run --rm -v $PWD/plain:/d app touch /d/new; test -O plain/new")


def test_an_entrypoint_that_is_given_her_uid_leaves_her_folder_to_her(sh):
    sh("""mkdir -m 700 config
        docker run --rm -e PUID=$(id -u) -v $PWD/config:/d base sh -ec 'touch /d/new; chown -R $PUID /d'
        test -O config -a -O config/new""")


def test_a_chown_by_another_container_is_named_when_it_matters(sh):
    sh(f"""mkdir late; docker create --name late {ME} -v $PWD/late:/d -v taken:/w base touch /d/x
        docker run --rm -v taken:/w base chown $(id -u) /w""")
    assert "the volume taken has files of that id" in sh("fails docker start -a late")


@pytest.mark.long
def test_her_id_may_be_as_high_as_those_of_a_directory_service(docker_cli, needs_root):
    with ordinary_user(has_subordinate_ids=True, uid=1_234_567) as sh:
        sh(f"mkdir d; docker run -d --name high {ME} -v $PWD/d:/d alpine sleep 600")
        assert sh("docker exec high sh -c 'touch /d/x; id -u'; test -O d/x") == "1234567"


@pytest.mark.long
def test_she_builds_a_network_by_hand_on_a_bridge_of_docker(sh):
    sh("docker run -d --name target alpine sleep 600")
    script = """ip netns add demo; ip link add outer up master docker0 type veth peer name inner netns demo
        ip -n demo address add 172.17.9.9/16 dev inner; ip -n demo link set inner up
        ip netns exec demo ping -c 1 -w 30 $0"""
    sh(f"docker run --privileged --network host host sh -ec '{script}' $(docker exec target hostname -i)")


@pytest.mark.long
def test_the_user_of_an_image_reads_her_key_in_a_read_only_mount(sh):
    sh("mkdir -p keys/tls; (umask 077; echo opened >keys/tls/key)")
    assert sh("docker run --rm -v $PWD/keys/tls/key:/key:ro app cat /key") == "opened"
    read = "-v $PWD/keys:/d:ro app cat /d/tls/key"
    assert sh(f"docker run --rm {read}") == "opened"
    assert "leave out --pid" in sh(f"fails docker run --rm --pid host {read}")
