"""The commands read and print addresses with colons."""

import click
import pytest

from shoal.cli.output import print_table
from shoal.cli.packet_trace import split_destination


def test_a_table_shows_addresses_as_they_are(capsys):
    print_table(["MAC", "ADDRESS"], [["6a:cd:ed:10:ab:60", "fd00:100:a::1"]])
    assert capsys.readouterr().out.split()[2:] == ["6a:cd:ed:10:ab:60", "fd00:100:a::1"]


def test_the_destination_of_a_trace():
    assert split_destination("fd00::2:80") == ("fd00::2:80", "")
    assert split_destination("[fd00::2]") == ("fd00::2", "")
    assert split_destination("[fd00::2]:80") == ("fd00::2", "80")
    assert split_destination("web:80") == ("web", "80")
    for wrong in ("[fd00::2]:http", "[fd00::2]80", "web:"):
        with pytest.raises(click.UsageError):
            split_destination(wrong)
