"""The tests of `shoal try` can run `docker compose up` on a project with a `pre_start` hook."""

import asyncio
import json
from unittest import mock

from shoal.docker.compose.names import PROJECT_LABEL, SERVICE_LABEL
from shoal.node.api.http import Request
from shoal.trial.docker_proxy.containers import ContainerRoutes


def test_the_container_of_a_hook_is_a_real_one_and_no_service():
    labels = {PROJECT_LABEL: "shop", SERVICE_LABEL: "web", "com.docker.compose.hook": "pre_start"}
    body = json.dumps({"Labels": labels}).encode()
    request = Request.from_request_target(
        "POST", "/containers/create", {"content-type": "application/json"}, body
    )
    state, creator = mock.AsyncMock(), mock.AsyncMock()
    state.settings.declarations.learn.side_effect = AssertionError("a hook names no Compose files")
    routes = ContainerRoutes(state, creator, mock.Mock(), mock.AsyncMock())
    assert asyncio.run(routes.create_container(request)) is creator.create.return_value
