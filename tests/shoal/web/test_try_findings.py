"""The report of `shoal try` leads with the findings, and draws their calls."""

import pytest
from msgspec.structs import replace
from playwright.sync_api import expect

from shoal.trial.findings import CallProfile, NotTested, ShownCall, Unexplained
from shoal.trial.report.page import try_report_html
from tests.shoal.trial.test_summary import ERROR, FOUND, WARNINGS
from tests.shoal.web.browser import EVIL, assert_accessible, opened

ORDER = ShownCall(caller="(tests)", callee="web", kind=EVIL, began=0, ended=1.2, outcome="ok", status="200")
CHARGE = replace(ORDER, caller="web", callee="pay", kind="POST /charge", began=1.0, ended=1.1)
LOST = replace(CHARGE, began=0.1, ended=0.2, fault="lose-reply")
UNSENT = replace(LOST, ended=None, outcome="pending", fault="lose-request")
DRAWN = replace(
    FOUND,
    findings=(*WARNINGS, replace(ERROR, calls=(ORDER, LOST, CHARGE), control_calls=(UNSENT, CHARGE))),
    calls=(CallProfile(caller="web", callee="pay", protocol="http", kind="POST /charge", retries=1),),
    not_tested=(NotTested("the calls to mail", "they use TLS"),),
    unexplained=(Unexplained(id="unexplained:web@exit-0", summary="web has ended.", experiment="db: kill"),),
)


@pytest.mark.slow
@pytest.mark.long
def test_a_finding_shows_its_calls_beside_those_of_its_control(tmp_path):
    (file := tmp_path / "page.html").write_text(try_report_html(DRAWN, "shoal try"), "utf-8")
    with opened(file.as_uri()) as page:
        expect(page.get_by_role("status").first).to_contain_text(
            "1 error, 2 warnings, 1 unexplained in 1 experiment"
        )
        experiment, control = page.get_by_role("region").first.get_by_role("figure").all()
        assert [arrow.get_attribute("aria-label") for arrow in experiment.get_by_role("listitem").all()] == [
            f"(tests) to web: 1. {EVIL}",
            "web to pay: 2. POST /charge",
            "pay to web: 2. ok 200, fault: lose-reply",
            "web to pay: 3. POST /charge",
            "pay to web: 3. ok 200",
            "web to (tests): 1. ok 200",
        ]
        expect(control.get_by_role("listitem").last).to_contain_text("still waiting")
        for text in (
            EVIL,
            "--accept 'unsafe-retry",
            "1 retry",
            "because they use TLS",
            "--accept unexplained:web@exit-0",
        ):
            expect(page.get_by_text(text)).to_be_visible()
        assert_accessible(page)
