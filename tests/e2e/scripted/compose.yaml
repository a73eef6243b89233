services:
  store: &service
    image: python:built-in
    command: python /app/app.py store
    volumes: [".:/app:ro"]
    restart: always
  web:
    <<: *service
    command: python /app/app.py web
    environment: {BUG: "${BUG:-}", GREETING: "${GREETING:-hello}"}
    depends_on: [store]
    ports: ["${PORT}:8000"]
