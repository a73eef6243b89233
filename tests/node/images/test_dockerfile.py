"""Reading Dockerfiles and the names of images."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from shoal.node.builder.dockerfile import VERBS, parse
from shoal.node.builder.stages import split_into_stages
from shoal.node.builder.words import expand_variables_and_quotes
from shoal.node.errors import InvalidParameter
from shoal.node.model.ignore import PathPatterns, parse_dockerignore
from shoal.node.model.reference import parse_image_reference


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("  RUNN true", "line 2, column 3: unknown instruction: RUNN; expected RUN"),
        ("ENV A=1 \\\n# why\n    B", 'line 4, column 5: expected NAME=VALUE, not "B"'),
        ('LABEL a="open', 'line 2, column 9: expected a closing "'),
        ("EXPOSE 80 http", "line 2, column 11: expected a port"),
        ("EXPOSE 1-65535 2-65535", "line 2, column 8: expected at most 16384 ports"),
        ("RUN --mount=type=cache,target=/a,sharing=lock true", "column 34: expected shared, private or"),
        ("COPY a", "line 2, column 6: expected a source and a destination"),
        ("COPY --doit=true a b", "line 2, column 6: unknown flag: --doit"),
        ("HEALTHCHECK", "HEALTHCHECK requires at least one argument"),
        ("RUN --mount=type=secret true", "column 13: invalid secret mount"),
        ("RUN <<END\ntrue", "line 2, column 5: expected a line END"),
        ("HEALTHCHECK --interval=5 CMD true", "column 13: expected a duration"),
        ("SHELL bash", "column 7: expected a list"),
        ("CMD [1]", "column 5: expected only double-quoted strings"),
        ("ONBUILD FROM a", "but not FROM"),
        ("FROM a b", "line 2, column 8: expected FROM IMAGE"),
    ],
)
def test_a_mistake_has_line_column_and_what_was_expected(text: str, said: str) -> None:
    with pytest.raises(InvalidParameter, match=said):
        split_into_stages(parse(f"FROM alpine\n{text}"), {}, "amd64")


def test_lines_are_joined_also_in_files_from_windows() -> None:
    found = parse("\ufeff# escape=`\r\nfrom a\r\nRUN one ` \r\n\r\n  # why\r\n  two '<<A' c:\\\r\n")
    assert [(instruction.verb, instruction.rest) for instruction in found] == [
        ("FROM", "a"),
        ("RUN", "one   two '<<A' c:\\"),
    ]


@pytest.mark.parametrize(
    ("word", "value"),
    [
        ("$A/${A}x$NONE$", "a.b/c/a.b/cx$"),
        ('\'$A\' \\$A "\\"\\n"', '$A $A "\\n'),
        ("${EMPTY:-1}${EMPTY-2}${NONE-3}${A:+4}${EMPTY:+5}${NONE:-${NONE:-6}}", "1346"),
        ("$1x $12x $$A $@a $*b $#c $?d $-e $!f ${$}${#}${1:-g} $.", "x x A a b c d e f g $."),
        ("${A#*.} ${A##*/} ${A%.*} ${A%%[.]*}", "b/c c a a"),
    ],
)
def test_variables(word: str, value: str) -> None:
    assert expand_variables_and_quotes(word, {"A": "a.b/c", "EMPTY": ""}) == value


@given(
    st.lists(
        st.sampled_from(
            [*(f"\n{verb} " for verb in VERBS), *"\n \\\"'${}:-=,[]#a1\0", "<<a", "--mount=", "${a"]
        )
    )
)
def test_no_text_meets_a_bug(pieces: list[str]) -> None:
    with contextlib.suppress(InvalidParameter):
        split_into_stages(parse("FROM a " + "".join(pieces)), {}, "amd64")
    with contextlib.suppress(InvalidParameter):
        expand_variables_and_quotes("".join(pieces), {"a": "1"})


def test_the_last_line_of_dockerignore_that_fits_decides() -> None:
    lines = ("**/Docker*", "/build/", "*\n!build", "Dockerfile", "#build")
    assert [PathPatterns(parse_dockerignore(text)).match("build/Dockerfile") for text in lines] == [
        True,
        True,
        False,
        False,
        False,
    ]


@pytest.mark.parametrize(
    ("pattern", "matched", "other"),
    [
        ("a/**", "a/b/c", "a"),
        ("**.txt", "a/b.txt", "btxt"),
        ("a/**/c", "a/c/d", "c"),
        (r"[^a]\*", "b*", "bc"),
    ],
)
def test_patterns_of_paths(pattern: str, matched: str, other: str) -> None:
    assert [*map(PathPatterns([pattern]).match, (matched, other))] == [True, False]


@pytest.mark.parametrize(
    ("text", "registry", "path", "shown"),
    [
        ("nginx", "docker.io", "library/nginx", "nginx:latest"),
        ("index.docker.io/a/b:1", "docker.io", "a/b", "a/b:1"),
        ("localhost:5000/a", "localhost:5000", "a", "localhost:5000/a:latest"),
        (f"ghcr.io/a:1@sha256:{64 * '0'}", "ghcr.io", "a", f"ghcr.io/a@sha256:{64 * '0'}"),
    ],
)
def test_names(text: str, registry: str, path: str, shown: str) -> None:
    name = parse_image_reference(text)
    assert (name.registry, name.path, str(name)) == (registry, path, shown)


@pytest.mark.parametrize("text", ["", "Nginx", "a/../b", "a:", "user@evil.com/a", "a@sha256:1", "a" * 300])
def test_bad_names(text: str) -> None:
    with pytest.raises(InvalidParameter, match="invalid reference format"):
        parse_image_reference(text)
