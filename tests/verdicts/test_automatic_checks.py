"""The checks that nobody asks for: each broken system fails, and each right one that looks like it passes."""

import json

import pytest

import shoal
from shoal.engines.live.play import play as play_live
from shoal.engines.simulator.play import play
from shoal.report.junit import junit
from shoal.report.summary import summary
from shoal.scenario.files.load import ScenarioError, parse
from tests.support.choice import for_releases, sampled
from tests.verdicts.as_script import options_of, perform
from tests.verdicts.outcomes import assert_every_subject_has_an_outcome

SERVE = "nginx -g 'daemon off;'"
SERVE_LIVE = "mkdir -p /tmp/w; echo hi >/tmp/w/index.html; httpd -f -h /tmp/w"
KILL = {"at": "3s", "do": "kill", "container": "web", "for": "1s"}
KILL_DB = KILL | {"container": "db"}
STOP_DB = {"at": "3s", "do": "stop", "container": "db"}
FETCH = {"from": "probe", "to": "web", "kind": "fetch", "settle": "3s"}
NEEDS_DB = "while ping -c1 -W1 db >/dev/null 2>&1; do sleep 0.3; done; echo cannot reach db >&2; exit 1"
CALLS_DB = "ping -c1 -W1 db >/dev/null 2>&1"
CORRUPT = "echo FATAL: the log is corrupt >&2; echo bye >&2; exit 1"


def restarts_as(later, first=SERVE):
    return f"if test -f /tmp/ran; then {later}; else touch /tmp/ran; {first}; fi"


def stopping_at_once(text):
    """Return a scenario whose idle containers obey their stop signal. As process 1, `sleep` ignores it."""
    return text.replace('"command": ["sleep", "9999"]', '"image": "nginx"')


def system(script, *timeline, restart="always", **keys):
    """Return a scenario whose container `web` runs a script."""
    idle = {"on": "node-1", "network": "app", "command": ["sleep", "9999"]}
    web = idle | {"on": "node-2", "image": "nginx", "command": ["sh", "-c", script], "restart": restart}
    fields = {
        "title": "A system",
        "nodes": 2,
        "networks": {"app": {}},
        "containers": {"db": idle, "probe": idle, "web": web},
        "judge": [{"printed": "never", "at_most": 0}],
        "timeline": timeline,
        "lasts": "5s",
        "settle": "3s",
    }
    return json.dumps(fields | keys)


def watch(command, rule):
    return {"n": {"containers": ["db", "web"], "command": ["sh", "-c", command], rule: True}}


