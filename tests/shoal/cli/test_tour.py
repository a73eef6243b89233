"""The guide of `shoal demo` on a terminal of 80 columns."""

import shlex

import pytest

from shoal.cli.tour.guide import Tour

COLUMNS = 80
COMMAND = (
    "docker network create -d macvlan -o parent=eth0.10 --subnet 192.168.80.0/24 --gateway 192.168.80.1 floor"
)
ROW = (
    "node-1  lan      macvlan_parent           3  a host and its own containers do not hear each other, here"
)


@pytest.fixture
def tour(monkeypatch: pytest.MonkeyPatch) -> Tour:
    monkeypatch.setenv("COLUMNS", str(COLUMNS))
    monkeypatch.setenv("LINES", "24")
    return Tour()


def test_lines_fit_and_no_word_is_cut(tour: Tour, capsys: pytest.CaptureFixture[str]) -> None:
    words = (
        "the published port of node-1 is open on this machine, and the LAN sees hosts only, not containers"
    )
    tour.print_message(words)
    tour.print_title(words)
    tour.report_check_result(words, True, "after 3.2 s")
    tour.print_output(ROW)
    shown = capsys.readouterr().out
    assert all(len(line) <= COLUMNS for line in shown.splitlines()), shown
    assert shown.split() == [
        *words.split(),
        *words.split(),
        "[ok]",
        *words.split(),
        "(after",
        "3.2",
        "s)",
        *ROW.split(),
    ]


def test_a_long_command_can_still_be_pasted(tour: Tour, capsys: pytest.CaptureFixture[str]) -> None:
    tour.print_command(f"node-1 $ {COMMAND}")
    shown = capsys.readouterr().out
    assert len(shown.splitlines()) == 2
    assert all(len(line) <= COLUMNS for line in shown.splitlines())
    assert shlex.split(shown.replace("\\\n", ""))[2:] == shlex.split(COMMAND)


@pytest.mark.parametrize(
    ("step", "key_lines", "shown"),
    [(False, "loss", "0% loss"), (False, "absent", "PING 0% loss"), (True, "loss", "detail PING 0% loss")],
)
def test_only_key_lines_are_shown_without_step(
    step: bool, key_lines: str, shown: str, capsys: pytest.CaptureFixture[str]
) -> None:
    tour = Tour(step=step)
    tour.print_detail("detail")
    tour.print_output("PING\n0% loss\n", key_lines)
    tour.report_check_result("works", True)
    assert capsys.readouterr().out.split() == [*shown.split(), "[ok]", "works"]


def test_a_failed_check_shows_the_whole_output_of_its_part_once(
    tour: Tour, capsys: pytest.CaptureFixture[str]
) -> None:
    tour.print_detail("of an earlier part")
    tour.print_title("Ping")
    tour.print_detail("detail")
    tour.print_output("PING\n100% loss\n", "loss")
    for name, held in (("first", True), ("second", False), ("third", False)):
        tour.report_check_result(name, held)
    assert capsys.readouterr().out.splitlines()[2:] == [
        "    100% loss",
        "  [ok] first",
        "  [NO] second",
        "  The whole output of these commands:",
        "    detail",
        "    PING",
        "    100% loss",
        "  [NO] third",
    ]
