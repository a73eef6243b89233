"""A seed is played again without the random faults that have brought about an accepted failure."""

from msgspec.structs import replace

from shoal.engines.search.detours import play_past_accepted_failures
from shoal.judge.verdict import Verdict
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.result import AcceptedFailure, Result
from shoal.scenario.schema.chaos_kinds import ScenarioChaos
from shoal.scenario.schema.model import Scenario

KILL = FaultEffect(step=0, what="kill", kind="kill", at=1, unit="container", matched=1, hits=1, is_drawn=True)
OUTAGE = AcceptedFailure(id="exit:db:00000000", text="db is down", subject="db", at=2, ends_the_run=True)
PASSED = Result(title="t", world="live", seed=0)
ENDED = replace(PASSED, accepted=(OUTAGE,), verdict=Verdict(undecided=("nothing is left to judge",)))


def play(scenario):
    """Play a seed that draws two kills, each of which leaves db down."""
    kills = [replace(KILL, id=name) for name in ("first", "second") if name not in scenario.spare]
    return replace(ENDED, faults=(kills[0],)) if kills else PASSED


def test_a_seed_gets_past_several_faults_that_bring_about_the_accepted_failure():
    scenario = Scenario(title="t", chaos=(ScenarioChaos(containers=("db",)),))
    result = play_past_accepted_failures(play, scenario)
    assert result.passed
    assert (result.detour.spared, result.accepted) == (("first", "second"), (OUTAGE, OUTAGE))
