# Runs before a student's answer.sh, in its jail (answer_script.py). Fd 3 is a socket to the simulation.

export DOCKER_HOST="unix://$SHOAL_HOSTS/node-1.sock"

exec 99<&3 3<&- # free the low file descriptors for the script

sleep() {
    echo "$1" >&99
    read -r -u 99
}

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

export -f sleep shoal
source ./answer.sh </dev/null
