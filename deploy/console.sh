# Every bash in Shoal's container reads this file.

# The manual puts the clone's .venv on the path. If that was made outside the container, its programs cannot run here.
if [[ -e /files/.venv ]] && ! grep -qs ' /files/.venv$' /files/.venv/pyvenv.cfg; then
    export() {
        builtin export "$@" && PATH=${PATH//\/files\/.venv\/bin:/}
    }
fi

if [[ $- == *i* && -e /tmp/shoal-ready ]]; then
    # Its first line is a greeting. The others say how to make the folder writable.
    if [[ -w /files ]]; then head -1 /tmp/shoal-ready; else cat /tmp/shoal-ready; fi
fi
