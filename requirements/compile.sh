#!/bin/sh
# Writes requirements/*.lock from pyproject.toml: every package, its version and the hashes of all its files.
#
#   runtime.lock   what `make demo` needs, and setuptools, which installs the project itself
#   dev.lock       the same versions, and what checks and tests need beside them
#   docs.lock      the same again, and what builds the documentation site
#
# Run it by hand when pyproject.toml asks for something new, and with --upgrade for newer versions
# of everything. A lock must not depend on the machine it was made on: its settings for indexes are left out.
set -eu
cd "$(dirname "$0")/.."

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
python=$(sh requirements/setup.sh find-python)
"$python" -m venv "$scratch/venv"
"$scratch/venv/bin/python" -m pip install --quiet 'uv==0.14.1'

unset UV_FIND_LINKS UV_INDEX UV_DEFAULT_INDEX UV_INDEX_URL UV_EXTRA_INDEX_URL

compile() {
    "$scratch/venv/bin/uv" pip compile --quiet --no-config --system-certs --python "$scratch/venv/bin/python" \
        --python-version "$(cat .python-version)" --generate-hashes --custom-compile-command 'sh requirements/compile.sh' "$@" pyproject.toml
}
# Shoal is installed without build isolation, so these locks have the requirements of the build too.
compile_with_build() {
    "$scratch/venv/bin/python" -c 'import tomllib
print(*tomllib.load(open("pyproject.toml", "rb"))["build-system"]["requires"], sep="\n")' | compile --universal "$@" -
}
compile_with_build "$@" --output-file requirements/runtime.lock
compile_with_build "$@" --extra dev --constraint requirements/runtime.lock --output-file requirements/dev.lock
compile_with_build "$@" --extra dev --extra docs --constraint requirements/dev.lock \
    --output-file requirements/docs.lock
