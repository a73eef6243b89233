"""Logs that programs inherit, however much they write."""

import subprocess
from pathlib import Path

from shoal.cluster.log_files import NodeLogFollower, rotate_oversized_logs
from shoal.node.config import NodeConfig

BYTES_MAX = 1000


def test_whoever_goes_on_writing_does_so_in_a_log_that_began_anew(tmp_path: Path) -> None:
    log = tmp_path / "node-1" / "output.log"
    log.parent.mkdir()
    reader = NodeLogFollower(NodeConfig(name="node-1", directory=log.parent, log_file=Path("/dev/stdout")))
    with log.open("ab") as inherited:
        command = ["sh", "-c", "while read line; do echo $line; echo done >&2; done"]
        writer = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=inherited, stderr=subprocess.PIPE, text=True
        )

    def write(text: str) -> None:
        assert writer.stdin is not None
        assert writer.stderr is not None
        print(text, file=writer.stdin, flush=True)
        assert writer.stderr.readline() == "done\n"

    try:
        write("x" * 900)
        rotate_oversized_logs(tmp_path, BYTES_MAX)
        assert len(reader.read_new_lines()) == 1
        write("the last words")
        write("y" * 900)
        rotate_oversized_logs(tmp_path, BYTES_MAX)
        assert log.read_text() == ""
        older = log.with_name("output.log.1").read_text()
        assert len(older) == BYTES_MAX
        assert "the last words" in older
        write("new words")
        assert log.read_text() == "new words\n"
        assert reader.read_new_lines()[-1] == "new words"
    finally:
        writer.communicate()
        reader.close()


def test_on_a_full_disk_a_log_that_is_too_big_makes_room(tmp_path: Path) -> None:
    (tmp_path / "broker.log").write_bytes(b"x" * 2 * BYTES_MAX)
    (tmp_path / "broker.log.1").symlink_to("/dev/full")
    rotate_oversized_logs(tmp_path, BYTES_MAX)
    assert [path.name for path in tmp_path.iterdir()] == ["broker.log"]
    assert (tmp_path / "broker.log").stat().st_size == 0
