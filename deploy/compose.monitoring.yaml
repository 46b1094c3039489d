# Adds Prometheus with Ottla's alerts, and Grafana with its dashboard, to the cluster in compose.yaml:
#
#   docker compose -f deploy/compose.yaml -f deploy/compose.monitoring.yaml up -d --build
#
# Neither asks for a login, so their ports stay on the loopback address. See docs/operate/alerts.md.
services:
  prometheus:
    image: ${OTTLA_PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    command:
      - --config.file=/etc/ottla/prometheus.yaml
      - --storage.tsdb.path=/prometheus
      # Serves the manual at /user, for the links in the alerts.
      - --web.user-assets=/usr/share/ottla
    restart: unless-stopped
    environment:
      OTTLA_DOCS_URL: http://127.0.0.1:${OTTLA_PROMETHEUS_PORT:-9090}/user
    ports:
      - 127.0.0.1:${OTTLA_PROMETHEUS_PORT:-9090}:9090
    volumes:
      - ./monitoring/prometheus.yaml:/etc/ottla/prometheus.yaml:ro
      - ./helm/ottla/files/alerts.yaml:/etc/ottla/alerts.yaml:ro
      - ../docs:/usr/share/ottla:ro
      - prometheus:/prometheus

  grafana:
    image: ${OTTLA_GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    depends_on: [prometheus]
    restart: unless-stopped
    environment:
      # Everyone is a viewer, and nobody can log in with the default password.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_BASIC_ENABLED: "false"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/ottla.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
    ports:
      - 127.0.0.1:${OTTLA_GRAFANA_PORT:-3000}:3000
    volumes:
      - ./monitoring/grafana-datasource.yaml:/etc/grafana/provisioning/datasources/ottla.yaml:ro
      - ./monitoring/grafana-dashboards.yaml:/etc/grafana/provisioning/dashboards/ottla.yaml:ro
      - ./helm/ottla/files/dashboard.json:/etc/grafana/dashboards/ottla.json:ro

volumes:
  prometheus:
