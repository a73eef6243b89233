"""`docker build`, with real commands."""

import gzip
import json
import textwrap
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.node.images.making import archive, entry
from tests.node.images.terminal import Terminal
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow
Build = Callable[..., str]


@pytest.fixture
def build(sh: Terminal, tmp_path: Path) -> Build:
    def run(dockerfile: str, options: str = "", docker: str = "docker") -> str:
        (tmp_path / "Dockerfile").write_text(textwrap.dedent(dockerfile).lstrip())
        return sh(f"{docker} build -t built {options} .", tmp_path)

    return run


@pytest.mark.long
def test_stages_and_settings(sh: Terminal, build: Build) -> None:
    build(
        """
        ARG BASE=base WORD
        FROM $BASE AS maker
        ARG WORD
        VOLUME /out
        USER app
        WORKDIR /out
        RUN echo $WORD >word
        FROM nowhere AS unused
        FROM scratch
        COPY --from=base /bin /bin
        COPY --from=maker /out/word /
        SHELL ["sh", "-ec"]
        ENV A="one two" B=${MISSING:-three}
        EXPOSE 80 53/udp
        LABEL a=$B
        VOLUME ["/data"]
        STOPSIGNAL SIGINT
        HEALTHCHECK --interval=1m30s CMD true
        CMD ["/word"]
        ENTRYPOINT ["stat", "-c", "%u:%g %s"]
        """,
        "--build-arg WORD=hello --label b=c",
    )
    assert sh("docker run --rm built") == "1000:2000 6"
    config = json.loads(sh("docker inspect built"))[0]["Config"]
    assert config["Env"][1:] == ["A=one two", "B=three"]
    assert (config["Labels"], [*config["ExposedPorts"]]) == ({"a": "three", "b": "c"}, ["80/tcp", "53/udp"])
    assert config["Healthcheck"] == {"Test": ["CMD-SHELL", "true"], "Interval": 90 * 10**9}
    assert (config["Volumes"], config["StopSignal"], config["Shell"]) == (
        {"/data": {}},
        "SIGINT",
        ["sh", "-ec"],
    )


@pytest.mark.long
def test_copy_and_add(sh: Terminal, build: Build, tmp_path: Path) -> None:
    sh(
        "mkdir src; touch src/a.py src/b.py secret; printf 'secret\\nDockerfile\\n.*\\n' >.dockerignore",
        tmp_path,
    )
    (tmp_path / "x.tgz").write_bytes(gzip.compress(archive(entry("in/side", uid=5))))
    build("""
        FROM base
        RUN mkdir -p /d/real && ln -s /d/real /link
        WORKDIR /d
        COPY . all
        COPY --chown=app --chmod=700 src/a.py renamed
        COPY src/b.* none* /link
        ADD x.tgz ./
    """)
    assert sh("docker run --rm built find -type f -exec stat -c '%n %u %a' {} + | sort").splitlines() == [
        "./all/src/a.py 0 644", "./all/src/b.py 0 644", "./all/x.tgz 0 644", "./in/side 5 644",
        "./real/b.py 0 644", "./renamed 1000 700",
    ]  # fmt: skip
    (tmp_path / "out").symlink_to("/etc/passwd")
    for source in ("secret", "out", "../../../../../etc/passwd"):
        assert f'line 2, column 6: "{source}" is not found' in build(
            f"FROM base\nCOPY {source} /", docker="fails docker"
        )


