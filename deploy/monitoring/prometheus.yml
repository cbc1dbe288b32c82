# Scrapes a cluster with TLS and users: docs/operating/monitoring.md. Paths are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - kvorum.rules.yml

scrape_configs:
  # The rules and the dashboard rely on this name.
  - job_name: kvorum
    scheme: https
    tls_config:
      ca_file: ca.crt
    authorization:
      credentials_file: prometheus.token
    static_configs:
      # One entry for each cluster, with the HTTP port of every process.
      - targets: ["10.0.0.1:7411", "10.0.0.2:7411", "10.0.0.3:7411"]
        labels:
          cluster: main
