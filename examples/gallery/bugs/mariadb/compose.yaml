services:
  db:
    image: host
    restart: always
    volumes: ["${BUILD:?the folder of the build}:/srv:ro"]
    environment: {PATH: "/srv:/usr/bin:/bin", LD_LIBRARY_PATH: /srv, MYSQL_UNIX_PORT: /tmp/socket}
    command: >
      mariadbd --no-defaults --user=root --datadir=/data --skip-grant-tables --innodb-use-native-aio=off
      --innodb-log-file-size=8M --innodb-buffer-pool-size=16M --innodb-snapshot-isolation=${SNAPSHOT_ISOLATION:-off}
