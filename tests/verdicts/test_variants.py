"""Bystanders, wording, names and a shifted timeline change no verdict. variants.py plays more seeds."""

import pytest

from tests.support.choice import one_in
from tests.verdicts.variants import SYSTEMS, play_variant


@pytest.mark.parametrize("seed", one_in(6, range(2, len(SYSTEMS), 2)))
def test_a_variant_keeps_the_verdict_of_its_system(seed):
    name, word, verdict = play_variant(seed)
    assert verdict.word == word, f"{name}: {verdict}"
