"""The time to recover, against seeded clients of a server whose outage is known."""

import random

import pytest

from tests.support.measured import closed_loop, fault, open_loop, request, result_of

START, USUAL_S = 3.0037, 0.004
LOOPS = {
    "open": lambda answer: open_loop(answer, rate=200),
    "one client": closed_loop,
    "five clients": lambda answer: closed_loop(answer, clients=5, pause_s=0.02),
}
every_loop = pytest.mark.parametrize("loop", LOOPS)


def server(rng, lasts=0.0, how="waits", share=1.0, timeout_s=60.0, errors=0.0, **others):
    """Return a server that ``share`` of the requests find out of order for ``lasts`` seconds."""

    start, then_s = others.get("start", START), others.get("then_s", 0.0)

    def answer(at):
        took_s = USUAL_S * rng.lognormvariate(0, 0.3)
        if rng.random() < errors:
            return took_s, False
        if start <= at + took_s and at < start + lasts and rng.random() < share:
            if how == "fails":
                return took_s, False
            took_s += start + lasts - at
        took_s += then_s if at >= start else 0.0
        return (took_s, True) if took_s < timeout_s else (timeout_s, False)

    return answer


def recovery(loop, answer, *faults):
    (traffic,) = result_of(LOOPS[loop](answer), faults or [fault(START)]).traffic
    return traffic.recovery_s, traffic.recovery_state


@every_loop
@pytest.mark.parametrize(
    ("server_is", "within_s"),
    [
        ({"how": "waits"}, 0.02),
        ({"how": "fails"}, 0.03),
        ({"how": "waits", "timeout_s": 0.3}, 0.03),
        ({"how": "waits", "share": 1 / 3}, 0.02),
        ({"how": "fails", "share": 1 / 3}, 0.15),
        ({"how": "waits", "then_s": 0.03}, 0.05),
        ({"how": "fails", "errors": 0.01}, 0.2),
    ],
    ids=str,
)
def test_it_is_the_length_of_the_outage(loop, server_is, within_s):
    for seed, lasts in enumerate((0.15, 0.4, 1.2, 4.0)):
        found = recovery(loop, server(random.Random(seed), lasts, **server_is))
        assert found == (pytest.approx(lasts, abs=within_s), "recovered")


@every_loop
@pytest.mark.parametrize("errors", [0.0, 0.02])
def test_the_usual_tail_and_the_usual_errors_are_no_outage(loop, errors):
    for seed in range(5):
        assert recovery(loop, server(random.Random(seed), errors=errors)) == (0.0, "no outage")


@every_loop
@pytest.mark.parametrize("kind", ["delay", "disk"])
@pytest.mark.parametrize("share", [1.0, 1 / 3])
def test_slowness_is_no_outage(loop, kind, share):
    rng = random.Random(1)

    def answer(at):
        return USUAL_S + (0.4 if START <= at < START + 4 and rng.random() < share else 0.0), True

    assert recovery(loop, answer, fault(START, START + 4, kind)) == (0.0, "no outage")


@every_loop
@pytest.mark.parametrize(
    "server_is", [{"how": "fails"}, {"timeout_s": 1.0}, {"how": "fails", "share": 1 / 3}], ids=str
)
def test_an_outage_without_an_end_has_no_number(loop, server_is):
    for seed in range(5):
        assert recovery(loop, server(random.Random(seed), 100, **server_is)) == (None, "not recovered")


def lossy(rng, share, until):
    """Return a server behind a link on which ``share`` of all attempts are lost, and made again after 1 s."""

    def answer(at):
        waited_s = 0.0
        while START <= at + waited_s < until and rng.random() < share:
            waited_s += 1.0
        return (waited_s + USUAL_S, True) if waited_s < 2 else (2.0, False)

    return answer


@pytest.mark.parametrize("rate", [20, 500])
@pytest.mark.parametrize("share", [0.1, 0.4, 0.7])
def test_a_request_that_waits_for_a_retransmission_is_not_served(rate, share):
    for seed in range(3):
        samples = open_loop(lossy(random.Random(seed), share, START + 3), rate)
        (traffic,) = result_of(samples, [fault(START, START + 3, "loss")]).traffic
        last_answer = max(sample.ended for sample in samples if sample.ok and sample.took_s > 1)
        assert traffic.recovery_s == pytest.approx(last_answer - START, abs=0.001)


def test_retransmissions_without_an_end_have_no_number():
    samples = open_loop(lambda at: (1.0 if at > START and round(at * 100) % 5 == 0 else USUAL_S, True))
    (traffic,) = result_of(samples, [fault(START, None, "loss")]).traffic
    assert (traffic.recovery_s, traffic.recovery_state) == (None, "not recovered")


def test_a_backlog_that_moves_is_service():
    free_at = 0.0

    def answer(at):
        nonlocal free_at
        begins = max(at, free_at)
        free_at = (START + 1 if START <= begins < START + 1 else begins) + 0.003
        return free_at - at, True

    assert recovery("open", answer, fault(START, START + 1, "pause"))[0] == pytest.approx(1, abs=0.01)


@every_loop
@pytest.mark.parametrize(("second_s", "expected_s"), [(0.08, 1.0), (0.8, 3.8)])
def test_a_relapse_counts_but_a_hiccup_does_not(loop, second_s, expected_s):
    rng = random.Random(2)
    first, second = server(rng, 1.0), server(rng, second_s, start=START + 3)
    found, _ = recovery(loop, lambda at: first(at) if at < START + 2 else second(at))
    assert found == pytest.approx(expected_s, abs=0.02)


@every_loop
@pytest.mark.parametrize("how", ["waits", "fails"])
def test_each_fault_has_its_own_and_the_run_the_longest(loop, how):
    rng = random.Random(3)
    first, second = server(rng, 1.5, how), server(rng, 0.3, how, start=7.0)
    faults = [
        fault(1.0, 2.0, "delay", 0),
        fault(START, step=1),
        fault(START + 0.002, step=2),
        fault(7.0, step=3),
    ]
    (traffic,) = result_of(LOOPS[loop](lambda at: first(at) if at < 6 else second(at)), faults).traffic
    assert [each.recovery_s for each in traffic.faults] == pytest.approx([0, 1.5, 1.5, 0.3], abs=0.03)
    assert traffic.recovery_s == traffic.faults[1].recovery_s


def test_an_outage_goes_on_under_the_next_fault():
    samples = open_loop(server(random.Random(4), 4.0, "fails"))
    (traffic,) = result_of(samples, [fault(START), fault(START + 1, START + 2, "delay", 1)]).traffic
    assert [each.recovery_s for each in traffic.faults] == pytest.approx([4, 3], abs=0.03)


def test_it_is_empty_without_a_fault_or_a_request():
    samples = [request(at, 0.1) for at in range(3)]
    for faults, state in (([], "no fault"), ([fault(5.0)], "no requests")):
        (traffic,) = result_of(samples, faults).traffic
        assert (traffic.recovery_s, traffic.recovery_state) == (None, state)


def test_a_kill_has_the_calls_that_it_broke_and_ends_with_the_outage():
    samples = [*open_loop(server(random.Random(5), 2.0, "fails")), request(1.0, START - 0.99, ok=False)]
    for killed in (fault(START), fault(START, START + 0.01, "restart")):
        (around,) = result_of(samples, [killed]).traffic[0].faults
        assert (around.before.failed, around.after.failed) == (0, 0)
        assert around.during.failed == sum(not sample.ok for sample in samples)
        rates = [period.rate_per_s for period in (around.before, around.during, around.after)]
        assert rates == pytest.approx([100, 0, 100], abs=1)
