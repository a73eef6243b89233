"""The pages answer the user's question: what broke, where, and how badly."""

import random
import re

import pytest
from msgspec.structs import replace
from playwright.sync_api import expect

from shoal.engines.simulator.playback import record_simulation
from shoal.judge.by_model.final_reads import judge_duplicated_values
from shoal.judge.isolation.levels import LEVELS, STRICT
from shoal.judge.isolation.plain_names import readable_anomaly_name
from shoal.judge.verdict import Line
from shoal.report.run_page import run_page_data
from shoal.scenario.files.load import parse
from shoal.scenario.results.result import Result
from shoal.trial.report.page import try_report_html
from shoal.trial.result import (
    TESTS,
    CallGraph,
    CallGraphEdge,
    ExperimentResultRow,
    TryCommandResult,
)
from shoal.web import document
from tests.shoal.web.browser import EVIL, assert_accessible, headline, host, opened
from tests.shoal.web.test_system import add, workload
from tests.support.database import LISTS, Database

IDLE = "\n".join(f"  idle-{number}: {{on: node-1, network: app}}" for number in range(6))
SHOP = parse(f"""
title: Shop
nodes: 3
networks: {{app: {{}}}}
containers:
  web: {{on: node-1, network: app, image: nginx}}
  client: {{on: node-1, network: app}}
  far: {{on: node-3, network: app}}
{IDLE}
traffic: [{{from: client, to: web, kind: fetch, every: 500ms, timeout: 200ms}}]
timeline:
  - {{at: 1.9s, do: delay, delay: 200ms, containers: [client], to: [web], for: 2s}}
  - {{at: 4.9s, do: pause, node: node-3, for: 1s}}
lasts: 7.9s
""")
CALLS = (TESTS, "proxy"), ("proxy", "web"), ("web", "redis"), ("worker", "redis")
TRIED = TryCommandResult(
    title="shop",
    command=("pytest", "tests/"),
    graph=CallGraph(
        links=tuple(CallGraphEdge(caller=caller, callee=callee, ports=(80,)) for caller, callee in CALLS)
    ),
    rows=(
        ExperimentResultRow(service="proxy", fault="kill", effect="fails meanwhile", recovered_s=0.4),
        ExperimentResultRow(
            service="web", fault="freeze", effect="hangs meanwhile", output=f"</script>{EVIL}"
        ),
        ExperimentResultRow(
            service="redis", caller="web", fault="slow", effect="unaffected", silent_callers=("web",)
        ),
        ExperimentResultRow(
            service="redis", caller="worker", fault="reset", effect="stays broken", is_bad=True
        ),
        ExperimentResultRow(
            service="redis",
            fault="kill",
            effect="stays broken",
            is_bad=True,
            failed_tests=("test_ships",),
            new_lines=(Line(at=1.0, who="worker", what="ERROR broken pipe"),),
            again="shoal play redis-kill.yaml",
        ),
    ),
    stopped="the time budget is spent",
    left_out=("worker: kill",),
)
COVERED = """() => [...document.querySelectorAll(".graph .line")].filter((line) => {
  const boxes = [...document.querySelectorAll(".graph rect")];
  for (let along = 3; along < line.getTotalLength() - 3; along += 9) {
    const point = line.getPointAtLength(along);
    if (boxes.some((box) => box.isPointInFill(point))) return true;
  }
}).length"""


def saved(tmp_path, text):
    (file := tmp_path / "page.html").write_text(text, "utf-8")
    return file.as_uri()


