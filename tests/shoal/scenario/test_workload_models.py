"""What the clients of each model conclude from the replies that they get."""

import itertools

import pytest

from tests.support.workloads import COMMANDS, Store, changed, run


@pytest.mark.parametrize("number", [200, 503])
@pytest.mark.parametrize("model", COMMANDS)
def test_an_http_status_confirms_no_write(model, number):
    async def status(asked, honest):
        return await honest() if asked.verb in ("read", "take") else f"{number}\n"

    result = run(changed(model, status))
    assert (result.verdict.word, result.confirmed) == ("undecided", 0)
    assert "give it a pattern in ok" in str(result.verdict)


def test_an_error_code_among_row_counts_confirms_no_write():
    async def sometimes(asked, honest):
        if asked.verb == "add" and 2 < asked.at < 3:
            return "2\n"
        return (await honest()).replace("OK", "1")

    result = run(changed("set", sometimes))
    assert (result.verdict.word, result.lost) == ("undecided", 0)


@pytest.mark.parametrize("model", ["set", "counter", "queue"])
def test_the_new_size_confirms_a_write(model):
    async def size(asked, honest):
        return (await honest()).replace("OK", str(len(asked.store.items)))

    result = run(changed(model, size), ", every: 20ms, reads: 0")
    assert result.verdict, result
    assert result.confirmed > 600


class Lock(Store):
    def __init__(self, *, is_reentrant=False, down=(0, 0), refusal="0\n"):
        super().__init__("lock")
        self.is_reentrant, self.outage, self.refusal = is_reentrant, down, refusal

    async def answer(self, name, verb, client):
        if self.outage[0] < self.now() - self.start < self.outage[1]:
            return "Connection refused\n"
        if self.is_reentrant and (verb, self.holder) == ("acquire", client):
            return "OK\n"
        return "OK\n" if (await super().answer(name, verb, client)).strip() else self.refusal


@pytest.fixture
def with_failed(monkeypatch):
    commands = (
        f'{verb}: {{command: [{verb}, "{{client}}"], failed: refused}}' for verb in ("acquire", "release")
    )
    monkeypatch.setitem(COMMANDS, "lock", ", ".join(commands))


@pytest.mark.usefixtures("with_failed")
@pytest.mark.parametrize(("is_reentrant", "begins"), [*itertools.product([False, True], [1.0, 1.07, 1.12])])
def test_a_release_that_failed_is_tried_again(is_reentrant, begins):
    result = run(Lock(is_reentrant=is_reentrant, down=(begins, begins + 1)))
    assert result.verdict, result
    assert max((outage.ended - outage.began for outage in result.outages), default=0) < 1.5


@pytest.mark.usefixtures("with_failed")
def test_a_client_goes_on_if_failed_matches_the_refusal_of_a_release():
    class Expiring(Lock):
        async def answer(self, name, verb, client):
            if verb == "release" and self.now() - self.start < 1:
                self.holder = ""
            return await super().answer(name, verb, client)

    result = run(Expiring(refusal="refused: not the holder\n"))
    assert any(
        operation.outcome == "ok" and operation.began - result.began > 4 for operation in result.operations
    )
