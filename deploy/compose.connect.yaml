# Adds Ottla Connect workers to the cluster in compose.yaml:
#
#   docker compose -f deploy/compose.yaml -f deploy/compose.connect.yaml up -d --build --scale connect=2
#
# The workers form one group and share the tasks. Each publishes its REST API on the next free port, starting at
# 127.0.0.1:8084.
services:
  connect:
    image: ${OTTLA_IMAGE:-ottla:latest}
    command: ["connect", "run", "--group", "connect", "--listen", "0.0.0.0:8083"]
    depends_on: [ottla-1, ottla-2, ottla-3]
    stop_grace_period: 30s
    # Restart until the brokers are up, and after a crash.
    restart: unless-stopped
    environment:
      KAFKA_BOOTSTRAP: ottla-1:19092,ottla-2:19092,ottla-3:19092
      OTTLA_CONNECT_URL: http://127.0.0.1:8083
    healthcheck:
      test: ["CMD", "node", "-e", "fetch('http://127.0.0.1:8083/health').then((r) => process.exit(r.ok ? 0 : 1))"]
      interval: 5s
      timeout: 3s
      start_period: 60s
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_CONNECT_PORTS:-8084-8099}:8083

  # Only with --profile console.
  console:
    command:
      - console
      - --listen=0.0.0.0:9095
      - --http=ottla-1:8080,ottla-2:8080,ottla-3:8080
      - --connect=http://connect:8083
