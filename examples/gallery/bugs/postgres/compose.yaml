services:
  db:
    image: host
    restart: always
    volumes: ["${BUILD:?the folder of the build}:${BUILD}:ro"]
    environment: {PATH: "${BUILD}/bin:/usr/bin:/bin", PGDATA: /data/db, PGHOST: /tmp, PGUSER: postgres}
    command:
      - sh
      - -ec
      - |
        as_nobody="setpriv --reuid 65534 --regid 65534 --clear-groups"
        test -d /data/db || { install -d -o 65534 /data; $$as_nobody initdb --no-sync -U postgres; }
        exec $$as_nobody postgres -k /tmp -c deadlock_timeout=20ms  # or the clients mostly wait
    stop_signal: SIGINT
