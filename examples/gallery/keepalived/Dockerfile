# keepalived has no official image.
FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install --yes --no-install-recommends iproute2 keepalived \
    && rm -rf /var/lib/apt/lists/*
