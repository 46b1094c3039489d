# Prometheus in compose.monitoring.yaml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
  external_labels:
    # The start of each alert's runbook_url.
    ottla_docs: ${OTTLA_DOCS_URL}

rule_files: [alerts.yaml]

# To be notified, name your Alertmanager:
# alerting:
#   alertmanagers: [{ static_configs: [{ targets: ["alertmanager:9093"] }] }]

scrape_configs:
  - job_name: ottla
    static_configs:
      - targets: ["ottla-1:8080", "ottla-2:8080", "ottla-3:8080"]
        labels: { ottla_cluster: ottla, ottla_role: node }

  # The workers of compose.connect.yaml, if there are any.
  - job_name: ottla-connect
    dns_sd_configs:
      - { names: [connect], type: A, port: 8083 }
    relabel_configs:
      - { target_label: ottla_cluster, replacement: ottla }
      - { target_label: ottla_role, replacement: connect }

  # The process of compose.backup.yaml, if there is one.
  - job_name: ottla-backup
    dns_sd_configs:
      - { names: [ottla-backup], type: A, port: 8080 }
    relabel_configs:
      - { target_label: ottla_cluster, replacement: ottla }
      - { target_label: ottla_role, replacement: backup }
