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

  # Optional: add --profile console. Its log has the link. See docs/operate/console/deploy.md.
  console:
    image: ${OTTLA_IMAGE:-ottla:latest}
    profiles: [console]
    command: ["console", "--listen=0.0.0.0:9095", "--http=ottla:8080"]
    depends_on: [ottla]
    restart: unless-stopped
    environment:
      KAFKA_BOOTSTRAP: ottla:19092
      OTTLA_CONSOLE_TOKEN: ${OTTLA_CONSOLE_TOKEN:-}
    healthcheck:
      test: ["CMD", "node", "-e", "fetch('http://127.0.0.1:9095/healthz').then((r) => process.exit(r.ok ? 0 : 1))"]
      interval: 5s
      timeout: 3s
      start_period: 60s
    # Not on OTTLA_HOST: without TLS, its token must not leave this machine.
    ports:
      - 127.0.0.1:${OTTLA_CONSOLE_PORT:-9095}:9095

volumes:
  data:
