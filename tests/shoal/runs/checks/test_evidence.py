"""A simulated run passes only with complete evidence: all output, programs that ran, and steps done."""

import json

import pytest

import shoal
from shoal.engines.simulator.kernel import call_server
from shoal.engines.simulator.play import play
from shoal.node.containers import execs
from shoal.node.programs import open_loop
from shoal.report.summary import summary
from shoal.runs.workload import traffic
from shoal.scenario.files.load import parse
from shoal.testbed import transcript


def played(text, seed=0):
    return play(parse(f"title: x\nnodes: 2\n{text}"), seed).result


def app(script, more=""):
    return f"containers: {{app: {{on: node-2, command: [sh, -c, '{script}']{more}}}}}\n"


NO_PANIC = "judge: [{printed: PANIC, at_most: 0}]\n"
SHORT = "lasts: 1s\n"


@pytest.mark.parametrize(
    "text",
    [
        app("echo PANIC; sleep 99") + "timeline: [{at: 1s, do: kill, node: node-2}]\n",
        app("echo PANIC; sleep 99") + "timeline: [{at: 1s, do: remove, container: app}]\n",
        app("echo -n PANIC; sleep 99") + SHORT,
        app("echo -n PANIC; sleep 99") + "timeline: [{at: 1s, do: kill, node: node-2, for: 1s}]\n",
        app(f"echo {'x' * 16_382}PANIC; sleep 99") + SHORT,
        "services: {web: {command: [sh, -c, 'echo PANIC; sleep 99']}}\n"
        "timeline: [{at: 1s, do: remove-service, service: web}]\nlasts: 15s\n",
    ],
    ids=["dead host", "removed", "no line end", "no line end, host killed", "long line", "removed task"],
)
def test_the_judge_hears_all_output(text):
    assert 'printed "PANIC"' in str(played(text + NO_PANIC).verdict)


def test_a_host_that_comes_back_doubles_no_line():
    text = app("echo up; sleep 99", ", restart: always") + (
        "timeline: [{at: 1s, do: kill, node: node-2, for: 1s}]\nlasts: 5s\n"
        "judge: [{printed: up, at_least: 2, at_most: 2, counted: lines}]\n"
    )
    assert played(text).verdict.word == "passed"


@pytest.mark.parametrize(
    ("limit", "reason"),
    [
        ("CONTAINER_LINES_MAX", "the log of app is incomplete: it printed more than 1 lines"),
        ("LINES_MAX", "the log of app is incomplete: all containers together printed more than 1 lines"),
        ("CONTAINER_BYTES_MAX", "the log of app is incomplete: it printed more than"),
        ("BYTES_MAX", "the log of app is incomplete: all containers together printed more than"),
        ("CONTAINERS_MAX", "only 1 containers are followed"),
    ],
)
def test_each_limit_of_logs_makes_a_rule_undecided(monkeypatch, limit, reason):
    monkeypatch.setattr(transcript, limit, 1)
    verdict = played(app("echo one; echo two; sleep 99") + SHORT + NO_PANIC).verdict
    assert verdict.word == "undecided"
    assert reason in verdict.undecided[0]


LATE = "timeline: [{at: 0s, do: run, name: late, container: {on: node-1, command: [nope]}, fails: nope}]\n"


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (
            app("nothing") + SHORT + NO_PANIC,
            "the program of app never started: it ended at once with exit code 127",
        ),
        (app("nothing", ", restart: always") + "lasts: 3s\n" + NO_PANIC, "the program of app never started"),
        (NO_PANIC, "no container ever ran"),
        (
            LATE + "judge: [{printed: x, at_most: 0, containers: [late]}]",
            "a rule of judge names late, which never",
        ),
        (LATE + "watch: {w: {containers: [late], command: [date]}}", "watch w names late, which never ran"),
        (LATE + "traffic: [{from: late, to: late}]", "traffic names late, which never ran"),
        (
            app("sleep 99") + NO_PANIC + "timeline: [{at: 0s, do: create-service, name: web, "
            "service: {constraints: [node.hostname==nobody]}}]",
            "no task of the service web ever ran",
        ),
        (
            "timeline: [{at: 0s, do: restart, node: node-2}, "
            "{at: 1s, do: expect, no_drops: [underlay_fault]}]",
            "node-2 was down or did not answer, so its counts are missing",
        ),
    ],
    ids=lambda value: value[:30],
)
def test_a_run_that_checked_nothing_is_undecided(text, reason):
    verdict = played(text).verdict
    assert verdict.word == "undecided"
    assert reason in str(verdict)


@pytest.mark.parametrize("script", ["echo hello; exit 1", "true", "sleep 2; exit 1"])
def test_a_program_that_has_run_may_end(script):
    text = app(script) + "lasts: 3s\n" + NO_PANIC
    assert played(text).verdict.word == ("passed" if script == "true" else "undecided")
    assert played("may_crash: [app]\n" + text).verdict.word == "passed"


TWO = "containers: {aa: {on: node-1, publish: ['80:80']}, bb: {on: node-2, command: ['true']}}\n"
TAKE_PORT = "{at: 1s, do: run, name: cc, container: {on: node-1, publish: ['80:80']}}"


