# Lets the Prometheus of compose.monitoring.yaml scrape the nodes of compose.secure.yaml. Name this file after both.
services:
  prometheus:
    volumes:
      - ./monitoring/prometheus-secure.yaml:/etc/ottla/prometheus.yaml:ro
      # Only these two files: their folder also holds the nodes' key and the admin's password.
      - type: bind
        source: ${OTTLA_SECRETS:-./secrets}/node/ca.pem
        target: /etc/ottla/ca.pem
        read_only: true
      - type: bind
        source: ${OTTLA_SECRETS:-./secrets}/node/metrics.token
        target: /etc/ottla/metrics.token
        read_only: true
