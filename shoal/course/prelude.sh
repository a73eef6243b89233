# Runs before a student's answer.sh (shell.py). Fd 3 takes the names of unknown commands. In a
# simulation, fd 4 is a socket that advances its time. Both move, to free the low numbers for the script.

export DOCKER_HOST="unix://$SHOAL_HOSTS/node-1.sock"

exec 98>&3 3>&-

command_not_found_handle() {
    echo "$1" >&98
    echo "$1: command not found" >&2
    return 127
}

if [[ ! -e ~/.docker/cli-plugins/docker-compose ]]; then
    docker() {
        [[ " $* " != *" compose "* ]] || echo docker-compose >&98
        command docker "$@"
    }
    export -f docker
fi

if [[ $SHOAL_SIMULATED ]]; then
    exec 99<&4 4<&- </dev/null
    sleep() {
        echo "$1" >&99
        read -r -u 99
    }
else
    sleep() { command sleep "${@/%ms/e-3}"; }
fi

shoal() {
    case "$1" in
        env) echo "export DOCKER_HOST=unix://$SHOAL_HOSTS/$2.sock" ;;
        wait) sleep "$2" ;;
        status | ps | trace | capture | tables | drops | logs | save | lab) ;; # no effect on the cluster
        *)
            echo "\"shoal $1\" is left out: an answer has docker commands, shoal env and shoal wait" >&2
            return 1
            ;;
    esac
}

# Also as a program, for sh, xargs and timeout.
printf '#!/bin/bash\n%s\nshoal "$@"\n' "$(declare -f sleep shoal)" >~/shoal
chmod +x ~/shoal
PATH=~:$PATH

export -f command_not_found_handle sleep shoal
source ./answer.sh
{ echo /end >&98; } 2>/dev/null # no unknown command has a slash
