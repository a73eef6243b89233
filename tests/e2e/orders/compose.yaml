x-app: &app
  image: python
  restart: always
  volumes: ["./app.py:/srv/app.py:ro"]
  environment: {HOW: "${HOW:-}"}
services:
  front: {<<: *app, command: [python, -S, /srv/app.py, front], ports: ["${PORT}:8000"], depends_on: [back]}
  back: {<<: *app, command: [python, -S, /srv/app.py, back]}
