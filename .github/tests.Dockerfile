# The machine that deploy/ci/prepare.sh expects: root on Debian 12, with Python, a JDK with Maven, Go and micromamba.
# GitHub's own runners have Ubuntu, with other versions of the databases and a MySQL that conflicts with MariaDB.
FROM node:24-bookworm
RUN apt-get update && apt-get install -y --no-install-recommends default-jdk-headless iproute2 maven python3-venv
COPY --from=golang:1-bookworm /usr/local/go /usr/local/go
COPY --from=mambaorg/micromamba:latest /bin/micromamba /usr/local/bin/micromamba
# The tests start their own Docker daemon in this container, so its ports are local.
ENV CI=true LANG=C.UTF-8 PATH=$PATH:/usr/local/go/bin TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1
# That daemon and the disk tests need a real file system instead of an overlay.
VOLUME /root/.cache /tmp
WORKDIR /ottla
