services:
  db:
    image: host
    restart: always
    init: true
    volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./client.py:/app/client.py:ro"]
    # -f0 syncs before every reply. Small log files make the rotation happen in a short run.
    command: [/srv/usr/bin/beanstalkd, -l, 127.0.0.1, -b, /data, -f0, -s, "4096"]
