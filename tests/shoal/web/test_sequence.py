"""The page draws what a command in its terminal has caused, and a failover."""

import pytest
from playwright.sync_api import expect

from tests.shoal.web.browser import assert_accessible, button, host, opened, run, served
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.long
SET_UP = """
    eval "$(shoal env node-2)"
    docker network create -d overlay --attachable app
    docker service create -q --name api --replicas 3 --network app nginx"""


@pytest.mark.parametrize("engine", ["--simulated", pytest.param("", id="live", marks=pytest.mark.release)])
def test_a_typed_command_and_a_failover_are_drawn(sh, engine):
    sh(f"shoal up -d {engine}" + SET_UP)
    try:
        with served(sh, "") as address, opened(address) as page:
            diagram = page.get_by_role("region", name="Control plane")
            host(page, "node-1").get_by_role("button").first.click()
            button(page, "Terminal").click()
            expect(page.get_by_role("region", name="Terminal", exact=True)).to_contain_text("node-1$")
            page.keyboard.type("docker run -d --name web --network app nginx\n")
            sh('eval "$(shoal env node-3)"; docker run -d --name stranger --network app nginx')
            expect(diagram).to_contain_text("container.start name=web")
            expect(diagram).to_contain_text("+ name table of app: web is at")
            expect(diagram.get_by_role("img", name="node-1 to etcd")).to_be_visible()
            expect(diagram.get_by_role("combobox")).to_contain_text("docker run")
            expect(diagram).not_to_contain_text("stranger")
            button(page, "Show what it has caused").click()
            button(page, "Close the terminal").click()

            host(page, "node-2").get_by_role("button").first.click()
            page.get_by_label("Duration").select_option("300 s")
            run(page, "Cut")
            expect(diagram).to_contain_text("Not over yet")
            if engine:
                diagram.get_by_role("button", name="Go on").click()
            expect(diagram).to_contain_text("the lease of node-2 ends")
            expect(diagram).to_contain_text("task.running of api.", timeout=1000 * (25 + TIMEOUT_S))
            assert_accessible(page)

            sh("shoal chaos heal; shoal wait 4s; shoal kill node-3; shoal wait 4s")
            expect(diagram.get_by_role("combobox")).to_contain_text("The lease of node-3 ends")
    finally:
        sh("shoal down")