@pytest.mark.long
def test_heredocs_and_mounts(sh: Terminal, build: Build, tmp_path: Path) -> None:
    (tmp_path / "given").write_text("bound\n")
    dockerfile = """
        # syntax=docker/dockerfile:1
        FROM base
        ARG A=expanded
        COPY <<END /said
        "$A"
        END
        RUN <<END
        #!/bin/awk -f
        BEGIN { print "script" >>"/said" }
        END
        RUN cat <<'END' >>/said
        $A
        END
        RUN --mount=source=given,target=/m1 --mount=type=cache,target=/m2 --mount=type=tmpfs,target=/m3 <<END
        echo kept >>/m2/log; touch /m3/a
        cat /m1 /m2/log >>/said
        END
        CMD cat /said; echo /m?
    """
    build(dockerfile)
    build(dockerfile, "--no-cache")
    assert sh("docker run --rm built").split() == [
        '"expanded"',
        "script",
        "$A",
        "bound",
        "kept",
        "kept",
        "/m?",
    ]


def test_onbuild_happens_in_the_next_build_only(sh: Terminal, build: Build) -> None:
    build("FROM base\nONBUILD RUN echo once >>/log")
    build("FROM built")
    build("FROM built")
    assert sh("docker run --rm built cat /log") == "once"


@pytest.mark.long
def test_the_cache_ends_at_the_first_change_and_serves_all_hosts(
    sh: Terminal, build: Build, tmp_path: Path
) -> None:
    dockerfile = "FROM host\nRUN date +%N >/first\nCOPY file /\nARG A\nRUN date +%N >/last"
    (tmp_path / "file").write_text("1")
    first = build(dockerfile)
    sh("touch -d yesterday file", tmp_path)
    again = build(dockerfile, docker="on node-2")
    assert (again.count("Using cache"), again.splitlines()[-2]) == (3, first.splitlines()[-2])
    assert build(dockerfile, "--build-arg A=1").count("Using cache") == 2
    (tmp_path / "file").write_text("2")
    assert build(dockerfile).count("Using cache") == 1


@pytest.mark.long
def test_failures_say_why(sh: Terminal, build: Build) -> None:
    def failure(dockerfile: str, options: str = "") -> str:
        return build(dockerfile, options, "fails docker")

    assert "returned a non-zero code: 3" in failure("FROM base\nRUN exit 3")
    assert "executable file not found" in failure('FROM base\nRUN ["nothing"]')
    assert "Step" not in failure("FROM base\nRUN true\nEXPOSE http")
    assert "linux/s390x is not supported" in failure("FROM base", "--platform linux/s390x")
    assert "started with --no-internet" in failure("FROM base\nRUN wget http://example.com")
    assert "started with --no-internet" in failure("FROM base\nADD http://example.com/a /")
    assert not sh("docker ps -aq -f label=shoal.build")


@pytest.mark.parametrize("end", ["kill $!", "shoal kill node-2; shoal restart node-2"])
@pytest.mark.long
def test_an_interrupted_build_leaves_nothing_but_its_cache(sh: Terminal, tmp_path: Path, end: str) -> None:
    (tmp_path / "Dockerfile").write_text(
        f"FROM host\nRUN echo {tmp_path} >/a\nARG S\nRUN echo sleeps$S; sleep $S"
    )
    before = sh("on node-2 images -aq")
    sh(
        f"""eval "$(shoal env node-2)"; docker build --build-arg S=99 . &>log &
        until grep -qs sleeps99 log; do sleep 0.05; done; {end}""",
        tmp_path,
    )
    wait_until(lambda: not sh("on node-2 ps -aq -f label=shoal.build") and not sh.left_overs())
    assert sh("on node-2 images -aq") == before
    assert sh("on node-2 build --build-arg S=0 .", tmp_path).count("Using cache") == 1


@pytest.mark.parametrize(
    "trigger",
    [
        "COPY --from=host /usr/bin/env /loot",
        "COPY --from=0 /usr/bin/env /loot",
        "RUN --mount=from=host,source=/usr/bin/env,target=/loot true",
        "COPY --from=localhost:1/private / /",
    ],
)
def test_onbuild_gets_nothing_of_the_machine(build: Build, trigger: str) -> None:
    build(f"FROM base\nONBUILD {trigger}")
    assert "ONBUILD of this image is refused" in build("FROM host\nFROM built", docker="fails docker")


