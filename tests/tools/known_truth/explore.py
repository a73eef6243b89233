"""Plays one seed, and checks the two properties."""

from dataclasses import dataclass

from tests.tools.known_truth.cases import Case
from tests.tools.known_truth.stubs import Simulation
from tests.tools.known_truth.truth import must_not_pass


@dataclass(frozen=True)
class Checked:
    case: Case
    word: str
    said: str
    is_visible: bool
    wrong: str
    """Which property the verdict breaks, or ""."""


def checked(case: Case) -> Checked:
    """A right store is never failed, and a wrong store whose mistake a client could see is never passed."""
    result = (simulation := Simulation(case)).play()
    word, wrong = result.verdict.word, ""
    visible = must_not_pass(simulation, result) if result.workloads else ""
    if case.is_right and word == "failed":
        wrong = "a right store has failed"
    elif visible and word == "passed":
        wrong = f"a wrong store has passed: {visible}"
    return Checked(case, word, str(result.verdict), bool(visible), wrong)
