services:
  db:
    image: host
    command: [redis-server, --protected-mode, "no"]
  app:
    image: host
    init: true
    volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./client.py:/app/client.py:ro"]
    environment: {PYTHONPATH: /srv}
    command: [sleep, infinity]
