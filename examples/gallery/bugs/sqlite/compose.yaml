services:
  db:
    image: host
    restart: always
    init: true
    volumes: ["${BUILD:?the folder of the build}:/srv:ro"]
    environment: {LD_LIBRARY_PATH: /srv}
    command: [sleep, infinity]
