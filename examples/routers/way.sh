# Usage: sh way.sh FROM TO. Pings one router from another. Each router between them lowers the TTL by one.
case $(ping -c 1 -W 1 -I "192.0.2.$1" "192.0.2.$2") in
    *ttl=64*) echo "directly" ;;
    *ttl=63*) echo "through r3" ;;
    *) echo "no answer" ;;
esac
