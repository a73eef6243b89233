"""The reader of users' text gives the clean text, or names the cause."""

import pytest

from shoal.node.edge.telemetry.metrics import read_password
from shoal.node.text import TextDecodeError, decode_text

TEXT = "title: „Größe“ ÄÖÜäöüß, 5 €\n# ação, þýðing, « déjà »\nnodes: 3\n"


@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r", "\r\r\n"])
@pytest.mark.parametrize(
    "encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "cp1252"]
)
def test_every_way_to_save_gives_the_same_text(encoding, line_end):
    assert decode_text(TEXT.replace("\n", line_end).encode(encoding)) == TEXT


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        ("title: Телугу\nnodes: 3\n", "utf-8"),
        ("Zoë\n", "cp1252"),
        ("title: 5 €\n", "cp1252"),
        ("ÄÖÜ", "cp1252"),
    ],
)
def test_a_short_file_is_read_right(text, encoding):
    assert decode_text(text.encode(encoding)) == text


def test_a_carriage_return_within_a_line_stays():
    assert decode_text(b"set -e\ntr -d '\r'\n") == "set -e\ntr -d '\r'\n"
    assert decode_text(b"") == ""


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        ("a: 1\nb: Привет\n".encode("cp1251"), "neither UTF-8 nor Windows-1252"),
        ("a: 1\nb: 网络分区测试\n".encode("gbk"), "neither UTF-8 nor Windows-1252"),
        ("a: 1\nb: ネットワーク\n".encode("shift_jis"), "neither UTF-8 nor Windows-1252"),
        ("a: 1\nb: 日本語\n".encode("shift_jis"), "neither UTF-8 nor Windows-1252"),
        ("a: ö\n".encode() + "b: ö\n".encode("cp1252"), "neither UTF-8 nor Windows-1252"),
        ("a: 1\nb: 2".encode("utf-16")[:-1], "not valid UTF-16-LE"),
        (b"a: 1\nPK\x03\x04\0\0", "zero byte"),
    ],
)
def test_what_would_be_garbled_is_refused_with_its_line(content, cause):
    with pytest.raises(TextDecodeError, match=rf"{cause} \(line 2\): save it as UTF-8"):
        decode_text(content)
    assert decode_text(content, strict=False).startswith("a: ")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_a_password_file_is_read_however_it_was_saved(tmp_path, encoding):
    (tmp_path / "password").write_text("Größe\n", encoding, newline="\r\n")
    assert read_password(tmp_path / "password") == "Größe"
