x-app: &app {image: python, restart: always, volumes: ["./app.py:/srv/app.py:ro", "./smoke.py:/srv/smoke.py:ro"]}
services:
  store: {<<: *app, command: [python, -S, /srv/app.py, store]}
  web: {<<: *app, command: [python, -S, /srv/app.py, web], depends_on: [store]}