PANICS = restarts_as(SERVE, "sleep 3; echo panic: index out of range; exit 2")
SEGFAULTS = restarts_as(SERVE, "sleep 3.5; exit 139")
FORGETS_PAGE = restarts_as("echo ERROR no pool; sleep 999")
NUMBER = "cat /tmp/n 2>/dev/null || echo 5"
SET = {
    "from": "web",
    "model": "set",
    "clients": 1,
    "settle": "3s",
    "add": ["sh", "-c", "test ! -f /tmp/stuck && echo {value} >>/tmp/set"],
    "read": ["sh", "-c", "test ! -f /tmp/blind && touch /tmp/set && cat /tmp/set"],
}
STICKS = restarts_as("touch /tmp/stuck; sleep 999")
CASES = {
    "a panic": (system(PANICS), "failed", 'index out of range". No fault came before it. `may_crash: [web]`'),
    "a panic without a restart": (system(PANICS, restart="no"), "failed", "web has crashed"),
    "an allowed panic": (system(PANICS, may_crash=["web"]), "passed", "web has crashed"),
    "an allowed last panic": (system(PANICS, restart="no", may_crash=True), "passed", "web has crashed"),
    "another may panic": (system(PANICS, may_crash=["db"]), "failed", "web has crashed"),
    "a panic that a rule demands": (
        system(PANICS, judge=[{"printed": "panic", "at_least": 1}]),
        "passed",
        "",
    ),
    "a panic long after a fault": (
        system(PANICS.replace("sleep 3", "sleep 20"), KILL_DB, lasts="21s"),
        "failed",
        "No fault had touched it, or a container that it talks to",
    ),
    "a signal during a fault": (system(SEGFAULTS, KILL_DB), "failed", "died of SIGSEGV"),
    "a job": (system("sleep 3", restart="no"), "passed", ""),
    "a job with a result": (
        system("sleep 3; echo 3 files; exit 3", restart="no"),
        "undecided",
        "a crash or the result of a job",
    ),
    "a job with an expected result": (
        system("sleep 3; exit 3", restart="no", may_crash=["web"]),
        "passed",
        "exited with code 3",
    ),
    "a job with an error": (system(f"sleep 3; {CORRUPT}", restart="no"), "failed", "web has crashed"),
    "a job that is tried again": (
        system(restarts_as("true", "sleep 3; exit 1"), restart="on-failure"),
        "passed",
        "",
    ),
    "a periodic job": (system("sleep 1", KILL_DB), "passed", ""),
    "a late dependency": (
        system(restarts_as(SERVE, f"{CALLS_DB}; sleep 3; echo connection refused; exit 1")),
        "passed",
        "",
    ),
    "an exit by design": (system(NEEDS_DB, KILL_DB | {"for": "3s"}), "passed", 'after "docker kill db'),
    "a long back-off": (system(NEEDS_DB, KILL_DB | {"for": "70s"}, lasts="73s"), "passed", "cannot reach db"),
    "a forbidden exit": (system(NEEDS_DB, KILL_DB, may_exit=False), "failed", "`may_exit: [web]`"),
    "an exit without a return": (system(NEEDS_DB, KILL_DB, restart="no"), "failed", "web did not come back"),
    "its dependency is stopped": (
        stopping_at_once(system(NEEDS_DB, STOP_DB)),
        "passed",
        'waived by "docker stop db" at 3.0 s: web is down',
    ),
    "its dependency takes ten seconds to stop": (
        system(NEEDS_DB, STOP_DB, lasts="16s"),
        "passed",
        'waived by "docker stop db" at 3.0 s: web is down',
    ),
    "a crash loop": (
        system(restarts_as(CORRUPT), KILL),
        "failed",
        'The only fault in that time: "docker kill',
    ),
    "a slow crash loop": (system(restarts_as(f"sleep 4; {CORRUPT}"), KILL), "failed", "did not come back"),
    "a crash loop beside a stop": (
        system(restarts_as(CORRUPT), STOP_DB, KILL),
        "failed",
        "did not come back",
    ),
    "an allowed crash loop": (system(restarts_as(CORRUPT), KILL, may_stay_down=["web"]), "passed", "corrupt"),
    "a server gives up with 0": (system(restarts_as("true"), KILL), "failed", "exited with code 0"),
    "a kill for good": (
        system(SERVE, {"at": "3s", "do": "kill", "container": "web"}, traffic=[FETCH]),
        "passed",
        "",
    ),
    "a host is lost": (
        system(SERVE, {"at": "3s", "do": "kill", "node": "node-2"}, traffic=[FETCH]),
        "passed",
        "",
    ),
    "a page is gone": (
        system(FORGETS_PAGE, KILL, traffic=[FETCH]),
        "failed",
        'error of web: "ERROR no pool"',
    ),
    "it is gone after stop and start": (
        system(
            FORGETS_PAGE,
            STOP_DB | {"container": "web"},
            {"at": "4s", "do": "start", "container": "web"},
            traffic=[FETCH],
        ),
        "failed",
        "`may_stay_broken: true`",
    ),
    "a command only mentions a crash": (
        system(
            FORGETS_PAGE,
            KILL,
            {"at": "5s", "do": "exec", "container": "probe", "command": ["echo", "crash"]},
            traffic=[FETCH],
        ),
        "failed",
        "still fail",
    ),
    "a stop cuts the recovery short": (
        system(f"{CALLS_DB}; {FORGETS_PAGE}", KILL, STOP_DB | {"at": "6s"}, traffic=[FETCH], lasts="9s"),
        "undecided",
        'might have worked without "docker stop db"',
    ),
    "a bystander is stopped during the fault": (
        system(FORGETS_PAGE, KILL, STOP_DB, traffic=[FETCH]),
        "failed",
        "still fail",
    ),
    "a bug is no lost connection": (
        system(restarts_as(SERVE, "sleep 20; echo KeyError: connection; exit 1"), KILL_DB, lasts="21s"),
        "failed",
        "has crashed",
    ),
    "a server leaves with 0 during a fault": (
        system(f"{SERVE} & {NEEDS_DB}".replace("exit 1", "exit 0"), KILL_DB, restart="no", traffic=[FETCH]),
        "failed",
        "did not come back",
    ),
    "a batch has less to do after a kill": (
        system(restarts_as("sleep 1.2", "sleep 15"), KILL),
        "passed",
        "",
    ),
    "its host is restarted": (
        system(restarts_as(CORRUPT), {"at": "3s", "do": "kill", "node": "node-2", "for": "1s"}),
        "failed",
        "The only fault in that time",
    ),
    "two are killed at once": (system(restarts_as(CORRUPT), KILL, KILL_DB), "failed", "with 2 faults in"),
    "a share may be lost": (
        system(FORGETS_PAGE, KILL, traffic=[FETCH | {"may_lose": "90%"}]),
        "failed",
        "still fail",
    ),
    "it may be gone": (system(FORGETS_PAGE, KILL, traffic=[FETCH | {"may_stay_broken": True}]), "passed", ""),
    "requests may be lost": (system(FORGETS_PAGE, KILL, traffic=[FETCH | {"may_lose": 9}]), "passed", ""),
    "a slow start": (
        system(restarts_as(f"sleep 12; {SERVE}"), KILL, traffic=[FETCH | {"settle": "20s"}]),
        "passed",
        "",
    ),
    "it has never worked": (system("sleep 999", KILL, traffic=[FETCH]), "undecided", "have never worked"),
    "writes work again": (system(SERVE, KILL | {"for": "2s"}, traffic=[SET]), "passed", ""),
    "writes stay broken": (system(STICKS, KILL, traffic=[SET]), "failed", "its writes still fail"),
    "reads stay broken": (
        system(STICKS.replace("stuck", "blind"), KILL, traffic=[SET | {"reads": 0.5}]),
        "failed",
        "its reads in web still fail",
    ),
    "a read that has never worked": (
        system(SERVE, KILL | {"for": "2s"}, traffic=[SET | {"read": ["cat", "/tmp/typo"]}]),
        "undecided",
        "/tmp/typo",
    ),
    "answers differ": (
        system("echo 6 >/tmp/n; sleep 99", watch=watch(NUMBER, "same_at_end")),
        "failed",
        'web says "6"',
    ),
    "long answers differ": (
        system(SERVE, watch=watch(f"echo {'x' * 120}$HOSTNAME", "same_at_end")),
        "failed",
        "differ",
    ),
    "an answer lags": (
        system("echo 4 >/tmp/n; sleep 7; rm /tmp/n; sleep 99", watch=watch(NUMBER, "same_at_end")),
        "passed",
        "",
    ),
    "a number falls": (
        system("sleep 3; echo 4 >/tmp/n; sleep 99", watch=watch(NUMBER, "never_falls")),
        "failed",
        "from 5 to 4",
    ),
    "a number rises": (
        system("sleep 3; echo 10 >/tmp/n; sleep 99", watch=watch(NUMBER, "never_falls")),
        "passed",
        "",
    ),
    "no number": (system(SERVE, watch=watch("echo v5", "never_falls")), "undecided", "which is no number"),
}


