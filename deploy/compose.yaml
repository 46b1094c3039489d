# Three nodes, each a broker and a controller. The cluster tolerates the failure of one.
#
#   docker compose -f deploy/compose.yaml up -d --build
#
# Clients on the host bootstrap from 127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292, and clients in containers on the same
# network from ottla-1:19092,ottla-2:19092,ottla-3:19092. Each node has a listener for both networks (see
# docs/operate/listeners.md). docs/operate/deploy.md lists the variables.
x-node: &node
  image: ${OTTLA_IMAGE:-ottla:latest}
  # A node hands over leadership before it stops.
  stop_grace_period: 30s
  restart: unless-stopped
  logging:
    driver: json-file
    options: { max-size: "10m", max-file: "3" }

x-environment: &environment
  CLUSTER_ID: ${OTTLA_CLUSTER_ID:-5L6g3nShT-eMCtK--X86sw}
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@ottla-1:9093,2@ottla-2:9093,3@ottla-3:9093
  KAFKA_LISTENERS: INSIDE://:19092,OUTSIDE://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  # For the command line in the containers: docker exec ottla-1 ottla cluster status
  KAFKA_BOOTSTRAP: ottla-1:19092,ottla-2:19092,ottla-3:19092

services:
  ottla-1:
    <<: *node
    build:
      context: ${OTTLA_BUILD_CONTEXT:-..}
      dockerfile: deploy/Dockerfile
      args:
        BASE_IMAGE: ${OTTLA_BASE_IMAGE:-node:24-bookworm-slim}
        PACKAGE: ${OTTLA_PACKAGE:-source}
    container_name: ${OTTLA_NAME:-ottla}-1
    hostname: ottla-1
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INSIDE://ottla-1:19092,OUTSIDE://${OTTLA_HOST:-127.0.0.1}:${OTTLA_PORT_1:-9092}
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_PORT_1:-9092}:9092
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_HTTP_1:-8081}:8080
    volumes: ["data-1:/var/lib/ottla"]

  ottla-2:
    <<: *node
    container_name: ${OTTLA_NAME:-ottla}-2
    hostname: ottla-2
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INSIDE://ottla-2:19092,OUTSIDE://${OTTLA_HOST:-127.0.0.1}:${OTTLA_PORT_2:-9192}
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_PORT_2:-9192}:9092
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_HTTP_2:-8082}:8080
    volumes: ["data-2:/var/lib/ottla"]

  ottla-3:
    <<: *node
    container_name: ${OTTLA_NAME:-ottla}-3
    hostname: ottla-3
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INSIDE://ottla-3:19092,OUTSIDE://${OTTLA_HOST:-127.0.0.1}:${OTTLA_PORT_3:-9292}
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_PORT_3:-9292}:9092
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_HTTP_3:-8083}:8080
    volumes: ["data-3:/var/lib/ottla"]

  # Optional: add --profile console. Its log has the link. See docs/operate/console/deploy.md.
  console:
    image: ${OTTLA_IMAGE:-ottla:latest}
    profiles: [console]
    command: ["console", "--listen=0.0.0.0:9095", "--http=ottla-1:8080,ottla-2:8080,ottla-3:8080"]
    depends_on: [ottla-1, ottla-2, ottla-3]
    restart: unless-stopped
    environment:
      KAFKA_BOOTSTRAP: ottla-1:19092,ottla-2:19092,ottla-3:19092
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
  data-1:
  data-2:
  data-3:
