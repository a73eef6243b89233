"""Stubs lose no unsynced data, so a check of their files is undecided after a power failure."""

import json

import pytest

import shoal

SPARED = "could lose nothing of {} in db"


def play(tmp_path, file, read, write="echo 1 >> {}", **keys):
    db = {"on": "node-2", "image": "alpine", "restart": "always", "command": ["sleep", "1000"], **keys}
    timeline = [
        {"at": "0s", "do": "exec", "container": "db", "command": ["sh", "-c", write.format(file)]},
        {"at": "1s", "do": "kill", "node": "node-2", "for": "1s"},
        {"at": "3s", "do": "exec", "container": "db", "command": ["sh", "-c", read], "within": "20s"},
    ]
    path = tmp_path / "s.yaml"
    path.write_text(json.dumps({"nodes": 2, "containers": {"db": db}, "timeline": timeline}))
    return shoal.play(path)


@pytest.mark.parametrize(
    ("file", "keys"), [("/srv/n", {"data": "/srv"}), ("/srv/n", {}), ("/var/log/n", {}), ("/srv/n.lock", {})]
)
def test_a_file_that_a_step_reads_back_is_undecided(tmp_path, file, keys):
    verdict = play(tmp_path, file, f"cat {file}", **keys).verdict
    assert verdict.word == "undecided"
    assert SPARED.format(file) in verdict.undecided[0]


def test_a_stub_that_writes_no_file_passes(tmp_path):
    assert play(tmp_path, "/dev/null", "cat /etc/hosts").verdict.word == "passed"


@pytest.mark.parametrize("file", ["/srv/n", "/var/log/n"])
def test_a_script_that_first_looks_after_the_power_failure_is_undecided(file):
    def script():
        with shoal.simulated(nodes=2) as swarm:
            db = swarm.run("db", "sh", "-c", f"echo 1 >> {file}; sleep 999", image="alpine", on="node-2")
            swarm.sleep(1)
            swarm.do("kill", node="node-2")
            swarm.do("start", node="node-2")
            swarm.sleep(5)
            db.start()
            assert db.execute("cat", file).code == 0

    with pytest.raises(shoal.Undecided, match=SPARED.format(file)):
        script()


@pytest.mark.usefixtures("jails")
@pytest.mark.long
def test_a_file_that_a_step_wrote_is_not_blamed_on_the_first_start(tmp_path):
    write = """python -c 'open("{}", "w").write("7" * 9000 + "end")'"""
    verdict = play(tmp_path, "/srv/n", "grep -q end /srv/n", write, image="python", data="/srv").verdict
    assert verdict.word == "failed"
    assert "installed" not in verdict.findings[0].sentence
