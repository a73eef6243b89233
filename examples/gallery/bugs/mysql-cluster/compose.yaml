x-member: &member
  image: host
  restart: always
  volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./my.cnf:/app/my.cnf:ro"]
  environment: {LD_LIBRARY_PATH: /srv}
  command:
    - sh
    - -ec
    - |
      set -- /srv/mysqld --defaults-file=/app/my.cnf --server-id=$${HOSTNAME#n}
      if [ ! -d /data/db ]; then
        "$$@" --initialize-insecure
        sync
        if [ $$HOSTNAME = n1 ]; then
          echo "create user copier; grant replication slave on *.* to copier;"
        else
          echo "change replication source to source_host='n1', source_user='copier', source_auto_position=1, source_ssl=0,
                source_connect_retry=1, source_retry_count=86400; start replica;"
        fi >/tmp/first.sql
        set -- "$$@" --init-file=/tmp/first.sql
      fi
      exec "$$@" --innodb-flush-log-at-trx-commit=${SYNC_COMMITS:-1} --sync-binlog=${SYNC_COMMITS:-1}
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
