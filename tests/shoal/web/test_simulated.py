"""In a simulated cluster, the durations of the page are virtual time."""

import pytest
from playwright.sync_api import expect

from tests.node.images.terminal import Terminal
from tests.shoal.web.browser import headline, host, opened, run, served


@pytest.mark.slow
@pytest.mark.release
def test_bars_are_as_long_as_their_faults(sh: Terminal) -> None:
    sh("shoal up -d --simulated")
    try:
        with served(sh, "") as address, opened(address) as page:
            host(page, "node-2").get_by_role("button").first.click()
            page.get_by_label("Duration").select_option("5 s")
            for action, state, then, kind in (
                ("Cut", "cut off", "shoal wait 120s", "fault"),
                ("Freeze", "frozen", "", "absent"),
            ):
                run(page, action)
                expect(headline(page)).to_contain_text(f"node-2 is {state}")
                sh(then)
                expect(host(page, "node-2")).to_contain_text("alive")
                bar = page.evaluate("kind => shoal.journal.spans(kind).at(-1)", kind)
                assert 3 < bar["until"] - bar["from"] < 8
        sh("""shoal pause node-3 --for 1000s 2>said & until test -s said; do sleep 0.1; done
            shoal resume node-3; wait $!""")  # it must not wait on, and end somebody else's pause
    finally:
        sh("shoal down")
