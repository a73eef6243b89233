"""The examples of docs/reference/experiments/histories.md do what the page says."""

import doctest
from pathlib import Path

import shoal
from shoal import judge

PAGE = Path(__file__).parents[3] / "docs/reference/experiments/histories.md"


def test_examples_in_the_page() -> None:
    outcome = doctest.testfile(str(PAGE), module_relative=False)
    assert outcome.attempted > 0
    assert outcome.failed == 0


def test_the_page_mentions_every_model_and_function() -> None:
    mentioned = PAGE.read_text()
    functions = [name for name in judge.__all__ if name[0].islower()]
    models = [
        name
        for name in judge.__all__
        if isinstance(found := getattr(judge, name), type) and issubclass(found, judge.Model)
    ]
    assert [name for name in functions + models if name not in mentioned] == []


def test_what_a_swarm_has_printed_can_be_judged_as_it_is() -> None:
    with shoal.simulated(nodes=2) as swarm:
        for number in (1, 2):
            swarm.run(f"raft-{number}", "echo", "leader of term 3", image="alpine", on=f"node-{number}")
        swarm.sleep(1)
        (finding,) = judge.at_most(swarm.logs, r"leader of term (\d+)").findings
    assert "raft-1" in finding.sentence
    assert "raft-2" in finding.sentence