@pytest.mark.parametrize(
    ("steps", "sentence"),
    [
        ("{at: 1s, do: kill, container: bb}", "is not running"),
        ("{at: 1s, do: pause, container: bb, for: 1s}", "is not running"),
        (
            f"{{at: 0s, do: kill, container: aa}}, {TAKE_PORT}, {{at: 2s, do: start, container: aa}}",
            "allocated",
        ),
        (f"{{at: 0s, do: kill, container: aa, for: 2s}}, {TAKE_PORT}", "aa has not come back"),
        ("{at: 1s, do: expect, from: bb, to: aa, reachable: false}", "bb could not ping aa"),
        ("{at: 1s, do: expect, from: bb, resolves: aa, addresses: []}", "bb could not ask for aa"),
        (
            "{at: 0s, do: pause, node: node-1, for: 9s}, "
            "{at: 1s, do: expect, from: aa, to: bb, reachable: false}",
            "aa could not ping bb",
        ),
        ("{at: 0s, do: exec, container: aa, command: [echo, '10'], prints_exactly: '0'}", '"10", not "0"'),
        ("{at: 0s, do: exec, container: aa, command: [echo, '10'], prints_exactly: ''}", '"10", not ""'),
    ],
    ids=lambda value: value[:30],
)
def test_a_step_that_is_not_done_as_written_fails(steps, sentence):
    first = played(f"{TWO}timeline: [{steps}]").verdict.findings[0]
    assert first.kind == "step"
    assert sentence in first.sentence


def test_prints_means_contains_and_prints_exactly_means_equals():
    step = "{at: 0s, do: exec, container: aa, command: [echo, '1 0'], prints: '0', prints_exactly: '1 0'}"
    assert played(f"{TWO}timeline: [{step}]").verdict.word == "passed"


def test_a_drawn_step_that_is_refused_is_reported_as_not_done():
    result = played(
        TWO + "chaos: [{containers: [bb], do: [kill], every: [1s, 1s], for: [1s, 1s], until: 2s}]"
    )
    assert not result.verdict.findings
    assert result.steps[0].said.startswith("not done: ")
    assert any(line.what == result.steps[0].said for line in result.story)


CUT = (
    "networks: {app: {}}\ncontainers: {aa: {on: node-1, network: app}, bb: {on: node-2, network: app}}\n"
    "timeline: [{at: 2900ms, do: partition, containers: [aa], for: 200ms}]\n"
)


def test_a_request_that_is_lost_in_the_last_moment_counts():
    verdict = played(CUT + "traffic: [{from: aa, to: bb, every: 1s, timeout: 5s, may_lose: 0}]").verdict
    assert "a request got no answer" in str(verdict)


def test_traffic_that_fills_the_record_leaves_the_run_undecided(monkeypatch):
    monkeypatch.setattr(traffic, "SAMPLES_MAX", 2)
    result = played(CUT + "lasts: 9s\ntraffic: [{from: aa, to: aa, every: 1s}]")
    assert (result.verdict.word, len(result.samples)) == ("undecided", 2)
    assert "the traffic has ended early" in str(result.undecided)


def test_requests_that_were_not_sent_can_be_lost_ones(monkeypatch):
    monkeypatch.setattr(open_loop, "BEHIND_S_MAX", -1)
    verdict = played(CUT + "lasts: 5s\ntraffic: [{from: aa, to: bb, every: 100ms, may_lose: 1}]").verdict
    assert verdict.word == "undecided"
    assert "requests were not sent" in str(verdict.undecided)


# -- scripts --------------------------------------------------------------------------------------


def test_a_script_gets_no_cut_log(monkeypatch):
    monkeypatch.setattr(transcript, "CONTAINER_LINES_MAX", 1)
    with shoal.simulated(nodes=1) as swarm:
        talker = swarm.run("talker", "sh", "-c", "echo one; echo two; sleep 99")
        quiet = swarm.run("quiet", "sh", "-c", "echo one; sleep 99")
        assert talker.wait_for_log("one").text == "one"
        for read in (lambda: talker.logs, lambda: swarm.logs, lambda: talker.wait_for_log("two", 1)):
            with pytest.raises(shoal.Undecided, match="the log of talker is incomplete"):
                read()
        assert [line.text for line in quiet.logs] == ["one"]
        assert "the log of talker is incomplete" in swarm.story()


def test_a_script_waits_for_whole_lines_of_the_present_run():
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("app", "sh", "-c", "echo port 1; sleep 99").wait_for_log("port")
        swarm.containers["app"].remove()
        again = swarm.run("app", "sh", "-c", "echo -n port 8; sleep 2; echo 0; sleep 99")
        assert again.wait_for_log("port").text == "port 80"


def test_a_script_hears_of_refused_steps():
    with shoal.simulated(nodes=1) as swarm:
        with pytest.raises(shoal.Refused, match='there is no container "nope"'):
            swarm.do("start", container="nope")
        swarm.run("aa", publish=["80:80"])
        swarm.do("kill", container="aa", seconds=1)
        swarm.run("bb", publish=["80:80"])
        with pytest.raises(shoal.Refused, match="aa has not come back"):
            swarm.sleep(2)


