"""The terminal of the page says what it cannot do."""

import pytest

from shoal.web import docker_prompt


@pytest.mark.parametrize(
    ("line", "operator"),
    [
        ("docker ps | grep x", "|"),
        ("docker ps>file", ">"),
        ("docker ps && docker info", "&&"),
        ("docker rm $(docker ps -q)", "$("),
        ("docker exec db sh -c 'ps | grep x' \"a;b\" \\| # c | d", ""),
    ],
)
def test_a_line_with_a_pipe_is_refused_and_does_not_run(monkeypatch, capsys, line, operator):
    lines, ran = [line, "exit"], []
    monkeypatch.setattr("builtins.input", lambda _: lines.pop(0))
    monkeypatch.setattr("os.login_tty", lambda _: None)
    monkeypatch.setattr("signal.signal", lambda *_: None)
    monkeypatch.setattr("shutil.which", lambda name: name)
    monkeypatch.setattr("subprocess.run", lambda words, **_: ran.append(words))
    docker_prompt.main("node-1", "")
    said = capsys.readouterr().out
    assert (f'no pipes or redirections, so "{operator}" does not work' in said) == bool(operator) != bool(ran)
