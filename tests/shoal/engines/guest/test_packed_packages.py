"""Which Python packages the guest gets."""

from shoal.engines.guest.archives.system import _required_packages


def test_the_metadata_of_an_earlier_version_hides_no_driver(tmp_path, monkeypatch):
    (stale := tmp_path / "shoal.egg-info").mkdir()
    (stale / "PKG-INFO").write_text("Name: shoal\nVersion: 0.6.0\nRequires-Dist: click\n")
    monkeypatch.syspath_prepend(tmp_path)
    assert {"click", "pg8000", "scramp"} <= {package.name for package in _required_packages()}
