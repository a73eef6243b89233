#!/bin/sh
# Makes .venv ready: `sh requirements/setup.sh runtime` for the demo, `... dev` for checks and tests, `... docs` for the
# documentation site.
#
#   does the stamp fit? --yes--> done: the usual case, a few milliseconds
#       | no
#   a Python --> .venv --> the locked packages, each file checked against its hash
#                      --> the project itself, editable --> the stamp
#
# PYTHON names the Python to use; if .venv was made by another one, it is made again.
# `find-python` prints the Python that would be used. Nothing here needs root, and nothing asks.
set -eu
cd "$(dirname "$0")/.."
root=$(pwd -P)
unset PYTHONHOME PYTHONPATH PIP_USER PIP_TARGET PIP_PREFIX

say() { printf '%s\n' "$*" >&2; }
fail() { say "Cannot set up Shoal: $*"; exit 1; }

# Prints the first Python that is new enough and can make virtual environments.
find_python() {
    needed=$(cat .python-version)
    if [ -n "${PYTHON:-}" ]; then set -- "$PYTHON"; else set -- "python$needed" python3; fi
    found='there is none' bare=''
    for candidate in "$@"; do
        version=$("$candidate" -c 'import sys; print("%d.%d" % sys.version_info[:2])' 2>/dev/null) || continue
        path=$(command -v "$candidate")
        if ! is_new_enough "$candidate"; then
            found="$path is $version"
        elif ! "$candidate" -c 'import venv, ensurepip' 2>/dev/null; then
            bare="${bare:-$version at $path}"
        else
            printf '%s\n' "$path"
            return
        fi
    done
    if [ -n "$bare" ]; then lacks_venv "$bare"; fi
    if [ -n "${PYTHON:-}" ] && [ -z "$version" ]; then fail "PYTHON names $PYTHON, which does not run."; fi
    fail "it needs Python $needed, and $found. Get it with uv (https://docs.astral.sh/uv/): uv python install $needed"
}

is_new_enough() {
    "$1" -c "import sys; sys.exit(sys.version_info < ($(tr . , <.python-version)))" 2>/dev/null
}

# Debian and Ubuntu ship Python without the modules that make virtual environments.
lacks_venv() {
    package="python${1%% *}-venv"
    fail "Python $1 cannot make virtual environments. Install the package $package: sudo apt install $package"
}

# What the environment has to match: its place, how it is made, what is installed, and the links in shoal/.
# Where Git has written text files in their place, the editable install makes them (setup.py).
fingerprint() {
    {
        printf '%s\n' "$root"
        cat requirements/setup.sh .python-version pyproject.toml setup.py "requirements/$1.lock"
        find shoal -type l | LC_ALL=C sort
    } | sha256sum
}

# Prints the real path of the interpreter behind a command, also behind a shim or in an environment.
interpreter_of() {
    "$1" -c 'import os, sys; print(os.path.realpath(sys._base_executable))' 2>/dev/null
}

has_wanted_python() {
    [ -z "${PYTHON:-}" ] || [ "$(interpreter_of "$PYTHON")" = "$(interpreter_of .venv/bin/python)" ]
}

fits() {
    [ -r ".venv/ready-$1" ] && [ "$(cat ".venv/ready-$1")" = "$(fingerprint "$1")" ]
}

# dev.lock holds all of runtime.lock, and docs.lock all of dev.lock.
is_ready() {
    [ -x .venv/bin/python ] && has_wanted_python || return
    case "$1" in
    runtime) fits runtime || fits dev || fits docs ;;
    dev) fits dev || fits docs ;;
    *) fits "$1" ;;
    esac
}

# An environment is used again if it was made at this place (its scripts name their full path), by a
# Python that is still there, new enough and still wanted, and was finished.
is_whole() {
    grep -qF -- " -m venv $root/.venv" .venv/pyvenv.cfg 2>/dev/null && has_wanted_python &&
        is_new_enough .venv/bin/python && .venv/bin/python -m pip --version >/dev/null 2>&1
}

make_environment() {
    python=$(find_python) || exit 1
    rm -rf .venv
    if ! output=$("$python" -m venv "$root/.venv" 2>&1); then
        rm -rf .venv
        say "$output"
        lacks_venv "$("$python" -c 'import sys; print("%d.%d" % sys.version_info[:2])') at $python"
    fi
}

install() {
    if ! PYTHONUNBUFFERED=1 .venv/bin/python -m pip install --no-input --no-user --progress-bar off \
        --disable-pip-version-check "$@" >.venv/pip.log 2>&1; then
        end_line
        unreachable='NewConnectionError|NameResolutionError|ConnectTimeout|ReadTimeout|ProxyError|SSLError|Temporary failure'
        if grep -qE "$unreachable" .venv/pip.log; then
            fail "PyPI does not answer, and Shoal's packages come from there (this once). Connect to the network and try again."
        fi
        tail -n 5 .venv/pip.log >&2
        fail "pip could not install the packages; all it said is in .venv/pip.log"
    fi
}

# Rewrites one line of the terminal as pip gets on with its $1 packages, until this script ends or kills it.
# How long the rest takes is reckoned from how long it took so far.
show_progress() {
    begun=$(date +%s)
    while sleep 1 && kill -0 $$ 2>/dev/null; do
        fetched=$(grep -cE '^(Collecting|Processing|Requirement already satisfied)' .venv/pip.log || true)
        installed=$(find .venv/lib -name '*.dist-info' -newer .venv/begun | wc -l)
        finished=$((fetched + installed))
        left=''
        if [ $((finished * 8)) -ge "$1" ] && [ "$finished" -lt $((2 * $1)) ]; then
            left=", about $((($(date +%s) - begun) * (2 * $1 - finished) / finished + 1)) s left"
        fi
        printf '\r\033[K%s' "  $fetched of $1 packages fetched, $installed installed$left" >&2
    done
}

end_line() {
    if [ -n "${progress:-}" ]; then
        kill "$progress" 2>/dev/null || true
        wait "$progress" 2>/dev/null || true
        progress=''
        printf '\r\033[K' >&2
    fi
}

set_up() {
    count=$(grep -c '^[a-z].*==' "requirements/$1.lock")
    if [ -d .venv ]; then
        say "Updating .venv${PYTHON:+ for $PYTHON} ..."
    else
        say "Setting up .venv, this once: $count packages from PyPI ..."
    fi
    if [ -t 2 ]; then printf '  making the environment ...' >&2; fi
    is_whole || make_environment
    rm -f .venv/ready-*
    touch .venv/begun .venv/pip.log
    if [ -t 2 ]; then
        show_progress "$count" &
        progress=$!
    fi
    # PyPI has no wheel of pysyncobj. It is pure Python, so this needs no compiler.
    install --only-binary :all: --no-binary pysyncobj --require-hashes --requirement "requirements/$1.lock"
    install --no-deps --no-build-isolation --editable .
    end_line
    .venv/bin/python -m shoal.cluster.live.prefetch
    fingerprint "$1" >".venv/ready-$1"
}

case "${1:-}" in
find-python) find_python ;;
runtime | dev | docs)
    is_ready "$1" || {
        exec 9<requirements/setup.sh
        if command -v flock >/dev/null; then flock 9; fi # two set-ups at once: the second waits for the first
        is_ready "$1" || set_up "$1"
    }
    ;;
*) fail "usage: sh requirements/setup.sh runtime|dev|docs|find-python" ;;
esac