@pytest.mark.parametrize("name", CASES)
def test_a_scenario(name):
    text, word, said = CASES[name]
    result = play(parse(text)).result
    printed = "\n".join(summary(parse(text), result))
    assert (result.verdict.word, said in printed) == (word, True), printed
    assert ("<failure" in junit([result])) == (word == "failed")
    assert "Shoal's" not in printed
    if word != "undecided":
        assert_every_subject_has_an_outcome(parse(text), result)


@pytest.mark.parametrize("name", sampled(CASES, *[*CASES][::12], "a job", "a read that has never worked"))
def test_a_script(name):
    text, word, said = CASES[name]
    keys = {key: value for key, value in json.loads(text).items() if key.startswith(("may_", "settle"))}
    try:
        with shoal.simulated(**options_of(text), **keys) as swarm:
            perform(swarm, text)
        found, sentence = "passed", said
    except (AssertionError, shoal.Undecided) as error:
        found, sentence = "undecided" if isinstance(error, shoal.Undecided) else "failed", str(error)
    assert (found, said in sentence) == (word, True), sentence


LIVE = (
    "a panic", "a signal during a fault", "an exit by design", "its dependency is stopped",
    "a host is lost", "its host is restarted", "a page is gone", "a number falls",
)  # fmt: skip
"""A case for each kind of fact that a live host reports. The rules that judge them are the simulator's."""


@pytest.mark.long
@pytest.mark.usefixtures("crun")
@pytest.mark.parametrize("name", [*LIVE, *for_releases(name for name in CASES if name not in LIVE)])
def test_a_live_cluster(name, tmp_path, monkeypatch):
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path))
    text, word, _ = CASES[name]
    result = play_live(parse(text.replace(SERVE, SERVE_LIVE).replace('"nginx"', '"alpine"')))
    assert result.verdict.word == word or (result.troubles and result.verdict.word == "undecided"), (
        result.verdict
    )


