# A single-node cluster, for development and for data that you can afford to lose with the machine.
#
#   docker compose -f deploy/compose.single.yaml up -d --build
#
# Clients on the host bootstrap from 127.0.0.1:9092, and clients in containers on the same network from ottla:19092.
# docs/operate/deploy.md lists the variables.
services:
  ottla:
    image: ${OTTLA_IMAGE:-ottla:latest}
    build:
      context: ${OTTLA_BUILD_CONTEXT:-..}
      dockerfile: deploy/Dockerfile
      args:
        BASE_IMAGE: ${OTTLA_BASE_IMAGE:-node:24-bookworm-slim}
        PACKAGE: ${OTTLA_PACKAGE:-source}
    container_name: ${OTTLA_NAME:-ottla}
    hostname: ottla
    stop_grace_period: 30s
    restart: unless-stopped
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@ottla:9093
      KAFKA_LISTENERS: INSIDE://:19092,OUTSIDE://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: INSIDE://ottla:19092,OUTSIDE://${OTTLA_HOST:-127.0.0.1}:${OTTLA_PORT:-9092}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
      KAFKA_BOOTSTRAP: ottla:19092
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_PORT:-9092}:9092
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_HTTP:-8080}:8080
    volumes: ["data:/var/lib/ottla"]

volumes:
  data:
