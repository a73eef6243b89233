"""A simulated cluster accepts no request with which it could not resume."""

import pytest

from tests.support.terminal import terminal

FILL = """
shoal up -d --simulated --hosts 1 --name full
eval "$(shoal env node-1 --name full)"
head -c 740000 /dev/urandom >blob
for n in $(seq 70); do docker config create "c$n" blob >/dev/null || break; done
docker config ls -q >before
shoal stop --name full; shoal up -d --name full
docker config ls -q | diff - before
"""


@pytest.mark.long
def test_a_full_recording_refuses_requests_and_resumes(tmp_path, docker_cli) -> None:
    with terminal(tmp_path) as type_in:
        assert "at most 64 MiB of requests, so nothing was changed" in type_in(FILL)
