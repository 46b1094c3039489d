# Makes Grafana load the dashboard that compose.monitoring.yaml mounts.
apiVersion: 1
providers:
  - { name: ottla, type: file, options: { path: /etc/grafana/dashboards } }
