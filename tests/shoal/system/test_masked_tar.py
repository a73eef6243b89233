"""A compressed file inside a tar is searched for secrets, like any other."""

import gzip
import io
import tarfile

import pytest

from shoal.system.masking.files import is_archive, mask_file
from shoal.system.masking.known import known_secrets
from shoal.system.masking.rules import Source

SECRET = "Xk29fj3kQz81mm"


@pytest.fixture(autouse=True)
def secret():
    known_secrets.add_variables({"DB_PASSWORD": SECRET}, Source.DECLARED)
    yield
    known_secrets.clear()


def tar_with(text):
    packed, content = io.BytesIO(), gzip.compress(text.encode() * 20)
    with tarfile.open(fileobj=packed, mode="w") as archive:
        (member := tarfile.TarInfo("log.gz")).size = len(content)
        archive.addfile(member, io.BytesIO(content))
    return packed.getvalue()


def test_the_secret_is_masked():
    tar = tar_with(f"login {SECRET}\n")
    with tarfile.open(fileobj=io.BytesIO(mask_file(tar))) as archive:
        assert gzip.decompress(archive.extractfile("log.gz").read()) == b"login <secret:DB_PASSWORD>\n" * 20
    assert is_archive(tar)


def test_a_tar_without_secrets_stays_as_it_is():
    tar = tar_with("nothing\n")
    assert mask_file(tar) == tar
