# Builds Shoal's images. The Compose files choose the target (docs/reference/cluster/run-in-docker.md):
#
#   shoal    Shoal with all programs that it uses: the console, the hosts, etcd and the broker
#   stubs    only Python and Shoal, for a host that runs stub programs; this is the default
ARG BASE=python:3.15-slim-trixie
ARG NODE_JS=node:26-trixie-slim

FROM ${NODE_JS} AS node-js

FROM ${BASE} AS dependencies
COPY requirements/runtime.lock requirements/dev.lock /tmp/
RUN sed -En '/^(pytest|iniconfig|pluggy)==/,/# via/p' /tmp/dev.lock >/tmp/chosen.lock \
    && python3 -m venv /opt/shoal \
    && /opt/shoal/bin/pip install --no-cache-dir --only-binary :all: --require-hashes \
        --requirement /tmp/runtime.lock --requirement /tmp/chosen.lock

FROM dependencies AS package
COPY . /tmp/source
RUN /opt/shoal/bin/pip install --no-cache-dir --no-deps --no-build-isolation --root /tmp/installed /tmp/source

FROM ${BASE} AS shoal
ARG APT_PACKAGES=
# The lines: what runs containers; the docker command; the store; what built-in images are made of; what Node.js, labs
# and examples use; what builds the guest kernel; the user's choice.
# Then only newuidmap and newgidmap can gain a right: each gets one capability in place of its setuid bit.
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        crun uidmap nftables iproute2 procps tini libcap2-bin \
        docker-cli docker-compose \
        etcd-server etcd-client \
        busybox-static nginx redis-server iperf3 curl iputils-ping bind9-dnsutils netcat-openbsd socat tcpdump iptables conntrack \
        libatomic1 tshark strace \
        gcc libc6-dev make flex bison bc xz-utils \
        $APT_PACKAGES \
    && rm -rf /var/lib/apt/lists/* \
    && find / -xdev -type f -perm /6000 -exec chmod ug-s {} + \
    && setcap cap_setuid=ep /usr/bin/newuidmap cap_setgid=ep /usr/bin/newgidmap
COPY --from=node-js /usr/local /opt/node
RUN ln -s /opt/node/bin/node /usr/local/bin/node
COPY --from=dependencies /opt/shoal /opt/shoal
COPY --from=package /tmp/installed/opt /opt
COPY deploy/console.sh /etc/shoal-console.sh
ARG USER_ID=1000 GROUP_ID=1000
# useradd also gives the user its subordinate ids. A new volume gets the owner of the directory where it is mounted.
RUN if [ "$USER_ID" -eq 0 ] || [ "$GROUP_ID" -eq 0 ]; then \
        echo "USER_ID and GROUP_ID cannot be 0: root could change settings of the kernel in this container" >&2; exit 1; \
    fi \
    && groupadd --non-unique --gid "$GROUP_ID" shoal \
    && useradd --non-unique --no-log-init --uid "$USER_ID" --gid shoal --shell /bin/bash \
        --home-dir /var/lib/shoal --no-create-home shoal \
    && install --directory --owner shoal --group shoal --mode 0700 \
        /var/lib/shoal /run/shoal/host-keys /run/shoal/etcd-keys /run/shoal/broker \
    && chmod 644 /etc/shoal-console.sh && echo '. /etc/shoal-console.sh' >>/etc/bash.bashrc \
    && echo 'PATH=/var/lib/shoal/venv/bin:/opt/shoal/bin:$PATH:/usr/sbin' >/etc/profile.d/shoal.sh
# Until `shoal env` names another host, docker commands go to node-1. crun needs a runtime directory.
ENV PATH=/var/lib/shoal/venv/bin:/opt/shoal/bin:/usr/local/bin:/usr/bin:/usr/sbin LANG=C.UTF-8 \
    BASH_ENV=/etc/shoal-console.sh SHOAL_HOME=/var/lib/shoal/clusters SHOAL_IN_IMAGE=1 \
    DOCKER_HOST=unix:///var/lib/shoal/clusters/default/node-1/docker.sock DOCKER_BUILDKIT=0 XDG_RUNTIME_DIR=/tmp
USER shoal
WORKDIR /files
# With -P, Python imports nothing from the user's folder, which can be another version of Shoal.
ENTRYPOINT ["tini", "--"]
CMD ["/opt/shoal/bin/python", "-P", "-m", "shoal.cli.in_container"]

FROM ${BASE} AS stubs
RUN useradd --uid 1000 --no-create-home shoal && install --directory --owner shoal --mode 0700 /var/lib/shoal
COPY --from=dependencies /opt/shoal /opt/shoal
COPY --from=package /tmp/installed/opt /opt
ENV PATH=/opt/shoal/bin:/usr/local/bin:/usr/bin PYTHONUNBUFFERED=1
USER shoal
WORKDIR /var/lib/shoal
ENTRYPOINT ["python3", "-m", "shoal.node"]
