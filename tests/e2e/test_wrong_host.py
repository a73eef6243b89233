"""Whoever asks the wrong host for a container, or names a container for a node, hears where it is."""

from pathlib import Path

import pytest

from tests.support.terminal import terminal

THERE = 'eval "$(shoal env node-2 --name two)"'


@pytest.mark.parametrize("option", ["--simulated", "--no-broker"])
@pytest.mark.long
def test_the_error_says_where_the_container_is(
    option: str, tmp_path: Path, docker_cli: str, curl: str
) -> None:
    here = 'eval "$(shoal env node-1 --name two)"'
    with terminal(tmp_path) as type_in:
        type_in(f"shoal up -d --name two --nodes 2 {option}; {THERE}; docker create --name web nginx")
        for words in ("exec web true", "logs web"):
            assert type_in(f"{here}; ! docker {words}") == (
                "Error response from daemon: No such container: web. "
                f"It is on node-2, and you have asked node-1. Go there with: {THERE}\n"
            )
        assert type_in(f"{here}; ! docker logs other").endswith("No such container: other\n")
        ask = "curl -sw '%{http_code}' --unix-socket ${DOCKER_HOST#unix://} http://localhost/containers/web/json"
        assert type_in(f"{here}; {ask}") == '{"message":"No such container: web"}\n404'
        assert type_in(f"{here}; {ask} -A Docker-Client/28").endswith('--name two)\\""}\n404')

        for words, remedy in (
            ("logs web", f"{THERE} && docker logs web"),
            ("chaos partition web node-1", "write node-2 for its host, or use --container web"),
        ):
            assert type_in(f"! shoal {words} --name two").endswith(
                f"web is a container on node-2: {remedy}\n"
            )
        assert type_in("! shoal kill other --name two").endswith("it has node-1, node-2\n")
