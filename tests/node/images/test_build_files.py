"""Which files a build sees: COPY's flags, mounts, and Dockerfiles and .dockerignore as editors save them."""

import pytest

pytestmark = pytest.mark.long
BUILD = "docker build -q -t built . &>../log || { cat ../log; false; }"


@pytest.fixture
def context(sh, tmp_path):
    (folder := tmp_path / "context").mkdir()
    sh("mkdir -p x/y/z d; touch a.txt a.md x/a.txt x/y/b.txt x/y/z/c.md d/ü; chmod 750 x/y", folder)
    return folder


def test_parents_and_exclude(sh, context):
    (context / "Dockerfile").write_text("""
        FROM base
        COPY --parents ./x/a.txt x/y/z none* /o/1
        COPY --parents x/./y/*.txt /o/2/
        COPY --parents --exclude=x/y **/*.txt /o/3/
        COPY --exclude=*.txt --exclude=**/*.md x /o/4/
        COPY --exclude=*.txt a* /o/5/
        ADD --exclude=y --exclude=!y/z x /o/6/
        COPY --parents=false x/a.txt /o/7
    """)
    said = sh(
        f"{BUILD}; docker run --rm -w /o built sh -c 'find * -type f | sort; stat -c %a 1/x/y'", context
    )
    assert said.split() == [
        "1/x/a.txt", "1/x/y/z/c.md", "2/y/b.txt", "3/a.txt", "3/x/a.txt", "4/y/b.txt", "5/a.md", "6/a.txt",
        "6/y/z/c.md", "7", "750",
    ]  # fmt: skip
    (context / "Dockerfile").write_text("FROM base\nCOPY --parents x/none /")
    assert '"x/none" is not found' in sh("fails docker build .", context)


def test_mounts_without_a_target_or_a_secret(sh, context):
    (context / "Dockerfile").write_text("""
        FROM base AS unused
        ADD --keep-git-dir a.txt /
        FROM base AS strict
        RUN --mount=type=secret,id=token,required true
        FROM base AS root
        RUN --mount=type=bind true
        FROM base
        WORKDIR /src
        RUN --mount=type=bind --mount=type=secret,id=a --mount=type=secret,id=b,env=B --mount=type=ssh \\
            test ! -e /run/secrets/a && echo *.md "${B-unset}" $SSH_AUTH_SOCK >/said
    """)
    assert sh(f"{BUILD}; docker run --rm built cat /said", context) == "a.md  /run/buildkit/ssh_agent.0"
    for stage, words in (
        ("unused", "ADD --keep-git-dir is not supported"),
        ("strict", "secret token: not found"),
        ("root", 'invalid mount target "/"'),
    ):
        assert words in sh(f"fails docker build --target {stage} .", context)


@pytest.mark.parametrize(
    ("encoding", "end", "options"),
    [
        ("utf-8-sig", "\r\n", ""),
        ("utf-16", "\r\n", "-f - <Dockerfile"),
        ("utf-8", "\r", ""),
        ("cp1252", "\n", ""),
    ],
)
def test_files_as_editors_save_them(sh, context, encoding, end, options):
    for name, text in (
        ("Dockerfile", "# Größe\nFROM base\nCOPY . \\\n /o\nENV A=é\n"),
        (".dockerignore", "Dockerfile\n.dockerignore\n*.md\nx\n!x/y/*.txt\nd/ü\n"),
    ):
        (context / name).write_bytes(text.replace("\n", end).encode(encoding))
    sh(f"docker build -t built {options} .", context)
    said = sh("docker run --rm built sh -c 'echo $A; find /o -type f | sort'")
    assert said.split() == ["é", "/o/a.txt", "/o/x/y/b.txt"]


def test_an_unknown_encoding_is_named_unless_it_is_in_a_comment(sh, context):
    (context / "Dockerfile").write_bytes("FROM base\n# привет мир\n".encode("cp1251"))
    sh(BUILD, context)
    (context / "Dockerfile").write_bytes("FROM base\nLABEL a=привет\n".encode("cp1251"))
    assert "Dockerfile: it is neither UTF-8 nor Windows-1252 (line 2)" in sh("fails docker build .", context)
