"""Archives of a container's files, while its programs change them."""

import io
import shutil
import tarfile
from pathlib import Path

from shoal.node.keeper import archives


def test_what_vanishes_is_left_out(tmp_path: Path) -> None:
    class Pipe(io.BytesIO):
        """Whoever reads the first bytes finds the folder "old" gone."""

        def write(self, data: bytes, /) -> int:  # type: ignore[override]
            shutil.rmtree(tmp_path / "old", ignore_errors=True)
            return super().write(data)

    (tmp_path / "old/er").mkdir(parents=True)
    (tmp_path / "kept").write_bytes(bytes(100_000))
    for path, expected in ((tmp_path, f"{tmp_path.name}/kept"), (tmp_path / "old", None)):
        pipe = Pipe()
        archives.pack(str(path), pipe)
        pipe.seek(0)
        with tarfile.open(fileobj=pipe) as tar:
            assert expected is None or expected in tar.getnames()
