services:
  db:
    image: host
    restart: always
    volumes: ["${BUILD:?the folder of the build}:/srv:ro"]
    environment: {LD_LIBRARY_PATH: /srv}
    command: [/srv/redis-server, --dir, /data, --appendonly, "yes", --appendfsync, always]