def test_a_command_may_take_as_long_as_the_script_allows():
    with shoal.simulated(nodes=1) as swarm:
        assert swarm.run("app").execute("sleep", "61", timeout_s=70).code == 0


@pytest.mark.slow
@pytest.mark.usefixtures("jails")
def test_a_script_whose_program_never_started_is_undecided(tmp_path):
    tmp_path.chmod(0o755)
    (tmp_path / "main.py").write_text("import no_such_package\n")
    with shoal.simulated(nodes=1) as swarm:
        program = swarm.run("app", "python", "main.py", files=tmp_path)
        swarm.sleep(1)
        (reason,) = swarm.verdict().undecided
        assert "the program of app never started" in reason
        assert "no_such_package" in reason
        assert program.wait() == 1
        assert swarm.verdict().word == "passed"


@pytest.mark.slow
@pytest.mark.usefixtures("jails")
def test_the_output_of_a_command_is_whole_or_has_no_exit_code(monkeypatch):
    command = "python", "-c", "print('x' * 2_000_000); print('end')"
    with shoal.simulated(nodes=1) as swarm:
        app = swarm.run("app", "python", "-c", "import time; time.sleep(99)", image="python")
        assert app.execute(*command) == shoal.Outcome(0, f"{'x' * 2_000_000}\nend\n")
        monkeypatch.setattr(execs, "LOG_BYTES_MAX", 1000)
        assert app.execute(*command).code == -1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "reason"),
    [
        (
            "import socket\nwhile True: socket.socket().close()",
            "the program makes calls in a loop without waiting",
        ),
        ("import ctypes; ctypes.CDLL(None)._exit(1)", "its process has died"),
    ],
    ids=["limit", "crash in C"],
)
@pytest.mark.parametrize(
    "command", ["[python, -c, %s]", "[sh, -c, 'python -c \"$0\"; sleep 9', %s]"], ids=["", "sh"]
)
def test_a_program_that_the_simulation_has_lost_is_no_pass(code, reason, command, jails, monkeypatch):
    monkeypatch.setattr(call_server, "BUSY_MESSAGES_MAX", 20)
    source = json.dumps(f"import os, time; print('ready'); time.sleep(2)\n{code}\nprint('PANIC')")
    text = f"containers: {{app: {{on: node-1, image: python, command: {command % source}}}}}\nlasts: 3s\n"
    verdict = played(text + NO_PANIC).verdict
    assert verdict.word == "undecided"
    assert f"the simulation could not run the program of app to its end: {reason}" in str(verdict)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("demand", "word"),
    [
        ("judge: [{printed: done, at_least: 1}]", "undecided"),
        ("timeline: [{at: 4s, do: exec, container: app, command: ['true']}]", "undecided"),
        ("judge: [{printed: early, at_most: 0}]", "failed"),
    ],
    ids=["later rule", "later step", "earlier rule"],
)
def test_a_program_that_the_simulation_has_lost_excuses_only_later_failures(demand, word, jails):
    code = "print('early', flush=True); time.sleep(2); ctypes.CDLL(None)._exit(1); print('done')"
    source = json.dumps(f"import ctypes, time; {code}")
    text = f"containers: {{app: {{on: node-1, image: python, command: [python, -c, {source}]}}}}\nlasts: 5s\n"
    verdict = played(text + demand).verdict
    assert verdict.word == word
    assert "the simulation could not run the program of app to its end" in " ".join(verdict.undecided)


def python(source):
    return (
        f"containers: {{app: {{on: node-1, image: python, command: [python, -c, {json.dumps(source)}]}}}}\n"
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "word", "said"),
    [
        ("import nothing_here", "undecided", "never started"),
        ("time.sleep(2); import subprocess; subprocess.run(['true'])", "undecided", "cannot start other"),
        ("time.sleep(2); raise KeyError('late')", "failed", "KeyError: 'late'"),
        ("import ctypes; ctypes.CDLL(None).write(2, b'PANIC\\n', 6); time.sleep(9)", "failed", "PANIC"),
    ],
    ids=["dies at its start", "refused", "dies later", "prints in C"],
)
def test_a_banner_does_not_hide_the_end_of_a_program(source, word, said, jails):
    text = python(f"import time; print('starting'); {source}") + "lasts: 3s\n" + NO_PANIC
    result = played(text)
    assert result.verdict.word == word
    assert said in "\n".join(summary(parse(f"title: x\nnodes: 2\n{text}"), result))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (app("sleep 20; echo PANIC") + NO_PANIC, "ends at once"),
        (app("sleep 9") + "timeline: [{at: 0s, do: expect, from: app, to: wbe, reachable: false}]", '"wbe"'),
        (app("sleep 9") + SHORT + "traffic: [{from: app, to: wbe}]", '"wbe"'),
    ],
    ids=["no time", "typo in an expectation", "typo in traffic"],
)
def test_a_check_that_cannot_fail_is_undecided(text, reason):
    verdict = played(text).verdict
    assert verdict.word == "undecided"
    assert reason in str(verdict)