@pytest.mark.long
@pytest.mark.usefixtures("crun", "docker_cli")
@pytest.mark.parametrize(("later", "word"), [("rm /tmp/ok", "failed"), ("true", "passed")])
def test_a_healthy_service_must_be_healthy_again(later, word, tmp_path, monkeypatch):
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path))
    web = {
        "image": "alpine",
        "init": True,
        "command": ["sh", "-c", f"{restarts_as(later, 'touch /tmp/ok')}; sleep 999"],
        "healthcheck": {"test": "cat /tmp/ok", "interval": "1s"},
    }
    project = tmp_path / "compose.yaml"
    project.write_text(json.dumps({"services": {"web": web}}))
    fields = {"title": "Health", "nodes": 1, "compose": str(project), "timeline": [KILL], "settle": "3s"}
    result = play_live(parse(json.dumps(fields)))
    assert ("its health check now fails" in str(result.verdict)) == (word == "failed"), result.verdict
    assert result.verdict.word == word or result.troubles


@pytest.mark.parametrize(
    ("text", "word"),
    [
        (CASES["a panic"][0], "undecided"),
        (system("sleep 2; echo panic; exit 2"), "failed"),
        (CASES["a signal during a fault"][0], "failed"),
        (CASES["a crash loop"][0], "failed"),
        (system(restarts_as("sleep 999"), KILL, traffic=[FETCH]), "undecided"),
        (system(SERVE).replace('"probe"', '"pro be"'), "failed"),
        (system(SERVE, {"at": "3s", "do": "run", "name": "a b", "container": {"on": "node-1"}}), "failed"),
    ],
    ids=["one exit", "equal exits", "a signal", "a crash loop", "no answer", "a name", "a later name"],
)
def test_a_busy_machine_excuses_only_what_slowness_can_cause(text, word, monkeypatch):
    monkeypatch.setattr("shoal.engines.simulator.testbed.SimulatedTestbed.load", lambda _: 24.0)
    monkeypatch.setattr("shoal.engines.simulator.testbed.SimulatedTestbed.can_stall", True)
    result = play(parse(text)).result
    assert (result.verdict.word, bool(result.troubles)) == (word, True), result.verdict


@pytest.mark.parametrize(
    ("script", "word"), [(NEEDS_DB, "passed"), ("sleep 20; echo panic; exit 2", "failed")]
)
def test_the_tasks_of_a_service_are_checked(script, word):
    services = {"api": {"network": "app", "replicas": 2, "command": ["sh", "-c", script]}}
    verdict = play(parse(system(SERVE, KILL_DB, services=services, lasts="22s"))).result.verdict
    assert (verdict.word, "`may_crash: [api]`" in str(verdict)) == (word, word == "failed")


@pytest.mark.slow
@pytest.mark.parametrize(("code", "signal"), [("ctypes.string_at(0)", "SIGSEGV"), ("os.abort()", "SIGABRT")])
def test_a_python_program_dies_of_a_signal(code, signal, jails):
    with pytest.raises(AssertionError, match=f"died of {signal}"), shoal.simulated(nodes=1) as swarm:  # noqa: PT012
        swarm.run("app", "python", "-c", f"import ctypes, os, time; time.sleep(2); {code}", image="python")
        swarm.sleep(3)


def test_an_unknown_name_is_refused():
    with pytest.raises(ScenarioError, match='no container or service "wbe"'):
        parse(system(SERVE, may_crash=["wbe"]))
    with pytest.raises(TypeError, match="may_crash"), shoal.simulated(may_crush=True):
        pass


@pytest.mark.parametrize(
    ("look", "word"),
    [
        (lambda result: None, "failed"),
        (repr, "failed"),
        (lambda result: (result.confirmed, result.doubled), "failed"),
        (lambda result: result.lost, "passed"),
        (lambda result: result.verdict, "passed"),
    ],
    ids=["nothing", "repr", "other fields", "lost", "verdict"],
)
def test_lost_writes_fail_a_script_until_it_looks_at_them(look, word):
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("db")
        load = swarm.workload("set", ["db"], add=["true", "{value}"], read=["true"], settle=1)
        swarm.sleep(1)
        look(load.finish())
        assert swarm.verdict().word == word
        assert load.finish().lost


def test_a_script_can_look_at_lost_writes_after_its_block():
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("db")
        load = swarm.workload("set", ["db"], add=["true", "{value}"], read=["true"], settle=1)
        swarm.sleep(1)
        result = load.finish()
    assert result.lost