@pytest.mark.slow
@pytest.mark.long
def test_the_report_of_try_opens_with_the_marked_graph_and_the_table(tmp_path):
    with opened(saved(tmp_path, try_report_html(TRIED, "shoal try"))) as page:
        expect(page.get_by_role("status").first).to_contain_text("FAILED: 2 failed")
        graph = page.get_by_role("region").first
        marked = [part.get_attribute("aria-label") for part in graph.get_by_role("img", name="✕").all()]
        assert marked == ["worker calls redis: ✕ stays broken", "redis: ✕ stays broken"]
        expect(page.get_by_role("row").nth(1)).to_contain_text("worker → redis")
        expect(page.get_by_role("row", name="slow")).to_contain_text("⚠ unaffected; not called again by web")
        for text in ("broken pipe", "shoal play redis-kill.yaml", "budget is spent", "worker: kill"):
            expect(page.get_by_text(text)).to_be_visible()
        page.get_by_role("row", name="freeze").get_by_role("link").click()
        page.get_by_text("The end of the tests' output").click()
        expect(page.get_by_text(EVIL)).to_be_visible()
        assert_accessible(page)

        for seed in range(8):  # cycles and long links
            rng = random.Random(seed)
            pairs = sorted({tuple(rng.sample("abcdefg", 2)) for _ in range(10)})
            links = tuple(CallGraphEdge(caller=caller, callee=callee) for caller, callee in pairs)
            page.goto(saved(tmp_path, try_report_html(replace(TRIED, graph=CallGraph(links=links)), "")))
            expect(page.get_by_role("img", name="calls")).to_have_count(len(links))
            assert page.evaluate(COVERED) == 0


@pytest.mark.slow
@pytest.mark.long
def test_a_report_leads_with_errors_and_marks_the_containers_of_a_fault(tmp_path):
    recording, result = record_simulation(SHOP, 0)
    inside = document.encode_initial_state(
        run_page_data(SHOP, result, "again", recording.origin), recording.journal
    )
    with opened(saved(tmp_path, document.page_html(inside))) as page:
        verdict = page.get_by_role("status").first
        expect(verdict).to_contain_text(re.compile(r"⚠ 4 of \d+ requests failed \(.*%\), p95 200 ms"))
        expect(
            page.get_by_role(
                "row", name=re.compile(r"during fault 1 at 1.9 s.* 4 4 100% 0 200 ms 200 ms 200 ms")
            )
        ).to_be_visible()
        assert "`" not in page.locator("body").inner_text()
        expect(headline(page)).to_contain_text("fault: traffic is delayed by 200ms between client and web.")
        marked = page.locator(".host").get_by_role("button", name="fault:").locator(".name")
        assert sorted(marked.all_inner_texts()) == ["client", "web"]
        expect(host(page, "node-2")).not_to_contain_text("delayed")
        assert host(page, "node-1").locator("ul").evaluate("list => list.scrollHeight <= list.clientHeight")
        expect(page.get_by_role("img", name="calls")).to_have_accessible_name("client calls web: ⚠ 80")
        assert_accessible(page)

        page.evaluate("shoal.goTo(shoal.about.origin + 5.5)")
        expect(headline(page)).to_have_text("At 5.50 s: node-3 is frozen.")
        expect(marked).to_have_count(0)


def test_doubled_writes_are_marked_and_go_to_leads_to_the_first():
    read = add(None, 9.0, 0.1, function="read", kind="read", result=(1, 2, 2, 3, 3))
    operations = [add(1, 1.0, 0.1), add(2, 2.0, 0.1), add(3, 3.0, 0.1, "unknown"), read]
    _, verdict = judge_duplicated_values([operation.to_judge_operation() for operation in operations])
    workloads = (workload(operations, verdict=verdict),)
    run = run_page_data(
        SHOP, Result(title="", world="live", seed=0, workloads=workloads, verdict=verdict), ""
    )
    points = run["run"]["system"]["plots"][0]["points"]
    assert [point[4] for point in points if point[2] == "doubled"] == ["add 2", "add 3"]
    assert run["run"]["moments"][0][0] == (2.0, "the first doubled write")


@pytest.mark.long
def test_every_anomaly_has_words_and_its_transactions_are_marked():
    assert all(" " in readable_anomaly_name(name) for name in LEVELS[STRICT])
    database = Database()
    result = database.played("committed", LISTS)
    system = run_page_data(database.scenario("committed", LISTS), result, "")["run"]["system"]
    assert "read skew (G-single)" in system["sentence"]
    examples = {who for anomaly in system["anomalies"] for who, _ in anomaly["transactions"]}
    assert (
        sum(point[2] == "wrong" for plot in system["plots"] for point in plot["points"]) == len(examples) > 2
    )
