x-member: &member
  image: host
  restart: always
  volumes: ["${BUILD:?the folder of the build}:${BUILD}:ro"]
  environment: {PATH: "${BUILD}/bin:/usr/bin:/bin", PGDATA: /data/db, PGUSER: postgres}
  stop_signal: SIGINT
  command:
    - sh
    - -ec
    - |
      as_nobody="setpriv --reuid 65534 --regid 65534 --clear-groups"
      if [ ! -d /data/db ]; then
        install -d -o 65534 /data
        if [ $$HOSTNAME = n1 ]; then
          $$as_nobody initdb --no-sync -U postgres --wal-segsize 1
          echo "host replication all samenet trust" >>/data/db/pg_hba.conf
        else
          until $$as_nobody pg_basebackup --no-sync -h n1 -D /data/db -R -c fast; do sleep 1; done
        fi
        sync
      fi
      rm -f /data/db/postmaster.pid  # a crash can leave it empty, and then the server does not start
      exec $$as_nobody postgres -k '' -h '*' -c shared_buffers=8MB -c wal_keep_size=1GB -c recovery_init_sync_method=syncfs \
        -c wal_retrieve_retry_interval=1s -c synchronous_standby_names='any 1 (*)' -c synchronous_commit=${SYNCHRONOUS_COMMIT:-on}
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
