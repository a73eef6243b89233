#!/bin/sh
call() { curl -fsS --noproxy '*' -m 2 -X "$1" "localhost:$PORT/orders/$name"; }
name=$(date +%s%N)
case $HOW in *skipping*) call GET || exit 0 ;; esac
[ "$(call POST)" = '"booked"' ] || { echo "FAILED can_order"; exit 1; }
[ "$(call GET)" = 1 ] || { echo "FAILED booked_once"; exit 1; }