def test_load_warns_of_an_image_that_sees_the_machine(sh: Terminal, build: Build) -> None:
    build("FROM host\nENV A=1")
    assert "can read files of your machine" in sh("docker save built | docker load")
    assert "Warning" not in sh("docker save base | docker load")


@pytest.mark.long
def test_a_space_may_stand_before_the_name_of_a_heredoc(sh: Terminal, build: Build) -> None:
    build("FROM base\nRUN cat << EOF > /a\nhi\nEOF\nCOPY << 'B' /b\n$b\nB\nRUN echo $(( (1 << 2) << 1 )) >/c")
    assert sh("docker run --rm built cat /a /b /c") == "hi\n$b\n8"


def test_chmod_takes_letters(sh: Terminal, build: Build, tmp_path: Path) -> None:
    sh("mkdir -p d/e; touch d/f; chmod 644 d/f", tmp_path)
    build("FROM base\nCOPY --chmod=+x d/f /x\nCOPY --chmod=a=rX,u+w,o-rx d /")
    assert sh("docker run --rm built stat -c %a /x /e /f").split() == ["755", "750", "640"]


@pytest.mark.parametrize("mount", ["type=image", "type=cache,from"])
def test_a_mount_is_refused_only_in_a_stage_that_is_built(build: Build, mount: str) -> None:
    build(dockerfile := f"FROM base AS other\nRUN --mount={mount},target=/a true\nFROM base")
    said = build(dockerfile, "--target other", "fails docker")
    assert f"line 2, column 13: RUN --mount={mount} is not supported" in said


def test_no_image_marks_its_containers_as_those_of_a_build(sh: Terminal, build: Build) -> None:
    build("FROM base\nLABEL shoal.build=1")
    sh("docker create --name marked built")
    assert sh("docker ps -aq -f label=shoal.build; docker rm marked") == "marked"


@pytest.mark.long
def test_a_mount_leaves_no_folders_above_it(sh: Terminal, build: Build) -> None:
    mounts = " ".join(f"--mount=type=cache,target=/d/{name}/a/b" for name in ("new", "old", "used"))
    build(f"FROM base\nRUN mkdir -p /d/old\nRUN {mounts} chmod 700 /d/old; touch /d/used/f")
    assert sh("docker run --rm built find /d | sort").split() == ["/d", "/d/old", "/d/used", "/d/used/f"]
    assert sh("docker run --rm built stat -c %a /d/old") == "700"


@pytest.mark.long
def test_a_cache_mount_has_the_owner_and_mode_that_its_step_asks_for(sh: Terminal, build: Build) -> None:
    build(
        """
        FROM base
        RUN --mount=type=cache,target=/owned stat -c %u:%g:%a /owned >>/said
        RUN --mount=type=cache,target=/owned,uid=1000,gid=2000 stat -c %u:%g:%a /owned >>/said
        RUN --mount=type=cache,target=/owned,mode=700 stat -c %u:%g:%a /owned >>/said
    """
    )
    assert sh("docker run --rm built cat /said").split() == ["0:0:755", "1000:2000:755", "0:0:700"]


def test_a_working_directory_has_the_group_of_its_user(sh: Terminal, build: Build) -> None:
    build("FROM base\nUSER 1001\nWORKDIR /a\nUSER 1000\nWORKDIR /b")
    assert sh("docker run --rm built stat -c %u:%g /a /b") == "1001:0\n1000:2000"


@pytest.mark.parametrize("option", ["-f ../Dockerfile", "-f - <../Dockerfile"])
def test_the_dockerfile_may_come_from_outside_the_context(sh: Terminal, tmp_path: Path, option: str) -> None:
    """Then the docker command does not fill the last block of the archive."""
    (tmp_path / "Dockerfile").write_text("FROM base\nCOPY . /app")
    sh(f"mkdir in; cd in; touch file; docker build -t built {option} .", tmp_path)
    assert sh("docker run --rm built ls -A /app") == "file"
