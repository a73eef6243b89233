#!/bin/sh
# `make dist`: builds the source archive and the wheel of the last commit into dist/, with SHA256SUMS.
#
#   git archive HEAD --> source archive --> wheel
#
# So neither file gets what only lies in this folder, and the wheel proves that the source archive is complete.
# The build tools and the broker that the wheel includes are the locked ones in .venv.
set -eu
cd "$(dirname "$0")/.."
root=$(pwd -P)

say() { printf '%s\n' "$*" >&2; }
fail() { say "Cannot build Shoal: $*"; exit 1; }

[ "$(git rev-parse --show-toplevel 2>/dev/null)" = "$root" ] ||
    fail "this folder is no Git clone. To build a wheel from it, run: .venv/bin/pip wheel --no-deps ."
if [ -n "$(git status --porcelain --untracked-files=no)" ]; then
    say "Warning: your uncommitted changes are left out."
fi
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# With the commit's date and fixed permissions, a second build of the wheel has the same checksum.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH
umask 022

# build KIND FOLDER: builds an sdist or a wheel from the project in the folder.
build() {
    say "Building the $1 ..."
    (cd "$2" && "$root/.venv/bin/python" -I -c \
        "import sys; from setuptools import build_meta; build_meta.build_$1(sys.argv[1])" "$scratch/built") \
        >"$scratch/log" 2>&1 || { tail -n 20 "$scratch/log" >&2; fail "setuptools could not build the $1."; }
}

mkdir "$scratch/commit" "$scratch/unpacked" "$scratch/built"
git archive --output "$scratch/commit.tar" HEAD
tar -x --no-same-permissions -f "$scratch/commit.tar" -C "$scratch/commit"
build sdist "$scratch/commit"
tar -x --strip-components 1 -f "$scratch"/built/shoal-*.tar.gz -C "$scratch/unpacked"
build wheel "$scratch/unpacked"

cd "$scratch/built"
sha256sum shoal-* >SHA256SUMS
mkdir -p "$root/dist"
rm -f "$root"/dist/shoal-*.whl "$root"/dist/shoal-*.tar.gz # of earlier builds, which dist/shoal-*.whl would match
cp shoal-* SHA256SUMS "$root/dist"
for file in shoal-* SHA256SUMS; do printf 'dist/%s\n' "$file"; done
