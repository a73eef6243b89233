"""A saved scenario replaces only what Shoal has saved, and nobody has changed since."""

from shoal.cli.results import ResultWriter
from shoal.scenario.files.load import load, parse


def save(title, file):
    return ResultWriter().save_scenario(parse(f"title: {title}"), file)


def test_an_edited_scenario_stays(tmp_path):
    file = tmp_path / "finding.yaml"
    assert save("first", file) == save("second", file) == file
    assert load(file).title == "second"
    file.write_text(edited := file.read_text() + "lasts: 9s\n")
    assert save("third", file) == save("fourth", file) == tmp_path / "finding-2.yaml"
    assert file.read_text() == edited
    assert load(tmp_path / "finding-2.yaml").title == "fourth"


def test_a_file_of_her_own_stays(tmp_path):
    (file := tmp_path / "mine.smaller.yaml").write_text("title: mine\n")
    assert save("other", file).name == "mine.smaller-2.yaml"
    assert load(file).title == "mine"
