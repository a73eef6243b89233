#!/bin/sh
# Makes an environment with the oldest packages that Shoal allows, after `make dev`, and tests Shoal in it:
#
#   sh requirements/oldest.sh build/oldest
#   build/oldest/bin/python -m pytest -c tests/pytest.ini --rootdir . @requirements/oldest-tests.txt
#
# It needs Python 3.11 in .venv: the old packages have no wheels for much newer ones.
set -eu
cd "$(dirname "$0")/.."
folder=${1:?usage: sh requirements/oldest.sh FOLDER}
unset PYTHONHOME PYTHONPATH PIP_USER PIP_TARGET PIP_PREFIX

fingerprint=$({ pwd -P; cat requirements/oldest.sh requirements/oldest.lock pyproject.toml setup.py; } | sha256sum)
[ "$(cat "$folder/ready" 2>/dev/null)" != "$fingerprint" ] || exit 0
if [ -e "$folder" ] && [ ! -e "$folder/pyvenv.cfg" ]; then
    echo "$folder exists, and is no virtual environment: name another folder" >&2
    exit 1
fi

install() {
    .venv/bin/python -m pip --python "$folder/bin/python" install --quiet --no-input --disable-pip-version-check "$@"
}
.venv/bin/python -m venv --clear --without-pip "$folder"
# PyPI has no wheel of that nats-py. It is pure Python, so this needs no compiler.
install --only-binary :all: --no-binary nats-py --require-hashes --requirement requirements/oldest.lock
# .venv builds Shoal, so that this environment lacks the requirements of the build, as a user's does.
.venv/bin/python -c 'import sys; from setuptools import build_meta; build_meta.build_editable(sys.argv[1])' "$folder" \
    >"$folder/build.log" 2>&1 || { cat "$folder/build.log" >&2; exit 1; }
install --no-index "$folder"/shoal-*.whl
printf '%s\n' "$fingerprint" >"$folder/ready"
