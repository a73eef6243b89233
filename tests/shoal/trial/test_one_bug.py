"""One bug gets one id, and the bugs beside it get their own."""

import pytest

from tests.shoal.trial.applications import Client, Web, jobs, notes, worker
from tests.shoal.trial.simulated import Service, exact_ids_of
from tests.shoal.trial.test_recovery import START, exiting

RETRY = "unsafe-retry:web:db:RPUSH@POST-notes-_"


def looping(turns, *, loop_attempts, payment_attempts):
    class Looping(Web):
        async def post(self, name):
            for turn in range(turns):
                await Client(self.process, attempts=loop_attempts)("RPUSH", name, turn)
            await Client(self.process, attempts=payment_attempts)("RPUSH", f"p{name}", 1)

        async def get(self, name):
            return int(await super().get(name) == turns) * await super().get(f"p{name}")

    return notes(Looping.service())


@pytest.mark.parametrize(
    ("turns", "loop_attempts", "payment_attempts", "found"),
    [
        (3, 2, 1, [RETRY]),
        (5, 2, 1, [RETRY]),
        (5, 1, 2, [f"{RETRY}:2"]),
        (5, 2, 2, [RETRY, f"{RETRY}:2"]),
        (5, 1, 1, []),
        (2, 2, 1, [RETRY, f"{RETRY}:2"]),  # two writes may as well be a debit and a credit
    ],
)
@pytest.mark.long
def test_a_loop_is_one_place_and_the_write_after_it_another(turns, loop_attempts, payment_attempts, found):
    project = looping(turns, loop_attempts=loop_attempts, payment_attempts=payment_attempts)
    assert exact_ids_of(project.tried("*lose reply to*")) == found


@pytest.mark.long
def test_the_loop_of_a_job_is_one_place():
    async def program(process, volume):
        db = Client(process, attempts=2)
        while True:
            if name := await db("BLMOVE", "jobs", "taken"):
                for turn in range(4):
                    await db("LPUSH", f"parts-{name}", turn)
                await db("SADD", name, 1)
                if await db("LLEN", f"parts-{name}") > 4:
                    await db("SADD", name, 2)

    result = jobs(Service(program)).tried("*lose reply to*LPUSH")
    assert exact_ids_of(result) == ["unsafe-retry:worker:db:LPUSH@background"]


class ExitsTwice(Web):
    async def start(self):
        await self.db("LLEN", "settings")

    def on_error(self):
        self.exit(1)


@pytest.mark.parametrize(
    ("project", "found"),
    [
        (notes(exiting(1, "no")), ["no-restart-policy:web", "crash:web@exit-1:db"]),
        (notes(exiting(0, "on-failure")), ["crash:web@exit-0:db"]),
        (
            jobs(worker(gives_up=(1, 1), restart="no")),
            ["no-restart-policy:worker", "crash:worker@exit-1:db"],
        ),
        (
            notes(ExitsTwice.service("no")),
            ["no-restart-policy:web", "crash:web@exit-1:db", "start-order:web:db"],
        ),
    ],
)
@pytest.mark.long
def test_an_exit_is_a_bug_of_the_start_only_if_it_differs_from_the_known_crash(project, found):
    assert exact_ids_of(project.tried("db: kill", START)) == found


class SkipsAndWedges(Web):
    is_broken = False

    async def post(self, name):
        if self.is_broken:
            raise ConnectionError
        try:
            await super().post(name)
        except OSError:
            self.is_broken = True


def test_an_accepted_false_success_does_not_explain_requests_that_keep_failing():
    skipped = "false-success:web:db:RPUSH@POST-notes-_"
    result = notes(SkipsAndWedges.service()).tried("*each RPUSH", accepted=(skipped,))
    assert (result.verdict.word, result.findings[0].id) == ("undecided", skipped)
