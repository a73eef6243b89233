x-member: &member
  image: host
  restart: always
  volumes: ["${BUILD:?the folder of the build}:/srv:ro"]
  environment: {LD_LIBRARY_PATH: /srv}
  # After a power failure the append-only file can end in zeros. Redis does not start until they are cut off.
  command:
    - sh
    - -c
    - |
      cd /data
      [ ! -e appendonlydir ] || echo y | /srv/redis-check-aof --fix appendonlydir/appendonly.aof.manifest
      [ $$HOSTNAME = n1 ] || set -- --replicaof n1 6379
      exec /srv/redis-server --protected-mode no --repl-diskless-sync-delay 0 --appendonly yes --appendfsync ${APPENDFSYNC:-always} "$$@"
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
