#!/bin/bash
# An ordinary user's first week with a Compose project: bash KIT/story.sh PHASE...
#
# It needs `shoal` on PATH, the kit of kit.py, and the ports 5000 and 8000 of loopback. The project is in ~/notes.
# Separate calls can run the phases, so a reboot or a power failure can take the place of `stop`:
#
#   begin        starts a cluster and the project, writes notes, and restarts the project
#   stop         runs `shoal stop`
#   resume       runs `shoal up`, expects all notes without any Compose command, and writes another
#   experiments  runs `shoal try` and `shoal play`, which must leave ./data as it was
#   simulation   the same for `shoal sim`, which builds the guest kernel
#   end          deletes the cluster, and expects the notes of ./data in a new one
set -euo pipefail
shopt -s inherit_errexit
kit=$(dirname "$(realpath "$0")") project=$HOME/notes
REGISTRY=127.0.0.1:5000 WEB=http://localhost:8000
TIMEOUT_S=$((120 * ${SHOAL_TIMEOUT_FACTOR:-1}))
export SHOAL_NODE_REGISTRY_MIRROR=http://$REGISTRY SHOAL_NODE_INTERNET=false SHOAL_LOCAL_IMAGES=false

fail() { echo "The story has failed: $*" >&2; exit 1; }
fetch() { curl --silent --show-error --fail --noproxy '*' --max-time 60 "$@"; }

# Prints the first successful answer from a URL.
wait_for() {
    local deadline=$((SECONDS + TIMEOUT_S))
    until fetch "$1" 2>/dev/null; do
        ((SECONDS < deadline)) || fail "$1 does not answer"
        sleep 0.5
    done
}

serve_registry() {
    REGISTRY_HTTP_ADDR=$REGISTRY REGISTRY_STORAGE_FILESYSTEM_ROOTDIRECTORY=$kit/registry \
        "$kit/docker-registry" serve "$kit/registry/settings" &>~/registry.log &
    trap "kill $!" EXIT
    wait_for "http://$REGISTRY/v2/" >/dev/null
}

# Runs the Compose that Shoal has downloaded, or else found.
compose() {
    local find='from shoal.docker.compose.program.compose_binary import compose_executable as find; print(find())'
    "$("$(dirname "$(realpath "$(command -v shoal)")")/python" -c "$find")" --progress quiet "$@"
}

up() {
    shoal up -d "$@"
    eval "$(shoal env node-1)"
}

# The file `written` lists the notes that the web service has confirmed.
write_note() {
    fetch -X POST "$WEB/$1"
    echo "$1" >>written
    sync written .
}

written_notes() { LC_ALL=C sort written | xargs; }

# expect_notes [ANSWER]: by default, the database and the cache must both have exactly the written notes.
expect_notes() {
    local wanted=${1:-"db: $(written_notes) cache: $(written_notes)"} found
    found=$(wait_for $WEB)
    [[ $found == "$wanted" ]] || fail "expected \"$wanted\", but found \"$found\""
}

# Prints a digest of the names, owners, modes, times and contents in ./data, which only a container can read.
data_digest() {
    docker run --rm -v "$project/data:/data:ro" redis:7 bash -eo pipefail -c \
        'find /data -printf "%p %U %G %m %T@\n" -type f -exec sha256sum {} + | sort | sha256sum'
}

# Runs a command while the project is stopped, and expects that it changes nothing in ./data.
leaves_data_alone() {
    local before
    eval "$(shoal env node-1)"
    compose stop
    before=$(data_digest)
    "$@"
    [[ $(data_digest) == "$before" ]] || fail "$* has changed ./data"
    compose start
    expect_notes
}

try_and_play() {
    local code=0
    shoal try --service db --outage 3s --budget $((TIMEOUT_S / 2))s -- \
        curl -fsS --noproxy '*' -m 20 -X POST $WEB/experiment 2>&1 | tee ~/try.log || code=$?
    # The budget may end before the last experiment, which leaves the run undecided.
    ((code == 0 || code == 3)) || fail "shoal try has ended with exit code $code"
    grep -q '] db: kill: ' ~/try.log || fail "shoal try has not killed the database"
    grep -q 'private copy of ./data' ~/try.log || fail "shoal try has not mentioned its copy of ./data"
    shoal play crash.yaml
}

phase_begin() {
    cp -r "$kit/project/." .
    sync --file-system .
    up --hosts 2
    compose up -d
    expect_notes "db: cache:"
    [[ ! -r data ]] || fail "the database has not closed ./data"
    write_note monday
    compose restart
    expect_notes
    write_note tuesday
}

phase_stop() {
    shoal stop
    ! fetch $WEB &>/dev/null || fail "the project still answers after shoal stop"
}

phase_resume() {
    up
    expect_notes
    write_note "resumed$(wc -l <written)"
}

phase_experiments() { leaves_data_alone try_and_play; }

phase_simulation() { leaves_data_alone shoal sim crash.yaml; }

phase_end() {
    shoal down
    up --hosts 1
    compose up -d
    expect_notes "db: $(written_notes) cache:"
    shoal down
}

((EUID != 0)) || fail "run it as an ordinary user"
mkdir -p "$project"
cd "$project"
serve_registry
for phase; do
    echo "-- $phase ($SECONDS s)"
    "phase_$phase"
done
