# The official image has only the server. The client needs Python.
FROM nats:2.10 AS nats
FROM python:3.11-slim
COPY --from=nats /nats-server /usr/local/bin/
COPY nats.conf client.py /
CMD ["nats-server", "-c", "/nats.conf"]
