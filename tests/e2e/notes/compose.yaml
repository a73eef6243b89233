x-app: &app {image: python, restart: always, volumes: [".:/srv:ro"]}
services:
  store: {<<: *app, command: [python, -S, /srv/app.py, store]}
  web: {<<: *app, command: [python, -S, /srv/app.py, web], depends_on: [store]}
